"""The settings of vLLM that change the KV cache of a prompt. vLLM's and LMCache's keys omit most of them."""

import importlib.util
import inspect
import sys
from collections.abc import Iterator, Mapping
from typing import Any

from .._internals import check
from .fingerprint import describe_model, fields_of

# Some models choose their RoPE factors by `max_model_len`.
_MODEL_FIELDS = (
    "model_weights",
    "code_revision",
    "dtype",
    "quantization",
    "quantization_config",
    "max_model_len",
    "disable_sliding_window",
    "model_class_overrides",
    "model_impl",
)
_FIELDS = {
    "cache_config": (
        "cache_dtype",
        "kv_cache_layout",
        "kv_cache_dtype_skip_layers",
        "kv_sharing_fast_prefill",
        "sliding_window",
        "sliding_window_cache_dtype",
        "mamba_cache_dtype",
        "mamba_ssm_cache_dtype",
        "use_replayssm",
    ),
    "attention_config": ("backend", "backend_per_kind", "indexer_kv_dtype", "use_non_causal"),
    "device_config": ("device_type",),
    "parallel_config": ("cp_kv_cache_interleave_size",),
    "speculative_config": ("method",),
}
_MULTIMODAL_FIELDS = ("mm_processor_kwargs", "media_io_kwargs", "video_pruning_rate", "video_pruning_method", "mm_encoder_attn_dtype")
_PARALLEL_FIELDS = ("tensor_parallel_size", "pipeline_parallel_size", "prefill_context_parallel_size", "decode_context_parallel_size")

# These steer vLLM's choice of an attention backend, or how a backend packs a block.
_CHOICE_FIELDS = {
    "attention_config": ("flash_attn_version", "use_trtllm_attention"),
    "cache_config": ("user_specified_block_size",),
}
_CHOICE_VARIABLES = (
    "VLLM_BATCH_INVARIANT",
    "VLLM_MLA_DISABLE",
    "VLLM_SSM_CONV_STATE_LAYOUT",
    "VLLM_ROCM_SHUFFLE_KV_CACHE_LAYOUT",
    "VLLM_ROCM_USE_AITER",
    "VLLM_ROCM_USE_AITER_MHA",
    "VLLM_ROCM_USE_AITER_MLA",
    "VLLM_ROCM_USE_AITER_UNIFIED_ATTENTION",
)
_KERNEL_PACKAGES = ("aiter", "flashinfer")


def _variables_of_callers() -> Iterator[Mapping[str, Any]]:
    frame = inspect.currentframe()
    while frame is not None:
        yield frame.f_locals
        yield getattr(frame.f_locals.get("self"), "__dict__", {})
        frame = frame.f_back


def calling_config() -> Any:
    """The VllmConfig of the engine that is creating an adapter, or None.

    Neither vLLM nor LMCache passes it to a storage plug-in, and vLLM sets no current configuration in its scheduler. Their connectors,
    which are on the call stack, have it.
    """
    check("vllm")
    for variables in _variables_of_callers():
        for name in ("vllm_config", "_vllm_config"):
            if hasattr(variables.get(name), "model_config"):
                return variables[name]
    return None


def calling_request(request_id: str) -> Any:
    """The request that vLLM's connector is announcing, or None. A tier is told only the ID of the request."""
    for variables in _variables_of_callers():
        if getattr(variables.get("request"), "request_id", None) == request_id:
            return variables["request"]
    return None


def identifies_media(config: Any) -> bool:
    """With both of its own caches off, vLLM numbers images instead of hashing them, and each replica counts from the same number."""
    media = config.model_config.multimodal_config
    return bool(media is None or media.mm_processor_cache_gb != 0 or config.cache_config.enable_prefix_caching)


def models_of(config: Any) -> list[Any]:
    draft = getattr(config.speculative_config, "draft_model_config", None)
    return [model for model in (config.model_config, draft) if model is not None]


def describe_engine(config: Any) -> dict[str, object]:
    """All but the parallelism, across which some layouts can be shared."""
    return {
        # A release may arrange a block differently under the same name of a layout.
        "version": getattr(sys.modules.get("vllm"), "__version__", None),
        "models": [_describe_model(model, _started_ns(config)) for model in models_of(config)],
        "has_random_weights": config.load_config.load_format == "dummy",
        **{section: fields_of(getattr(config, section, None), names) for section, names in _FIELDS.items()},
    }


def describe_backend_choice(config: Any) -> dict[str, object]:
    """What vLLM chooses its attention backends and their packing by, besides `describe_engine`.

    Only a worker knows the choice itself, and a scheduler in another process must arrive at the same keys.
    """
    import torch
    from vllm import envs
    from vllm.platforms import current_platform as platform

    return {
        # CUDA and ROCm have the same `device_type`. The capability also decides between the two encodings of FP8.
        "device": [platform.device_name, platform.get_device_capability()],
        # With AMX, the same backend interleaves the values of a block of the same shape. This is the test that vLLM makes.
        "cpu": [platform.get_cpu_architecture(), torch.cpu._is_amx_tile_supported()] if platform.is_cpu() else None,
        "packages": [name for name in _KERNEL_PACKAGES if importlib.util.find_spec(name) is not None],
        **fields_of(envs, _CHOICE_VARIABLES),
        **{section: fields_of(getattr(config, section, None), names) for section, names in _CHOICE_FIELDS.items()},
    }


def describe_worker(config: Any) -> dict[str, object]:
    """For LMCache, whose keys have only the number of workers, and whose chunks hold the part of one."""
    return {
        **describe_engine(config),
        **fields_of(config.parallel_config, _PARALLEL_FIELDS),
        "block_size": config.cache_config.block_size,
        "backend_choice": describe_backend_choice(config),
    }


def _started_ns(config: Any) -> int | None:
    """vLLM names an engine after the time at which it was configured, before any worker exists. It may append a data-parallel rank."""
    digits = str(config.instance_id).partition("_")[0]
    return int(digits) if digits.isdigit() else None


def _describe_model(model: Any, started_ns: int | None) -> dict[str, object]:
    return {
        **describe_model(model.model, model.hf_config, model.revision, started_ns),
        **fields_of(model, _MODEL_FIELDS),
        **fields_of(model.multimodal_config, _MULTIMODAL_FIELDS),
    }
