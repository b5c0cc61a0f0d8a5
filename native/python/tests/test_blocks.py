"""BlockStore, which the adapters for inference engines share, against a cache bucket."""

import os
import threading

import pytest
from local_cluster import wait_until
from proxy import flip_middle_bit

from openlake import BlockStore, OpenLakeError

MIB = 1 << 20


@pytest.fixture
def blocks(cache_url, transport):
    with BlockStore(f"{cache_url}/model", transport=transport, timeout_seconds=3600) as blocks:
        yield blocks


@pytest.fixture
def proxied_blocks(cache_url, proxy):
    with BlockStore(cache_url, transport="http", endpoint_url=proxy.url, timeout_seconds=3600) as blocks:
        yield blocks


def test_blocks_are_found_and_loaded_into_other_pieces(blocks, transport):
    sizes = {"empty": 0, "small": 1000, "usual": 2 * MIB, "multipart": 13 * MIB}
    keys, data = list(sizes), [os.urandom(size) for size in sizes.values()]
    assert blocks.store(keys, [[each[:100], each[100:]] if each else [] for each in data]) == [True] * 4
    assert blocks.exists(["absent", *keys]) == [False, True, True, True, True]
    targets = [[bytearray(size // 2), bytearray(size // 2)] if size else [] for size in sizes.values()]
    assert blocks.load(["absent", *keys], [[bytearray(10)], *targets]) == [False, True, True, True, True]
    assert [b"".join(target) for target in targets] == data
    assert blocks.client.stats()["transports"][transport]["received_bytes"] >= 15 * MIB
    assert blocks.delete(["small", "absent"]) == [True, True]
    assert blocks.keys() == ["empty", "multipart", "usual"]


@pytest.mark.parametrize("stored_size", [0, 999, 1001])
def test_an_object_of_another_size_is_a_miss_and_is_replaced(blocks, stored_size):
    assert blocks.store(["key"], [[bytes(stored_size)]]) == [True]
    target = bytearray(1000)
    assert blocks.load(["key"], [[target]]) == [False]
    assert blocks.exists(["key"]) == [False]
    assert blocks.store(["key"], [[b"x" * 1000]]) == blocks.exists(["key"]) == blocks.load(["key"], [[target]]) == [True]
    assert target == b"x" * 1000


def test_a_stored_block_is_not_uploaded_again(proxied_blocks, proxy):
    assert proxied_blocks.store(["a"], [[b"1"]]) == [True]
    assert proxied_blocks.store(["b", "a", "c"], [[b"2"], [b"1"], [b"3"]]) == [True] * 3
    assert sorted(each.body for each in proxy.exchanges if each.method == "PUT") == [b"1", b"2", b"3"]


def test_failed_requests_are_misses(proxied_blocks, proxy, caplog):
    assert proxied_blocks.store(["a"], [[os.urandom(5000)]]) == [True]
    proxy.after = lambda exchange: setattr(exchange, "reply", flip_middle_bit(exchange.reply) if exchange.reply else b"")
    if proxy.product == "openlake":
        assert proxied_blocks.load(["a"], [[bytearray(5000)]]) == [False]
    proxy.before = lambda exchange: setattr(exchange, "status", 403)
    assert proxied_blocks.exists(["a"]) == proxied_blocks.load(["a"], [[bytearray(5000)]]) == [False]
    assert proxied_blocks.store(["b"], [[b"1"]]) == [False]
    assert caplog.text.count("AccessDenied") == 1


def test_batches_do_not_wait_during_an_outage(cache_url, proxy):
    thawed = threading.Event()
    with BlockStore(cache_url, transport="http", endpoint_url=proxy.url, threads=2, timeout_seconds=1, max_attempts=1) as blocks:
        wait_until("a block to be stored", lambda: blocks.store(["a"], [[b"1"]]) == [True])
        proxy.exchanges.clear()
        proxy.before = lambda exchange: thawed.wait()
        try:
            assert blocks.load(["a"] * 50, [[bytearray(1)] for _ in range(50)]) == [False] * 50
            assert blocks.store(["b"], [[b"2"]]) == [False]
            assert len([each for each in proxy.exchanges if b"probe" not in each.path.encode() + each.body]) <= 2
        finally:
            thawed.set()
        wait_until("the outage to end", lambda: blocks.load(["a"], [[bytearray(1)]]) == [True])


def test_a_closed_store_misses(blocks):
    assert blocks.store(["a"], [[b"1"]]) == [True]
    blocks.close()
    assert blocks.exists(["a"]) == blocks.load(["a"], [[bytearray(1)]]) == blocks.store(["b"], [[b"2"]]) == [False]


def test_wrong_settings_fail_at_the_start(cache_url, proxy):
    with pytest.raises(ValueError, match="url is 'kv', expected s3://"):
        BlockStore("kv")
    with pytest.raises(ValueError, match="threads is 0, expected"):
        BlockStore(cache_url, threads=0)
    with pytest.raises(TypeError, match="treads"):
        BlockStore(cache_url, treads=4)
    with pytest.raises(FileNotFoundError, match="NoSuchBucket"):
        BlockStore("s3://no-such-bucket")
    with pytest.raises(PermissionError):
        BlockStore(cache_url, aws_access_key_id="unknown", aws_secret_access_key="wrong")
    proxy.before = lambda exchange: setattr(exchange, "status", 403)
    with pytest.raises(PermissionError, match="expected s3:GetObject and s3:ListBucket"):
        BlockStore(cache_url, transport="http", endpoint_url=proxy.url)
    proxy.before = lambda exchange: setattr(exchange, "status", 503)
    with pytest.raises(OpenLakeError):
        BlockStore(cache_url, transport="http", endpoint_url=proxy.url)
