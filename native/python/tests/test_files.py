"""Objects as files: `open`, `upload_file` and `download_file`, and the client for asyncio."""

import asyncio
import contextlib
import gc
import gzip
import io
import os
import random
import tarfile
import threading
import zipfile

import pytest
from examples import run_example
from proxy import flip_middle_bit
from seed import SEED

from openlake import AsyncClient, Client, OpenLakeError

MIB = 1 << 20
DATA = random.Random(7).randbytes(50 * MIB + 3)
other_store = pytest.mark.parametrize("proxy", ["s3"], indirect=True)


@pytest.fixture
def client(cluster):
    with Client() as client:
        yield client


@pytest.fixture
def url(bucket_url):
    return f"{bucket_url}/a b+c/ü?%20"


def open_uploads(s3, bucket):
    return s3.list_multipart_uploads(Bucket=bucket).get("Uploads", [])


@pytest.mark.parametrize("size", [0, 1, 12 * MIB, 12 * MIB + 1, len(DATA)])
def test_files_of_any_size_round_trip(client, url, tmp_path, size):
    (tmp_path / "in").write_bytes(DATA[:size])
    sent, received = [], []
    info = client.upload_file(tmp_path / "in", url, progress=sent.append)
    assert info == client.stat(url) == client.download_file(url, tmp_path / "out", progress=received.append)
    assert (tmp_path / "out").read_bytes() == client.get(url) == DATA[:size]
    assert client.put_from(f"{url}-whole", DATA[:size]).etag == info.etag
    assert (sum(sent), sum(received), sorted(os.listdir(tmp_path))) == (size, size, ["in", "out"])
    with client.open(url) as file:
        assert file.read() == DATA[:size] and file.seek(size + 10) == size + 10 and file.read(1) == b""


@pytest.mark.parametrize("read_ahead_bytes", [0, 300_000, 64 * MIB])
def test_random_seeks_and_reads_match_a_file_in_memory(client, url, read_ahead_bytes):
    dice, model = random.Random(SEED + read_ahead_bytes), io.BytesIO(DATA)
    with client.open(client.put_from(url, DATA), read_ahead_bytes=read_ahead_bytes) as file:
        for _ in range(120):
            if dice.random() < 0.3:
                place = dice.choice([dice.randrange(len(DATA) + 99), model.tell() + dice.randrange(MIB), max(model.tell() - 70_000, 0)])
                assert file.seek(place) == model.seek(place)
            count = dice.choice([1, 5000, 200_000, 3 * MIB, 33 * MIB if dice.random() < 0.1 else 0])
            assert file.read(count) == model.read(count) and file.readline(300) == model.readline(300)


def test_sequential_reads_share_requests_and_a_single_one_reads_little(client, url):
    client.put_from(url, DATA)
    with client.open(url) as file:
        file.read(10)
        assert sum(each["received_bytes"] for each in client.stats()["transports"].values()) < MIB
        before = client.stats()["requests"]
        while file.read(4096):
            pass
    assert client.stats()["requests"] - before < 60


@pytest.mark.parametrize("size", [10, 4096, 100_000, MIB + 1])
def test_a_random_read_requests_only_its_bytes(cluster, url, size):
    with Client("http") as client, client.open(client.put_from(url, DATA)) as file:
        before, buffer = client.stats()["requests"], bytearray(size)
        for offset in (7 * MIB + 1, 5, 3 * MIB):
            assert file.seek(offset) and file.read(size) == DATA[offset : offset + size]
        assert file.seek(11 * MIB - size) and file.readinto(buffer) == size and buffer == DATA[11 * MIB - size : 11 * MIB]
        assert client.stats()["requests"] - before == 4
        assert client.stats()["transports"]["http"]["received_bytes"] == 4 * max(size, 4096)


def received_bytes(client):
    return client.stats()["transports"]["http"]["received_bytes"]


@pytest.mark.parametrize("size", [4096, 5000, 70_000, 300_000])
def test_a_record_between_its_header_and_trailer_costs_at_most_three_times_its_bytes(cluster, url, size):
    offsets = random.Random(SEED).sample(range(1, len(DATA) - MIB, 700_001), 20)
    with Client("http") as client, client.open(client.put_from(url, DATA)) as file:
        for offset in offsets:
            file.seek(offset)
            assert file.read(4) + file.read(size) + file.read(4) == DATA[offset : offset + size + 8]
        assert received_bytes(client) <= 3 * size * len(offsets)


def test_random_members_of_a_zip_file_cost_at_most_three_times_their_bytes(cluster, url):
    members = {f"{number}.bin": DATA[number * 8000 :][:8000] for number in range(500)}
    with zipfile.ZipFile(content := io.BytesIO(), "w") as archive:
        for name, member in members.items():
            archive.writestr(name, member)
    with Client("http") as client, client.open(client.put_from(url, content.getvalue())) as file, zipfile.ZipFile(file) as archive:
        assert all(archive.read(name) == members[name] for name in random.Random(1).sample(list(members), 100))
        assert received_bytes(client) <= 3 * 100 * 8000


def test_small_reads_after_a_jump_soon_become_sequential(cluster, url):
    with Client("http") as client, client.open(client.put_from(url, DATA[: 9 * MIB])) as file:
        before = client.stats()["requests"]
        file.seek(MIB)
        assert b"".join(iter(lambda: file.read(1000), b"")) == DATA[MIB : 9 * MIB]
        assert client.stats()["requests"] - before < 20 and received_bytes(client) == 8 * MIB


def test_reads_that_skip_little_share_requests(cluster, url):
    with Client("http") as client, client.open(client.put_from(url, DATA)) as file:
        before = client.stats()["requests"]
        for offset in range(MIB, 11 * MIB, 100_000):
            assert file.seek(offset) and file.read(512) == DATA[offset : offset + 512]
        assert client.stats()["requests"] - before < 20


def test_a_file_never_mixes_versions_and_works_after_a_fork(client, url):
    with client.open(client.put_from(url, DATA)) as file:
        assert file.read(MIB) + file.read(MIB) == DATA[: 2 * MIB]
        if (child := os.fork()) == 0:
            with contextlib.suppress(BaseException):
                os._exit(file.read(9 * MIB) != DATA[2 * MIB : 11 * MIB])
            os._exit(1)
        assert os.waitpid(child, 0)[1] == 0
        client.put_from(url, DATA[::-1])
        with pytest.raises(OpenLakeError, match="PreconditionFailed"):
            file.read()


@pytest.mark.parametrize("wrap", [lambda file: file, io.TextIOWrapper, lambda file: gzip.open(file, "wb")])
def test_an_exception_aborts_the_upload_also_through_a_wrapper(client, s3, bucket, url, wrap):
    client.put_from(url, b"before")
    raw = client.open(url, "wb")
    raw.write(DATA)
    with pytest.raises(KeyError), contextlib.closing(raw), wrap(raw):
        raise KeyError
    assert (client.get(url), open_uploads(s3, bucket)) == (b"before", [])


def test_the_with_statement_of_a_wrapper_aborts(client, url):
    with pytest.raises(KeyError), io.TextIOWrapper(io.BufferedWriter(client.open(url, "wb"))) as file:
        file.write("half")
        raise KeyError
    with pytest.raises(KeyError), contextlib.ExitStack() as stack:
        stack.enter_context(io.TextIOWrapper(client.open(url, "wb"))).write("half")
        raise KeyError
    assert client.exists([url]) == [False]


@pytest.mark.parametrize("wrap", [lambda file: file, io.TextIOWrapper])
@pytest.mark.parametrize("silent", [GeneratorExit(), SystemExit(0)])
def test_an_abort_by_a_silent_exception_raises(client, url, wrap, silent):
    raw = client.open(url, "wb")
    with pytest.raises(OpenLakeError, match="was not stored"), wrap(raw):
        raise silent
    with pytest.raises(OpenLakeError, match="aborted"):
        raw.commit()
    assert client.exists([url]) == [False]


def test_an_async_progress_function_is_refused(client, url):
    with pytest.raises(ValueError, match="progress is"):
        client.put_from(url, b"data", progress=asyncio.sleep)


def test_a_file_that_is_dropped_stores_nothing_and_one_in_a_handler_does(client, s3, bucket, url):
    with pytest.warns(RuntimeWarning, match="was not closed") as warned:
        client.open(url, "wb").write(DATA)
        client.open(url, "wb")
        io.TextIOWrapper(client.open(url, "wb")).write("half")
        gzip.open(client.open(url, "wb"), "wb").close()
        gc.collect()
    assert len(warned) == 4
    assert (client.exists([url]), open_uploads(s3, bucket)) == ([False], [])
    try:
        raise KeyError
    except KeyError:
        with io.TextIOWrapper(client.open(url, "wb")) as file:
            file.write("saved")
    assert client.get(url) == b"saved"


@other_store
def test_a_failed_part_keeps_its_cause_and_prevents_the_commit(proxied, proxy, s3, bucket, url):
    def deny_second_part(exchange):
        if "partNumber=2" in exchange.path:
            exchange.status, exchange.reply = 403, b"<Error><Code>AccessDenied</Code></Error>"

    proxy.before, file = deny_second_part, proxied.open(url, "wb")
    for _ in range(3):
        with contextlib.suppress(OSError):
            file.write(DATA)
    with pytest.raises(PermissionError):
        io.TextIOWrapper(file).close()
    assert (proxied.exists([url]), open_uploads(s3, bucket)) == ([False], [])


@pytest.mark.parametrize("size", [1, 25 * MIB])
def test_an_exclusive_file_loses_against_an_object_that_appeared_meanwhile(client, s3, bucket, url, size):
    with pytest.raises(FileExistsError), client.open(url, "xb") as file:
        file.write(DATA[:size])
        client.put_from(url, b"first")
    assert (client.get(url), open_uploads(s3, bucket)) == (b"first", [])


@other_store
def test_a_corrupt_download_leaves_the_previous_file(proxied, proxy, url, tmp_path):
    def corrupt(exchange):
        exchange.reply = flip_middle_bit(exchange.reply) if exchange.status == 206 else exchange.reply

    proxied.put_from(url, DATA[: 20 * MIB])
    proxy.after = corrupt
    (tmp_path / "file").write_bytes(b"before")
    with pytest.raises(OpenLakeError, match="ChecksumMismatch"):
        proxied.download_file(url, tmp_path / "file")
    assert [path.read_bytes() for path in tmp_path.iterdir()] == [b"before"]


def test_archives_are_written_and_read(client, url):
    for mode in ("w", "w|gz"):
        with client.open(url, "wb") as file, tarfile.open(fileobj=file, mode=mode) as archive:
            member = tarfile.TarInfo("member")
            member.size = MIB
            archive.addfile(member, io.BytesIO(DATA))
        with client.open(url) as file, tarfile.open(fileobj=file) as archive:
            assert archive.extractfile("member").read() == DATA[:MIB]
    with client.open(url, "wb") as file, zipfile.ZipFile(file, "w") as archive:
        archive.writestr("member", b"text")
    with client.open(url) as file:
        assert zipfile.ZipFile(file).read("member") == b"text"


def test_the_example_for_asyncio(client, bucket):
    for number in range(3):
        client.put_from(f"s3://{bucket}/datasets/images/{number}", bytes([number]))
    assert run_example("asyncio", bucket)["images"] == [b"\0", b"\1", b"\2"]


@other_store
@pytest.mark.parametrize("method", ["put_from", "upload_file", "get_into", "download_file"])
def test_a_cancelled_call_has_ended_when_it_raises(proxy, s3, bucket, url, tmp_path, method):
    Client().put_from(url, DATA)
    (tmp_path / "file").write_bytes(DATA[::-1])
    has_begun, is_released, buffer = threading.Event(), threading.Event(), bytearray(len(DATA))

    def hold(exchange):
        if "partNumber" in exchange.path or "range" in exchange.headers:
            has_begun.set()
            is_released.wait()

    async def cancel():
        async with AsyncClient(endpoint_url=proxy.url, timeout_seconds=3600) as client:
            arguments = {"upload_file": (tmp_path / "file", url), "download_file": (url, tmp_path / "new")}.get(method, (url, buffer))
            task = asyncio.create_task(getattr(client, method)(*arguments))
            await asyncio.to_thread(has_begun.wait)
            task.cancel()
            await asyncio.sleep(0)
            task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task
            assert (open_uploads(s3, bucket), os.listdir(tmp_path)) == ([], ["file"])
            is_released.set()
            assert await client.get(url) == DATA and not any(buffer)

    proxy.before = hold
    try:
        asyncio.run(cancel())
    finally:
        is_released.set()
