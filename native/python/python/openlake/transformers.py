"""`from_pretrained` and `save_pretrained` of transformers and PEFT for a prefix. Importing it lets their own methods take a URL."""

import contextlib
import inspect
import json
import os
import re
from collections.abc import Callable, Mapping
from typing import Any

import torch
import torch.distributed as dist

from . import _pretrained_hooks
from ._client import Client, client_or_default
from ._errors import not_found
from ._invalidated_files import invalid_content
from ._model_files import ADAPTER_CONFIG_NAME, CONFIG_NAME, model_prefix, parse_config, read_local
from ._object_info import is_url
from ._pretrained_folder import PretrainedFolder, cached_file, cached_folder
from ._pretrained_options import NOT_FOR_BUCKETS, refuse_options
from ._pretrained_save import save_to_bucket
from .torch._group import Ranks, joined
from .torch._header import SafetensorsError
from .torch._reloading import Attempt, reloading
from .torch._store import SaveOptions

# The client with which each prefix was last loaded, or None for the default. A library that passes the URL back has no other.
_CLIENTS: dict[str, Client | None] = {}
_BASE_FIELD = "base_model_name_or_path"
_ADAPTER_LINK = ".openlake-adapter"
_CONTAINERS = ("_modules", "peft_config", "_peft_config")
_NAME_FIELDS = ("name_or_path", "_name_or_path", _BASE_FIELD)
# A tokenizer takes a file that it does not find for none, and may then have no vocabulary.
_FILE_OPTION = re.compile(r"(?!gguf_)\w+_file|vocab|merges")


def _rename(loaded: Any, urls: Mapping[str, str], seen: set[int]) -> None:
    """Puts URLs in place of local folders, in a model, its parts, their configurations, and the parts of a processor."""
    if id(loaded) in seen:
        return
    seen.add(id(loaded))
    if isinstance(loaded, tuple):
        _rename(loaded[0], urls, seen)
    elif isinstance(loaded, torch.nn.Module) or hasattr(type(loaded), "save_pretrained"):
        fields = vars(loaded)
        for each in (fields, fields.get("init_kwargs") or {}):
            each.update({name: urls[each[name]] for name in _NAME_FIELDS if isinstance(each.get(name), str) and each[name] in urls})
        nested = [value for name in _CONTAINERS if isinstance(fields.get(name), dict) for value in fields[name].values()]
        for part in (*fields.values(), *nested):
            if not isinstance(part, tuple):
                _rename(part, urls, seen)


def _is_offloaded(loaded: Any) -> bool:
    model = loaded[0] if isinstance(loaded, tuple) else loaded
    return isinstance(model, torch.nn.Module) and "disk" in (getattr(model, "hf_device_map", None) or {}).values()


def _load(
    load: Callable[[str], Any], kind: str, url: str, given: Client | None, progress: bool, options: dict[str, Any], may_stream: bool = False
) -> Any:
    """`kind` says which weights `load` reads: those of a "model", an "adapter", an "adapter and base", or "none"."""
    group, given_options = options.pop("group", None), dict(options)

    def load_once(attempt: Attempt) -> Any:
        # `load` uses this dictionary, in which an attempt puts the paths of its local folder.
        options.clear()
        options.update(given_options)
        with contextlib.ExitStack() as together:
            ranks, prefix = together.enter_context(joined(group)), model_prefix(url)
            refuse_options(options, NOT_FOR_BUCKETS)

            def load_alone(folder: str) -> Any:
                # transformers may run collectives of its own, between which a failure cannot be reported.
                together.close()
                return load(folder)

            previous, _CLIENTS[prefix] = _CLIENTS.get(prefix), given
            try:
                return _load_in_folder(load_alone, kind, url, given, progress, options, ranks, may_stream, attempt)
            except BaseException:
                # Objects that were loaded earlier still need theirs.
                _CLIENTS[prefix] = previous
                raise

    return reloading(given, url, group, load_once)


def _fetch_files(options: dict[str, Any], client: Client | None = None) -> None:
    """Puts local copies in place of the URLs of files."""
    urls = {name: value for name, value in options.items() if _FILE_OPTION.fullmatch(name) and isinstance(value, str)}
    for name, url in urls.items():
        if url.startswith("openlake://"):
            raise ValueError(f"{name} is {url!r}: expected s3://BUCKET/KEY or a local file")
        if is_url(url):
            client = client or client_or_default(_take_own(url.rpartition("/")[0], options)[0])
            options[name] = cached_file(client, url, options.get("cache_dir"))


def _cached(client: Client, url: str, subfolder: str | None, cache_dir: Any) -> str | None:
    """A configuration, a processor or a tokenizer also loads from the path of its file."""
    if url.endswith((".json", ".txt", ".model")) and not subfolder:
        with contextlib.suppress(FileNotFoundError):
            return cached_file(client, url, cache_dir)
    try:
        return cached_folder(client, url, subfolder, cache_dir)
    except FileNotFoundError:
        if not subfolder and "/" in url.removeprefix("s3://") and not url.endswith("/"):
            with contextlib.suppress(FileNotFoundError, PermissionError):
                return cached_file(client, url, cache_dir)
        raise


def _load_in_folder(
    load: Callable[[str], Any],
    kind: str,
    url: str,
    given: Client | None,
    progress: bool,
    options: dict[str, Any],
    ranks: Ranks | None,
    may_stream: bool,
    attempt: Attempt,
) -> Any:
    client, subfolder, urls = client_or_default(given), options.pop("subfolder", None), {}
    adapter_subfolder = None
    # With this key, the adapter is a local folder that names the URL as its base.
    if kind == "model" and (hub := dict(options.get("adapter_kwargs") or {})) and "_adapter_model_path" not in hub:
        refuse_options(hub, NOT_FOR_BUCKETS)
        adapter_subfolder, options["adapter_kwargs"] = hub.pop("subfolder", None), hub
        if adapter_subfolder and (adapter_subfolder == subfolder or not subfolder and not _has_file(url, CONFIG_NAME)):
            subfolder, adapter_subfolder = adapter_subfolder, None
    _fetch_files(options, client)
    if kind == "none" and not options.get("gguf_file") and (cached := _cached(client, url, subfolder, options.get("cache_dir"))):
        _rename(loaded := load(cached), {cached: url}, set())
        return loaded
    with contextlib.ExitStack() as cleanup, contextlib.ExitStack() as held:

        def create(url: str, subfolder: str | None) -> PretrainedFolder:
            folder = PretrainedFolder(client, url, subfolder, options, progress)
            cleanup.callback(folder.remove)
            urls[folder.path] = url
            attempt.urls.append(folder.prefix)
            folder.download_small_files()
            return folder

        def hold_adapter(folder: PretrainedFolder) -> None:
            if not (weights := folder.adapter_files()):
                raise not_found(f"{folder.prefix} has no adapter_model.safetensors or adapter_model.bin", "NoSuchKey")
            held.enter_context(folder.holding(weights))

        own = create(url, subfolder)
        if adapter_subfolder:
            # The model's folder omits checkpoints and large files, and transformers skips an adapter that it does not find.
            hold_adapter(beside := create(url, adapter_subfolder))
            os.symlink(beside.path, os.path.join(own.path, _ADAPTER_LINK))
            options["adapter_kwargs"]["subfolder"] = _ADAPTER_LINK
        model, adapter = own if kind == "model" else None, parse_config(read_local(own.path, ADAPTER_CONFIG_NAME))
        if adapter and (kind == "adapter and base" or kind == "model" and not own.has(CONFIG_NAME)):
            model = create(base, None) if is_url(base := adapter.get(_BASE_FIELD, "")) else None
            if model is not None:
                _CLIENTS[model_prefix(base)] = given
                with open(os.path.join(own.path, ADAPTER_CONFIG_NAME), "w") as file:
                    json.dump({**adapter, _BASE_FIELD: model.path}, file)
        if kind == "none":
            held.enter_context(own.holding(own.gguf_files()))
        elif model is not own:
            hold_adapter(own)
        if model is not None:
            if read_local(model.path, CONFIG_NAME) == invalid_content(CONFIG_NAME):
                raise SafetensorsError(f"{model.prefix} has no whole model, because a save was interrupted")
            model.download_side_weights(weights := model.model_files())
            attempt.is_reading = True
            held.enter_context(model.holding(weights, ranks, may_stream))
        loaded = load(own.path)
        if model is not None and _is_offloaded(loaded):
            model.keep_weights()
        # A worker may load thousands of adapters or versions. Only classes of other libraries may read their folder later.
        is_finished = kind == "adapter" or model is not None and type(loaded).__module__.startswith(("transformers.", "peft."))
        if not is_finished or model is not None and _is_offloaded(loaded):
            cleanup.pop_all()
    _rename(loaded, urls, set())
    return loaded


def _from_pretrained(
    cls: Any, method: Any, url: Any, arguments: tuple[Any, ...], client: Client | None, progress: bool, options: dict[str, Any]
) -> Any:
    if list(inspect.signature(method).parameters)[:2] == ["model", "model_id"]:
        if arguments and not isinstance(url, str):
            url, arguments = arguments[0], (url, *arguments[1:])
        if not arguments and "model" not in options:
            raise TypeError(f"model is missing: expected the base model, as in from_pretrained({cls.__name__}, model, url)")
        model, *rest = (options.pop("model"), *arguments) if "model" in options else arguments
        return _load(lambda folder: method(model, folder, *rest, **options), "adapter", url, client, progress, options)
    has_weights = hasattr(cls, "_model_mapping") or hasattr(cls, "state_dict")
    kind = "adapter and base" if hasattr(cls, "_target_peft_class") else "model" if has_weights else "none"
    # A class with a method of its own may open the files.
    may_stream = getattr(method, "__module__", "").startswith(("transformers.", "peft."))
    return _load(lambda folder: method(folder, *arguments, **options), kind, url, client, progress, options, may_stream)


def _load_adapter(method: Any, url: str, arguments: tuple[Any, ...], client: Client | None, progress: bool, options: dict[str, Any]) -> Any:
    # transformers takes the arguments of the Hub in this dict, and PEFT as keywords.
    if hub := dict(options.get("adapter_kwargs") or {}):
        refuse_options(hub, NOT_FOR_BUCKETS)
        options.update(subfolder=hub.pop("subfolder", options.get("subfolder")), adapter_kwargs=hub)
    return _load(lambda folder: method(folder, *arguments, **options), "adapter", url, client, progress, options)


def from_pretrained(
    cls: Any,
    url: Any,
    *arguments: Any,
    group: "dist.ProcessGroup | None" = None,
    client: Client | None = None,
    progress: bool = True,
    **options: Any,
) -> Any:
    """`cls.from_pretrained` for the folder at `url`. The result has `url` as its `name_or_path`.

    Args:
        cls: A class of models, adapters, tokenizers, processors or configurations.
        url: The prefix of the files. For `PeftModel`, the base model comes before or after it.
        *arguments: For `cls.from_pretrained`.
        group: A process group whose ranks all make this call. They fetch the model's weights once, and exchange them.
        client: By default, a client that is configured by the environment. It also reads an adapter's base model.
        progress: Whether to show a progress bar if standard error is a terminal.
        **options: For `cls.from_pretrained`, such as `dtype`, `device_map`, `variant` or `subfolder`.

    Raises:
        FileNotFoundError: The prefix has no objects, or not the weights that `cls` needs.
        ModelChangedError: Saves have replaced the model during each attempt, or it was deleted.
        ValueError: An option cannot apply to a bucket, such as `revision`.
    """
    return _from_pretrained(cls, cls.from_pretrained, url, arguments, client, progress, {**options, "group": group})


def load_adapter(model: Any, url: str, *arguments: Any, client: Client | None = None, progress: bool = True, **options: Any) -> Any:
    """`model.load_adapter` for the folder at `url`.

    Args:
        model: A model of transformers or of PEFT.
        url: The prefix of the adapter's files.
        *arguments: For `model.load_adapter`, such as the adapter's name.
        client: By default, a client that is configured by the environment.
        progress: Whether to show a progress bar if standard error is a terminal.
        **options: For `model.load_adapter`.

    Raises:
        FileNotFoundError: The prefix has no adapter.
        ValueError: An option cannot apply to a bucket, such as `revision`.
    """
    return _load_adapter(model.load_adapter, url, arguments, client, progress, options)


def save_pretrained(
    obj: Any, url: str, *, replace: bool = False, client: Client | None = None, progress: bool = True, **options: Any
) -> None:
    """`obj.save_pretrained` to the folder at `url`. It replaces the model there in one write, or raises.

    Args:
        obj: A model, an adapter, a tokenizer, a processor, a configuration or a pipeline.
        url: The prefix of the files.
        replace: Whether to delete the old files first if one write cannot replace them. A failed save then leaves no model.
        client: By default, a client that is configured by the environment.
        progress: Whether to show a progress bar if standard error is a terminal.
        **options: For `obj.save_pretrained`, such as `max_shard_size` or `variant`.

    Raises:
        FileExistsError: The folder has a model that one write cannot replace. Nothing was written.
        ValueError: An option cannot apply to a bucket, such as `push_to_hub`.
    """
    save_to_bucket(obj, lambda folder: obj.save_pretrained(folder, **options), url, client, SaveOptions(progress, replace), options)


def _take_own(url: str, options: dict[str, Any]) -> tuple[Client | None, bool]:
    """Removes `client` and `progress`, which transformers would ignore."""
    return options.pop("client", None) or _CLIENTS.get(model_prefix(url)), options.pop("progress", True)


def _take_own_of_save(url: str, options: dict[str, Any]) -> tuple[Client | None, SaveOptions]:
    client, progress = _take_own(url, options)
    return client, SaveOptions(progress, options.pop("replace", False))


def _hooked_save_pretrained(method: Any, url: str, /, *arguments: Any, **options: Any) -> Any:
    client, own = _take_own_of_save(url, options)
    named = dict(zip(list(inspect.signature(method).parameters)[1:], arguments, strict=False))
    return save_to_bucket(method.__self__, lambda folder: method(folder, *arguments, **options), url, client, own, named | options)


def _hooked_save_model(method: Any, url: str, /, *arguments: Any, **options: Any) -> Any:
    """The Trainer writes some files itself, and the weights of a module that is no model of transformers."""
    return save_to_bucket(
        method.__self__.model, lambda folder: method(folder, *arguments, **options), url, *_take_own_of_save(url, options), {}
    )


def _hooked_from_pretrained(method: Any, url: str, /, *arguments: Any, **options: Any) -> Any:
    return _from_pretrained(method.__self__, method, url, arguments, *_take_own(url, options), options)


def _hooked_load_adapter(method: Any, url: str, /, *arguments: Any, **options: Any) -> Any:
    return _load_adapter(method, url, arguments, *_take_own(url, options), options)


def _has_file(url: str, name: str) -> bool | None:
    """None if the object is gone, for which PEFT warns. Other failures are raised: PEFT would go on and save no embeddings."""
    client = client_or_default(_CLIENTS.get(prefix := model_prefix(url)))
    try:
        client.stat(prefix + name)
    except FileNotFoundError:
        return None
    return True


def _find_adapter_config(url: str) -> str | None:
    """For `pipeline`, which then loads the base model that it names. A folder with a `config.json` has its own."""
    client = client_or_default(_CLIENTS.get(prefix := model_prefix(url)))
    if _has_file(url, CONFIG_NAME) or not _has_file(url, ADAPTER_CONFIG_NAME):
        return None
    folder = cached_folder(client, prefix)
    return folder and os.path.join(folder, ADAPTER_CONFIG_NAME)


def _code_folder(url: str, cache_dir: Any) -> str:
    client = client_or_default(_CLIENTS.get(model_prefix(url)))
    if cached := cached_folder(client, url, None, cache_dir):
        return cached
    folder = PretrainedFolder(client, url, None, {}, False)
    folder.download_small_files()
    return folder.path


_pretrained_hooks.install(
    _hooked_from_pretrained,
    _hooked_load_adapter,
    _hooked_save_pretrained,
    _hooked_save_model,
    _has_file,
    _find_adapter_config,
    _fetch_files,
    _code_folder,
)
