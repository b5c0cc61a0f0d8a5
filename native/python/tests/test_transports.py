"""The choice of a transport, and the rules of S3 over RDMA: tokens, credit, checksums and revocation."""

import base64
import random
import threading
from dataclasses import replace

import pytest
from local_cluster import TRANSPORTS
from proxy import forward

from openlake import Client, OpenLakeError

MIB = 1 << 20
DATA = random.Random(4).randbytes(2 * MIB)
TOKEN = "x-amz-rdma-token"
openlake_proxy = pytest.mark.parametrize("proxy", ["openlake"], indirect=True)


@pytest.fixture(params=[name for name in TRANSPORTS if name not in ("http", "direct")])
def rdma(request, proxy):
    with Client(request.param, endpoint_url=proxy.url, max_attempts=3, timeout_seconds=3600) as client:
        yield client


@pytest.fixture
def url(bucket_url):
    return Client("http").put_from(f"{bucket_url}/object", DATA).url


def test_auto_falls_back_and_says_why(url):
    with Client(rdma_devices=["none"]) as client:
        assert client.get_into(url, bytearray(len(DATA))) == len(DATA)
        stats = client.stats()
    assert stats["transports"]["direct"]["received_bytes"] == len(DATA)
    assert sorted(stats["unavailable"]) == ["shm", "tcp", "verbs"] and all(stats["unavailable"].values())
    assert stats["paths"]["direct"] == {"bytes": len(DATA), "share": 1, "reasons": {"no_device": len(DATA)}}
    assert stats["main_fallback"]["reason"] == "no_device" and "openlake check" in stats["main_fallback"]["remedy"]


def test_a_path_of_few_bytes_gets_no_advice(url):
    with Client(rdma_devices=["none"]) as client:
        client.get_into(url, bytearray(len(DATA)))
        for _ in range(8):
            client.get_into(url, bytearray(MIB // 2))
        stats = client.stats()
    assert (stats["paths"]["direct"]["reasons"], stats["main_fallback"]) == ({"no_device": len(DATA)}, None)


def test_every_byte_outside_rdma_has_a_reason(client, transport, url):
    client.put_from(f"{url}.small", b"small")
    client.get_many([f"{url}.small", client.put_from(url, DATA * 7).url])
    stats = client.stats()
    assert sum(path["bytes"] for path in stats["paths"].values()) == 2 * (5 + 7 * len(DATA))
    assert all(sum(stats["paths"][path]["reasons"].values()) == stats["paths"][path]["bytes"] for path in ("direct", "http"))
    if transport == "direct":
        assert (stats["paths"]["http"]["reasons"], stats["main_fallback"]) == ({"small_transfer": 10}, None)


def test_an_explicit_transport_never_falls_back(url):
    with pytest.raises(OpenLakeError, match="'verbs' is unavailable") as raised:
        Client("verbs", rdma_devices=["none"]).get(url)
    assert raised.value.code == "TransportUnavailable"


@pytest.mark.parametrize("proxy", ["s3"], indirect=True)
def test_another_store_never_gets_a_token(proxy, rdma, url):
    with pytest.raises(OpenLakeError, match="not an OpenLake cluster"):
        rdma.put_from(url, b"data")
    assert proxy.exchanges == []


@openlake_proxy
def test_an_overloaded_cluster_is_not_mistaken_for_another_store(proxy, rdma, url):
    proxy.discovery_status = 503
    with pytest.raises(OpenLakeError, match="503"):
        rdma.get(url)
    assert Client("http", endpoint_url=proxy.url, max_attempts=1).get(url) == DATA
    proxy.discovery_status = 200
    assert rdma.get(url) == DATA


@openlake_proxy
def test_concurrent_requests_have_their_own_tokens_and_no_bodies(proxy, rdma, url):
    together = threading.Barrier(3)
    proxy.before = lambda exchange: TOKEN in exchange.headers and together.wait(300)
    assert rdma.get(rdma.put_from(url, DATA * 13).url) == DATA * 13
    # The requests on a NIC share its credit. TCP and shared memory have their own flow control.
    allowed = range(MIB // 8, 2 * MIB) if "verbs" in rdma.stats()["transports"] else [4 * MIB]
    for method in ("PUT", "GET"):
        exchanges = [exchange for exchange in proxy.exchanges if exchange.method == method]
        assert len({exchange.headers[TOKEN] for exchange in exchanges}) == 3
        assert all(int(exchange.headers["x-openlake-rdma-credit"]) in allowed for exchange in exchanges)
        assert not any(exchange.body or exchange.reply for exchange in exchanges)


@openlake_proxy
def test_a_wrong_checksum_is_an_error(proxy, rdma, url):
    proxy.after = lambda exchange: exchange.reply_headers.update({"x-amz-rdma-checksum-crc64nvme": base64.b64encode(bytes(8)).decode()})
    with pytest.raises(OpenLakeError, match="ChecksumMismatch"):
        rdma.get_into(url, bytearray(100))


@openlake_proxy
def test_a_decline_is_reported_with_its_reason(proxy, rdma, url):
    def decline(exchange):
        exchange.status, exchange.reply = 501, b"<Error><Code>NotImplemented</Code><Detail>the cable is cut</Detail></Error>"

    proxy.before = decline
    with pytest.raises(OpenLakeError, match="the cable is cut"):
        rdma.put_from(url, b"data")
    proxy.before = lambda exchange: None
    assert rdma.get(url) == DATA


@openlake_proxy
@pytest.mark.parametrize(("reason", "declines", "endpoints"), [("transfer_failed", 2, 1), ("transfer_failed", 3, 2), (None, 1, 2)])
def test_an_endpoint_is_replaced_only_if_it_is_to_blame(proxy, rdma, url, reason, declines, endpoints):
    def decline(exchange):
        if 1 < len(proxy.exchanges) <= 1 + declines:
            exchange.status, exchange.reply = 501, b"<Error><Code>RDMANotSupported</Code></Error>"
            exchange.reply_headers = {"x-openlake-rdma-declined": reason} if reason else {}

    proxy.before = decline
    for _ in range(2):
        rdma.put_from(url, b"data")
    assert len({exchange.headers[TOKEN].split(":")[4] for exchange in proxy.exchanges}) == endpoints


@openlake_proxy
def test_a_token_without_a_response_is_revoked(proxy, rdma, url):
    def give_up_once(exchange):
        if len(proxy.exchanges) == 1:
            exchange.status = 504

    proxy.before, buffer = give_up_once, bytearray(len(DATA))
    assert (rdma.get_into(url, buffer), buffer) == (len(DATA), DATA)
    lost, repeated = proxy.exchanges
    assert lost.headers[TOKEN] != repeated.headers[TOKEN]
    # Another request keeps the client's endpoints polled, so that only the revocation can stop the late one.
    late = replace(lost)
    proxy.before = lambda exchange: forward(proxy.upstream, late)
    rdma.get_into(url, buffer)
    assert late.reply_headers["x-amz-rdma-reply"] == "501"
