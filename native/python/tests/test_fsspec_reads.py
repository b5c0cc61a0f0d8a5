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


def test_setxattr_recognizes_its_own_copy(s3, bucket, proxy):
    place = {"Bucket": bucket, "Key": "a"}
    place["UploadId"] = s3.create_multipart_upload(**place)["UploadId"]
    etag = s3.upload_part(**place, PartNumber=1, Body=b"a")["ETag"]
    s3.complete_multipart_upload(**place, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})

    def lose_the_response(exchange):
        exchange.truncated = "x-amz-copy-source" in exchange.headers and exchange.status == 200

    proxy.after = lose_the_response
    fs = OpenLakeFileSystem(endpoint_url=proxy.url, transport="http", skip_instance_cache=True)
    fs.setxattr(f"{bucket}/a", step="1")
    assert fs.metadata(f"{bucket}/a") == {"step": "1"}
    assert 412 in [exchange.status for exchange in proxy.exchanges]
