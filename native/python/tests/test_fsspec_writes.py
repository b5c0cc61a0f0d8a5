"""Through fsspec, a write whose caller sees no exception is stored, with the options that it was given."""

import contextlib
import gc
import io
import pickle
import random
import urllib.parse
import urllib.request

import fsspec
import pytest

from openlake import OpenLakeError, _server_copy
from openlake.fsspec import OpenLakeFileSystem, S3FileSystem

MIB = 1 << 20
DATA = random.Random(3).randbytes(6 * MIB)
LABELS = {"ContentType": "text/html", "ContentEncoding": "gzip", "Metadata": {"run": "7"}, "Tagging": "keep=a%20b"}


@pytest.fixture
def fs(cluster):
    return fsspec.filesystem("openlake")


def labels_of(s3, bucket, key):
    found, tags = s3.head_object(Bucket=bucket, Key=key), s3.get_object_tagging(Bucket=bucket, Key=key)["TagSet"]
    tagging = "&".join(f"{tag['Key']}={urllib.parse.quote(tag['Value'])}" for tag in tags)
    return {name: found.get(name) for name in LABELS} | {"Tagging": tagging}


@pytest.mark.parametrize("codec", [None, "gzip", "bz2", "xz", "zip"])
def test_a_compressed_file_is_complete_when_it_is_closed(fs, bucket, codec):
    for key, opener in (("a", fs.open), ("b", fsspec.open)):
        with opener(f"openlake://{bucket}/{key}", "wt", compression=codec) as file:
            file.write("text")
        assert fs.read_text(f"{bucket}/{key}", compression=codec) == "text"


def test_a_failure_is_raised_by_close_and_reported_for_a_dropped_file(fs, bucket):
    with pytest.raises(FileNotFoundError), fs.open(f"{bucket}-missing/key", "wt", compression="gzip"):
        pass
    with pytest.warns(RuntimeWarning, match="was not stored.*NoSuchBucket"):
        fs.open(f"{bucket}-missing/key", "w").write("text")
    with pytest.raises(LookupError):
        fs.open(f"{bucket}/key", "w", encoding="none")
    gc.collect()
    assert fs.ls(bucket) == []


def test_a_transaction_is_all_or_nothing(fs, bucket):
    def write_two():
        fs.write_text(f"{bucket}/text", "text")
        with fs.transaction:
            fs.write_text(f"{bucket}/nested.gz", "text", compression="infer")

    with pytest.raises(FileNotFoundError), fs.transaction:
        write_two()
        fs.pipe(f"{bucket}-missing/key", b"")
    with pytest.raises(OpenLakeError, match="aborted"), fs.transaction:
        write_two()
        fs.open(f"{bucket}/discarded", "wb").discard()
    with fs.transaction:
        write_two()
        assert fs.ls(bucket) == []
    assert [fs.read_text(path, compression="infer") for path in fs.find(bucket)] == ["text"] * 2


@pytest.mark.parametrize("size", [1, len(DATA)])
def test_appending_keeps_the_labels_and_never_undoes_another_write(fs, s3, bucket, size):
    fs.pipe(path := f"{bucket}/log", DATA[:size], **LABELS, StorageClass="STANDARD_IA")
    with fs.open(path, "ab") as first, contextlib.closing(fs.open(path, "ab")):
        first.write(b"first")
    late = fs.open(path, "ab")
    late.write(b"late")
    with fs.open(path, "a") as second:
        second.write("second")
    with pytest.raises(OpenLakeError, match="PreconditionFailed"):
        late.close()
    assert fs.cat(path) == DATA[:size] + b"firstsecond" and labels_of(s3, bucket, "log") == LABELS
    assert fs.info(path)["StorageClass"] == "STANDARD_IA" and "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


@pytest.mark.parametrize("single_bytes", [5 << 30, MIB])
def test_a_move_keeps_the_labels_and_transfers_nothing(fs, s3, bucket, monkeypatch, single_bytes):
    monkeypatch.setattr(_server_copy, "_SINGLE_BYTES", single_bytes)
    monkeypatch.setattr(_server_copy, "_PART_BYTES", 7 * MIB)
    fs.pipe(f"{bucket}/a ü+%41", DATA * 2, **LABELS)
    before = fs.client.stats()["transports"]
    fs.mv(f"{bucket}/a ü+%41", f"{bucket}/b")
    fs.copy(f"{bucket}/b", f"{bucket}/c", ContentType="text/plain")
    assert fs.client.stats()["transports"] == before and fs.cat(f"{bucket}/c") == DATA * 2
    assert (labels_of(s3, bucket, "b"), labels_of(s3, bucket, "c")) == (LABELS, LABELS | {"ContentType": "text/plain"})
    fs.setxattr(f"{bucket}/b", step="9", run=None)
    assert labels_of(s3, bucket, "b") == LABELS | {"Metadata": {"step": "9"}}


def test_a_move_that_is_not_stored_keeps_its_source(fs, bucket, declining_url):
    fs.pipe(f"{bucket}/folder/key", DATA)
    with pytest.raises(OpenLakeError, match="WriteDeclined"):
        fs.mv(f"{bucket}/folder/key", f"{declining_url}/key")
    with pytest.raises(FileNotFoundError):
        fs.copy(f"{bucket}/folder", f"{bucket}-missing/folder", recursive=True)
    assert fs.exists(f"{bucket}/folder/key")


def test_versions_are_read_listed_signed_and_restored(fs, bucket, tmp_path):
    fs.make_bucket_versioned(bucket)
    fs.pipe(path := f"{bucket}/a b+ü", b"old")
    first, opened = fs.info(path)["VersionId"], fs.open(path)
    fs.pipe(path, b"newer")
    fs.get(path, tmp_path / "old", version_id=first)
    aware, pinned = S3FileSystem(version_aware=True), f"{path}?versionId={first}"
    with fs.open(path, version_id=first) as file, fsspec.open(f"openlake://{pinned}") as by_url:
        read = {file.read(), by_url.read(), fs.cat(path, version_id=first), aware.cat(pinned), (tmp_path / "old").read_bytes()}
    assert read == {pickle.loads(pickle.dumps(opened)).read()} == {urllib.request.urlopen(aware.sign(pinned)).read()} == {b"old"}
    assert pinned in aware.ls(bucket, versions=True) and aware.ls(bucket) == [path] and len(aware.find(path, versions=True)) == 2
    fs.rm_file(path)
    aware.copy(pinned, path)
    aware.rm(pinned)
    assert [version["Size"] for version in fs.object_version_info(path)] == [3, 5] and fs.cat(path) == b"old"


def test_an_option_is_applied_or_refused_by_name(fs, s3, bucket, tmp_path):
    path, local = f"{bucket}/key", str(tmp_path / "local")
    OpenLakeFileSystem(s3_additional_kwargs=LABELS, use_ssl=False, config_kwargs={"retries": {"max_attempts": 1}}).touch(path)
    assert labels_of(s3, bucket, "key") == LABELS
    fs.get(path, local, block_size=1)
    calls = [(name, path) for name in "cat cat_file du exists find glob info lexists ls mkdir open rm sign touch".split()]
    calls += [("copy", path, f"{path}2"), ("mv", path, f"{path}2"), ("get", path, local), ("put", local, path), ("pipe", path, b"")]
    for name, *arguments in [*calls, ("cat_ranges", [path], 0, 1), ("open", path, "wb"), ("get_file", path, io.BytesIO())]:
        with pytest.raises(TypeError, match="SSECustomerKey"):
            getattr(fs, name)(*arguments, SSECustomerKey="secret")
    for name, value in {"requester_pays": True, "use_ssl": True, "addressing_style": "virtual", "proxies": {"http": "x"}}.items():
        with pytest.raises((TypeError, ValueError), match=name):
            OpenLakeFileSystem(config_kwargs={name: value})
    for name in "sse_customer_key checksum content_md5 if_match expected_bucket_owner endpoint_url compression start".split():
        with pytest.raises(TypeError, match=name):
            fs.copy(path, f"{path}2", **{name: "x"})
    with pytest.raises(ValueError, match="mode is 'append'"):
        fs.pipe(path, b"", mode="append")


@pytest.mark.filterwarnings("error::RuntimeWarning")
def test_hints_are_accepted_and_an_unknown_one_is_a_warning(fs, bucket):
    path = f"{bucket}/key"
    for each in (bucket, f"{bucket}/folder"):
        fs.mkdir(each, mode=0o777, exist_ok=True)
    with fs.open(path, "wb", buffering=0, auto_mkdir=True, overwrite=True) as file:
        file.write(b"data")
    fs.copy(path, f"{path}2", callback=fsspec.Callback())
    with fsspec.open(f"openlake://{path}2", block_size=0, cache_type="none") as file:
        assert file.read() == fs.cat(path, callback=fsspec.Callback()) == b"data" and len(fs.find(bucket, on_error="raise")) == 2
    with pytest.warns(RuntimeWarning, match="prefetch, which has no effect"):
        assert fs.cat_file(path, prefetch=2) == b"data"


def test_an_option_of_botocore_is_a_hint_or_is_refused_by_name(fs, bucket):
    hints = {"request_checksum_calculation": "when_required", "parameter_validation": False, "s3": {"use_accelerate_endpoint": False}}
    assert OpenLakeFileSystem(config_kwargs=hints).ls(bucket) == []
    with pytest.raises(TypeError, match="does not support the option use_fips_endpoint"):
        OpenLakeFileSystem(config_kwargs={"use_fips_endpoint": True})


def test_a_made_directory_vanishes_with_a_file_that_was_seen_in_it(fs, s3, bucket):
    for look in (fs.ls, fs.find, fs.isdir, lambda folder: fs.info(f"{folder}/key")):
        fs.makedirs(f"{bucket}/made")
        s3.put_object(Bucket=bucket, Key="made/key", Body=b"")
        look(f"{bucket}/made")
        s3.delete_object(Bucket=bucket, Key="made/key")
        assert not fs.exists(f"{bucket}/made")


def test_a_directory_vanishes_when_another_client_deletes_its_files(fs, s3, bucket):
    fs.pipe(f"{bucket}/d/key", b"")
    fs.makedirs(f"{bucket}/d", exist_ok=True)
    s3.delete_object(Bucket=bucket, Key="d/key")
    assert fs.ls(bucket) == []


@pytest.mark.parametrize("cache", ["blockcache", "simplecache", "filecache"])
def test_the_caches_of_fsspec(bucket, tmp_path, cache):
    url, options = f"{cache}::openlake://{bucket}/key", {cache: {"cache_storage": str(tmp_path)}}
    with fsspec.open(url, "wb", **options) as file:
        file.write(DATA)
    for start in (5 * MIB, 3):
        with fsspec.open(url, **options) as file:
            assert file.seek(start) and file.read(100) == DATA[start : start + 100]


def test_a_directory_exists_from_makedirs_to_rmdir_and_a_url_creates_no_bucket(fs, bucket):
    with pytest.raises(FileNotFoundError):
        fsspec.open(f"openlake://{bucket}-new/key", "wb")
    fs.mkdir(f"{bucket}-new")
    fs.makedirs(f"{bucket}-new")
    fs.makedirs(f"{bucket}-new/a/b")
    assert fs.isdir(f"{bucket}-new/a") and fs.ls(f"{bucket}-new/a", detail=False) == [f"{bucket}-new/a/b"]
    with pytest.raises(OSError, match="not empty"):
        fs.rmdir(f"{bucket}-new/a")
    fs.rmdir(f"{bucket}-new/a/b")
    assert fs.ls(f"{bucket}-new") == []
    fs.pipe(f"{bucket}/source/key", b"")
    fs.makedirs(f"{bucket}/target")
    fs.copy(f"{bucket}/source", f"{bucket}/target", recursive=True)
    assert fs.find(f"{bucket}/target") == [f"{bucket}/target/key"]
    fs.rmdir(f"{bucket}-new")
    assert bucket in fs.ls("", detail=False) and not fs.exists(f"{bucket}-new")
