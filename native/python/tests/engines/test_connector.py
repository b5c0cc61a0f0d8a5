"""What the connector reuses and what it refuses, under vLLM's real scheduler. test_connector_faults.py has the failures of the store."""

import json
import random
from functools import partial
from types import SimpleNamespace

import pytest
import torch
from cache_counts import cache_counts
from machines import machine
from model_configs import model_folder
from model_free_engine import BLOCK_TOKENS, CHUNK_BYTES, CHUNK_TOKENS, LAYERS, Engine, group, prompt
from prometheus_client import CollectorRegistry, Counter, Gauge, Histogram
from seed import SEED
from slow_hashing import held_hashing
from vllm.config import MultiModalConfig, VllmConfig
from vllm.lora.request import LoRARequest
from vllm.v1.core.single_type_kv_cache_manager import ChunkedLocalAttentionManager, SlidingWindowManager
from vllm.v1.request import RequestStatus

from openlake import Client, vllm_connector
from openlake._connector.prefix_caching import is_forbidden_by_settings
from openlake.vllm_connector import OpenLakeKVConnector

PROMPT = prompt(1, 4 * CHUNK_TOKENS + 9)
ALL = 4 * CHUNK_TOKENS


@pytest.fixture
def engine(cache_url, tmp_path):
    return partial(Engine, model_folder(tmp_path), f"{cache_url}/kv")


def reused_by_new(engine, tokens=PROMPT, **fields):
    with engine() as replica:
        return replica.reused(tokens, **fields)


@pytest.mark.parametrize("settings", [{}, {"is_async": True}, {"ranks": 2}, {"order": (0, 2, 1, 3)}, {"order": (1, 0, 2, 3)}], ids=str)
def test_a_replica_with_another_size_of_cache_reuses_the_complete_chunks_of_a_prompt(engine, settings):
    with engine(**settings) as first, engine(**settings, blocks=50) as second:
        assert first.reused(PROMPT) == 0
        assert second.reused(PROMPT) == ALL
        ranks = settings.get("ranks", 1)
        assert first.stats["bytes:save"] == second.stats["bytes:load"] == 4 * ranks * CHUNK_BYTES
        assert (second.stats["chunks:lookup:hit"], second.stats["bytes:save"]) == (4, 0)


def test_a_load_continues_the_engines_own_cache_from_within_a_chunk(engine):
    assert reused_by_new(engine) == 0
    with engine(options={"max_pending_load_bytes": 2 * CHUNK_BYTES}) as replica:
        assert replica.reused(PROMPT[: CHUNK_TOKENS + BLOCK_TOKENS + 1]) == CHUNK_TOKENS
        assert replica.reused(PROMPT) == ALL
        assert replica.stats["chunks:load:ok"] == 1 + 3


def test_a_prompt_that_ends_with_a_chunk_computes_only_its_last_token_and_is_not_loaded_twice(engine):
    assert reused_by_new(engine) == 0
    with engine() as replica:
        assert replica.reused(PROMPT[:ALL]) == ALL - 1
        assert replica.reused(PROMPT[:ALL]) == ALL - BLOCK_TOKENS
        assert replica.stats["chunks:load:ok"] == 4


def test_a_hit_needs_all_ranks_and_the_missing_chunks_are_saved_again(engine, cache_url):
    two_ranks = partial(engine, ranks=2)
    assert reused_by_new(two_ranks, PROMPT[: 2 * CHUNK_TOKENS + 1]) == 0
    with Client() as client:
        earlier = {info.url for info in client.list(cache_url)}
        assert reused_by_new(two_ranks, PROMPT[: 3 * CHUNK_TOKENS + 1]) == 2 * CHUNK_TOKENS
        for url in {info.url for info in client.list(cache_url)} - earlier:
            client.delete(url)
            assert reused_by_new(two_ranks) == 2 * CHUNK_TOKENS
            assert reused_by_new(two_ranks) == ALL


def test_requests_that_arrive_together_save_their_prefix_once_and_count_each_miss_once(engine, cache_url):
    with engine() as replica:
        misses = cache_counts(cache_url)["Misses"]
        for number in range(3):
            replica.add([*PROMPT, number])
        replica.drain()
        assert replica.stats["chunks:save:ok"] == 4
        assert cache_counts(cache_url)["Misses"] - misses <= 3 * 4


@pytest.mark.parametrize("is_async", [False, True])
def test_requests_that_arrive_together_load_their_prefix_once_even_if_the_first_is_cancelled(engine, is_async):
    assert reused_by_new(engine) == 0
    with engine(is_async=is_async) as replica:
        requests = [replica.add([*PROMPT, number], max_tokens=1) for number in range(3)]
        replica.drain()
        assert replica.stats["chunks:load:ok"] == 4
        assert all(replica.computed_tokens[request] == len(PROMPT) + 1 - ALL for request in requests)
    with engine(is_async=is_async) as replica:
        requests = [replica.add([*PROMPT, number], max_tokens=1) for number in range(2)]
        replica.run_until(lambda: any(request.status == RequestStatus.WAITING_FOR_REMOTE_KVS for request in requests))
        first, second = sorted(requests, key=lambda request: request.status != RequestStatus.WAITING_FOR_REMOTE_KVS)
        replica.abort(first)
        replica.drain()
        assert replica.computed_tokens[second] == len(PROMPT) + 1 - ALL


@pytest.mark.parametrize("window", [BLOCK_TOKENS * 6 + 1, 100])
def test_a_sliding_window_loads_only_the_chunks_within_it(engine, window):
    assert reused_by_new(partial(engine, window=window)) == 0
    with engine(window=window) as replica:
        assert replica.reused(PROMPT[:ALL]) == ALL - 1
        assert replica.stats["chunks:load:ok"] == 2


def test_a_producer_only_saves_and_a_consumer_only_loads(engine):
    roles = ("kv_producer", "kv_consumer")
    producer, consumer = (partial(engine, settings={"kv_transfer_config": {"kv_role": role}}) for role in roles)
    assert [reused_by_new(each) for each in (consumer, consumer, producer, producer, consumer)] == [0, 0, 0, 0, ALL]


@pytest.mark.parametrize(
    "settings",
    [{}, {"is_async": True, "ranks": 2}, {"window": 100}, {"settings": {"cache_config": {"enable_prefix_caching": False}}}],
    ids=str,
)
def test_random_requests_with_preemptions_cancellations_and_evictions_attend_only_to_their_own_cache(engine, cache_url, settings):
    chance, requests = random.Random(SEED), []
    limits = {"max_pending_load_bytes": 2 * CHUNK_BYTES, "max_pending_save_bytes": 3 * CHUNK_BYTES}
    with engine(blocks=36, options=limits, **settings) as replica, Client() as client:
        while not (
            len(requests) >= 40
            and any(request.num_preemptions for request in requests)
            and all(replica.stats[f"chunks:load:{result}"] for result in ("ok", "failed", "cancelled"))
        ):
            assert len(requests) < 2000
            active = [request for request in requests if not request.is_finished()]
            loading = [request for request in active if request.status == RequestStatus.WAITING_FOR_REMOTE_KVS]
            if len(active) < 5:
                tokens = prompt(chance.randrange(6), chance.randrange(1, 5 * CHUNK_TOKENS))
                requests.append(replica.add(tokens, max_tokens=chance.randrange(1, 40)))
            elif chance.random() < (0.1 if loading else 0.01):
                replica.abort(chance.choice(loading or active))
            elif loading and chance.random() < 0.2:
                for info in client.list(cache_url):
                    if chance.random() < 0.3:
                        client.delete(info.url)
            replica.step()
        replica.drain()
    assert {request.status for request in requests} == {RequestStatus.FINISHED_LENGTH_CAPPED, RequestStatus.FINISHED_ABORTED}


def adapter(folder, name, weights):
    folder.mkdir(exist_ok=True)
    (folder / "adapter_model.safetensors").write_bytes(weights)
    return {"lora_request": LoRARequest(name, 1, str(folder))}


def test_another_adapter_or_salt_misses(engine, tmp_path):
    """https://github.com/vllm-project/vllm/issues/44250: the keys omitted the adapter."""
    for new_fields in (
        dict,
        partial(dict, cache_salt="a"),
        partial(dict, cache_salt="b"),
        partial(adapter, tmp_path / "a", "a", b"first"),
        partial(adapter, tmp_path / "b", "b", b"other"),
        partial(adapter, tmp_path / "a", "a", b"again"),
    ):
        fields = new_fields()
        assert [reused_by_new(engine, **fields) for _ in range(2)] == [0, ALL], fields


def test_another_image_misses_from_its_chunk_on(engine):
    """https://github.com/LMCache/LMCache/issues/4086: only the last 16 bits of an image's hash were in the keys."""
    images = ["a" * 64, "b" + "a" * 63, "a" * 64]
    assert [reused_by_new(engine, image=image) for image in images] == [0, CHUNK_TOKENS, ALL]


def test_images_that_vllm_only_numbers_are_not_shared(engine):
    media = {"multimodal_config": MultiModalConfig(mm_processor_cache_gb=0)}
    numbering = partial(engine, settings={"model_config": media, "cache_config": {"enable_prefix_caching": False}})
    assert [reused_by_new(numbering, image="renderer0-mm-1-image-0") for _ in range(2)] == [0, 0]
    assert [reused_by_new(numbering) for _ in range(2)] == [0, ALL]


def test_another_model_dtype_backend_packing_or_layout_misses(engine, tmp_path):
    variants = [
        {},
        {"dtype": torch.int32},
        {"order": (0, 2, 1, 3)},
        {"backend": type("OtherBackend", (), {})},
        {"isa": "amx"},
        {"ranks": 2},
        {"options": {"chunk_tokens": 2 * CHUNK_TOKENS}},
        {"settings": {"model_config": {"quantization": "fp8"}}},
    ]
    for variant in variants:
        with engine(**variant) as replica:
            assert (replica.reused(PROMPT), replica.stats["chunks:lookup:hit"]) == (0, 0), variant
    assert reused_by_new(engine) == ALL
    model_folder(tmp_path, b"tuned")
    assert reused_by_new(engine) == 0


def stored_count(cache_url):
    with Client() as client:
        return len(list(client.list(cache_url)))


def test_after_a_reset_an_engine_neither_loads_nor_saves(engine, cache_url):
    with engine() as replica:
        assert replica.reused(PROMPT) == 0
        assert replica.scheduler.reset_prefix_cache(reset_connector=True)
        assert replica.reused(PROMPT) == replica.reused(prompt(2, len(PROMPT))) == 0
    assert (stored_count(cache_url), reused_by_new(engine)) == (4, ALL)


def test_an_adapter_that_was_changed_in_place_neither_loads_nor_saves(engine, tmp_path, cache_url):
    with engine(settings={"cache_config": {"enable_prefix_caching": False}}) as replica:
        fields = adapter(tmp_path / "tuned", "tuned", b"old")
        assert [replica.reused(PROMPT, **fields) for _ in range(2)] == [0, ALL]
        replica.add(prompt(2, len(PROMPT)), **fields)
        adapter(tmp_path / "tuned", "tuned", b"newer")
        assert [replica.reused(PROMPT, **fields) for _ in range(2)] == [0, 0]
        assert stored_count(cache_url) == 4
        assert [replica.reused(PROMPT) for _ in range(2)] == [0, ALL]


@pytest.mark.parametrize(
    "settings",
    [{"load_config": {"load_format": "ipc_cache"}}, {"model_config": {"model_weights": "s3://models/llama"}}],
    ids=str,
)
def test_weights_that_are_not_the_files_of_the_model_are_not_saved(engine, cache_url, settings):
    assert reused_by_new(partial(engine, settings=settings)) == stored_count(cache_url) == 0


@pytest.mark.parametrize("is_async", [False, True])
def test_an_engine_serves_while_it_hashes_and_shares_from_its_next_request_on(engine, cache_url, is_async):
    two_ranks = partial(engine, ranks=2, is_async=is_async, settings={"cache_config": {"enable_prefix_caching": False}})
    assert reused_by_new(two_ranks) == 0
    with held_hashing() as hashing, two_ranks() as replica:
        assert replica.reused(PROMPT) == replica.reused(prompt(2, len(PROMPT))) == 0
        assert stored_count(cache_url) == 2 * 4
        hashing.release()
        for worker in replica.workers:
            worker._worker._weights.wait()
        assert replica.reused(PROMPT) == ALL


TWO_GROUPS = [group(layers=LAYERS[:1]), group(SlidingWindowManager, LAYERS[1:], sliding_window=32)]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        # https://github.com/vllm-project/vllm/issues/45474: with several groups, the first failed load ended the engine.
        ({"groups": TWO_GROUPS}, "LlamaForCausalLM.*FullAttentionManager, SlidingWindowManager, expected one group"),
        ({"groups": [group(ChunkedLocalAttentionManager, attention_chunk_size=32)]}, "ChunkedLocalAttentionManager"),
        ({"settings": {"model_config": {"is_hybrid": True}}}, "LlamaForCausalLM.*Mamba"),
        ({"settings": {"model_config": {"is_prefix_caching_supported": False}}}, "supports prefix caching"),
        ({"settings": {"": {"weight_transfer_config": object()}}}, "weight_transfer_config is set"),
        ({"settings": {"cache_config": {"prefix_caching_hash_algo": "xxhash"}}}, "prefix_caching_hash_algo is 'xxhash'"),
        ({"settings": {"parallel_config": {"world_size": 2}}}, "1 of 2 workers"),
        ({"options": {"url": "kv-cache"}}, "url is 'kv-cache', expected s3://"),
        ({"options": {"uri": "s3://b"}}, "option 'uri', expected one of .* url"),
        ({"options": {"chunk_tokens": "256"}}, "chunk_tokens is '256', expected an integer"),
        ({"options": {"load_timeout_seconds": 0}}, "load_timeout_seconds is 0, expected a number above 0"),
        ({"options": {"max_pending_save_bytes": 1}}, f"max_pending_save_bytes is 1, expected at least the {CHUNK_BYTES} bytes"),
    ],
)
def test_what_cannot_work_is_refused_at_the_start(engine, monkeypatch, arguments, message):
    monkeypatch.delenv("PYTHONHASHSEED", raising=False)
    with pytest.raises(ValueError, match=message):
        engine(**arguments)


def test_prefix_caching_that_the_user_turned_off_is_no_obstacle_but_where_vllm_turns_it_off_is(engine, monkeypatch):
    def turn_off(config):
        config.cache_config.enable_prefix_caching = False

    uncached = partial(engine, settings={"cache_config": {"enable_prefix_caching": False}})
    monkeypatch.setattr(VllmConfig, "try_verify_and_update_config", lambda config: None)
    assert [reused_by_new(uncached) for _ in range(2)] == [0, ALL]
    with machine("cpu", architecture="RISCV"):
        assert is_forbidden_by_settings(SimpleNamespace(cache_config=SimpleNamespace(enable_prefix_caching=False)))
    # As the hook of a model does. test_connector_serving.py has a platform that does.
    monkeypatch.setattr(VllmConfig, "try_verify_and_update_config", turn_off)
    with pytest.raises(ValueError, match="vLLM turns off prefix caching"):
        uncached()


def test_a_backend_that_cannot_reuse_a_prefix_with_batch_invariance_is_refused(engine, monkeypatch):
    def with_backend(name):
        return partial(engine, backend=type("Backend", (), {"get_name": staticmethod(lambda: name)}))

    assert reused_by_new(with_backend("FLASHINFER")) == 0
    monkeypatch.setenv("VLLM_BATCH_INVARIANT", "1")
    assert reused_by_new(with_backend("FLASH_ATTN")) == 0
    with pytest.raises(ValueError, match="with VLLM_BATCH_INVARIANT"):
        reused_by_new(with_backend("FLASHINFER"))


def test_a_missing_bucket_and_a_wrong_key_are_errors_at_the_start(engine):
    with pytest.raises(FileNotFoundError, match="no-such-bucket"):
        engine(options={"url": "s3://no-such-bucket/kv"})
    with pytest.raises(PermissionError, match="InvalidAccessKeyId"):
        engine(options={"aws_access_key_id": "unknown", "aws_secret_access_key": "wrong"})


def test_a_transport_that_the_cluster_lacks_is_an_error_at_the_start(engine):
    with pytest.raises(OSError, match="TransportUnavailable"):
        engine(options={"transport": "verbs"})


def test_the_statistics_become_counters_that_the_docstring_names(engine):
    with engine(options={"transport": "http"}) as replica:
        replica.reused(PROMPT)
    registry = CollectorRegistry()
    kinds = {kind: partial(kind, registry=registry) for kind in (Counter, Gauge, Histogram)}
    metrics = OpenLakeKVConnector.build_prom_metrics(SimpleNamespace(kv_transfer_config=None), kinds, ["engine"], {0: ["0"]})
    metrics.observe(json.loads(json.dumps(replica.stats)))
    assert registry.get_sample_value("vllm:openlake_transport_bytes_total", {"engine": "0", "transport": "http"}) == 4 * CHUNK_BYTES
    assert registry.get_sample_value("vllm:openlake_chunks_total", {"engine": "0", "operation": "load", "result": "failed"}) == 0
    assert all(f"{family.name}_total " in vllm_connector.__doc__ for family in registry.collect())
