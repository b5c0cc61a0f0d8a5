"""Through fsspec, a write whose caller sees no exception is stored, with the options that it was given."""

import contextlib
import gc
import gzip
import io
import pickle
import random
import subprocess
import sys
import tarfile
import urllib.parse
import urllib.request
import zipfile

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


@pytest.mark.filterwarnings("ignore:.*may be incomplete")
@pytest.mark.parametrize("codec", [None, "gzip", "bz2", "xz", "zip"])
def test_a_file_is_stored_however_it_ends(fs, bucket, codec):
    def generate(path):
        with fsspec.open(f"openlake://{path}", "wt", compression=codec) as file:
            yield file.write("text")

    with fs.open(f"{bucket}/block", "wt", compression=codec) as file:
        file.write("text")
    with pytest.raises(SystemExit), fs.open(f"{bucket}/exit", "wt", compression=codec) as file:
        file.write("text")
        sys.exit(0)
    next(generate(f"{bucket}/generator"))
    fs.open(f"{bucket}/dropped", "wt", compression=codec).write("text")
    file = fs.open(f"{bucket}/handler", "wt", compression=codec)
    try:
        raise KeyError(file.write("text"))
    except KeyError:
        file.close()
    cycle = [fs.open(f"{bucket}/cycle", "wt", compression=codec)]
    cycle[0].write("text")
    cycle.append(cycle)
    del cycle
    with pytest.raises(KeyError), fs.open(f"{bucket}/failed", "wt", compression=codec) as file:
        raise KeyError(file.write("half"))
    gc.collect()
    stored = {path.partition("/")[2]: fs.read_text(path, compression=codec) for path in fs.find(bucket)}
    assert stored == dict.fromkeys(["block", "cycle", "dropped", "exit", "generator", "handler"], "text")


class Logger(contextlib.AbstractContextManager):
    def __init__(self, file):
        self.write, self.close = file.write, file.close

    def __exit__(self, *exception):
        self.close()


BLOCKS = {
    "bytes": lambda fs, path: fs.open(path, "wb"),
    "append": lambda fs, path: fs.open(path, "ab"),
    "text": lambda fs, path: fs.open(path, "w", compression="gzip"),
    "wrapped": lambda fs, path: io.TextIOWrapper(fs.open(path, "wb")),
    "compressed": lambda fs, path: gzip.open(fs.open(path, "wb"), "wt"),
    "opened": lambda fs, path: fsspec.open(f"openlake://{path}", "w", compression="bz2"),
    "logger": lambda fs, path: Logger(fs.open(path, "wb")),
}


@pytest.mark.parametrize("error", [SystemExit(0), SystemExit(), GeneratorExit(), SystemExit(143), KeyboardInterrupt()], ids=repr)
def test_an_interrupted_block_replaces_nothing_and_is_reported(fs, bucket, caplog, recwarn, error):
    old, is_silent = {f"{bucket}/old/{name}": b"old" for name in BLOCKS}, repr(error) not in ("SystemExit(143)", "KeyboardInterrupt()")
    fs.pipe(old)
    for name, block in BLOCKS.items():
        for path in (f"{bucket}/old/{name}", f"{bucket}/new/{name}"):
            caplog.clear()
            with pytest.raises(type(error)), block(fs, path) as file:
                file.write("half" if isinstance(file, io.TextIOBase) else b"half")
                raise error
            is_stored = "/new/" in path and (is_silent or name == "logger")
            assert f"{path} {'is stored but may be incomplete' if is_stored else 'was not stored'}" in caplog.text
            assert fs.exists(path) == (is_stored or path in old)
            assert not is_silent or path in str(recwarn.pop(RuntimeWarning).message)
    gc.collect()
    assert fs.cat(f"{bucket}/old/*") == old


def test_a_silent_exit_does_not_replace_what_another_has_just_written(fs, s3, bucket, monkeypatch):
    file = fs.open(f"{bucket}/key", "wb")
    monkeypatch.setattr(fs, "isfile", lambda path: not s3.put_object(Bucket=bucket, Key="key", Body=b"other"))
    with pytest.warns(RuntimeWarning, match="was not stored"), pytest.raises(SystemExit), file:
        sys.exit(0)
    assert fs.cat_file(f"{bucket}/key") == b"other"


def test_the_other_files_of_a_block_that_cannot_end_replace_nothing(fs, bucket):
    fs.pipe(f"{bucket}/second", b"old")
    urls = [f"openlake://{bucket}/{name}" for name in ("first", "second")]
    with pytest.warns(RuntimeWarning, match="second was not stored"):
        with contextlib.suppress(ValueError), fsspec.open_files(urls, "w") as files:
            files[1].write("half")
            files[0].detach().abort()
        del files
        gc.collect()
    assert fs.cat(f"{bucket}/*") == {f"{bucket}/second": b"old"}


@pytest.mark.parametrize("wrap", [gzip.open, lambda file, _: tarfile.open(fileobj=file, mode="w|gz")], ids=["gzip", "tar"])
def test_an_unclosed_file_replaces_nothing_after_its_wrapper_has_failed(fs, bucket, wrap):
    def write(path):
        file = fs.open(path, "wb")
        with wrap(file, "wb"):
            raise KeyError

    fs.pipe(f"{bucket}/old", b"old")
    for key, outcome in (("old", "was not stored"), ("new", "is stored but may be incomplete")):
        with pytest.warns(RuntimeWarning, match=f"{key} {outcome}"):
            with contextlib.suppress(KeyError):
                write(f"{bucket}/{key}")
            gc.collect()
    assert fs.cat(f"{bucket}/old") == b"old" and fs.exists(f"{bucket}/new")


@pytest.mark.parametrize("mode", ["w", "wb"])
def test_a_file_that_is_dropped_in_a_handler_replaces_only_if_it_was_opened_there(fs, bucket, caplog, mode):
    fs.pipe(path := f"{bucket}/key", b"old")
    file = fs.open(path, mode)
    try:
        raise KeyError
    except KeyError:
        with pytest.warns(RuntimeWarning, match="was not stored"):
            del file
        assert fs.cat(path) == b"old"
        fs.open(path, mode).write("new" if mode == "w" else b"new")
    assert fs.cat(path) == b"new" and "key was replaced by a file that was never closed" in caplog.text


INTERRUPTED = """
import fsspec, sys, tarfile
fs, bucket = fsspec.filesystem("openlake"), sys.argv[1]
def write():
    text = fs.open(f"{bucket}/text", "w")
    with tarfile.open(fileobj=fs.open(f"{bucket}/local", "wb"), mode="w") as tar:
        tar.addfile(tarfile.TarInfo("member"))
        exec(sys.argv[2])
log, left = fs.open(f"{bucket}/log", "a"), fs.open(f"{bucket}/left", "w")
log.write(" more")
with tarfile.open(fileobj=fs.open(f"{bucket}/global", "wb"), mode="w") as tar:
    write()
"""


@pytest.mark.parametrize("ending", ["sys.exit(0)", "raise ValueError"])
def test_the_unclosed_files_of_an_interrupted_function_replace_nothing(fs, bucket, ending):
    fs.pipe(old := {f"{bucket}/{key}": b"old" for key in ("text", "local")})
    done = subprocess.run([sys.executable, "-c", INTERRUPTED, bucket, ending], capture_output=True, text=True)
    assert fs.cat(list(old)) == old, done.stderr
    assert all(f"{path} was not stored" in done.stderr for path in old), done.stderr


def test_a_program_that_leaves_a_file_open_replaces_its_object(fs, bucket):
    fs.pipe({f"{bucket}/{key}": b"old" for key in ("log", "left")})
    done = subprocess.run([sys.executable, "-c", INTERRUPTED, bucket, "left.write('new')"], capture_output=True, text=True)
    assert [fs.cat(f"{bucket}/{key}") for key in ("log", "left")] == [b"old more", b"new"], done.stderr
    assert "left was replaced by a file that was never closed" in done.stderr


AT_EXIT = """
import atexit, gzip, os, sys, zipfile
late = lambda: (text.write(fs.read_text(f"{bucket}-other/late")), large.write(bytes(25 << 20)))
atexit.register(lambda: os.getpid() == parent and late())
parent = os.getpid()
import fsspec, openlake
fs, bucket = fsspec.filesystem("openlake"), sys.argv[1]
text, large = fs.open(f"{bucket}/text", "w"), fs.open(f"{bucket}/large", "wb")
packed, archive = gzip.open(fs.open(f"{bucket}/packed", "wb"), "wt"), zipfile.ZipFile(fs.open(f"{bucket}/archive", "wb"), "w")
member, strict = archive.open("member", "w"), openlake.Client().open(f"s3://{bucket}/strict", "wb")
text.write("early"), packed.write("packed"), member.write(b"member"), large.write(b"x")
def suspended():
    with fs.open(f"{bucket}-other/late", "w") as file:
        yield file.write("half")
next(generator := suspended())
if (child := os.fork()) == 0:
    sys.exit(0)
os.waitpid(child, 0)
assert fs.ls(bucket) == []
"""


def test_open_files_are_stored_at_exit_but_not_by_a_forked_child(fs, bucket):
    fs.mkdir(f"{bucket}-other")
    fs.pipe(f"{bucket}-other/late", b" late")
    done = subprocess.run([sys.executable, "-c", AT_EXIT, bucket], capture_output=True, text=True)
    assert done.returncode == 0 and "strict was not stored, because it was not closed" in done.stderr, done.stderr
    assert fs.cat(f"{bucket}/text") == b"early late" and fs.size(f"{bucket}/large") == 25 * MIB + 1, done.stderr
    assert fs.cat(f"{bucket}-other/late") == b" late" and "late was not stored" in done.stderr
    assert gzip.decompress(fs.cat(f"{bucket}/packed")) == b"packed" and not fs.exists(f"{bucket}/strict")
    assert zipfile.ZipFile(io.BytesIO(fs.cat(f"{bucket}/archive"))).read("member") == b"member"


def test_a_failure_is_raised_by_close_and_reported_for_a_dropped_file(fs, bucket):
    with pytest.raises(FileNotFoundError), fs.open(f"{bucket}-missing/key", "wt", compression="gzip"):
        pass
    for mode in ("wb", "w"):
        with pytest.warns(RuntimeWarning, match="cannot be stored"):
            fs.open(f"{bucket}-missing/key", mode)
    with pytest.raises(LookupError):
        fs.open(f"{bucket}/key", "w", encoding="none")
    gc.collect()
    assert fs.ls(bucket) == []


def test_a_transaction_is_all_or_nothing(fs, bucket):
    def write_three():
        fs.write_text(f"{bucket}/text", "text")
        with fs.transaction:
            fs.write_text(f"{bucket}/nested.gz", "text", compression="infer")
        unclosed = fs.open(f"{bucket}/unclosed", "w")
        unclosed.write("text")
        return unclosed

    with pytest.raises(FileNotFoundError), fs.transaction:
        write_three()
        fs.pipe(f"{bucket}-missing/key", b"")
    with pytest.raises(OpenLakeError, match="aborted"), fs.transaction:
        write_three()
        fs.open(f"{bucket}/discarded", "wb").discard()
    with fs.transaction:
        unclosed = write_three()
        assert fs.ls(bucket) == []
    assert [fs.read_text(path, compression="infer") for path in fs.find(bucket)] == ["text"] * 3 and unclosed.closed


@pytest.mark.parametrize("size", [1, len(DATA)])
def test_appending_keeps_the_labels_and_never_undoes_another_write(fs, s3, bucket, size):
    fs.pipe(path := f"{bucket}/log", DATA[:size], **LABELS, StorageClass="STANDARD_IA")
    with fs.open(path, "ab") as first, contextlib.closing(fs.open(path, "ab")):
        first.write(b"first")
    late = fs.open(path, "ab")
    late.write(b"late")
    fs.open(path, "a").write("second")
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
