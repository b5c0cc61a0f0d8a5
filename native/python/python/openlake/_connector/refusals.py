"""The engines whose KV cache the connector cannot share correctly, each refused at the start."""

from collections.abc import Collection
from typing import Any, NoReturn

from vllm.utils.hashing import get_hash_fn_by_name
from vllm.v1.core.kv_cache_utils import resolve_none_hash_seed
from vllm.v1.core.single_type_kv_cache_manager import FullAttentionManager, SlidingWindowManager

from .._client import Client
from . import prefix_caching
from .messages import Rank

# The transport `auto` uses RDMA only from this size.
_PROBE_BYTES = 1 << 20


def _refuse(config: Any, problem: str, expectation: str) -> NoReturn:
    model = config.model_config
    raise ValueError(f"OpenLakeKVConnector cannot serve {model.model} ({model.architecture}): {problem}, expected {expectation}")


def check_settings(config: Any) -> None:
    model, algorithm = config.model_config, config.cache_config.prefix_caching_hash_algo
    if model.is_hybrid or model.is_attention_free:
        _refuse(config, "it has layers with a recurrent state, such as Mamba or linear attention", "only attention layers")
    if not model.is_prefix_caching_supported:
        _refuse(config, "its attention or pooling needs the whole prompt", "a model that supports prefix caching")
    if config.weight_transfer_config is not None:
        _refuse(config, "weight_transfer_config is set", "weights that do not change, because the keys describe the model's files")
    function = get_hash_fn_by_name(algorithm)
    if resolve_none_hash_seed(function) != resolve_none_hash_seed(function):
        problem = f"prefix_caching_hash_algo is {algorithm!r}, which has a random seed in each process"
        _refuse(config, problem, "sha256, or the same PYTHONHASHSEED for all replicas")


def check_prefix_caching(config: Any) -> None:
    if prefix_caching.is_forbidden_by_settings(config):
        _refuse(config, "vLLM turns off prefix caching for it on this platform", "a model and a platform that support prefix caching")


def check_backends(config: Any, layers: Collection[Any]) -> None:
    if prefix_caching.is_forbidden_by_backends(layers):
        _refuse(config, "with VLLM_BATCH_INVARIANT, vLLM turns off prefix caching for its attention backend", "another backend")


def check_cache(config: Any, manager: Any) -> None:
    """vLLM merges full and sliding-window attention into one group, because the connector does not declare `SupportsHMA`."""
    kinds = [type(each) for each in manager.coordinator.single_type_managers]
    if kinds not in ([FullAttentionManager], [SlidingWindowManager]):
        names = ", ".join(kind.__name__ for kind in kinds) or "nothing"
        _refuse(config, f"its KV cache is managed by {names}", "one group of full or sliding-window attention")
    # Only vLLM 0.32 has such layers. A block then depends on later tokens, which its hash does not cover.
    [group] = manager.kv_cache_config.kv_cache_groups
    if getattr(getattr(group, "kv_cache_spec", None), "non_causal", False):
        _refuse(config, "its attention is not causal", "a model that supports prefix caching")


def check_ranks(config: Any, ranks: Collection[Rank]) -> None:
    count, expected = len({rank.number for rank in ranks}), config.parallel_config.world_size
    if count != expected:
        problem = f"{count} of {expected} workers report to the scheduler, as with prefill context parallelism or an external launcher"
        _refuse(config, problem, "all of them")


def check_reads(client: Client, url: str) -> None:
    """Only a read shows that the transport works, and that a policy allows the prefix. The bucket counts it as a miss."""
    try:
        client.get_into(f"{url.rstrip('/')}/probe", bytearray(_PROBE_BYTES))
    except OSError as error:
        # A node that is down at the moment is no reason not to start.
        if isinstance(error, PermissionError) or getattr(error, "code", None) == "TransportUnavailable":
            raise
