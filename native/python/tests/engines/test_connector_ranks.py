"""Which ranks of an engine share their chunks, and what happens to the keys if ranks load other weights than the files show."""

from functools import partial
from types import SimpleNamespace

import pytest
import torch
from file_times import engine_start
from model_configs import model_folder
from model_free_engine import CHUNK_BYTES, CHUNK_TOKENS, Attention, Engine, prompt
from transformers import LlamaConfig

from openlake import Client
from openlake._connector.replicas import count_replicas
from openlake._connector.worker import WorkerSide

CHUNKS = 6
PROMPT, ALL = prompt(1, CHUNKS * CHUNK_TOKENS + 9), CHUNKS * CHUNK_TOKENS


def model_with(kv_heads, *, overrides=None, scales_in_files=None, quantization=None, quantization_config=None, **hf_fields):
    """The fields of vLLM's ModelConfig that tell its heads."""
    return {
        "get_total_num_kv_heads": lambda: kv_heads,
        "hf_text_config": LlamaConfig(num_key_value_heads=kv_heads, **hf_fields),
        "model_arch_config": SimpleNamespace(per_layer_overrides=overrides, quantization_config=scales_in_files),
        "quantization": quantization,
        "quantization_config": quantization_config,
    }


def one_head_each(kv_heads, scale_of_rank=lambda rank: 1.0):
    def layer_of_rank(rank):
        return Attention(num_kv_heads=1, _k_scale=torch.tensor(scale_of_rank(rank)))

    return {"settings": {"model_config": model_with(kv_heads)}, "layer_of_rank": layer_of_rank}


TWO_STAGES = {"parallel_config": {"tensor_parallel_size": 2, "pipeline_parallel_size": 2}}
# The arguments of an engine with four ranks, and how many of them compute the same values.
ENGINES = {
    "MLA": ({"declared_replicas": 4}, 4),
    "MLA in two stages": ({"declared_replicas": 2, "settings": TWO_STAGES}, 2),
    "one head": (one_head_each(1), 4),
    "two heads": (one_head_each(2), 2),
    "four heads": (one_head_each(4), 1),
    "a scale for each rank": (one_head_each(1, scale_of_rank=float), 1),
}


@pytest.mark.parametrize("name", ENGINES)
def test_ranks_with_equal_values_store_and_look_up_a_chunk_once(cache_url, tmp_path, monkeypatch, name):
    arguments, replicas = ENGINES[name]
    engine = partial(Engine, model_folder(tmp_path), cache_url, ranks=4, replicas=replicas, **arguments)
    objects, looked_up = CHUNKS * 4 // replicas, []
    with engine() as first, engine() as second, Client() as client:
        store = first.scheduler.connector._store
        monkeypatch.setattr(store, "exists", lambda keys, exists=store.exists: looked_up.extend(keys) or exists(keys))
        assert first.reused(PROMPT) == 0
        assert len(looked_up) == objects
        assert sum(info.size for info in client.list(cache_url)) == first.stats["bytes:save"] == objects * CHUNK_BYTES
        assert first.scheduler.connector._scheduler.pending_saves == 0
        assert second.reused(PROMPT) == ALL


def test_the_ranks_of_a_group_take_turns_to_upload(cache_url, tmp_path, monkeypatch):
    uploaders, start_upload = set(), WorkerSide._start_upload
    monkeypatch.setattr(WorkerSide, "_start_upload", lambda worker, saves: uploaders.add(worker) or start_upload(worker, saves))
    options = {"chunk_tokens": 16}
    with Engine(model_folder(tmp_path), cache_url, ranks=2, replicas=2, declared_replicas=2, options=options) as replica:
        replica.reused(prompt(1, 50 * 16))
        assert (len(uploaders), replica.stats["chunks:save:ok"]) == (2, 50)


def replicas_of(model, draft=None, draft_ranks=8, layers=(), declared=1, **parallel):
    sizes = {"tensor_parallel_size": 8, "decode_context_parallel_size": 1, "prefill_context_parallel_size": 1, **parallel}
    speculative = draft and SimpleNamespace(draft_model_config=SimpleNamespace(**draft), draft_tensor_parallel_size=draft_ranks)
    config = SimpleNamespace(model_config=SimpleNamespace(**model), parallel_config=SimpleNamespace(**sizes))
    config.speculative_config = speculative
    return count_replicas(config, SimpleNamespace(kv_tp_replicas=declared), [Attention(num_kv_heads=1), *layers])


def test_ranks_share_nothing_without_a_proof():
    two_heads = model_with(2)
    assert replicas_of(two_heads) == replicas_of(two_heads, draft=two_heads) == 4
    assert replicas_of(model_with(2, quantization="fp8", scales_in_files={"quant_method": "fp8"})) == 4
    doubts = {
        "decode context parallelism": replicas_of(two_heads, declared=8, decode_context_parallel_size=2),
        "prefill context parallelism": replicas_of(two_heads, prefill_context_parallel_size=2),
        "an indexer": replicas_of(two_heads, layers=[type("Indexer", (Attention,), {})(num_kv_heads=1)]),
        "an unknown cache": replicas_of(two_heads, layers=[None]),
        "a layer with several heads": replicas_of(two_heads, layers=[Attention(num_kv_heads=2)]),
        "heads of one layer": replicas_of(model_with(2, overrides=[{}, {"total_num_kv_heads": 8}])),
        "heads of sliding windows": replicas_of(model_with(2, swa_num_key_value_heads=8)),
        "heads of blocks": replicas_of(model_with(2, block_configs=[{"attention": {"n_heads_in_group": 4}}])),
        "heads of a draft model": replicas_of(two_heads, draft=model_with(8)),
        "ranks of a draft model": replicas_of(two_heads, draft=two_heads, draft_ranks=1),
        "quantization at the start": replicas_of(model_with(2, quantization="fp8")),
        "further quantization at the start": replicas_of(model_with(2, scales_in_files={}, quantization_config={"linear": "fp8"})),
    }
    assert doubts == dict.fromkeys(doubts, 1)


def reused_by_new(*arguments, **options):
    with Engine(*arguments, **options) as replica:
        return replica.reused(PROMPT)


def versions(folder):
    for name in ("a", "b"):
        (folder / name).mkdir()
    return [model_folder(folder / name, name.encode()) for name in ("a", "b")]


def test_an_engine_whose_model_is_replaced_during_its_start_shares_nothing(cache_url, tmp_path):
    (old, new), link = versions(tmp_path), tmp_path / "current"
    link.symlink_to(old)
    settings = {"": {"instance_id": str(engine_start(tmp_path))}, "cache_config": {"enable_prefix_caching": False}}
    link.unlink()
    link.symlink_to(new)
    with Engine(str(link), cache_url, settings=settings) as overtaken:
        assert [overtaken.reused(PROMPT) for _ in range(2)] == [0, 0]
    assert [reused_by_new(str(link), cache_url) for _ in range(2)] == [0, ALL]


def test_ranks_that_loaded_different_versions_leave_nothing_for_either(cache_url, tmp_path):
    old, new = versions(tmp_path)
    for models in ([old, new], [new, old], old, new):
        assert reused_by_new(models, cache_url, ranks=2) == 0


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize("is_stored", [False, True])
def test_after_a_reload_an_engine_neither_loads_nor_saves(cache_url, tmp_path, is_stored, is_async):
    """The request is planned before the scheduler can know. test_connector_serving.py has vLLM's own reload."""
    scale, settings = torch.tensor(1.0), {"cache_config": {"enable_prefix_caching": False}}
    arguments = {"ranks": 2, "settings": settings, "is_async": is_async, "layer_of_rank": lambda rank: Attention(_k_scale=scale)}
    engine = partial(Engine, model_folder(tmp_path), cache_url, **arguments)
    if is_stored:
        with engine() as earlier:
            earlier.reused(PROMPT)
    with engine() as reloaded:
        request = reloaded.add(PROMPT, max_tokens=1)
        reloaded.scheduler.connector._scheduler._requests[request.request_id].lookup.reply.result()
        scale.fill_(1.0)
        reloaded.drain()
        assert reloaded.computed_tokens[request] == len(PROMPT)
        assert [reloaded.reused(PROMPT) for _ in range(2)] == [0, 0]
    with engine() as new:
        assert new.reused(PROMPT) == (ALL if is_stored else 0)
