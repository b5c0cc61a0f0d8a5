"""Adds the load format `openlake` to SGLang, which calls `register` in each of its processes. Other load formats are not affected."""

import json
import logging
import os
from collections.abc import Callable
from typing import Any

from ._client import Client
from ._internals import check
from ._model_files import LOAD_FORMAT, model_prefix, take_stream_options
from ._model_mirror import mirror_model
from ._object_info import is_url

# Workers inherit it: the prefix that each local folder stands for, and the options of the stream. Without it, the loader has no hook.
_VARIABLE = "OPENLAKE_SGLANG_MODELS"
_WEIGHTS_ITERATOR = "sglang.srt.model_loader.loader.DefaultModelLoader._get_weights_iterator"


def _chosen_files(loader: Any, source: Any) -> Any:
    """As SGLang selects them in a local folder. Releases differ in the fields of a source."""
    from sglang.srt.model_loader import weight_utils

    more = [getattr(source, name) for name in ("allow_patterns_overrides", "safetensors_index_file") if hasattr(source, name)]
    folder, files, use_safetensors = loader._prepare_weights(source.model_or_path, source.revision, source.fall_back_to_pt, *more)
    config, add_mtp = getattr(source, "model_config", None), getattr(weight_utils, "maybe_add_mtp_safetensors", None)
    if use_safetensors and config is not None and add_mtp is not None:
        return add_mtp(files, folder, "model.safetensors.index.json", config.hf_config)
    return files


def _weights(original: Callable[..., Any], loader: Any, source: Any, **arguments: Any) -> Any:
    from ._engine_weights import stream_weights

    models = json.loads(os.environ[_VARIABLE])
    if (prefix := models["prefixes"].get(source.model_or_path)) is None:
        return original(loader, source, **arguments)
    draft_index = loader.load_config.draft_model_idx
    # The rule is about the names in the checkpoint, which a prefix or a draft layer changes.
    is_unused = None if source.prefix or draft_index is not None else getattr(source, "is_unused_weight", None)
    # Quantizing a layer while it loads can take a collective, so the ranks then need the same order.
    in_any_order = getattr(getattr(source, "model_config", None), "quantization", "unknown") is None
    tensors = stream_weights(
        prefix,
        source.model_or_path,
        lambda: _chosen_files(loader, source),
        not getattr(source, "allow_patterns_overrides", None) and loader.load_config.load_format != "mistral",
        lambda name: is_unused is None or not is_unused(name),
        {**models["options"], "in_any_order": in_any_order},
    )
    if tensors is None:
        return original(loader, source, **arguments)
    if draft_index is not None:
        return loader._filter_mtp_weights(tensors, source.prefix, draft_index)
    return ((source.prefix + name, tensor) for name, tensor in tensors)


def _hook_loader() -> None:
    from sglang.srt.plugins.hook_registry import HookRegistry, HookType

    check("sglang")
    HookRegistry.register(_WEIGHTS_ITERATOR, _weights, HookType.AROUND)


def _use_local_folders(server_args: Any, previous: Callable[[Any], None]) -> None:
    """SGLang reads the configuration before it creates the loader, and would leave a URL to Run:ai Model Streamer."""
    from sglang.srt.arg_groups.overrides import declare_resolution, resolving_view
    from sglang.srt.environ import envs

    given = resolving_view(server_args)
    formats = {name: "auto" for name in ("load_format", "speculative_draft_load_format") if getattr(given, name) == LOAD_FORMAT}
    if formats:
        extra = given.model_loader_extra_config or {}
        extra = json.loads(extra) if isinstance(extra, str) else dict(extra)
        options, cache_folder = take_stream_options(extra), os.path.expanduser(envs.SGLANG_CACHE_DIR.get())
        names = ["speculative_draft_model_path", *(("model_path", "tokenizer_path") if "load_format" in formats else ())]
        places = {name: getattr(given, name) for name in names}
        urls = {name: model_prefix(place) for name, place in places.items() if is_url(place)}
        with Client("http") as client:
            folders = {name: mirror_model(client, prefix, cache_folder, name != "tokenizer_path") for name, prefix in urls.items()}
        earlier = json.loads(os.environ.get(_VARIABLE, "{}")).get("prefixes", {})
        os.environ[_VARIABLE] = json.dumps({"prefixes": earlier | {folders[name]: urls[name] for name in urls}, "options": options})
        settings = {**formats, "model_loader_extra_config": json.dumps(extra)}
        declare_resolution(server_args, LOAD_FORMAT, served_model_name=given.served_model_name or given.model_path, **settings, **folders)
    previous(server_args)


def register() -> None:
    """The entry point of the plug-in. With a release of SGLang that lacks its hooks, it only logs a warning."""
    try:
        from sglang.srt.arg_groups.choices import add_load_format_choices
        from sglang.srt.arg_groups.resolution_hooks import register_resolution_hook

        register_resolution_hook("handle_model_source_paths")(_use_local_folders)
    except (ImportError, ValueError) as error:
        # A release without these hooks must still start.
        logging.getLogger("openlake").warning("This release of SGLang cannot use --load-format openlake: %s", error)
        return
    add_load_format_choices([LOAD_FORMAT])
    if _VARIABLE in os.environ:
        _hook_loader()
