"""Reads return the bytes of one version, and deletes and moves keep to what their paths name."""

import pickle

import fsspec
import pytest

from openlake import OpenLakeError
from openlake.fsspec import OpenLakeFileSystem


@pytest.fixture
def fs(cluster):
    return OpenLakeFileSystem(version_aware=True)


def keys(s3, bucket):
    return [each["Key"] for each in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]


@pytest.mark.parametrize(
    ("paths", "left"),
    [
        (["d/*/"], ["d", "d/a", "d/s"]),
        (["d/"], ["d"]),
        (["d/**"], ["d"]),
        (["d/s/", "d/a", "missing/"], ["d", "d/s", "d/t//"]),
        (["d"], []),
    ],
)
def test_removing_directories_keeps_the_files_beside_them(fs, s3, bucket, paths, left):
    for key in ("d", "d/a", "d/s", "d/s/b", "d/t//"):
        s3.put_object(Bucket=bucket, Key=key)
    with pytest.raises(IsADirectoryError):
        fs.rm(f"{bucket}/d/")
    fs.rm([f"{bucket}/{path}" for path in paths], recursive=True)
    assert keys(s3, bucket) == left


def test_maxdepth_keeps_the_path_of_a_single_file(fs, s3, bucket, tmp_path):
    fs.pipe(f"{bucket}/d/s/a", b"a")
    fs.get(f"{bucket}/d", str(tmp_path / "new"), recursive=True, maxdepth=2)
    fs.put(str(tmp_path / "new"), f"{bucket}/put", recursive=True, maxdepth=2)
    fs.mv(f"{bucket}/d/s", f"{bucket}/new", recursive=True, maxdepth=1)
    assert keys(s3, bucket) == ["new/a", "put/s/a"]


def test_mkdir_does_not_ignore_an_acl(fs, bucket):
    with pytest.raises(FileExistsError, match="acl"):
        fs.mkdir(bucket, acl="private")


def test_reads_of_s3fs(fs, bucket):
    fs.pipe(path := f"{bucket}/d/a", b"ab,cd")
    assert fs.cat_ranges([path, path], range(2), 3) == [b"ab,", b"b,"]
    with fs.open(path) as file:
        assert (file.readuntil(b","), file.loc, file.bucket, file.key) == (b"ab,", 3, bucket, "d/a")


def test_small_reads_request_only_their_bytes(fs, bucket):
    def received_bytes():
        return sum(each["received_bytes"] for each in fs.client.stats()["transports"].values())

    fs.pipe(path := f"{bucket}/a", bytes(2 << 20))
    before, start = received_bytes(), 1 << 20
    fs.cat_file(path, start, start + 4096)
    fs.cat_ranges([path, path], [0, -4096], [4096, None])
    with fs.open(path) as file:
        file.seek(start)
        file.read(4096)
    assert received_bytes() - before == 4 * 4096


def test_a_deleted_file_remains_only_as_a_version(fs, s3, bucket):
    fs.make_bucket_versioned(bucket)
    version_id = s3.put_object(Bucket=bucket, Key="d/a")["VersionId"]
    assert "versionId" not in fs.open(f"{bucket}/d/a").url()
    fs.rm(f"{bucket}/d/a")
    assert (fs.ls(bucket), fs.ls(bucket, detail=False, versions=True)) == ([], [f"{bucket}/d"])
    with pickle.loads(pickle.dumps(fs.open(f"{bucket}/d/a?versionId={version_id}"))) as file:
        assert f"versionId={version_id}" in file.url()
        with pytest.raises(ValueError, match="version"):
            file.setxattr(step="1")


def test_a_block_cache_has_neither_zeros_nor_two_versions(fs, bucket, tmp_path):
    fs.pipe(path := f"{bucket}/a", old := b"o" * 5000)
    with fsspec.filesystem("blockcache", fs=fs, cache_storage=str(tmp_path)).open(path, block_size=1024) as file:
        assert file.read(1) == b"o"
        fs.pipe(path, b"n" * 5000)
        with pytest.raises(OpenLakeError, match="PreconditionFailed"):
            file.read()
        fs.pipe(path, old)
        assert file.read() == old[1:]


@pytest.mark.parametrize("check_files", [False, True])
@pytest.mark.parametrize("count", [1, 5000])
def test_a_block_cache_follows_a_replaced_object(fs, bucket, tmp_path, check_files, count):
    cached = fsspec.filesystem("blockcache", fs=fs, cache_storage=str(tmp_path), check_files=check_files)
    fs.pipe(path := f"{bucket}/a", old := b"o" * 5000)
    with cached.open(path, block_size=1024) as first:
        first.read(count)
    with cached.open(path, block_size=1024) as earlier:
        fs.pipe(path, new := b"n" * 5000)
        for _ in range(2):
            with cached.open(path, block_size=1024) as file:
                assert file.read() == (old if count == 5000 and not check_files else new)
        assert earlier.read(1) == b"o"


def test_a_block_cache_counts_no_block_beyond_the_end(fs, bucket, tmp_path):
    cached = fsspec.filesystem("blockcache", fs=fs, cache_storage=str(tmp_path))
    fs.pipe(path := f"{bucket}/a", data := b"o" * 4096)
    for start in (1024, 0):
        with cached.open(path, block_size=1024) as file:
            file.seek(start)
            assert file.read() == data[start:]


@pytest.mark.parametrize("count", [1, 5000])
def test_a_block_cache_has_no_zeros_after_a_removal(fs, bucket, tmp_path, count):
    cached = fsspec.filesystem("blockcache", fs=fs, cache_storage=str(tmp_path))
    fs.pipe(path := f"{bucket}/a", data := b"o" * 5000)
    with cached.open(path, block_size=1024) as file:
        file.read(count)
    cached.pop_from_cache(path)
    for length in (1, 5000):
        with cached.open(path, block_size=1024) as file:
            assert file.read(length) == data[:length]


def test_a_block_cache_takes_a_version_only_in_the_name(fs, s3, bucket, tmp_path):
    cached = fsspec.filesystem("blockcache", fs=fs, cache_storage=str(tmp_path))
    fs.make_bucket_versioned(bucket)
    version_id = s3.put_object(Bucket=bucket, Key="a", Body=b"old")["VersionId"]
    fs.pipe(path := f"{bucket}/a", b"new")
    with pytest.raises(ValueError, match="versionId="):
        cached.open(path, version_id=version_id)
    assert fs.open(path, version_id=version_id, size=3).read() == b"old"
    for name, data in ((f"{path}?versionId={version_id}", b"old"), (path, b"new")) * 2:
        with cached.open(name) as file:
            assert file.read() == data


@pytest.mark.parametrize("method", ["setxattr", "cp_file"])
def test_a_copy_onto_itself_survives_a_lost_response(s3, bucket, proxy, method):
    place = {"Bucket": bucket, "Key": "a"}
    place["UploadId"] = s3.create_multipart_upload(**place)["UploadId"]
    etag = s3.upload_part(**place, PartNumber=1, Body=b"a")["ETag"]
    s3.complete_multipart_upload(**place, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})

    def lose_the_response(exchange):
        is_first = all(each.status != 412 for each in proxy.exchanges)
        exchange.truncated = "x-amz-copy-source" in exchange.headers and exchange.status == 200 and is_first

    proxy.after = lose_the_response
    fs = OpenLakeFileSystem(endpoint_url=proxy.url, transport="http", skip_instance_cache=True)
    if method == "setxattr":
        fs.setxattr(f"{bucket}/a", step="1")
    else:
        fs.cp_file(f"{bucket}/a", f"{bucket}/a", Metadata={"step": "1"})
    assert fs.metadata(f"{bucket}/a") == {"step": "1"}
    assert 412 in [exchange.status for exchange in proxy.exchanges]
