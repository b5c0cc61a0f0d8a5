"""Responses that are valid HTTP/1.1 but not what a node sends, and responses that only look like a success."""

import gzip
import itertools
import random
import socket
import threading

import pytest
from local_cluster import wait_until
from proxy import Proxy

from openlake import Client, OpenLakeError

MIB = 1 << 20
DATA = random.Random(8).randbytes(25 * MIB + 5)
only_openlake = pytest.mark.parametrize("proxy", ["openlake"], indirect=True)


@pytest.fixture
def sidecars(cluster, origin, bucket_url):
    """A proxy for each node. The first is also the endpoint."""
    origin.exists([f"{bucket_url}/key"])
    proxies = {name: Proxy(f"http://{node['address']}", "openlake") for name, node in origin.stats()["nodes"].items()}
    for proxy in proxies.values():
        proxy.nodes = [{"name": name, "endpoint": other.url} for name, other in proxies.items()]
    yield [*proxies.values()]
    for proxy in proxies.values():
        proxy.shutdown()
        proxy.server_close()


def connect(sidecars, bucket_url, **options):
    client = Client("direct", endpoint_url=sidecars[0].url, **options)
    wait_until("the probes", lambda: client.exists([f"{bucket_url}/key"]) and all(node["up"] for node in client.stats()["nodes"].values()))
    return client


def total(client, direction):
    return sum(counts[f"{direction}_bytes"] for counts in client.stats()["transports"].values())


@pytest.mark.parametrize(
    "change",
    [{"interim": (100, 102, 103, 100)}, *({"framing": framing} for framing in ("chunked", "close", "until-close", "HTTP/1.0"))],
    ids=str,
)
def test_any_framing_works_with_nodes_and_holders(sidecars, s3, bucket, bucket_url, change):
    for proxy in sidecars:
        proxy.reframe = lambda exchange: vars(exchange).update(change)
    with connect(sidecars, bucket_url) as client:
        objects = {client.put_from(f"{bucket_url}/{size}", DATA[:size]): DATA[:size] for size in (0, 100_000, 13 * MIB)}
        for info, data in objects.items():
            assert (client.stat(info.url), client.get(info.url)) == (info, data)
        assert client.stats()["transports"]["direct"]["received_bytes"] == 13 * MIB
        assert client.get_many([f"{bucket_url}/100000"] * 20) == [DATA[:100_000]] * 20
        client.delete(f"{bucket_url}/0")
        assert len([*client.list(f"{bucket_url}/")]) == 2
        assert [node["last_error"] for node in client.stats()["nodes"].values()] == [None] * 4


@pytest.mark.parametrize("proxy", ["s3"], indirect=True)
def test_a_body_that_ends_with_its_connection_is_not_trusted_to_be_complete(proxy, proxied, origin, bucket_url):
    url, cuts = origin.put_from(f"{bucket_url}/object", DATA[:100_000]).url, itertools.count()

    def cut(exchange):
        exchange.reply_headers = {name: value for name, value in exchange.reply_headers.items() if "checksum" not in name}
        if exchange.method == "GET":
            exchange.framing, exchange.truncated = "until-close", next(cuts) < 2

    proxy.after = cut
    assert proxied.get(url) == DATA[:100_000]


@only_openlake
def test_bytes_after_a_response_are_not_the_next_response(proxy, proxied, bucket_url):
    proxy.after = lambda exchange: setattr(exchange, "excess", b'HTTP/1.1 200 OK\r\netag: "stale"\r\ncontent-length: 0\r\n\r\n')
    assert list(proxied.list(f"{bucket_url}/")) == []
    with pytest.raises(FileNotFoundError):
        proxied.put_from("s3://no-such-bucket/key", b"x")


PAGE = {"reply": b"<html>Sign in</html>", "reply_headers": {"content-type": "text/html"}}


@pytest.mark.parametrize(
    "response",
    [
        {"status": 200, **PAGE},
        {"status": 200, "reply": b"<html>Back soon</html>", "reply_headers": {"content-type": "text/html", "etag": '"5f-15"'}},
        {"status": 200, "reply": b"OK"},
        {"status": 302, "reply_headers": {"location": "/login"}},
        {"status": 304},
        {"status": 101},
    ],
    ids=range(6),
)
@only_openlake
def test_the_response_of_a_proxy_is_no_success(proxy, proxied, bucket_url, response):
    url = proxied.put_from(f"{bucket_url}/object", b"data").url
    proxy.before = lambda exchange: vars(exchange).update(response, reply_headers={**response.get("reply_headers", {})})
    for call in (proxied.get, proxied.stat, proxied.delete, lambda url: proxied.put_from(url, b"x"), lambda url: [*proxied.list(url)]):
        with pytest.raises(OpenLakeError):
            call(url)


@pytest.mark.parametrize("size", [1, 13 * MIB])
@only_openlake
def test_a_write_without_an_etag_is_no_success(proxy, proxied, bucket_url, size):
    proxy.after = lambda exchange: exchange.reply_headers.pop("etag", None)
    with pytest.raises(OpenLakeError, match="no ETag"):
        proxied.put_from(f"{bucket_url}/object", DATA[:size])


@only_openlake
def test_no_content_is_not_an_empty_object(proxy, proxied, bucket_url):
    url = proxied.put_from(f"{bucket_url}/object", b"data").url
    proxy.after = lambda exchange: vars(exchange).update(status=204, reply=b"")
    with pytest.raises(OpenLakeError, match="204"):
        proxied.get(url)


@only_openlake
def test_bytes_that_a_proxy_has_compressed_are_refused(proxy, proxied, bucket_url):
    url = proxied.put_from(f"{bucket_url}/object", b"data").url

    def compress(exchange):
        assert exchange.headers["accept-encoding"] == "identity"
        exchange.reply = gzip.compress(exchange.reply)
        exchange.reply_headers = {"content-encoding": "gzip", "etag": f"W/{exchange.reply_headers['etag']}"}

    proxy.after = compress
    with pytest.raises(OpenLakeError, match="Content-Encoding 'gzip'"):
        proxied.get(url)


@pytest.mark.parametrize(("status", "code"), [(413, "HttpError"), (200, "MalformedResponse")])
def test_an_early_response_ends_the_upload(cluster, status, code):
    connections = []

    def respond_without_reading(server):
        for _ in range(2):
            connections.append(server.accept()[0])
            connections[-1].recv(1000)
            connections[-1].sendall(b'HTTP/1.1 %d Early\r\netag: "e"\r\nconnection: close\r\ncontent-length: 0\r\n\r\n' % status)

    with socket.create_server(("127.0.0.1", 0)) as server:
        server.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        threading.Thread(target=respond_without_reading, args=(server,), daemon=True).start()
        client = Client("http", endpoint_url=f"http://127.0.0.1:{server.getsockname()[1]}", timeout_seconds=3600)
        with pytest.raises(OpenLakeError, match=str(status)) as raised:
            client.put_from("s3://bucket/key", DATA[: 12 * MIB])
    assert raised.value.code == code
    for connection in connections:
        connection.close()


@pytest.mark.parametrize("expectation", [100, None, 400, 411, 417, 501])
def test_a_refused_direct_upload_falls_back_and_is_not_offered_again(sidecars, s3, bucket, bucket_url, expectation):
    for proxy in sidecars:
        proxy.expectation = expectation
    with connect(sidecars, bucket_url, concurrency=1) as client:
        progress = []
        client.put_from(f"{bucket_url}/object", DATA, progress=progress.append)
        assert sum(proxy.expectations for proxy in sidecars) == 1
        assert total(client, "sent") == sum(progress) == len(DATA)
        assert "direct" in client.stats()["unavailable"]
        assert [node["last_error"] for node in client.stats()["nodes"].values()] == [None] * 4
    assert s3.get_object(Bucket=bucket, Key="object")["Body"].read() == DATA


def test_a_part_that_arrives_with_its_head_is_relayed_without_a_retry(sidecars, s3, bucket, bucket_url):
    for proxy in sidecars:
        proxy.before = lambda exchange: setattr(exchange, "is_eager", True)
    with connect(sidecars, bucket_url, concurrency=1) as client:
        client.put_from(f"{bucket_url}/object", DATA)
        assert total(client, "sent") == len(DATA)
        assert "a node relayed the bytes" in client.stats()["unavailable"]["direct"]
    statuses = [exchange.status for proxy in sidecars for exchange in proxy.exchanges if "expect" in exchange.headers]
    assert statuses == [200] * 3
    assert s3.get_object(Bucket=bucket, Key="object")["Body"].read() == DATA


@pytest.mark.parametrize("refused", ["/-/shard", "x-openlake-direct"])
def test_a_refused_direct_read_falls_back_and_is_not_offered_again(sidecars, origin, bucket_url, refused):
    url = origin.put_from(f"{bucket_url}/object", DATA).url
    with connect(sidecars, bucket_url, concurrency=1) as client:
        for proxy in sidecars:
            proxy.before = lambda exchange: refused in (exchange.path, *exchange.headers) and setattr(exchange, "status", 400)
        assert client.get_into(url, buffer := bytearray(len(DATA))) == total(client, "received") and buffer == DATA
    assert sum("x-openlake-direct" in exchange.headers for proxy in sidecars for exchange in proxy.exchanges) == 1


def test_a_holder_whose_address_has_passed_to_another_cluster_is_replaced(sidecars, origin, bucket_url):
    url = origin.put_from(f"{bucket_url}/object", DATA).url
    with connect(sidecars, bucket_url, concurrency=1) as client:
        sidecars[1].description = {"clusterId": "other"}
        sidecars[1].before = lambda exchange: exchange.path == "/-/shard" and setattr(exchange, "status", 403)
        assert client.get(url) == DATA
        assert any(exchange.status == 403 for exchange in sidecars[1].exchanges)
        assert client.stats()["transports"]["direct"]["received_bytes"] == len(DATA)


@pytest.mark.parametrize("dropped", [("x-openlake-",), ("x-openlake-", "x-amz-")], ids=str)
def test_a_shard_map_without_its_header_is_not_the_object(sidecars, origin, bucket_url, dropped):
    def drop(exchange):
        exchange.reply_headers = {name: value for name, value in exchange.reply_headers.items() if not name.startswith(dropped)}

    objects = {origin.put_from(f"{bucket_url}/{size}", DATA[:size]).url: DATA[:size] for size in (0, 2 * MIB, 13 * MIB)}
    for proxy in sidecars:
        proxy.after = drop
    for url, data in objects.items():
        with connect(sidecars, bucket_url, max_attempts=2) as client:
            assert client.get(url) == data


def test_a_client_that_reaches_one_node_asks_for_no_map(sidecars, bucket_url):
    with socket.create_server(("127.0.0.1", 0), backlog=0) as full, socket.create_connection(full.getsockname()):
        # The backlog is full, so the kernel drops further attempts as a firewall does.
        for node in sidecars[0].nodes[1:]:
            node["endpoint"] = f"http://127.0.0.1:{full.getsockname()[1]}"
        with Client("direct", endpoint_url=sidecars[0].url) as client:
            assert client.get(client.put_from(f"{bucket_url}/object", DATA).url) == DATA
            assert client.stats()["retries"] == 0
    assert not any("x-openlake-direct" in exchange.headers for exchange in sidecars[0].exchanges)


def test_a_node_whose_proxy_has_lost_it_is_avoided(sidecars, bucket_url):
    with connect(sidecars, bucket_url) as client:
        sidecars[1].discovery_status = 502
        sidecars[1].before = lambda exchange: setattr(exchange, "status", 502)
        for _ in range(20):
            client.put_from(f"{bucket_url}/object", b"data")
        assert client.stats()["retries"] == 1


@pytest.mark.parametrize("size", [10, len(DATA)])
@only_openlake
def test_a_retry_recognizes_its_own_write(proxy, proxied, bucket_url, size):
    losses = itertools.count()

    def lose(exchange):
        if "if-none-match" in exchange.headers and next(losses) == 0:
            assert exchange.status == 200
            exchange.status, exchange.reply = 502, b""

    def create():
        with proxied.open(f"{bucket_url}/lock", "xb") as file:
            file.write(DATA[:size])

    proxy.after = lose
    create()
    assert proxied.stats()["retries"] == 1
    with pytest.raises(FileExistsError):
        create()


def test_a_large_object_is_fetched_once(proxy, proxied, origin, bucket_url):
    url = origin.put_from(f"{bucket_url}/object", DATA).url
    if proxy.product == "s3":
        # Another store cannot withhold the first response, but the client learns from it.
        proxied.get(url)
        proxy.exchanges.clear()
    assert proxied.get(url) == DATA
    assert sum(len(exchange.reply) for exchange in proxy.exchanges) == len(DATA)


@only_openlake
def test_a_batch_that_broke_off_is_continued(proxy, origin, bucket_url):
    urls, cuts = [origin.put_from(f"{bucket_url}/{index}", DATA[index : index + 1000]).url for index in range(9)], itertools.count()
    proxy.after = lambda exchange: setattr(exchange, "truncated", next(cuts) == 0)
    with Client("http", endpoint_url=proxy.url, concurrency=1) as client:
        assert client.get_many(urls) == [DATA[index : index + 1000] for index in range(9)]
        assert total(client, "received") == 9000
    assert [exchange.body.count(b"\n") for exchange in proxy.exchanges] == [9, 5]
