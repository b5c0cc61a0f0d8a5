"""Each file of a transfer arrives under its own name, and callers that share a file or filesystem lose nothing."""

import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import PurePosixPath

import fsspec
import pytest

from openlake.fsspec import OpenLakeFileSystem


@pytest.fixture
def fs(cluster):
    return fsspec.filesystem("openlake")


def store(fs, bucket, *keys):
    fs.pipe({f"{bucket}/{key}": key.encode() for key in keys})


def stored(fs, root):
    return {name.removeprefix(f"{root}/"): fs.cat_file(name).decode() for name in fs.find(root)}


def test_a_source_is_copied_before_it_is_replaced(fs, bucket):
    store(fs, bucket, "d/a", "d/old/a")
    fs.mv(f"{bucket}/d/", f"{bucket}/d/old/", recursive=True)
    assert stored(fs, bucket) == {"d/old/a": "d/a", "d/old/old/a": "d/old/a"}
    fs.copy(f"{bucket}/d/old/", f"{bucket}/d/old/old/", recursive=True)
    assert stored(fs, f"{bucket}/d/old") == {"a": "d/a", "old/a": "d/a", "old/old/a": "d/old/a"}
    store(fs, bucket, "log/1", "log/2")
    fs.mv([f"{bucket}/log/1", f"{bucket}/log/2"], [f"openlake://{bucket}/log/2", f"{bucket}/log/3"])
    assert stored(fs, f"{bucket}/log") == {"2": "log/1", "3": "log/2"}


def test_a_move_that_would_lose_a_file_is_refused(fs, bucket):
    store(fs, bucket, "x/a", "y/a")
    both = [f"{bucket}/x/a", f"{bucket}/y/a"]
    for target, message in ((f"{bucket}/z/", "both become"), (both[::-1], "each other"), ([f"{bucket}/z"], "1 targets")):
        with pytest.raises(ValueError, match=message):
            fs.mv(both, target)
    assert stored(fs, bucket) == {"x/a": "x/a", "y/a": "y/a"}


def test_a_source_that_exists_is_no_pattern(fs, bucket, tmp_path):
    store(fs, bucket, "run[1]/c", "run[1]/d", "run1/c", "out/c")
    fs.get(f"{bucket}/run*", str(tmp_path), recursive=True)
    fs.get(f"{bucket}/run[1]", tmp_path / "run1", recursive=True)
    assert stored(fsspec.filesystem("file"), f"{tmp_path}/run1") == {"c": "run1/c", "run[1]/c": "run[1]/c", "run[1]/d": "run[1]/d"}
    fs.mv(f"{bucket}/run[1]", f"{bucket}/out", recursive=True)
    fs.put(f"{tmp_path}/run[1]/c", f"{bucket}/out/put")
    assert stored(fs, f"{bucket}/out") == {"c": "out/c", "put": "run[1]/c", "run[1]/c": "run[1]/c", "run[1]/d": "run[1]/d"}


def test_recursive_applies_to_lists(fs, bucket, tmp_path):
    store(fs, bucket, "x/a", "x/s/b")
    fs.mv((f"{bucket}/x",), (f"{bucket}/y",), recursive=True)
    fs.get([f"{bucket}/y"], [f"{tmp_path}/y"], recursive=True)
    fs.put([f"{tmp_path}/y"], [f"{bucket}/z"], recursive=True)
    assert stored(fs, bucket) == {"y/a": "x/a", "y/s/b": "x/s/b", "z/a": "x/a", "z/s/b": "x/s/b"}


def test_the_copy_of_a_version_has_the_name_of_its_file(bucket):
    fs = OpenLakeFileSystem(version_aware=True)
    fs.make_bucket_versioned(bucket)
    store(fs, bucket, "a")
    versions = fs.ls(bucket, detail=False, versions=True)
    fs.rm(f"{bucket}/a")
    fs.copy(versions, f"{bucket}/restored/")
    assert stored(fs, bucket) == {"restored/a": "a"}


def test_threads_may_share_a_file(fs, bucket):
    with fs.open(f"{bucket}/shared", "wb") as file, ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda index: file.write(bytes([index]) * (1 << 20)), range(26)))
    data = fs.cat_file(f"{bucket}/shared")
    assert [data.count(index) for index in range(26)] == [1 << 20] * 26


def test_the_transactions_of_two_threads_do_not_mix(fs, bucket):
    with ThreadPoolExecutor(1) as pool, fs.transaction:
        pool.submit(store, fs, bucket, "a").result()
        with pytest.raises(RuntimeError, match="another thread"):
            pool.submit(fs.transaction.__enter__).result()
    assert stored(fs, bucket) == {"a": "a"}


def test_creating_a_file_needs_only_the_permission_to_write(s3, fs, bucket):
    statement = f'{{"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::{bucket}/*"}}'
    s3.put_bucket_policy(Bucket=bucket, Policy=f'{{"Version": "2012-10-17", "Statement": [{statement}]}}')
    writer = OpenLakeFileSystem(anon=True)
    writer.pipe_file(f"{bucket}/a", b"first", mode="create")
    with pytest.raises(FileExistsError):
        writer.pipe_file(f"{bucket}/a", b"second", mode="create")
    assert stored(fs, bucket) == {"a": "first"}


def test_a_file_that_is_saved_again_during_its_upload_leaves_the_old_object(fs, bucket, tmp_path):
    class Saving(fsspec.Callback):
        def relative_update(self, inc=1):
            (tmp_path / "key").write_bytes(b"new")

    store(fs, bucket, "key")
    (tmp_path / "key").write_bytes(bytes(5 << 20))
    with pytest.raises(OSError, match="SourceChanged"):
        fs.put_file(str(tmp_path / "key"), f"{bucket}/key", Saving())
    assert stored(fs, bucket) == {"key": "key"}


def test_a_path_object_in_the_store_means_the_same_as_its_text(fs, bucket, tmp_path):
    store(fs, bucket, "a", "d/s/b")
    root = PurePosixPath(bucket)
    fs.mv(root / "a", root / "renamed")
    fs.copy(root / "d", root / "e", recursive=True)
    assert stored(fs, bucket) == {"renamed": "a", "d/s/b": "d/s/b", "e/s/b": "d/s/b"}
    fs.get(root / "renamed", tmp_path / "file")
    assert (tmp_path / "file").read_text() == "a"


def test_a_missing_source_in_a_list_is_an_error(fs, bucket, tmp_path):
    store(fs, bucket, "a")
    sources = [f"{bucket}/a", f"{bucket}/missing"]
    for transfer, paths, target in (
        (fs.get, sources, f"{tmp_path}/"),
        (fs.put, [tmp_path / "a", tmp_path / "missing"], f"{bucket}/to/"),
        (fs.copy, sources, f"{bucket}/to/"),
        (fs.mv, sources, f"{bucket}/to/"),
    ):
        with pytest.raises(FileNotFoundError, match="missing"):
            transfer(paths, target, recursive=True)
    fs.copy(sources, f"{bucket}/some/", recursive=True, on_error="ignore")
    assert stored(fs, f"{bucket}/some") == {"a": "a"}


def test_a_path_object_as_the_target_ignores_an_earlier_makedirs_too(fs, bucket):
    store(fs, bucket, "d/s/b")
    fs.makedirs(f"{bucket}/e")
    fs.copy(f"{bucket}/d", PurePosixPath(bucket, "e"), recursive=True)
    assert stored(fs, f"{bucket}/e") == {"s/b": "d/s/b"}


def test_a_directory_that_is_moved_to_another_spelling_of_its_name_stays(fs, bucket):
    store(fs, bucket, "d/s/b")
    for target in (PurePosixPath(bucket, "d"), f"openlake://{bucket}/d", f"{bucket}/d/"):
        fs.mv(f"{bucket}/d", target, recursive=True)
    fs.mv(f"{bucket}/d", f"{bucket}/d", recursive=True, ContentType="a/b")
    assert stored(fs, bucket) == {"d/s/b": "d/s/b"}
    assert fs.info(f"{bucket}/d/s/b")["ContentType"] == "a/b"


def test_mv_takes_its_sources_from_an_iterator(fs, bucket):
    store(fs, bucket, "a")
    fs.mv(iter([f"{bucket}/a"]), f"{bucket}/to/")
    assert stored(fs, bucket) == {"to/a": "a"}


def test_cat_reports_a_missing_file_of_a_list_with_recursive(fs, bucket):
    store(fs, bucket, "a")
    paths = [f"{bucket}/a", f"{bucket}/missing"]
    with pytest.raises(FileNotFoundError, match="missing"):
        fs.cat(paths, recursive=True)
    assert isinstance(fs.cat(paths, recursive=True, on_error="return")[paths[1]], FileNotFoundError)


def test_many_files_are_removed_whatever_their_names(fs, s3, bucket):
    store(fs, bucket, "d", "d.txt", *(f"d/{name}" for name in ("a&<b>", "line\rend", "\x01", " space ", "e", "e/f", "ü+%41")))
    s3.put_object(Bucket=bucket, Key="d/marked/")
    assert [fs.isdir(f"{bucket}/{name}") for name in ("d", "d/e", "d/marked", "d/m")] == [False, False, True, False]
    fs.rm(f"{bucket}/d", recursive=True)
    assert [each["Key"] for each in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["d.txt"]


def test_a_file_that_a_removal_cannot_delete_is_an_error(fs, s3, bucket):
    store(fs, bucket, "d/free", "d/kept")
    allowed = {"s3:ListBucket": bucket, "s3:DeleteObject": f"{bucket}/d/free"}
    statements = [{"Effect": "Allow", "Principal": "*", "Action": key, "Resource": f"arn:aws:s3:::{arn}"} for key, arn in allowed.items()]
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": statements}))
    stranger = OpenLakeFileSystem(anon=True)
    with pytest.raises(PermissionError, match="d/kept"):
        stranger.rm(f"{bucket}/d", recursive=True)
    with pytest.raises(PermissionError):
        stranger.exists(f"{bucket}/d/kept")
    assert stored(fs, bucket) == {"d/kept": "d/kept"}


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_a_file_that_is_replaced_after_the_listing_is_copied(fs, proxy, bucket):
    store(fs, bucket, "d/a", "d.txt")
    proxy.before = lambda exchange: exchange.method == "PUT" and fs.pipe(f"{bucket}/d/a", b"newer")
    OpenLakeFileSystem(endpoint_url=proxy.url).copy(f"{bucket}/d", f"{bucket}/e", recursive=True)
    assert stored(fs, f"{bucket}/e") == {"a": "newer"}
