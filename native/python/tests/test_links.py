"""flush, warm, sync and verify on a cluster whose remote is the shared cluster, behind the proxy."""

import asyncio
import dataclasses
import os
import re
import signal
import socket
import threading
from types import SimpleNamespace
from urllib.parse import parse_qsl, urlsplit

import pytest
from local_cluster import ROOT, options_of
from proxy import flip_middle_bit

from openlake import AsyncClient, Client, Difference, OpenLakeError, Verification, _copy, _links

MIB = 1 << 20


def answer(exchange, status, code):
    exchange.status, exchange.reply = status, f"<Error><Code>{code}</Code><Message>injected</Message></Error>".encode()


def test_flush_returns_when_writes_and_deletes_are_at_the_remote(link, local, origin, bucket_url):
    url, large = link("WriteBack"), os.urandom(20 * MIB)
    local.put_from(f"{url}/a b/large", large)
    local.put_from(f"{url}/small", b"small")
    local.flush(f"{url}/another/prefix")
    assert origin.get_many([f"{bucket_url}/a b/large", f"{bucket_url}/small"]) == [large, b"small"]
    local.delete(f"{url}/small")
    local.flush(url)
    assert [info.url for info in origin.list(bucket_url)] == [f"{bucket_url}/a b/large"]


def test_warm_fetches_only_its_prefix(link, linking_cluster, local, origin, remote, bucket_url):
    objects = {"a+b &ü/0": os.urandom(MIB), "a+b &ü/1": b"one", "other": b"other"}
    for key, data in objects.items():
        origin.put_from(f"{bucket_url}/{key}", data)
    url, increments = link("ReadOnly"), []

    async def warm():
        async with AsyncClient(**options_of(linking_cluster)) as client:
            await client.warm(f"{url}/a+b &ü/", increments.append)

    asyncio.run(warm())
    assert sum(increments) == MIB + 3
    remote.exchanges.clear()
    assert [local.get(f"{url}/{key}") for key in objects] == [*objects.values()]
    fetched = {exchange.path.partition("?")[0].rpartition("/")[2] for exchange in remote.exchanges if exchange.method == "GET"}
    assert fetched & {"0", "1", "other"} == {"other"}


def test_flush_times_out_and_is_interrupted_while_the_remote_is_down(link, local, origin, remote, bucket_url):
    url = link("Backup")
    remote.before = lambda exchange: answer(exchange, 503, "SlowDown")
    local.put_from(f"{url}/key", b"data")
    with pytest.raises(TimeoutError, match=r"not flushed after 0\.3 s") as raised:
        local.flush(url, timeout=0.3)
    assert raised.value.code == "FlushTimeout"
    # A shell starts background jobs with SIGINT ignored.
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    with pytest.raises(KeyboardInterrupt):
        threading.Timer(0.3, os.kill, (os.getpid(), signal.SIGINT)).start()
        local.flush(url)
    signal.signal(signal.SIGINT, previous)
    remote.before = lambda exchange: None
    local.flush(url)
    assert origin.get(f"{bucket_url}/key") == b"data"


def test_flush_gives_up_on_a_stuck_link(link, local, remote, monkeypatch):
    url = link("Backup")
    remote.before = lambda exchange: exchange.method == "PUT" and answer(exchange, 400, "InvalidArgument")
    local.put_from(f"{url}/rejected", b"data")
    monkeypatch.setattr(_links, "_BLOCKED_SECONDS", 0.1)
    with pytest.raises(OpenLakeError, match=r"the link is Stuck, with 4 bytes pending: .*injected") as raised:
        local.flush(url)
    assert raised.value.code == "LinkStuck"


@pytest.mark.filterwarnings("ignore:torch.distributed is")
def test_the_manual_rotates_checkpoints_that_load_from_the_remote(link, linking_cluster, local, origin, bucket_url, monkeypatch):
    import torch
    import torch.distributed.checkpoint as dcp

    from openlake.torch import StorageReader, StorageWriter

    url, state = link("WriteBack"), {"weight": torch.randn(5 * MIB), "step": 2}
    dcp.save({**state, "step": 1}, storage_writer=StorageWriter(f"{url}/step-1", client=local))
    local.flush(url)
    assert StorageReader(f"{bucket_url}/step-1", client=origin).exists()
    for name, value in linking_cluster.env.items():
        monkeypatch.setenv(name, value)
    section = (ROOT / "docs/operating/pytorch.md").read_text().partition("# Checkpoints in a linked bucket\n")[2]
    exec(
        re.search(r"```python\n(.*?)```", section, re.DOTALL)[1], {"state": state, "url": f"{url}/step-2", "previous_url": f"{url}/step-1"}
    )
    loaded = {"weight": torch.zeros(5 * MIB), "step": 0}
    dcp.load(loaded, storage_reader=StorageReader(f"{bucket_url}/step-2", client=origin))
    torch.testing.assert_close(loaded, state, rtol=0, atol=0)
    local.flush(url)
    assert [*origin.list(f"{bucket_url}/step-1")] == []


@pytest.mark.parametrize("method", ["flush", "warm", "sync"])
def test_a_bucket_that_is_not_linked_or_missing_is_an_error(origin, bucket_url, method):
    with pytest.raises(OpenLakeError, match="linked") as raised:
        getattr(origin, method)(bucket_url)
    assert raised.value.code == "InvalidBucketState"
    with pytest.raises(FileNotFoundError):
        getattr(origin, method)("s3://no-such-bucket/")


@pytest.mark.parametrize("timeout", [0, -1, float("nan"), "10s"])
def test_a_timeout_must_be_a_positive_number(origin, timeout):
    with pytest.raises(ValueError, match=r"timeout is .*, expected a number of seconds"):
        origin.flush("s3://bucket", timeout)


# What Amazon S3 and MinIO answer to an unknown POST, and a server that accepts anything.
@pytest.mark.parametrize(("status", "code"), [(412, "PreconditionFailed"), (400, "BadRequest"), (200, "")])
def test_another_store_is_named_as_the_cause(remote, status, code):
    remote.before = lambda exchange: answer(exchange, status, code)
    with Client("http", endpoint_url=remote.url) as client, pytest.raises(OpenLakeError, match="does not support flush") as raised:
        client.flush("s3://bucket")
    assert raised.value.code == "NotImplemented"


def test_warm_gives_up_if_its_steps_between_failures_achieve_nothing(proxy, proxied, monkeypatch):
    stalled = "<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken><Phase>warm</Phase><Bytes>1</Bytes>"
    # Each run of failures is longer than the client's attempts.
    replies = [*[stalled, *[None] * 4] * 5, "<IsTruncated>false</IsTruncated>"]
    # Only the steps that succeed take time.
    monkeypatch.setattr(_links, "time", SimpleNamespace(monotonic=lambda: -40 * replies.count(stalled), sleep=lambda seconds: None))

    def step(exchange):
        if (reply := replies.pop(0)) is None:
            return answer(exchange, 503, "ServiceUnavailable")
        exchange.status, exchange.reply = 200, f"<RemoteOperationResult>{reply}</RemoteOperationResult>".encode()

    proxy.before = step
    with pytest.raises(OpenLakeError, match="injected"):
        proxied.warm("s3://bucket")
    assert replies.count(stalled) == 2


def test_a_failed_step_is_repeated_with_its_token(proxy, proxied):
    # More failures than the client has attempts.
    replies = [("a/=", 900), *[None] * 4, ("b", 1000), ("c", 400), (None, 50)]

    def step(exchange):
        if (reply := replies.pop(0)) is None:
            return answer(exchange, 503, "ServiceUnavailable")
        token = "<IsTruncated>false</IsTruncated>"
        if reply[0] is not None:
            token = f"<IsTruncated>true</IsTruncated><NextContinuationToken>{reply[0]}</NextContinuationToken>"
        status = f"<Status><State>Syncing</State><PendingBytes>{reply[1]}</PendingBytes></Status>"
        exchange.status, exchange.reply = 200, f"<RemoteOperationResult>{token}{status}</RemoteOperationResult>".encode()

    proxy.before, increments = step, []
    proxied.flush("s3://bucket", progress=increments.append)
    tokens = [re.findall("continuation-token=([^&]*)", exchange.path) for exchange in proxy.exchanges]
    assert (tokens, increments) == ([[], *[["a%2F%3D"]] * 5, ["b"], ["c"]], [600, 400])


def test_sync_imports_its_prefix_also_with_force(link, local, origin, bucket_url):
    url = link("ReadOnly")
    for force, key in ((False, "a+b &ü/0"), (True, "a+b &ü/1")):
        origin.put_from(f"{bucket_url}/{key}", b"new")
        origin.put_from(f"{bucket_url}/other", b"new")
        local.sync(f"{url}/a+b &ü/", force=force)
        assert [info.url for info in local.list(url)][-1] == f"{url}/{key}"


def test_a_step_with_flags_raises_the_errors_of_any_other(origin, bucket_url):
    with pytest.raises(OpenLakeError, match="linked") as raised:
        origin.sync(bucket_url, force=True)
    assert raised.value.code == "InvalidBucketState"
    with pytest.raises(FileNotFoundError):
        origin.sync("s3://no-such-bucket/", force=True)
    with pytest.raises(PermissionError):
        Client("http", anonymous=True).sync(bucket_url, force=True)
    with pytest.raises(ValueError, match="expected s3://BUCKET"):
        origin.sync("bucket", force=True)
    with pytest.raises(ValueError, match="force is 'false', expected True or False"):
        origin.sync(bucket_url, force="false")


def reply_with(proxy, replies):
    """None is a 503."""

    def step(exchange):
        if (reply := replies.pop(0) if len(replies) > 1 else replies[0]) is None:
            return answer(exchange, 503, "ServiceUnavailable")
        exchange.status, exchange.reply = 200, f'<RemoteOperationResult xmlns="urn:s3">{reply}</RemoteOperationResult>'.encode()

    proxy.before = step


def running(token, phase):
    return f"<IsTruncated>true</IsTruncated><NextContinuationToken>{token}</NextContinuationToken><Phase>{phase}</Phase>"


def test_verify_adds_up_its_steps_and_waits_for_a_repair(proxy, proxied, monkeypatch):
    missing = "<Difference><Key>a&amp;b</Key><Kind>Missing</Kind><Repaired>true</Repaired></Difference>"
    archived = "<Difference><Key>c</Key><Reason>GLACIER</Reason><Kind>Archived</Kind><Repaired>false</Repaired></Difference>"
    replies = [
        f"{running('a/=', 'verify')}<Objects>1</Objects><Bytes>10</Bytes>{missing}",
        None,
        f"{running('b', 'verify')}<Objects>3</Objects><Bytes>25</Bytes>{archived}",
        *[f"{running('c', 'flush')}<Status><State>{state}</State></Status>" for state in ("Diverged", "Degraded")],
        "<IsTruncated>false</IsTruncated><Phase>flush</Phase><Objects>0</Objects>",
    ]
    reply_with(proxy, replies)
    monkeypatch.setattr(_links, "_BLOCKED_SECONDS", 0)
    increments = []
    result = proxied.verify("s3://bucket/run 1/", repair=True, download=True, progress=increments.append)
    assert result == Verification(3, 25, (Difference("a&b", "Missing", "", True), Difference("c", "Archived", "GLACIER", False)))
    assert result.ok and increments == [10, 15]
    queries = [dict(parse_qsl(urlsplit(exchange.path).query, keep_blank_values=True)) for exchange in proxy.exchanges]
    assert [query.pop("continuation-token", None) for query in queries] == [None, "a/=", "a/=", "b", "c", "c"]
    assert queries == [{"remote-verify": "", "prefix": "run 1/", "repair": "true", "download": "true"}] * 6
    reply_with(proxy, [f"{running('c', 'flush')}<Status><State>Stuck</State></Status>"])
    with pytest.raises(OpenLakeError, match="LinkStuck"):
        proxied.verify("s3://bucket", repair=True)
    reply_with(proxy, [f"<IsTruncated>false</IsTruncated><Phase>verify</Phase>{missing.replace('true', 'false')}"])
    assert not asyncio.run(AsyncClient("http", endpoint_url=proxy.url).verify("s3://bucket")).ok


@pytest.mark.parametrize("repair", [False, True])
def test_a_listing_does_not_pass_for_a_verification(proxy, proxied, repair):
    def listing(exchange):
        exchange.status, exchange.reply = 200, b"<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>"

    proxy.before = listing
    with pytest.raises(OpenLakeError, match="does not support verify"):
        proxied.verify("s3://bucket", repair=repair)


def test_an_object_that_the_remote_cannot_serve_is_not_requested_again(proxy, proxied, origin, bucket_url):
    info = origin.put_from(f"{bucket_url}/archived", b"data")
    proxy.before = lambda exchange: exchange.method != "HEAD" and answer(exchange, 403, "InvalidObjectState")
    reads = (proxied.get, lambda url: proxied.get_many([url, url]), lambda url: proxied.get_ranges_into(info, [(1, bytearray(2))]))
    for read in reads:
        with pytest.raises(PermissionError) as raised:
            read(info.url)
        assert raised.value.code == "InvalidObjectState"
    assert proxied.stats()["retries"] == 0


def test_a_download_or_copy_of_a_large_stub_never_has_damaged_bytes(link, local, s3, bucket, remote, tmp_path):
    data, damaged = os.urandom(17 * MIB), set()

    def damage_once(exchange):
        if exchange.method == "GET" and len(exchange.reply) == 16 * MIB and urlsplit(exchange.path).path not in damaged:
            damaged.add(urlsplit(exchange.path).path)
            exchange.reply = flip_middle_bit(exchange.reply)

    for key in ("downloaded", "copied"):
        s3.put_object(Bucket=bucket, Key=key, Body=data)
    url, steps = link("WriteBack"), []
    remote.after = damage_once
    local.download_file(f"{url}/downloaded", tmp_path / "file", progress=steps.append)
    assert _copy.copy(local, f"{url}/copied", f"{url}/copy", False) == [True]
    assert len(damaged) == 2 and sum(steps) == len(data)
    assert (tmp_path / "file").read_bytes() == local.get(f"{url}/copy") == data


def test_a_single_get_goes_to_another_node_if_the_endpoint_is_down(cluster, bucket_url):
    with Client("http") as client:
        info = client.put_from(f"{bucket_url}/key", b"data")
        engine = client._engine()
        # Nothing listens on the port of a socket that is only bound.
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            engine.settings = dataclasses.replace(engine.settings, endpoint_url=f"http://127.0.0.1:{closed.getsockname()[1]}")
            chunks = []
            engine.native.read_whole(engine.start(), info.url, info.etag, chunks.append)
            assert chunks == [b"data"]
