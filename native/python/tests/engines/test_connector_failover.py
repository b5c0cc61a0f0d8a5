"""With a node down, chunks are stored under further names. In a sound cluster, no further name is asked for."""

import pytest
from cache_counts import cache_counts
from model_configs import model_folder
from model_free_engine import CHUNK_TOKENS, Engine, prompt
from test_connector_faults import gate, operation_of, through  # noqa: F401

from openlake import Client
from openlake._connector.chunk_store import ChunkStore
from openlake._kv.blocks import BlockStore

CHUNK_COUNT = 8
PROMPTS = [prompt(seed, CHUNK_COUNT * CHUNK_TOKENS + 9) for seed in range(8)]
KEYS = [f"chunk-{number}" for number in range(128)]
BLOCKS = [[key.encode() * 100] for key in KEYS]
# On a busy machine, the defaults would turn a slow transfer into a miss.
NO_TIMEOUTS = {"timeout_seconds": 3600, "lookup_timeout_seconds": 3600, "load_timeout_seconds": 3600}


def loaded(store):
    buffers = [[bytearray(len(block))] for [block] in BLOCKS]
    return store.load(KEYS, buffers) == [True] * len(KEYS) and buffers == BLOCKS


@pytest.mark.parametrize("ranks", [1, 2])
def test_another_replica_reuses_new_prompts_while_a_node_is_down(cache_url, cluster, tmp_path, ranks):
    model = model_folder(tmp_path)
    cluster.kill_node(1)
    with Engine(model, cache_url, options=NO_TIMEOUTS, ranks=ranks) as first:
        assert [first.reused(tokens) for tokens in PROMPTS] == [0] * len(PROMPTS)
    with Engine(model, cache_url, options=NO_TIMEOUTS, ranks=ranks) as second:
        assert [second.reused(tokens) for tokens in PROMPTS] == [CHUNK_COUNT * CHUNK_TOKENS] * len(PROMPTS)


def test_each_chunk_is_stored_once_and_returns_to_its_first_name(cache_url, cluster):
    cluster.kill_node(2)
    with ChunkStore(cache_url, timeout_seconds=3600) as first, ChunkStore(cache_url, timeout_seconds=3600) as second, Client() as client:
        assert all(first.store(KEYS, BLOCKS))
        assert all(second.store(KEYS, BLOCKS, missing=KEYS))
        names = first.keys()
        assert sorted(name.partition(".")[0] for name in names) == sorted(KEYS)
        assert any(name.endswith(".2") for name in names), "some chunks have two names on the lost node"
        assert all(second.exists(KEYS)) and loaded(second)
        assert {type(flag) for flag in client.exists(f"{cache_url}/{key}" for key in KEYS)} == {bool}

        cluster.start_node(2)
        assert all(first.store(KEYS, BLOCKS, missing=KEYS)) and loaded(second)


def test_other_blocks_get_no_further_names(cache_url, cluster):
    cluster.kill_node(3)
    with BlockStore(cache_url, timeout_seconds=3600) as store:
        stored = [key for key, is_stored in zip(KEYS, store.store(KEYS, BLOCKS), strict=True) if is_stored]
        assert len(stored) < len(KEYS) and sorted(store.keys()) == sorted(stored)


def test_a_sound_cluster_gets_one_lookup_and_counts_each_miss_once(cache_url, gate):  # noqa: F811
    with ChunkStore(cache_url, timeout_seconds=3600, **through(gate)) as store:
        assert not any(store.exists(KEYS))
        assert all(store.store(KEYS, BLOCKS)) and loaded(store)
    operations = [operation_of(exchange) for exchange in gate.exchanges]
    assert (operations.count("lookup"), operations.count("save")) == (1, len(KEYS))
    assert cache_counts(cache_url)["LookupMisses"] == len(KEYS)


def test_a_chunk_that_a_reachable_drive_declines_is_not_sent_again(declining_url, gate):  # noqa: F811
    too_large = [bytes(2 << 20)]
    with ChunkStore(declining_url, timeout_seconds=3600, **through(gate)) as store:
        assert store.store(KEYS[:2], [too_large] * 2, missing=KEYS) == [False, False]
    assert [operation_of(exchange) for exchange in gate.exchanges].count("save") == 2
