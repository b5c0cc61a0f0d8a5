"""The local folder from which transformers or PEFT loads an object, and which the object may read for as long as it lives."""

import contextlib
import importlib
import mmap
import multiprocessing.util
import os
import posixpath
import re
import shutil
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import torch

from ._client import Client, ObjectInfo
from ._errors import model_changed, not_found
from ._local_io import local_path
from ._model_files import CONFIG_NAME, WEIGHTS_FIELD, files_in_index, model_prefix, parse_config, read_local
from ._model_listing import list_model
from ._model_mirror import download, folder_name, indexed_files, versioned_folder
from ._streamed_weights import StreamedFiles, can_stream, offering
from ._threads import in_parallel
from .torch._exchange import read_together
from .torch._group import Ranks
from .torch._header import Header, SafetensorsError, read_header
from .torch._shards import INDEX_SUFFIX, find_files, if_visible, is_single_file_current
from .torch._transfer import Read, Stored

_ADAPTER_NAMES = ("adapter_model.safetensors", "adapter_model.bin")
# Logs and results, which no class of transformers reads. Each change of one would give the cache another folder.
_RECORDS = re.compile(r"\.(arrow|csv|err|jsonl|log|out|parquet)(\.gz|\.zst)?$|\.tfevents\.|^(trainer_state|\w+_results)\.json$")


def _root_code(client: Client, url: str, subfolder: str | None) -> dict[str, ObjectInfo]:
    """transformers takes the code of a model in a subfolder from the root."""
    root = model_prefix(url)
    listed = (if_visible(lambda: client.list_folder(root)[0]) or []) if subfolder else []
    return {info.url[len(root) :]: info for info in listed if info.url.endswith(".py")}


def _prefix(url: str, subfolder: str | None) -> str:
    name = posixpath.normpath(subfolder or "")
    return model_prefix(model_prefix(url) + ("" if name == "." else name))


def _cache_folder(client: Client, prefix: str, files: Iterable[ObjectInfo], cache_dir: Any) -> str | None:
    """None unless it is writable."""
    from huggingface_hub import constants

    try:
        folder = versioned_folder(client, prefix, files, os.path.abspath(os.path.expanduser(cache_dir or constants.HF_ASSETS_CACHE)))
    except OSError:
        return None
    return folder if os.access(folder, os.W_OK) else None


def cached_file(client: Client, url: str, cache_dir: Any = None) -> str:
    """A copy of one object, for an argument that names a file. Without a writable cache, it stays until this process ends."""
    info, (prefix, _, name) = client.stat(url), url.rpartition("/")
    if (folder := _cache_folder(client, prefix + "/", [info], cache_dir)) is None:
        folder = tempfile.mkdtemp(prefix="openlake-")
        multiprocessing.util.Finalize(None, shutil.rmtree, (folder, True), exitpriority=0)
    download(client, {name: info}, [name], folder)
    return local_path(folder, name)


def cached_folder(client: Client, url: str, subfolder: str | None = None, cache_dir: Any = None) -> str | None:
    """The small files, or None without a writable cache.

    A tokenizer keeps the paths of its files. They must also be valid in a process that unpickles it, and equal in each run, because
    `datasets` derives its fingerprints from the pickle.
    """
    prefix = _prefix(url, subfolder)
    listing = list_model(client, prefix, with_unknown_folders=False)
    files = _root_code(client, url, subfolder) | {name: listing.files[name] for name in listing.tokenizer_files()}
    # A model's own code may read anything.
    if not any(name.endswith(".py") for name in files):
        files = {name: info for name, info in files.items() if not _RECORDS.search(name)}
    if (folder := _cache_folder(client, prefix, files.values(), cache_dir)) is not None:
        download(client, files, files, folder)
    return folder


class PretrainedFolder:
    """A temporary folder, which stays until `remove` is called or this process ends.

    Weights are anonymous memory under their names, and only during the load. Layers that are offloaded to a disk read them later, so
    in that case they are files. If transformers streams them, they hold only their headers.
    """

    def __init__(self, client: Client, url: str, subfolder: str | None, options: Mapping[str, Any], progress: bool) -> None:
        self._client, self.prefix, self._options, self._progress = client, _prefix(url, subfolder), options, progress
        self._listing, self._code = list_model(client, self.prefix), _root_code(client, url, subfolder)
        self._descriptors: dict[str, int] = {}
        device_map, parent = options.get("device_map"), options.get("offload_folder")
        devices = set(device_map.values()) if isinstance(device_map, Mapping) else {device_map}
        # A name such as "auto" leaves the decision to Accelerate.
        may_offload = "disk" in devices or parent is not None and bool(devices & {"auto", "balanced", "balanced_low_0", "sequential"})
        self._is_on_disk = may_offload or not hasattr(os, "memfd_create")
        if parent := os.path.abspath(parent) if may_offload and parent else None:
            os.makedirs(parent, exist_ok=True)
        root = tempfile.mkdtemp(prefix="openlake-", dir=parent)
        self.remove = multiprocessing.util.Finalize(None, shutil.rmtree, (root, True), exitpriority=0)
        # transformers names the module of a model's own code after its folder.
        self.path = os.path.join(root, folder_name(self.prefix))
        os.mkdir(self.path)

    def download_small_files(self) -> None:
        files = self._code | {name: self._listing.files[name] for name in self._listing.small_files()}
        download(self._client, files, files, self.path)

    def has(self, name: str) -> bool:
        return name in self._listing.files

    def _named(self, name: str) -> dict[str, ObjectInfo]:
        """A file, or the shards of an index."""
        client, prefix = self._client, self.prefix
        names = files_in_index(read_local(self.path, name) or client.get(prefix + name)) if name.endswith(".json") else [name]
        if not name.endswith(".safetensors" + INDEX_SUFFIX):
            return {each: self._listing.files.get(each) or client.stat(prefix + each) for each in names}
        # This also refuses the shards of an interrupted save.
        found = {header.source.url[len(prefix) :]: header.source for header in find_files(client, prefix + name)}
        # The configuration is of the same model only if these are the shards that the listing has shown before it.
        if set(names) != found.keys() or not all(self._is_as_listed(each, info, name) for each, info in found.items()):
            raise model_changed(prefix, False, "between its configuration and its weights")
        return found

    def _is_as_listed(self, name: str, shard: ObjectInfo, index: str) -> bool:
        """A linked bucket also has files that it does not list yet. The index then tells."""
        files = self._listing.files
        if name in files:
            return files[name].etag == shard.etag
        return index not in files or self._client.stat(self.prefix + index).etag == files[index].etag

    def adapter_files(self) -> dict[str, ObjectInfo]:
        return {name: self._listing.files[name] for name in _ADAPTER_NAMES if self.has(name)}

    def gguf_files(self) -> dict[str, ObjectInfo]:
        return self._named(name) if (name := self._options.get("gguf_file")) and not os.path.isabs(name) else {}

    def model_files(self) -> dict[str, ObjectInfo]:
        """Those that transformers would open, in its order of preference."""
        options, adapters = self._options, self.adapter_files()
        if options.get("gguf_file"):
            return self.gguf_files() | adapters
        config = options.get("config")
        stored = vars(config) if hasattr(config, "to_dict") else parse_config(read_local(self.path, CONFIG_NAME))
        if isinstance(named := options.get(WEIGHTS_FIELD, stored.get(WEIGHTS_FIELD)), str):
            return self._named(named) | adapters
        variant = f".{options['variant']}" if options.get("variant") else ""
        stems = {True: [("model", "safetensors")], False: [("pytorch_model", "bin")]}
        use_safetensors = options.get("use_safetensors")
        for stem, suffix in stems[True] + stems[False] if use_safetensors is None else stems[bool(use_safetensors)]:
            forms = [name for name in (f"{stem}{variant}.{suffix}", f"{stem}.{suffix}.index{variant}.json") if self.has(name)]
            # transformers takes the index if the local folder lacks the single file.
            if len(forms) > 1 and suffix == "safetensors" and not is_single_file_current(self._client, self.prefix + forms[0]):
                del forms[0]
            if forms:
                return self._named(forms[0]) | adapters
        if not adapters:
            expected = f"model{variant}.safetensors, pytorch_model{variant}.bin or index of their shards"
            raise not_found(f"{self.prefix} has no {expected}", "NoSuchKey")
        return adapters

    def download_side_weights(self, weights: Mapping[str, ObjectInfo]) -> None:
        """transformers skips the file of a head if it is missing."""
        names = self._listing.side_weights(indexed_files(self._listing, self.path))
        download(self._client, self._listing.files, [name for name in names if name not in weights], self.path)

    @contextlib.contextmanager
    def holding(self, weights: Mapping[str, ObjectInfo], ranks: Ranks | None = None, may_stream: bool = False) -> Iterator[None]:
        """Links the name of each file to anonymous memory, which transformers maps as it would the page cache.

        `may_stream`: the weights are those of a model, and the block runs only the code of transformers and PEFT.
        """
        is_streamed = may_stream and ranks is None and self._can_stream()
        names = [name for name in weights if name.endswith(".safetensors") and name not in _ADAPTER_NAMES] if is_streamed else []
        try:
            if ranks is not None:
                ranks.check("the model's files", [f"{info.url} with the ETag {info.etag}" for info in weights.values()])
            for name, info in weights.items():
                self._create(local_path(self.path, name), info.size)
            streamed = self._with_headers({name: weights[name] for name in names})
            if whole := {name: info for name, info in weights.items() if streamed is None or name not in names}:
                self._fill(whole, ranks)
            with contextlib.nullcontext() if streamed is None else offering(streamed):
                yield
        finally:
            for path in list(self._descriptors):
                os.close(self._descriptors.pop(path))
                with contextlib.suppress(FileNotFoundError):
                    os.unlink(path)

    def _can_stream(self) -> bool:
        """Not for the code of a model itself or of another package, which may open the files."""
        from transformers.models.auto.configuration_auto import CONFIG_MAPPING_NAMES

        is_built_in = parse_config(read_local(self.path, CONFIG_NAME)).get("model_type") in list(CONFIG_MAPPING_NAMES)
        has_code = self._options.get("trust_remote_code") is not False and any(name.endswith(".py") for name in os.listdir(self.path))
        # Importing the models installs the hook.
        importlib.import_module("transformers.modeling_utils")
        return is_built_in and not has_code and not self._options.get("disable_mmap") and can_stream()

    def _with_headers(self, weights: Mapping[str, ObjectInfo]) -> StreamedFiles | None:
        """transformers reads the dtypes and the metadata before it builds the model. None for an invalid file, which it reports itself."""
        infos = {os.path.join(self.path, name): info for name, info in weights.items()}

        def write_header(path: str) -> Header:
            header = read_header(self._client, infos[path])
            with self._map(path, header.data_offset) as memory:
                self._client.get_ranges_into(header.source, [(0, memory)])
            return header

        def prepare(is_needed: bool) -> None:
            if is_needed:
                self._fill(weights, None)
            else:
                for path in infos:
                    os.ftruncate(self._descriptors[path], 0)

        try:
            headers = dict(zip(infos, in_parallel(write_header, list(infos)), strict=True))
        except SafetensorsError:
            return None
        return StreamedFiles(self._client, self.prefix, headers, self._progress, prepare) if headers else None

    def _fill(self, weights: Mapping[str, ObjectInfo], ranks: Ranks | None) -> None:
        def read(name: str, info: ObjectInfo) -> Read:
            memory = self._map(os.path.join(self.path, name), info.size)
            return Read(Stored(info, 0, torch.uint8, (info.size,)), [0], torch.frombuffer(memory, dtype=torch.uint8))

        read_together(self._client, ranks, [read(*pair) for pair in weights.items() if pair[1].size > 0], self.prefix, self._progress)

    def _map(self, path: str, size: int) -> mmap.mmap:
        if self._is_on_disk and hasattr(os, "posix_fallocate"):
            # A full disk would otherwise be a SIGBUS in the mapping.
            os.posix_fallocate(self._descriptors[path], 0, size)
        return mmap.mmap(self._descriptors[path], size)

    def _create(self, path: str, size: int) -> None:
        if self._is_on_disk:
            descriptor = self._descriptors[path] = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o600)
        else:
            descriptor = self._descriptors[path] = os.memfd_create("openlake-weights")
            os.symlink(f"/proc/{os.getpid()}/fd/{descriptor}", path)
        os.ftruncate(descriptor, size)

    def keep_weights(self) -> None:
        """Within `holding`, for a model whose offloaded layers read them in each forward pass."""
        for path in list(self._descriptors):
            if os.path.islink(path):
                shutil.copyfile(path, path + ".partial")
                os.replace(path + ".partial", path)
            os.close(self._descriptors.pop(path))
