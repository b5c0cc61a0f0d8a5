"""Mappers, text files, tasks and daemon threads, of which fsspec tells a filesystem nothing."""

import asyncio
import pickle
import subprocess
import sys

import fsspec
import pytest


@pytest.fixture
def fs(cluster):
    return fsspec.filesystem("openlake")


def test_the_key_of_a_mapper_is_no_pattern(fs, bucket):
    fs.pipe(f"{bucket}/m1/a0", b"kept")
    for mapper in (fs.get_mapper(f"{bucket}/m1"), pickle.loads(pickle.dumps(fsspec.get_mapper(f"openlake://{bucket}/m1")))):
        assert mapper.pop("a[0]", None) is None
        assert mapper.getitems(["a?", "a0"], on_error="omit") == {"a0": b"kept"}
        mapper.delitems(["*"])
    fs.get_mapper(f"{bucket}/m[1]").clear()
    assert fs.cat(f"{bucket}/m[1]/a[0]") == {f"{bucket}/m1/a0": b"kept"}


@pytest.mark.parametrize("encoding", ["utf-16", "utf-32", "utf-8-sig"])
def test_text_has_one_byte_order_mark(fs, bucket, encoding):
    for key, opener in (("a", fs.open), ("b", fsspec.open)):
        for mode in "wa":
            with opener(f"openlake://{bucket}/{key}", mode, encoding=encoding) as file:
                file.write(mode)
                assert not file.seekable()
        assert fs.cat_file(f"{bucket}/{key}") == "wa".encode(encoding)
    fs.write_text(f"{bucket}/c", "c", encoding, compression="zip")
    with fs.open(f"{bucket}/c", compression="zip") as file:
        assert file.read() == "c".encode(encoding)


def test_the_transactions_of_two_tasks_do_not_mix(fs, bucket):
    async def write(key):
        with fs.transaction:
            fs.pipe(f"{bucket}/{key}", b"")
            await asyncio.sleep(0)

    async def both():
        return await asyncio.gather(write("a"), write("b"), return_exceptions=True)

    first, second = asyncio.run(both())
    assert first is None and isinstance(second, RuntimeError)
    assert fs.find(bucket) == [f"{bucket}/a"]


DAEMONS = """
import fsspec, sys, threading
fs, root, halfway = fsspec.filesystem("openlake"), sys.argv[1], threading.Semaphore(0)
def hang(*_):
    halfway.release()
    threading.Event().wait()
def write(opener, key):
    with opener(f"{root}/{key}", "w") as file:
        hang(file.write("half"))
def leave_open():
    file = fsspec.open(f"{root}/unclosed", "w").open()
    hang(file.write("new"))
def put():
    callback = fsspec.Callback()
    callback.relative_update = hang
    fs.put_file(sys.executable, f"{root}/put", callback)
for job in (lambda: write(fs.open, "text"), lambda: write(fsspec.open, "opened"), put, leave_open):
    threading.Thread(target=job, daemon=True).start()
    assert halfway.acquire(timeout=300)
"""


def test_what_a_daemon_thread_has_half_written_is_not_stored(fs, bucket):
    old = {f"{bucket}/{key}": b"old" for key in ("text", "opened", "put")}
    fs.pipe(old)
    done = subprocess.run([sys.executable, "-c", DAEMONS, f"openlake://{bucket}"], capture_output=True, text=True, check=True)
    assert fs.cat(f"{bucket}/*") == old
    assert done.stderr.count("RuntimeWarning") == 4


def test_two_files_are_not_flattened_to_one_name(fs, bucket, tmp_path):
    both = {f"{bucket}/x/a": b"x", f"{bucket}/y/a": b"y"}
    fs.pipe(both)
    fs.get(f"{bucket}/", str(tmp_path), recursive=True)
    for method, source, target in ((fs.put, tmp_path, bucket), (fs.copy, [*both], bucket), (fs.get, [*both], tmp_path)):
        with pytest.raises(ValueError, match="both become"):
            method(source, f"{target}/flat/", recursive=True)
    assert fs.cat(tuple(fs.find(bucket))) == both
