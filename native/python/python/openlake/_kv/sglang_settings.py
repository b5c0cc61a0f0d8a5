"""The settings and the weights of an SGLang server. SGLang passes a backend only the served name of the model, which is an alias."""

import os
from typing import Any, NamedTuple

import psutil
from sglang.srt.environ import envs
from sglang.srt.runtime_context import get_context, get_lora, get_model, get_platform, get_server_args, get_spec, publish_role
from sglang.version import __version__ as sglang_version

from .._model_files import model_prefix
from .._model_mirror import is_versioned_folder
from .._object_info import is_url
from .fingerprint import fields_of
from .weight_files import UnidentifiedWeights, WeightFiles, check_bucket, find_adapter, find_files, find_model
from .weights import EngineWeights

# The arguments of the server that change the KV cache of a prompt. Some models choose their RoPE factors by `context_length`.
_SERVER_FIELDS = (
    "dtype",
    "quantization",
    "modelopt_quant",
    "kv_cache_dtype",
    "kv_cache_dtype_skip_layers",
    "indexer_kv_cache_dtype",
    "enable_bf16_indexer",
    "qsa_indexer_dtype",
    "mamba_ssm_dtype",
    "hicache_mamba_dtype",
    "json_model_override_args",
    "context_length",
    "device",
    "attention_backend",
    "prefill_attention_backend",
    "decode_attention_backend",
    "dsa_prefill_backend",
    "dsa_decode_backend",
    "enable_page_major_kv_layout",
    "cp_kv_layout",
    "mm_process_config",
    "speculative_algorithm",
    "speculative_draft_model_quantization",
    "speculative_draft_attention_backend",
    "speculative_draft_kv_cache_dtype",
)
# These change how a device packs a page, which the host pool copies as it is.
_PLATFORM_FIELDS = ("is_hip", "device_capability")
_VARIABLES = (
    "SGLANG_USE_AITER",
    "SGLANG_AITER_KV_CACHE_LAYOUT",
    # Only SGLang 1.0.1 has it.
    "SGLANG_DSA_HIP_DISABLE_PRESHUFFLE",
    "SGLANG_DSV4_KV_LAYOUT",
    "SGLANG_DSV4_COMPRESSED_KV_LAYOUT",
    "SGLANG_DSV4_COMPRESS_STATE_DTYPE",
    "SGLANG_HIP_DSV41_INDEX_K_PAGE8",
    "SGLANG_MAMBA_CONV_DTYPE",
    "SGLANG_MAMBA_SSM_DTYPE",
    "SGLANG_OPT_MINIMAX_M3_FP8_INDEX_CACHE",
    "SGLANG_OPT_USE_ONLINE_COMPRESS",
)
# These read the same files of the model's folder.
_DEFAULT_FORMATS = ("auto", "fastsafetensors", "instanttensor", "layered", "runai_streamer", "safetensors")
# These choose other files of that folder, or none. Any further format may get its weights elsewhere.
_OTHER_FORMATS = ("bitsandbytes", "dummy", "gguf", "mistral", "npcache", "pt", "sharded_state")
# The sources of the entries that SGLang adds to its log of overrides when it loads weights from a disk, or gets a new version of them.
_UPDATE_SOURCES = ("model_runner.update_model_fields", "scheduler.weight_version")


class _Model(NamedTuple):
    typed_path: str
    # For a URL and `--load-format openlake`, the folder that stands for it, whose name depends on the ETags.
    path: str
    revision: str | None
    load_format: str


def describe_server() -> dict[str, object]:
    """All but the weights."""
    if not _has_arguments():
        return {}
    # The arguments have what the user typed, and so no attention backend that SGLang chose.
    resolved = get_context().resolved_server_args_dict()
    return {
        "models": [_describe_model(each) for each in _models()],
        "adapters": [each.lora_name for each in _adapters()],
        **{name: resolved.get(name) for name in _SERVER_FIELDS},
        **fields_of(get_platform(), _PLATFORM_FIELDS),
        **{name: getattr(envs, name).get() for name in _VARIABLES if hasattr(envs, name)},
        "version": sglang_version,
    }


def server_weights() -> EngineWeights:
    """Starts to hash them. SGLang starts a process for the scheduler of each rank, which loads them and then creates the backend."""
    started_ns = int(psutil.Process().create_time() * 1e9) if publish_role() == "scheduler" else None
    return EngineWeights(lambda: _find_weights(started_ns), started_ns)


def has_updated_weights() -> bool:
    return any(source in _UPDATE_SOURCES for source, _ in get_context().overrides_log())


def _has_arguments() -> bool:
    return bool(get_context().is_config_namespace_published("model"))


def _models() -> list[_Model]:
    arguments, load_format = get_server_args(), get_model().load_format
    typed, typed_draft = arguments.model_path, arguments.speculative_draft_model_path
    models = [_Model(typed, get_model().model_path if is_url(typed) else typed, arguments.revision, load_format)]
    if typed_draft:
        draft = get_spec().speculative_draft_model_path if is_url(typed_draft) else typed_draft
        draft_format = get_spec().speculative_draft_load_format or load_format
        models.append(_Model(typed_draft, draft, arguments.speculative_draft_model_revision, draft_format))
    return models


def _describe_model(model: _Model) -> dict[str, object]:
    return {
        "path": model.path,
        # The weights of a repository have its commit, whichever name led to it.
        "revision": model.revision if os.path.exists(model.path) else None,
        "load_format": None if model.load_format in _DEFAULT_FORMATS else model.load_format,
    }


def _adapters() -> list[Any]:
    """Those of the command line, whose name and path are in SGLang's keys. An adapter that is loaded later gets a random ID."""
    lora = get_lora()
    return sorted(lora.lora_paths or (), key=lambda each: each.lora_name) if lora.enable_lora else []


def _find_weights(started_ns: int | None) -> list[WeightFiles]:
    if not _has_arguments():
        raise UnidentifiedWeights("SGLang's arguments were not found")
    scales = get_server_args().quantization_param_path
    return [
        *(_find_model(model, started_ns) for model in _models()),
        *(find_adapter(each.lora_path, started_ns) for each in _adapters()),
        *([find_files(scales, started_ns)] if scales else []),
    ]


def _find_model(model: _Model, started_ns: int | None) -> WeightFiles:
    if model.load_format not in (*_DEFAULT_FORMATS, *_OTHER_FORMATS):
        raise UnidentifiedWeights(f"load_format is {model.load_format!r}, whose weights need not be the files of {model.typed_path}")
    if "://" in model.typed_path:
        if not is_versioned_folder(model.path):
            raise UnidentifiedWeights(f"the weights at {model.typed_path} have no known version without --load-format openlake")
        check_bucket(model_prefix(model.typed_path), model.path)
    download_dir, is_random = get_server_args().download_dir, model.load_format == "dummy"
    return find_model(model.path, started_ns, revision=model.revision, download_dir=download_dir, is_random=is_random)
