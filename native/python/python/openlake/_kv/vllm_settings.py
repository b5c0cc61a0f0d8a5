"""The settings of vLLM that change the KV cache of a prompt. vLLM's and LMCache's keys omit most of them."""

import importlib.util
import inspect
import os
import sys
from collections.abc import Iterator, Mapping
from typing import Any

from .._internals import check
from .fingerprint import fields_of
from .weight_files import UnidentifiedWeights, WeightFiles, check_bucket, find_model
from .weights import EngineWeights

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

# These read the same files of the model's folder.
_DEFAULT_FORMATS = ("auto", "hf", "fastsafetensors", "instanttensor", "openlake", "runai_streamer", "safetensors")
# These choose other files of that folder, or none. Any further format may get its weights elsewhere.
_OTHER_FORMATS = ("bitsandbytes", "dummy", "gguf", "mistral", "npcache", "pt", "runai_streamer_sharded", "sharded_state")


def _variables_of_callers() -> Iterator[Mapping[str, Any]]:
    frame = inspect.currentframe()
    while frame is not None:
        yield frame.f_locals
        yield getattr(frame.f_locals.get("self"), "__dict__", {})
        frame = frame.f_back


def calling_config() -> Any:
    """The VllmConfig of the engine that is creating an adapter, or None.

    vLLM does not pass it to a tier, and sets no current configuration in its scheduler. Its connector, which is on the call stack, has it.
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
    """All but the weights, and the parallelism, across which some layouts can be shared."""
    load_format = config.load_config.load_format
    return {
        # A release may arrange a block differently under the same name of a layout.
        "version": getattr(sys.modules.get("vllm"), "__version__", None),
        "models": [_describe_model(model) for model in models_of(config)],
        "load_format": None if load_format in _DEFAULT_FORMATS else load_format,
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
    """For chunks that hold the part of one worker."""
    return {
        **describe_engine(config),
        **fields_of(config.parallel_config, _PARALLEL_FIELDS),
        "block_size": config.cache_config.block_size,
        "backend_choice": describe_backend_choice(config),
    }


def engine_weights(config: Any) -> EngineWeights:
    """Starts to hash the model and its draft model, as this machine sees them."""
    return EngineWeights(lambda: _find_weights(config), start_time_ns(config))


def _find_weights(config: Any) -> list[WeightFiles]:
    if config is None:
        raise UnidentifiedWeights("vLLM's configuration was not found")
    if getattr(config, "weight_transfer_config", None) is not None:
        raise UnidentifiedWeights("weight_transfer_config is set, with which a trainer replaces the weights")
    draft_loading = getattr(config.speculative_config, "draft_load_config", None) or config.load_config
    pairs = zip(models_of(config), (config.load_config, draft_loading), strict=False)
    return [_find_model(model, loading, start_time_ns(config)) for model, loading in pairs]


def _find_model(model: Any, loading: Any, started_ns: int | None) -> WeightFiles:
    if loading.load_format not in (*_DEFAULT_FORMATS, *_OTHER_FORMATS):
        raise UnidentifiedWeights(f"load_format is {loading.load_format!r}, whose weights need not be the files of {model.model}")
    if "://" in (name := model.model_weights or model.model):
        raise UnidentifiedWeights(f"the weights at {name} have no known version without --load-format openlake")
    if loading.load_format == "openlake" and (prefix := loading.model_loader_extra_config.get("prefixes", {}).get(name)):
        check_bucket(prefix, name)
    is_random = loading.load_format == "dummy"
    return find_model(name, started_ns, revision=model.revision, download_dir=loading.download_dir, is_random=is_random)


def start_time_ns(config: Any) -> int | None:
    """vLLM names an engine after the time at which it was configured, before any worker exists. It may append a data-parallel rank."""
    digits = str(getattr(config, "instance_id", "")).partition("_")[0]
    return int(digits) if digits.isdigit() else None


def _describe_model(model: Any) -> dict[str, object]:
    config = model.hf_config.to_dict()
    config.pop("transformers_version", None)
    return {
        "name": model.model,
        # The weights of a repository have its commit, whichever name led to it.
        "revision": model.revision if os.path.exists(model.model) else None,
        "config": config,
        **fields_of(model, _MODEL_FIELDS),
        **fields_of(model.multimodal_config, _MULTIMODAL_FIELDS),
    }
