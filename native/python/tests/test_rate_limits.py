"""Under a real rate limit, the client slows down and does not fail."""

import _thread
import os
import subprocess
import uuid

import pytest
from local_cluster import OPENLAKE

from openlake import BlockStore, Client, OpenLakeError, _rate_limits

MIB = 1 << 20


def limit(bucket_url, *options):
    done = subprocess.run([*OPENLAKE, "bucket", bucket_url.removeprefix("s3://"), *options], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.fixture(scope="module")
def keys(shared_cluster):
    """Those of a user, because root is never limited."""
    command = [*OPENLAKE, "user", f"limited-{uuid.uuid4().hex}", "--create", "--policy", "AmazonS3FullAccess"]
    lines = subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()
    exported = (line.removeprefix("export ").split("=", 1) for line in lines if line.startswith("export "))
    return {name.lower(): value for name, value in exported}


@pytest.fixture
def told(caplog, monkeypatch):
    """What a new process would have logged."""
    monkeypatch.setattr(_rate_limits, "_explained", {})
    return lambda: [message for message in caplog.messages if "rate limit" in message]


def assert_no_node_was_blamed(client):
    stats = client.stats()
    assert stats["retries"] == 0
    assert {node["last_error"] for node in stats["nodes"].values()} == {None}


def test_refusals_use_up_no_attempts(bucket_url, origin, keys):
    urls = [f"{bucket_url}/{number:02}" for number in range(40)]
    for url in urls:
        origin.put_from(url, url.encode())
    data, buffer = os.urandom(30 * MIB), bytearray(30 * MIB)
    limit(bucket_url, "--requests-per-second", "10")
    with Client("direct", max_attempts=1, concurrency=4, **keys) as client:
        assert client.get_many(urls) == [url.encode() for url in urls]
        while client.stats()["refusals"] < 3:
            assert [info.url for info in client.list(f"{bucket_url}/")] == urls
            assert client.stat(urls[0]).size == len(urls[0])
        client.put_from(f"{bucket_url}/large", data)
        assert client.get_into(f"{bucket_url}/large", buffer) == len(data) and buffer == data
        assert_no_node_was_blamed(client)
        assert client.stats()["paths"]["direct"]["bytes"] == 2 * len(data)


def test_a_throttled_job_is_told_once_with_the_name_of_the_limit(bucket_url, origin, keys, told):
    url = origin.put_from(f"{bucket_url}/a", bytes(2 * MIB)).url
    with Client(rdma_devices=["none"], **keys) as client:
        client.get_into(url, bytearray(2 * MIB))
        assert (told(), client.stats()["main_fallback"]["reason"]) == ([], "no_device")
        limit(bucket_url, "--requests-per-second", "5")
        while client.stats()["refusals"] < 3 + client.stats()["requests"] // 10:
            client.get_into(url, bytearray(100))
        stats = client.stats()
    (message,) = told()
    assert "bucket-requests" in message and "5 requests per second" in message and list(stats["throttled"]) == ["bucket-requests"]
    assert stats["main_fallback"]["reason"] == "rate_limited" and "bucket-requests" in stats["main_fallback"]["remedy"]


def test_an_upload_that_is_refused_before_its_end_is_repeated(bucket_url, origin, keys):
    data = os.urandom(10 * MIB)
    limit(bucket_url, "--requests-per-second", "1")
    with Client("http", max_attempts=1, **keys) as client:
        while client.stats()["refusals"] == 0:
            client.put_from(f"{bucket_url}/a", data)
        assert_no_node_was_blamed(client)
    assert origin.get(f"{bucket_url}/a") == data


def test_a_paced_transfer_outlasts_the_timeout(bucket_url, origin, keys, told):
    # The socket buffers take the whole upload, which lasts longer than the timeout. Each piece of a download takes 4 s, and a first attempt
    # may be silent for 2 s. With a shorter timeout, a busy node could not answer the client's inquiry in time.
    data, buffer = os.urandom(256 << 10), bytearray(256 << 10)
    origin.put_from(f"{bucket_url}/a", data)
    origin.put_from(f"{bucket_url}/small", b"small")
    limit(bucket_url, "--bytes-per-second", "64KiB")
    with Client("http", max_attempts=1, timeout_seconds=12, **keys) as client:
        client.put_from(f"{bucket_url}/large", os.urandom(MIB))
        assert client.get_into(f"{bucket_url}/a", buffer) == len(data) and buffer == data
        assert client.get_many([f"{bucket_url}/a", f"{bucket_url}/small"]) == [data, b"small"]
        assert len(list(client.list(f"{bucket_url}/"))) == 3
        assert_no_node_was_blamed(client)
    assert ["bucket-bytes" in message for message in told()] == [True]


def test_a_byte_limit_relays_only_its_own_bucket(bucket_url, s3, keys, transports):
    data, other = os.urandom(14 * MIB), f"other-{uuid.uuid4().hex}"
    s3.create_bucket(Bucket=other)
    limit(bucket_url, "--bytes-per-second", "64MiB")
    for transport in set(transports) - {"http"}:
        with Client(transport, **keys) as client:
            for url in (f"{bucket_url}/a", f"s3://{other}/a"):
                buffer = bytearray(len(data))
                client.put_from(url, data)
                assert client.get_into(url, buffer) == len(data) and buffer == data
            paths = client.stats()["paths"]
            assert paths["http"]["reasons"] == {"rate_limited": 2 * len(data)}, transport
            assert paths["direct" if transport == "direct" else "rdma"]["bytes"] == 2 * len(data), transport


def test_a_wait_can_be_interrupted_or_declined(proxy, proxied, bucket_url):
    def refuse(exchange):
        exchange.status, exchange.reply_headers = 503, {"x-openlake-rate-limit": "user-requests"}
        # More than the client's attempts.
        if len(proxy.exchanges) == 5:
            _thread.interrupt_main()

    proxy.before = refuse
    with pytest.raises(KeyboardInterrupt):
        proxied.stat(f"{bucket_url}/a")
    sent = len(proxy.exchanges)
    with Client("http", endpoint_url=proxy.url, wait_for_rate_limits=False) as impatient, pytest.raises(OpenLakeError) as raised:
        impatient.stat(f"{bucket_url}/a")
    assert (raised.value.code, len(proxy.exchanges)) == ("SlowDown", sent + 1)
    assert "user-requests" in str(raised.value)


def test_a_refused_lookup_is_a_miss(cache_url, keys):
    with BlockStore(cache_url, **keys) as blocks:
        assert blocks.store(["a"], [[b"block"]]) == [True]
        limit(cache_url, "--requests-per-second", "1")
        assert not all(blocks.exists(["a"])[0] for _ in range(100))
        assert set(blocks.errors()) == {"SlowDown"}
        assert blocks.is_available() and blocks.keys() == ["a"]
