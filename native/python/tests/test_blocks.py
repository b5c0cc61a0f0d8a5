"""BlockStore, which the adapters for inference engines share, against a cache bucket."""

import multiprocessing
import os
import pickle
import select
import threading

import pytest
from cache_counts import cache_counts
from local_cluster import wait_until
from proxy import flip_middle_bit

from openlake import BlockStore, OpenLakeError
from openlake.lmcache_server import OpenLakePlugin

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
            assert len([each for each in proxy.exchanges if each.method != "HEAD" or each.path.endswith("/b")]) <= 2
        finally:
            thawed.set()
        wait_until("the outage to end", lambda: blocks.load(["a"], [[bytearray(1)]]) == [True])


def test_the_bucket_counts_only_the_lookups_and_loads_of_the_engine(cache_url):
    keys = list("abcd")
    with BlockStore(cache_url, timeout_seconds=3600) as blocks:
        assert blocks.exists(keys) == [False] * 4
        assert blocks.store(keys, [[b"1"]] * 4) == blocks.exists(keys) == blocks.load(keys, [[bytearray(1)] for _ in keys]) == [True] * 4
    assert cache_counts(cache_url) == {"LookupHits": 4, "LookupMisses": 4, "Hits": 4, "Misses": 0}


def test_a_declined_block_is_not_reported_as_stored(declining_url, transport, caplog):
    with BlockStore(declining_url, transport=transport, timeout_seconds=3600) as blocks:
        keys = ["small", "large", "multipart"]
        assert blocks.store(keys, [[b"1"], [bytes(2 * MIB)], [bytes(13 * MIB)]])[1:] == blocks.exists(keys)[1:] == [False, False]
        assert blocks.store(["small"], [[b"1"]]) == blocks.exists(["small"]) == [True]
    assert caplog.text.count("WriteDeclined") == 1


def run_forked(function):
    child = multiprocessing.get_context("fork").Process(target=function, daemon=True)
    child.start()
    wait_until("the child to end", lambda: child.exitcode is not None)
    assert child.exitcode == 0


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_a_store_works_after_a_fork_and_a_pickle(blocks):
    def round_trip(store, key):
        target = bytearray(len(key))
        assert store.store([key], [[key.encode()]]) == store.load([key], [[target]]) == [True]
        assert target == key.encode()

    round_trip(blocks, "parent")
    run_forked(lambda: (round_trip(blocks, "child"), blocks.close()))
    with pickle.loads(pickle.dumps(blocks)) as copy:
        round_trip(copy, "copy")
    assert blocks.exists(["parent", "child", "copy"]) == [True] * 3


def test_the_class_is_found_where_a_pickle_of_version_0_3_0_names_it():
    assert pickle.loads(b"copenlake._blocks\nBlockStore\n.") is BlockStore


def completion(plugin, batch_id):
    wait_until("a completion", lambda: select.select([plugin.event_fd()], [], [], 1)[0])
    [(completed_id, is_ok, _, flags)] = plugin.drain_completions()
    assert completed_id == batch_id
    return is_ok, flags


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_the_plugin_for_lmcache_reports_each_failure(declining_url):
    def use_in_child():
        with pytest.raises(RuntimeError, match="OpenLakePlugin does not work after a fork"):
            plugin.submit_batch_exists(["a"])

    plugin = OpenLakePlugin(url=declining_url, timeout_seconds=3600)
    assert completion(plugin, plugin.submit_batch_set(["a"], [memoryview(bytes(2 * MIB))])) == (False, [False])
    assert completion(plugin, plugin.submit_batch_get(["a", "b"], [memoryview(bytearray(1))])) == (False, [False, False])
    run_forked(use_in_child)
    with pytest.raises(TypeError, match="cannot pickle OpenLakePlugin"):
        pickle.dumps(plugin)
    plugin.close()


@pytest.mark.parametrize("keys", ["ab", [b"a", b"b"], ["a", ""]])
def test_invalid_keys_are_refused(cache_url, keys):
    with BlockStore(cache_url) as blocks:
        for batch in (blocks.exists, blocks.delete, lambda keys: blocks.store(keys, [[], []]), lambda keys: blocks.load(keys, [[], []])):
            with pytest.raises(ValueError, match="expected a (list of )?string"):
                batch(keys)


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
