"""Finds out whether vLLM forbids prefix caching. It records that in the same flag as a user's `--no-enable-prefix-caching`."""

import copy
import logging
from collections.abc import Collection
from typing import Any

from vllm import envs, platforms

_log = logging.getLogger("openlake")

# With VLLM_BATCH_INVARIANT, the constructor of an attention layer turns prefix caching off for these.
_BACKENDS_WITHOUT_INVARIANCE = ("FLASHINFER", "TRITON_MLA")


def is_forbidden_by_settings(config: Any) -> bool:
    """Requests it in a copy of the configuration, and lets the model and the platform decide again."""
    if config.cache_config.enable_prefix_caching:
        return False
    platform = platforms.current_platform
    # vLLM decides this while it parses its arguments.
    if platform.is_cpu() and platform.get_cpu_architecture() == platforms.CpuArchEnum.RISCV:
        return True
    try:
        # The layers of a worker in the same process, with their weights, stay out of the copy.
        trial = copy.deepcopy(config, {id(config.compilation_config.static_forward_context): {}})
        trial.cache_config.enable_prefix_caching = True
        trial.model_config.config_updated = False
        trial.try_verify_and_update_config()
        platform.check_and_update_config(trial)
    except Exception as error:
        # Not every model's hook can run twice.
        _log.warning("cannot tell whether vLLM allows prefix caching for this model, so the connector assumes it: %r", error)
        return False
    return not trial.cache_config.enable_prefix_caching


def is_forbidden_by_backends(layers: Collection[Any]) -> bool:
    """In a worker."""
    return bool(envs.VLLM_BATCH_INVARIANT) and any(layer.get_attn_backend().get_name() in _BACKENDS_WITHOUT_INVARIANCE for layer in layers)
