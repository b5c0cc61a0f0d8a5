"""Decides which tensor-parallel ranks hold the same KV cache. Without a proof from the engine's configuration, none do."""

import re
from collections.abc import Collection, Iterator, Mapping
from typing import Any

from .._kv.vllm_settings import models_of

_ATTENTION = "vllm.model_executor.layers.attention.attention.Attention"
# Some models give a kind of layer its own number, as in `swa_num_key_value_heads`, or derive it from the last of these.
_KV_HEADS = re.compile(r"kv_heads|key_value_heads|head_kv|query_group|attention_groups|heads_in_group")


def count_replicas(config: Any, cache_config: Any, layers: Collection[Any]) -> int:
    """How many consecutive ranks hold the same values in all `layers`. It divides the ranks of a pipeline stage."""
    parallel = config.parallel_config
    if parallel.decode_context_parallel_size > 1 or parallel.prefill_context_parallel_size > 1:
        return 1
    # vLLM's own result, for the caches that declare how they are sharded: those of MLA and of its indexers.
    if cache_config.kv_tp_replicas > 1:
        return int(cache_config.kv_tp_replicas)
    if not all(map(_has_one_ordinary_head, layers)):
        return 1
    ranks, models = parallel.tensor_parallel_size, models_of(config)
    draft_ranks = getattr(config.speculative_config, "draft_tensor_parallel_size", None) or ranks
    if draft_ranks != ranks or any(map(_is_quantized_by_each_rank, models)):
        return 1
    # As QKVParallelLinear assigns them: with fewer heads than ranks, a rank has the head `rank // replicas`.
    heads, *others = {count for model in models for count in _head_counts(model)}
    return 1 if others or ranks % heads else int(ranks // heads)


def _has_one_ordinary_head(layer: Any) -> bool:
    """A subclass, or a model's own class, may keep something else in its cache."""
    return f"{type(layer).__module__}.{type(layer).__name__}" == _ATTENTION and layer.num_kv_heads == 1


def _is_quantized_by_each_rank(model: Any) -> bool:
    """While it loads, a rank derives the scales of its keys and values from a matrix that also has its own queries."""
    has_scales_in_files = model.model_arch_config.quantization_config is not None
    return model.quantization_config is not None or (model.quantization is not None and not has_scales_in_files)


def _head_counts(model: Any) -> Iterator[int]:
    yield model.get_total_num_kv_heads()
    yield from _named_counts([model.hf_text_config.to_dict(), getattr(model.model_arch_config, "per_layer_overrides", None)])


def _named_counts(value: object, name: str = "") -> Iterator[int]:
    if isinstance(value, Mapping):
        for key, each in value.items():
            yield from _named_counts(each, f"{name}.{key}")
    elif isinstance(value, list | tuple):
        for each in value:
            yield from _named_counts(each, name)
    elif isinstance(value, int) and _KV_HEADS.search(name):
        yield value
