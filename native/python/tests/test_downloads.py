"""The local end of a transfer: pipes, devices, symbolic links, permissions, and the files of unfinished downloads."""

import contextlib
import os
import random
import signal
import stat
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from proxy import flip_middle_bit
from test_copy import COMMAND, cp

from openlake import OpenLakeError, _copy, _local_files

DATA = random.Random(3).randbytes(13 << 20)
other_store = pytest.mark.parametrize("proxy", ["s3"], indirect=True)


@pytest.fixture
def url(origin, bucket_url):
    return origin.put_from(f"{bucket_url}/large", DATA).url


@pytest.fixture
def fifo(tmp_path):
    os.mkfifo(tmp_path / "fifo")
    return tmp_path / "fifo"


def received(fifo, write):
    """What a reader gets, and the error of `write`."""
    with ThreadPoolExecutor(1) as pool:
        writing = pool.submit(write)
        return fifo.read_bytes(), writing.exception()


def test_a_download_writes_into_a_pipe(origin, url, bucket_url, fifo, tmp_path):
    small = origin.put_from(f"{bucket_url}/folder/fifo", b"small").url
    (tmp_path / "link").symlink_to(fifo)
    assert received(fifo, lambda: origin.download_file(url, tmp_path / "link")) == (DATA, None)
    assert received(fifo, lambda: _copy.copy(origin, small, str(fifo), False)) == (b"small", None)
    assert received(fifo, lambda: _copy.copy(origin, f"{bucket_url}/folder/", str(tmp_path), False)) == (b"small", None)
    assert fifo.is_fifo() and (tmp_path / "link").is_symlink()


def test_a_pipe_as_source_is_read_once(origin, bucket_url, fifo):
    # It has the size of this object.
    url = origin.put_from(f"{bucket_url}/empty", b"").url
    with ThreadPoolExecutor(1) as pool:
        copying = pool.submit(_copy.copy, origin, str(fifo), url, False)
        fifo.write_bytes(DATA)
    assert copying.result() == [True] and origin.get(url) == DATA


def test_standard_input_and_output(origin, bucket_url, tmp_path):
    url = f"{bucket_url}/piped"
    subprocess.run([*COMMAND, "-", url], input=DATA, check=True)
    assert subprocess.run([*COMMAND, url, "-"], stdout=subprocess.PIPE, check=True, cwd=tmp_path).stdout == DATA
    (tmp_path / "log").write_bytes(b"before")
    with open(tmp_path / "log", "ab") as log:
        subprocess.run([*COMMAND, url, "/proc/self/fd/1"], stdout=log, check=True)
    assert (tmp_path / "log").read_bytes() == b"before" + DATA and os.listdir(tmp_path) == ["log"]
    assert cp(f"{bucket_url}/", "-")[0] == 1 and cp("-", f"{bucket_url}/")[0] == 2


def test_a_replaced_file_keeps_its_links_and_permissions(origin, url, tmp_path):
    (tmp_path / "private").write_bytes(b"before")
    (tmp_path / "private").chmod(0o4750)
    (tmp_path / "link").symlink_to("private")
    origin.download_file(url, tmp_path / "link")
    assert (tmp_path / "link").is_symlink() and (tmp_path / "private").read_bytes() == DATA
    assert stat.S_IMODE((tmp_path / "private").stat().st_mode) == 0o750


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_ranges_without_checksums_are_verified_together(proxy, proxied, url, fifo, tmp_path):
    proxy.before = lambda exchange: exchange.method == "POST" and setattr(exchange, "status", 405)
    proxy.after = lambda exchange: exchange.status == 206 and setattr(exchange, "reply", flip_middle_bit(exchange.reply))
    for _ in range(2):
        with pytest.raises(OpenLakeError, match="ChecksumMismatch"):
            proxied.download_file(url, tmp_path / "file")
    content, error = received(fifo, lambda: proxied.download_file(url, fifo))
    assert len(content) < len(DATA) and error.code == "ChecksumMismatch" and os.listdir(tmp_path) == ["fifo"]


@other_store
@pytest.mark.parametrize("is_damaged", [False, True])
def test_a_retry_repeats_no_byte_in_a_pipe_and_hides_no_wrong_one(proxy, proxied, s3, bucket, fifo, monkeypatch, is_damaged):
    def break_once(exchange):
        if exchange.method == "GET" and [each.method for each in proxy.exchanges].count("GET") == 1:
            exchange.truncated, exchange.reply = True, b"wrong" + exchange.reply[5:] if is_damaged else exchange.reply

    # As a large stub of a linked bucket, which has no CRC-64.
    monkeypatch.setattr(_local_files, "_may_be_fetched", lambda *_: True)
    s3.put_object(Bucket=bucket, Key="stub", Body=DATA)
    proxy.after = break_once
    content, error = received(fifo, lambda: proxied.download_file(f"s3://{bucket}/stub", fifo))
    assert error.code == "ChecksumMismatch" if is_damaged else (content, error) == (DATA, None)


@other_store
def test_only_the_partial_files_of_dead_processes_are_removed(proxy, origin, url, tmp_path):
    has_begun, is_released = threading.Event(), threading.Event()
    proxy.before = lambda exchange: "range" in exchange.headers and (has_begun.set() or is_released.wait())
    of_other_hosts = [tmp_path / f".openlake-{digit * 32}.partial" for digit in "01"]
    with subprocess.Popen([*COMMAND, url, tmp_path], env={**os.environ, "AWS_ENDPOINT_URL_S3": proxy.url}) as process:
        has_begun.wait()
        [partial] = tmp_path.iterdir()
        for path in of_other_hosts:
            path.touch()
        for path in (partial, of_other_hosts[0]):
            os.utime(path, (0, 0))
        origin.download_file(url, tmp_path / "large")
        remaining = set(tmp_path.iterdir())
        os.utime(partial)
        process.send_signal(signal.SIGKILL)
    is_released.set()
    assert remaining == {partial, of_other_hosts[1], tmp_path / "large"}
    assert _copy.copy(origin, url, str(tmp_path), False) == [False] and set(tmp_path.iterdir()) == remaining - {partial}


def test_a_download_imports_only_what_it_needs(origin, bucket_url, tmp_path):
    url = origin.put_from(f"{bucket_url}/small", b"data").url
    script = (
        "import sys; before = set(sys.modules); from openlake.__main__ import main; assert main() == 0; print(*set(sys.modules) - before)"
    )
    modules = subprocess.check_output([sys.executable, "-c", script, "cp", "--quiet", url, tmp_path], text=True).split()
    slow = {"asyncio", "email", "http", "multiprocessing", "socket", "ssl", "subprocess", "tempfile"}
    assert {name.partition(".")[0] for name in modules} - (sys.stdlib_module_names - slow) == {"openlake"}


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_a_retry_overwrites_the_damaged_bytes_that_have_reached_the_file(proxy, proxied, url, tmp_path):
    damaged = []

    def damage_once(exchange):
        if len(exchange.reply) > 4 << 20 and not damaged:
            damaged.append(exchange)
            exchange.reply = flip_middle_bit(exchange.reply)

    proxy.after = damage_once
    proxied.download_file(url, tmp_path / "file")
    assert damaged and (tmp_path / "file").read_bytes() == DATA


def test_a_failed_write_ends_the_download_and_keeps_the_file(url, tmp_path):
    (tmp_path / "large").write_bytes(b"before")
    done = subprocess.run(["prlimit", f"--fsize={5 << 20}", *COMMAND, url, tmp_path], capture_output=True, text=True)
    assert done.returncode == 1 and "File too large" in done.stderr
    assert os.listdir(tmp_path) == ["large"] and (tmp_path / "large").read_bytes() == b"before"


@pytest.mark.parametrize("change", ["rewrite", "truncate", "append"])
def test_a_file_that_is_uploaded_in_parts_may_only_grow(proxy, proxied, origin, bucket_url, tmp_path, change):
    (path := tmp_path / "last.ckpt").write_bytes(DATA)
    url = origin.put_from(f"{bucket_url}/key", b"old").url

    def interfere(exchange):
        # A truncated file must not be read to its end, and the other changes come after the first part was read.
        if exchange.path.endswith("uploads=") and change == "truncate":
            os.truncate(path, 1 << 20)
        elif "partNumber=1" in exchange.path and change != "truncate":
            with open(path, "ab" if change == "append" else "r+b") as file:
                file.write(b"new")

    proxy.before = interfere
    with contextlib.nullcontext() if change == "append" else pytest.raises(OSError, match="SourceChanged"):
        proxied.upload_file(path, url)
    assert origin.get(url) == (DATA if change == "append" else b"old")
