"""`from_pretrained` and `save_pretrained` of transformers for a prefix. Weights never touch a disk."""

import contextlib
import importlib
import json
import mmap
import multiprocessing.util
import os
import shutil
import tempfile
import threading
from collections.abc import Iterator
from typing import Any

from ._client import Client, ObjectInfo
from ._default_client import client_or_default
from ._errors import not_found
from ._local_files import local_path
from ._model_files import download_small_files, list_model, model_prefix, weights_url
from ._threads import in_parallel
from ._weight_names import SHARD
from .torch._header import serialize
from .torch._process import progress_bar, warn_if_cache
from .torch._shards import INDEX_NAME, SAVE_ID_KEY, SINGLE_NAME, find_tensors
from .torch._store import store_files, store_model
from .torch._weight_files import Parts, new_save_id, total_bytes, with_save_id

_INTERCEPTION = threading.RLock()


def _weight_files(client: Client, prefix: str, files: dict[str, ObjectInfo], folder: str, options: dict[str, Any]) -> list[ObjectInfo]:
    """Those that transformers would open, in its order of preference."""
    variant = f".{options['variant']}" if options.get("variant") else ""
    stems = {True: [("model", "safetensors")], False: [("pytorch_model", "bin")]}
    use_safetensors = options.get("use_safetensors")
    adapters = [info for name, info in files.items() if name in ("adapter_model.safetensors", "adapter_model.bin")]
    if (bound := weights_url(prefix, folder)) != prefix:
        return [*{header.source for header in find_tensors(client, bound, lambda _: True).values()}, *adapters]
    for stem, suffix in stems[True] + stems[False] if use_safetensors is None else stems[bool(use_safetensors)]:
        if (single := f"{stem}{variant}.{suffix}") in files:
            return [files[single], *adapters]
        if (index := f"{stem}.{suffix}.index{variant}.json") not in files:
            continue
        if index == INDEX_NAME:
            # This also refuses the shards of an interrupted save.
            return [*{header.source for header in find_tensors(client, prefix + index, lambda _: True).values()}, *adapters]
        return [*(client.stat(prefix + name) for name in set(json.loads(client.get(prefix + index))["weight_map"].values())), *adapters]
    if not adapters:
        raise not_found(f"{prefix} has no model{variant}.safetensors, pytorch_model{variant}.bin or index of their shards", "NoSuchKey")
    return adapters


@contextlib.contextmanager
def _in_memory(client: Client, prefix: str, weights: list[ObjectInfo], folder: str, progress: bool) -> Iterator[None]:
    """Links the name of each file to anonymous memory, which transformers maps as it would the page cache."""
    with contextlib.ExitStack() as stack:
        targets = []
        for info in weights:
            path = local_path(folder, info.url[len(prefix) :])
            if hasattr(os, "memfd_create"):
                descriptor = os.memfd_create("openlake-weights")
                os.symlink(f"/proc/{os.getpid()}/fd/{descriptor}", path)
            else:
                descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL)
            stack.callback(os.close, descriptor)
            stack.callback(os.unlink, path)
            os.ftruncate(descriptor, info.size)
            targets.append((info, descriptor))
        with progress_bar("Loading", prefix, sum(info.size for info in weights), progress) as advance:

            def read(target: tuple[ObjectInfo, int]) -> None:
                with mmap.mmap(target[1], target[0].size) as memory:
                    client.get_ranges_into(target[0], [(0, memory)], progress=advance)

            in_parallel(read, [target for target in targets if target[0].size > 0])
        yield


def from_pretrained(cls: Any, url: str, *arguments: Any, client: Client | None = None, progress: bool = True, **options: Any) -> Any:
    """`cls.from_pretrained` for the folder at `url`. `cls` is a class of models, tokenizers, processors or configurations."""
    client, prefix = client_or_default(client), model_prefix(url)
    if subfolder := options.pop("subfolder", None):
        prefix = model_prefix(prefix + subfolder)
    files, folder = list_model(client, prefix), tempfile.mkdtemp(prefix="openlake-")
    # A tokenizer copies its files from there when it is saved, so the folder stays until this process ends.
    remove = multiprocessing.util.Finalize(None, shutil.rmtree, (folder, True), exitpriority=0)
    try:
        download_small_files(client, files, folder)
        has_weights = hasattr(cls, "_model_mapping") or hasattr(cls, "state_dict")
        with _in_memory(client, prefix, _weight_files(client, prefix, files, folder, options) if has_weights else [], folder, progress):
            loaded = cls.from_pretrained(folder, *arguments, **options)
    except BaseException:
        remove()
        raise
    first = loaded[0] if isinstance(loaded, tuple) else loaded
    for each in (first, getattr(first, "config", None)):
        if getattr(each, "name_or_path", None) == folder:
            each.name_or_path = url  # type: ignore[union-attr]
    return loaded


@contextlib.contextmanager
def _intercepting(folder: str, weights: dict[str, Any]) -> Iterator[None]:
    """transformers has no interface for where weights go. Saves to other folders, as by other threads, are not affected."""
    module: Any = importlib.import_module("transformers.modeling_utils")
    with _INTERCEPTION:
        save_file = module.safe_save_file

        def keep(tensors: dict[str, Any], filename: str, metadata: dict[str, str] | None = None, **options: Any) -> None:
            if os.path.dirname(filename) == folder:
                weights[os.path.basename(filename)] = (dict(tensors), metadata)
            else:
                save_file(tensors, filename, metadata=metadata, **options)

        module.safe_save_file = keep
        try:
            yield
        finally:
            module.safe_save_file = save_file


def save_pretrained(obj: Any, url: str, *, client: Client | None = None, progress: bool = True, **options: Any) -> None:
    """`obj.save_pretrained` to the folder at `url`. It replaces the model there, as `openlake.torch.save_model` does."""
    client, prefix = client_or_default(client), model_prefix(url)
    if options.get("push_to_hub"):
        raise ValueError("push_to_hub is True: expected False, because the weights are in no local folder")
    weights: dict[str, Any] = {}
    files: dict[str, Parts] = {}
    with tempfile.TemporaryDirectory(prefix="openlake-") as folder:
        with _intercepting(folder, weights) if hasattr(obj, "state_dict") else contextlib.nullcontext():
            obj.save_pretrained(folder, **options)
        for parent, _, names in os.walk(folder):
            for name in sorted(names):
                with open(path := os.path.join(parent, name), "rb") as file:
                    files[os.path.relpath(path, folder)] = [file.read()]
    save_id = new_save_id()
    for name, (tensors, metadata) in weights.items():
        files[name] = serialize(tensors, {**(metadata or {}), SAVE_ID_KEY: save_id} if SHARD.fullmatch(name) else metadata)
    if files:
        store = store_model if SINGLE_NAME in weights or INDEX_NAME in files else store_files
        files = with_save_id(files, save_id)
        with progress_bar("Saving", url, total_bytes(files), progress) as advance:
            written = store(client, prefix, files, advance)
        warn_if_cache(client, url, written)
