"""flush and warm on a cluster whose remote is the shared cluster, behind the proxy."""

import asyncio
import json
import os
import re
import signal
import subprocess
import threading
import uuid
from types import SimpleNamespace

import pytest
from local_cluster import OPENLAKE, ROOT, LocalCluster
from proxy import Proxy

from openlake import AsyncClient, Client, OpenLakeError, _links

MIB = 1 << 20


def answer(exchange, status, code):
    exchange.status, exchange.reply = status, f"<Error><Code>{code}</Code><Message>injected</Message></Error>".encode()


def options_of(cluster):
    names = {"endpoint_url": "AWS_ENDPOINT_URL", "aws_access_key_id": "AWS_ACCESS_KEY_ID", "aws_secret_access_key": "AWS_SECRET_ACCESS_KEY"}
    return {option: cluster.env[name] for option, name in names.items()}


@pytest.fixture(scope="module")
def shared_remote(shared_cluster):
    with Proxy(shared_cluster.env["AWS_ENDPOINT_URL"], "s3") as proxy:
        yield proxy
        proxy.shutdown()


@pytest.fixture
def remote(shared_remote):
    yield shared_remote
    shared_remote.before = lambda exchange: None


@pytest.fixture(scope="module")
def linking_cluster(shared_cluster, shared_remote, new_folder):
    declared = {"name": "origin", "provider": "Other", "endpoint": shared_remote.url, "region": "us-east-1"}
    remotes = [{**declared, "credentials": {"secretRef": {"name": "origin"}}}]
    keys = {name: shared_cluster.env[name] for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "origin"}, "stringData": keys}
    resource = new_folder() / "cluster.yaml"
    resource.write_text(
        f"{(ROOT / 'helm/examples/one-node.yaml').read_text()}  remotes: {json.dumps(remotes)}\n---\n{json.dumps(secret)}\n"
    )
    with LocalCluster(new_folder(), resource) as cluster:
        yield cluster


@pytest.fixture
def link(linking_cluster, bucket):
    """Links a new bucket to `bucket` of the shared cluster, and returns its URL."""

    def run(mode):
        name = f"linked-{uuid.uuid4().hex}"
        command = [*OPENLAKE, "remote", "link", name, "--to", f"origin/{bucket}", "--mode", mode]
        done = subprocess.run(command, env={**os.environ, **linking_cluster.env}, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr
        return f"s3://{name}"

    return run


@pytest.fixture
def local(linking_cluster):
    with Client(**options_of(linking_cluster)) as client:
        yield client


@pytest.fixture
def origin(cluster):
    with Client("http") as client:
        yield client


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


@pytest.mark.parametrize("method", ["flush", "warm"])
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
