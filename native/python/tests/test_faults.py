"""Damaged transfers, concurrent overwrites, and nodes that die or hang."""

import contextlib
import multiprocessing
import os
import pickle
import random
import signal
import socket
import threading

import pytest
from local_cluster import wait_until
from proxy import Proxy, flip_middle_bit

from openlake import Client, OpenLakeError

MIB = 1 << 20
DATA = random.Random(2).randbytes(33 * MIB)


@pytest.fixture
def direct(cluster):
    """A client that bypasses the proxy."""
    with Client("http") as client:
        yield client


def once(applies, action):
    unused = threading.Lock()
    return lambda exchange: applies(exchange) and unused.acquire(blocking=False) and action(exchange)


def has_data(exchange):
    return len(exchange.reply) > 10_000


def corrupt_reply(exchange):
    exchange.reply = flip_middle_bit(exchange.reply)


def corrupt_body(exchange):
    exchange.body = flip_middle_bit(exchange.body)


def truncate_reply(exchange):
    exchange.truncated = True


def overload(exchange):
    exchange.status, exchange.reply = 503, b"<Error><Code>SlowDown</Code></Error>"


@pytest.mark.parametrize("fault", [corrupt_reply, truncate_reply, overload])
@pytest.mark.parametrize("size", [100_000, len(DATA)])
def test_a_read_overcomes_one_fault(proxy, proxied, direct, bucket_url, fault, size):
    url, buffer = direct.put_from(f"{bucket_url}/object", DATA[:size]).url, bytearray(size)
    proxy.after = once(has_data, fault)
    assert proxied.get_into(url, buffer) == size
    assert buffer == DATA[:size]
    assert proxied.stats()["retries"] == 1


@pytest.mark.parametrize("size", [100_000, len(DATA)])
def test_persistent_corruption_is_an_error(proxy, proxied, direct, bucket_url, size):
    url = direct.put_from(f"{bucket_url}/object", DATA[:size]).url
    proxy.after = lambda exchange: has_data(exchange) and corrupt_reply(exchange)
    with pytest.raises(OpenLakeError) as raised:
        proxied.get(url)
    assert raised.value.code == "ChecksumMismatch"


def test_a_range_is_verified_or_counted_as_unverified(proxy, proxied, direct, bucket_url):
    url, buffer = direct.put_from(f"{bucket_url}/object", DATA[:MIB]).url, bytearray(50_000)
    proxy.after = once(has_data, corrupt_reply)
    proxied.get_into(url, buffer, 7)
    outcome = (buffer == DATA[7:50_007], proxied.stats()["unverified_bytes"])
    assert outcome == ((True, 0) if proxy.product == "openlake" else (False, 50_000))


@pytest.mark.parametrize("size", [100_000, len(DATA)])
def test_a_corrupted_upload_is_sent_again(proxy, proxied, direct, bucket_url, size):
    proxy.before = once(lambda exchange: exchange.method == "PUT", corrupt_body)
    assert direct.get(proxied.put_from(f"{bucket_url}/object", DATA[:size]).url) == DATA[:size]
    assert proxied.stats()["retries"] == 1


def test_a_failed_multipart_upload_is_aborted(proxy, proxied, s3, bucket):
    proxy.before = lambda exchange: "partNumber=2&" in exchange.path and overload(exchange)
    with pytest.raises(OpenLakeError) as raised:
        proxied.put_from(f"s3://{bucket}/object", DATA)
    assert raised.value.code == "SlowDown"
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)
    assert proxied.exists([f"s3://{bucket}/object"]) == [False]


def test_a_read_restarts_if_the_object_is_overwritten(proxy, direct, bucket_url):
    url, newer, buffer = direct.put_from(f"{bucket_url}/object", DATA).url, DATA[::-1], bytearray(len(DATA) - 1)
    proxy.after = once(has_data, lambda exchange: direct.put_from(url, newer))
    Client("http", endpoint_url=proxy.url, concurrency=1).get_into(url, buffer, 1)
    assert buffer == newer[1:]


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_a_node_without_batches_is_read_with_single_requests(proxy, proxied, direct, bucket_url):
    url = direct.put_from(f"{bucket_url}/object", b"data").url
    proxy.before = lambda exchange: exchange.method == "POST" and setattr(exchange, "status", 501)
    assert proxied.get_many([url] * 70) == [b"data"] * 70
    assert proxied.exists([url]) == [True]
    assert proxied.get_into(url, bytearray(9), 1) == 3


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_the_endpoint_serves_if_no_node_responds(proxy, proxied, bucket_url):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        proxy.nodes = [{"name": "silent", "endpoint": f"http://127.0.0.1:{silent.getsockname()[1]}"}]
        assert proxied.get(proxied.put_from(f"{bucket_url}/object", b"data").url) == b"data"
        stats = proxied.stats()
        assert (stats["retries"], stats["nodes"]["silent"]["up"]) == (0, False)


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
@pytest.mark.parametrize("other", [{"clusterId": "other"}, {"clusterId": None, "clusterVersion": None}])
def test_an_address_that_passes_to_another_cluster_gets_no_request(proxy, proxied, cluster, bucket_url, other):
    with Proxy(cluster.env["AWS_ENDPOINT_URL"], "openlake") as node:
        proxy.nodes = [{"name": "node-0", "endpoint": node.url}]
        url = proxied.put_from(f"{bucket_url}/small", b"data").url
        wait_for_nodes(proxied, url, [0])
        copy = pickle.loads(pickle.dumps(proxied))
        node.description = other
        proxied.close()
        node.exchanges.clear()
        for client in (proxied, copy, Client("http", endpoint_url=proxy.url, max_attempts=1)):
            for _ in range(5):
                client.put_from(url, b"data")
            wait_until("the refusal", lambda client=client: "WrongCluster" in str(client.stats()["nodes"]["node-0"]["last_error"]))
        assert node.exchanges == []
        node.shutdown()


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
@pytest.mark.parametrize("change", [{"description": {"clusterId": "other"}}, {"product": "s3"}, {"discovery_status": 403}])
def test_a_copy_whose_endpoint_is_another_store_forgets_the_nodes(proxy, proxied, cluster, bucket_url, change):
    with Proxy(cluster.env["AWS_ENDPOINT_URL"], "openlake") as node:
        proxy.nodes = node.nodes = [{"name": "node-0", "endpoint": node.url}]
        url = proxied.put_from(f"{bucket_url}/small", b"data").url
        wait_for_nodes(proxied, url, [0])
        pickled = pickle.dumps(proxied)
        vars(proxy).update(change, nodes=[])

        # An endpoint that is slow counts as down, so one copy may ask the node instead.
        def is_used_alone():
            node.exchanges.clear()
            with pickle.loads(pickled) as copy:
                copy.put_from(url, b"data")
                return (node.exchanges, copy.stats()["nodes"]) == ([], {})

        wait_until("a copy that uses only the endpoint", is_used_alone)
        node.shutdown()


@pytest.mark.parametrize("page", [b"", b"<html><body>404 Not Found</body></html>"])
def test_the_404_of_an_ingress_is_no_missing_key(proxy, proxied, bucket_url, page):
    url = f"{bucket_url}/object"
    proxy.before = lambda exchange: vars(exchange).update(status=404, reply=b"" if exchange.method == "HEAD" else page)
    calls = [("get", url), ("stat", url), ("is_cache", url), ("exists", [url]), ("get_many", [url] * 70), ("get_into", url, bytearray(1))]
    for operation, *arguments in calls:
        with pytest.raises(OpenLakeError, match=f"{url}: HTTP status 404 without an S3 error document"):
            getattr(proxied, operation)(*arguments)


@pytest.mark.parametrize(
    ("status", "fields", "number"),
    [
        (503, "<Code>ServiceUnavailable</Code><Message>Reworded</Message><UnavailableSet>0</UnavailableSet>", 0),
        (503, "<Code>ServiceUnavailable</Code><Message>set 3: no quorum</Message><UnavailableSet>7</UnavailableSet>", 7),
        (413, None, None),
    ],
)
@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_an_error_has_its_status_and_set_as_fields(proxy, status, fields, number):
    proxy.before = lambda exchange: vars(exchange).update(status=status, reply=f"<Error>{fields}</Error>".encode() if fields else b"page")
    with Client("http", endpoint_url=proxy.url, max_attempts=1) as client, pytest.raises(OpenLakeError) as raised:
        client.put_from("s3://bucket/key", b"")
    for error in (raised.value, pickle.loads(pickle.dumps(raised.value))):
        assert (error.http_status, error.unavailable_set) == (status, number)


def test_a_truncated_error_is_requested_again(proxy, proxied):
    proxy.after = once(lambda exchange: True, truncate_reply)
    with pytest.raises(FileNotFoundError, match="NoSuchBucket"):
        proxied.get("s3://no-such-bucket/key")


def test_an_unreachable_endpoint_is_named(cluster):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{closed.getsockname()[1]}"
        with pytest.raises(OpenLakeError, match=address) as raised:
            Client(endpoint_url=f"http://{address}", max_attempts=2).get("s3://bucket/key")
    assert raised.value.code == "ConnectionFailed"


def wait_for_nodes(client, url, expected):
    def have_state():
        assert client.get(url) == b"data"
        return {name for name, node in client.stats()["nodes"].items() if node["up"]} == {f"node-{index}" for index in expected}

    wait_until(f"the client to use the nodes {expected}", have_state)


def test_requests_are_spread_over_kept_connections(client, bucket_url):
    url = client.put_from(f"{bucket_url}/small", b"data").url
    wait_for_nodes(client, url, range(4))
    before = client.stats()
    for _ in range(40):
        client.get(url)
    after = client.stats()
    assert all(node["requests"] > before["nodes"][name]["requests"] for name, node in after["nodes"].items())
    assert after["connections"] - before["connections"] < 10


def read_small(client, url):
    assert client.get(url) == b"data"


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_the_client_and_its_workers_survive_the_loss_of_their_endpoint(client, cluster, bucket_url):
    url = client.put_from(f"{bucket_url}/small", b"data").url
    wait_for_nodes(client, url, range(4))
    cluster.kill_node(0)
    assert client.get(client.put_from(f"{bucket_url}/large", DATA).url) == DATA
    wait_for_nodes(client, url, [1, 2, 3])
    worker = multiprocessing.get_context("fork").Process(target=read_small, args=(client, url))
    worker.start()
    worker.join()
    assert worker.exitcode == 0
    with pickle.loads(pickle.dumps(client)) as copy:
        read_small(copy, url)
    cluster.start_node(0)
    wait_for_nodes(client, url, range(4))


def test_the_client_survives_a_node_that_hangs(client, cluster, bucket_url):
    small, large = client.put_from(f"{bucket_url}/small", b"data").url, client.put_from(f"{bucket_url}/large", DATA).url
    wait_for_nodes(client, small, range(4))
    pid = next(node["pid"] for node in cluster.status()["nodes"] if node["name"] == "p0-1")
    os.kill(pid, signal.SIGSTOP)
    try:
        assert client.get(large) == DATA
        wait_for_nodes(client, small, [0, 2, 3])
    finally:
        # The liveness probe may have restarted the node.
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGCONT)
        cluster.wait_redundant()
