"""A file is stored only if the program closes it with no newer exception in flight, or commits it (docs/operating/files.md)."""

import contextlib
import gc
import gzip
import io
import pickle
import signal
import subprocess
import sys
import tarfile
from concurrent.futures import Future, ThreadPoolExecutor

import fsspec
import pytest
from examples import run_example

from openlake import OpenLakeError


@pytest.fixture
def fs(cluster):
    return fsspec.filesystem("openlake")


class Logger(contextlib.AbstractContextManager):
    def __init__(self, file):
        self.write, self.close = file.write, file.close

    def __exit__(self, *exception):
        self.close()


@contextlib.contextmanager
def closed_finally(file):
    try:
        yield file
    finally:
        file.close()


@contextlib.contextmanager
def in_exit_stack(opened):
    with contextlib.ExitStack() as stack:
        yield stack.enter_context(opened)


BLOCKS = {
    "bytes": lambda fs, path: fs.open(path, "wb"),
    "append": lambda fs, path: fs.open(path, "ab"),
    "text": lambda fs, path: fs.open(path, "w", compression="gzip"),
    "wrapped": lambda fs, path: io.TextIOWrapper(io.BufferedWriter(fs.open(path, "wb"))),
    "url": lambda fs, path: fsspec.open(f"openlake://{path}", "wb"),
    "url-text": lambda fs, path: fsspec.open(f"openlake://{path}", "w"),
    "url-bz2": lambda fs, path: fsspec.open(f"openlake://{path}", "w", compression="bz2"),
    "logger": lambda fs, path: Logger(fs.open(path, "wb")),
    "finally": lambda fs, path: closed_finally(fs.open(path, "w")),
    "stack": lambda fs, path: in_exit_stack(fsspec.open(f"openlake://{path}", "w")),
}


def write(file, text):
    file.write(text if isinstance(file, io.TextIOBase) else text.encode())


@pytest.mark.parametrize("error", [KeyError(), SystemExit(0), GeneratorExit(), SystemExit(143), KeyboardInterrupt()], ids=repr)
def test_an_interrupted_block_changes_no_key_and_is_reported(fs, bucket, caplog, recwarn, error):
    old = {f"{bucket}/old/{name}": b"old" for name in BLOCKS}
    fs.pipe(old)
    for name, block in BLOCKS.items():
        for path in (f"{bucket}/old/{name}", f"{bucket}/new/{name}"):
            with pytest.raises(type(error)), block(fs, path) as file:
                write(file, "half")
                raise error
            assert caplog.text.count(f"{path} was not stored") == 1
            if repr(error) in ("SystemExit(0)", "GeneratorExit()"):
                assert path in str(recwarn.pop(RuntimeWarning).message)
    del file
    gc.collect()
    assert fs.cat(fs.find(bucket)) == old


@pytest.mark.parametrize("name", BLOCKS)
def test_a_file_that_is_opened_in_a_handler_is_stored_unless_it_fails_too(fs, bucket, name):
    failed = Future()
    failed.set_exception(KeyError())
    try:
        failed.result()
    except KeyError:
        with BLOCKS[name](fs, f"{bucket}/saved") as file:
            with contextlib.suppress(ValueError):
                raise ValueError from None
            write(file, "whole")
        with pytest.raises(ValueError), BLOCKS[name](fs, f"{bucket}/other-error"):
            raise ValueError from None
        with pytest.raises(KeyError), BLOCKS[name](fs, f"{bucket}/same-error"):
            failed.result()
    assert fs.find(bucket) == [f"{bucket}/saved"]


def test_an_exception_at_the_address_of_an_earlier_one_is_newer(fs, bucket):
    try:
        raise KeyError
    except KeyError:
        file = fs.open(f"{bucket}/key", "wb")
    with pytest.raises(KeyError), contextlib.closing(file):
        raise KeyError
    assert fs.find(bucket) == []


def test_a_file_outlives_the_inner_of_two_handlers(fs, bucket):
    try:
        raise KeyError
    except KeyError:
        try:
            raise ValueError
        except ValueError:
            file = fs.open(f"{bucket}/key", "wb")
        file.close()
    assert fs.exists(f"{bucket}/key")


@pytest.mark.parametrize("opener", ["client", "wb", "w"])
def test_in_a_handler_only_commit_stores_an_older_file(fs, bucket, opener):
    paths = {name: f"{bucket}/{name}" for name in ("closed", "entered", "committed", "aborted")}
    fs.pipe(dict.fromkeys(paths.values(), b"old"))
    files = {name: fs.client.open(f"s3://{path}", "wb") if opener == "client" else fs.open(path, opener) for name, path in paths.items()}
    for file in files.values():
        write(file, "new")
    try:
        raise EOFError
    except EOFError:
        with pytest.raises(EOFError):
            files["closed"].close()
        with pytest.raises((OpenLakeError, EOFError)), files["entered"]:
            pass
        files["committed"].commit()
        files["aborted"].abort()
        files["committed"].close()
        files["aborted"].close()
    assert fs.cat(f"{bucket}/*") == dict.fromkeys(paths.values(), b"old") | {paths["committed"]: b"new"}


def test_a_signal_during_the_last_flush_of_a_compressor_stores_nothing(fs, bucket, monkeypatch):
    file = fs.open(f"{bucket}/key", "w", compression="gzip")
    file.write("text")
    monkeypatch.setattr(gzip.GzipFile, "write", lambda *_: signal.raise_signal(signal.SIGINT))
    with pytest.raises(KeyboardInterrupt):
        file.close()
    assert fs.find(bucket) == []


def test_another_thread_may_close_a_file(fs, bucket):
    file = fs.open(f"{bucket}/key", "w")
    file.write("whole")
    with ThreadPoolExecutor(1) as thread:
        thread.submit(file.close).result()
    assert fs.cat(f"{bucket}/key") == b"whole"


@pytest.mark.filterwarnings("ignore:.*was not stored")
@pytest.mark.parametrize("mode", ["w", "wb"])
def test_no_file_of_an_interrupted_open_files_is_stored(fs, bucket, mode):
    fs.pipe(old := {f"{bucket}/part-1": b"old"})
    with contextlib.suppress(KeyError), fsspec.open_files(f"openlake://{bucket}/part-*", mode, num=3) as files:
        for file in files:
            write(file, "half")
        raise KeyError
    del file, files
    gc.collect()
    assert fs.cat(fs.find(bucket)) == old


def in_cycle(file):
    write(file, "text")
    cycle = [file]
    cycle.append(cycle)


class Owner:
    def __init__(self, file):
        self.file, self.cycle = file, self
        file.write(b"text")

    def __del__(self):
        self.file.close()


def owned(fs, path):
    """The collector finalizes the members of a cycle from the oldest on."""
    owner = Owner.__new__(Owner)
    owner.__init__(fs.open(path, "wb"))


DROPS = {
    "bytes": lambda fs, path: fs.open(path, "wb").write(b"text"),
    "append": lambda fs, path: fs.open(path, "a").write("text"),
    "text.gz": lambda fs, path: fs.open(path, "w", compression="gzip").write("text"),
    "wrapped": lambda fs, path: io.TextIOWrapper(io.BufferedWriter(fs.open(path, "wb"))).write("text"),
    "url": lambda fs, path: fsspec.open(f"openlake://{path}", "w").open().write("text"),
    "compressor.gz": lambda fs, path: gzip.open(fs.open(path, "wb"), "wt").write("text"),
    "cycle.gz": lambda fs, path: in_cycle(fs.open(path, "w", compression="gzip")),
    "wrapped-cycle": lambda fs, path: in_cycle(io.TextIOWrapper(fs.open(path, "wb"))),
    "owner": owned,
}


@pytest.mark.filterwarnings("error::pytest.PytestUnraisableExceptionWarning")
@pytest.mark.parametrize("name", DROPS)
def test_a_finalizer_creates_a_key_but_replaces_none(fs, bucket, name):
    old, new = f"{bucket}/old-{name}", f"{bucket}/new-{name}"
    fs.pipe(old, b"old")
    for path, outcome in ((old, "was not stored"), (new, "is stored but may be incomplete")):
        with pytest.warns(RuntimeWarning, match=f"{path} {outcome}"):
            DROPS[name](fs, path)
            gc.collect()
    assert fs.cat(old) == b"old" and fs.read_text(new, compression="infer") == "text"


def test_a_finalizer_does_not_replace_what_another_has_just_written(fs, s3, bucket, monkeypatch):
    monkeypatch.setattr(fs, "isfile", lambda path: not s3.put_object(Bucket=bucket, Key="key", Body=b"other"))
    with pytest.warns(RuntimeWarning, match="was not stored"):
        fs.open(f"{bucket}/key", "wb").write(b"late")
    assert fs.cat_file(f"{bucket}/key") == b"other"


def test_a_failed_dump_into_an_unclosed_file_replaces_nothing(fs, bucket):
    def archive(file):
        with tarfile.open(fileobj=file, mode="w|gz"):
            raise TypeError

    fs.pipe(path := f"{bucket}/key", b"old")
    for dump in (lambda file: pickle.dump([bytes(1 << 20), sys.stdout], file), archive):
        with pytest.warns(RuntimeWarning, match="was not stored"):
            with contextlib.suppress(TypeError):
                dump(fs.open(path, "wb"))
            gc.collect()
    assert fs.cat(path) == b"old"


def test_the_program_can_close_a_file_whose_wrapper_was_dropped(fs, bucket):
    for file in (fs.open(f"{bucket}/key", "wb"), fs.client.open(f"s3://{bucket}/key", "wb")):
        fs.pipe(f"{bucket}/key", b"old")
        with file:
            io.TextIOWrapper(file).write("new")
            assert fs.cat(f"{bucket}/key") == b"old"
        assert fs.cat(f"{bucket}/key") == b"new"


def test_an_unclosed_file_of_a_transaction_replaces_nothing(fs, bucket):
    with pytest.warns(RuntimeWarning, match="may be incomplete"), fs.transaction:
        (unclosed := fs.open(f"{bucket}/key", "w")).write("first")
    with pytest.raises(OpenLakeError, match="key was not closed"), fs.transaction:
        fs.pipe(f"{bucket}/other", b"other")
        fs.open(f"{bucket}/key", "w").write("second")
    assert unclosed.closed and fs.cat(f"{bucket}/*") == {f"{bucket}/key": b"first"}


INTERRUPTED = """
import atexit, fsspec, signal, sys
fs, bucket = fsspec.filesystem("openlake"), sys.argv[1]
signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
def suspended():
    with fsspec.open(f"openlake://{bucket}/generator", "w") as file:
        yield file.write("half")
def write():
    text = fs.open(f"{bucket}/local", "w")
    text.write("half")
    with fsspec.open(f"openlake://{bucket}/block", "wb") as file:
        file.write(b"half")
        exec(sys.argv[2])
next(generator := suspended())
left = fs.open(f"{bucket}/global", "a")
left.write("half")
if "raise " in sys.argv[2]:
    atexit.register(left.close)
write()
"""


@pytest.mark.parametrize("ending", ["signal.raise_signal(signal.SIGTERM)", "raise ValueError"])
def test_an_interrupted_program_replaces_nothing(fs, bucket, ending):
    fs.pipe(old := {f"{bucket}/{key}": b"old" for key in ("generator", "local", "block", "global")})
    done = subprocess.run([sys.executable, "-c", INTERRUPTED, bucket, ending], capture_output=True, text=True)
    assert fs.cat(list(old)) == old and done.returncode == (ending == "raise ValueError"), done.stderr
    assert all(f"{path} was not stored" in done.stderr for path in old), done.stderr


AT_EXIT = """
import atexit, os, sys
late = lambda: (text.write(" late"), large.write(bytes(25 << 20)), closed.close())
atexit.register(lambda: os.getpid() == parent and late())
parent = os.getpid()
import fsspec, openlake
fs, bucket = fsspec.filesystem("openlake"), sys.argv[1]
text, large, old, closed = (fs.open(f"{bucket}/{key}", "wb" if key == "large" else "w") for key in ("text", "large", "old", "closed"))
strict = openlake.Client().open(f"s3://{bucket}/strict", "wb")
text.write("early"), large.write(b"x"), old.write("new"), closed.write("new")
if (child := os.fork()) == 0:
    sys.exit(0)
os.waitpid(child, 0)
assert len(fs.ls(bucket)) == 2
"""


def test_open_files_create_their_keys_at_exit_but_not_in_a_forked_child(fs, bucket):
    fs.pipe({f"{bucket}/old": b"old", f"{bucket}/closed": b"old"})
    done = subprocess.run([sys.executable, "-c", AT_EXIT, bucket], capture_output=True, text=True)
    assert done.returncode == 0 and "strict was not stored" in done.stderr and "old was not stored" in done.stderr, done.stderr
    stored = {path.partition("/")[2]: data for path, data in fs.cat(f"{bucket}/*").items()}
    assert len(stored.pop("large")) == (25 << 20) + 1 and stored == {"text": b"early late", "old": b"old", "closed": b"new"}


def test_the_example_of_the_manual(fs, bucket, capsys):
    run_example("Writing", bucket)
    assert capsys.readouterr().out == "b'complete'\n"
