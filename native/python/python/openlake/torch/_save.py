"""Saves tensors as one safetensors file, or as shards with an index."""

import json
import uuid
from collections.abc import Mapping

import torch

from .. import Client
from ._header import METADATA_KEY, check_dtype, serialize
from ._process import client_or_default, progress_bar
from ._shards import INDEX_NAME, INDEX_SUFFIX, SAVE_ID_KEY, check_url
from ._tensors import batches, is_plain, shared_groups
from ._transfer import size_of, write_object

_SHARD_BYTES = 5_000_000_000


def _check(tensors: Mapping[str, torch.Tensor], metadata: Mapping[str, str] | None) -> None:
    if not isinstance(tensors, Mapping):
        raise ValueError(f"tensors is a {type(tensors).__name__}: expected a dict of names and tensors")
    for name, tensor in tensors.items():
        if not isinstance(name, str) or name == METADATA_KEY:
            raise ValueError(f"a tensor is named {name!r}: expected a string other than {METADATA_KEY!r}")
        if not isinstance(tensor, torch.Tensor):
            raise ValueError(f"{name!r} is a {type(tensor).__name__}: expected a torch.Tensor")
        if not is_plain(tensor) or tensor.is_meta:
            found = f"{type(tensor).__name__} of {tensor.dtype} with layout {tensor.layout} on {tensor.device}"
            raise ValueError(f"{name!r} is a {found}: expected a dense torch.Tensor with storage")
        check_dtype(name, tensor)
    if metadata is not None and not isinstance(metadata, Mapping):
        raise TypeError(f"metadata is a {type(metadata).__name__}: expected a dict of strings")
    for key, value in (metadata or {}).items():
        if not isinstance(key, str) or not isinstance(value, str):
            raise TypeError(f"metadata has {key!r}: {value!r}: expected strings")


def _write(
    tensors: Mapping[str, torch.Tensor], url: str, metadata: Mapping[str, str] | None, shard_bytes: int, client: Client, progress: bool
) -> None:
    check_url(url)
    if url.endswith(INDEX_SUFFIX):
        raise ValueError(f"url is {url!r}: expected a safetensors file, or a prefix that ends in '/' for shards and their index")
    if shard_bytes < 1:
        raise ValueError(f"max_shard_bytes is {shard_bytes}: expected a positive number")
    if url.endswith("/"):
        shards = list(batches(tensors, lambda name: size_of(tensors[name]), shard_bytes))
        files = {f"model-{number:05}-of-{len(shards):05}.safetensors": names for number, names in enumerate(shards, 1)}
        marked = {"format": "pt", **(metadata or {}), SAVE_ID_KEY: uuid.uuid4().hex}
        objects = {url + file: serialize({name: tensors[name] for name in names}, marked) for file, names in files.items()}
        index = {
            "metadata": {"total_size": sum(map(size_of, tensors.values()))},
            "weight_map": {name: file for file, names in files.items() for name in names},
        }
        # Last, so that it names only files that exist.
        objects[url + INDEX_NAME] = [json.dumps(index, indent=2).encode()]
    else:
        objects = {url: serialize(tensors, metadata)}
    with progress_bar("Saving", url, sum(size_of(part) for parts in objects.values() for part in parts), progress) as advance:
        for destination, parts in objects.items():
            write_object(client, destination, parts, advance)


def save_file(
    tensors: Mapping[str, torch.Tensor],
    url: str,
    metadata: Mapping[str, str] | None = None,
    *,
    max_shard_bytes: int = _SHARD_BYTES,
    client: Client | None = None,
    progress: bool = True,
) -> None:
    """Saves tensors from their own memory, like `safetensors.torch.save_file`. They must not change until it returns.

    Args:
        tensors: Dense, contiguous tensors that do not overlap.
        url: A file, or a prefix that ends in `/` for shards and a `model.safetensors.index.json`.
        metadata: Strings to store in the header of each file.
        max_shard_bytes: With a prefix, the tensor bytes in one shard. A larger tensor gets its own shard.
        client: By default, a client that is configured by the environment.
        progress: Whether to show a progress bar if standard error is a terminal.

    Raises:
        ValueError: A tensor is sparse or not contiguous, or the format lacks its dtype.
        RuntimeError: Tensors share memory, which the format cannot express.
    """
    _check(tensors, metadata)
    if shared := shared_groups(tensors):
        raise RuntimeError(f"tensors share memory, and would be loaded as independent copies: {shared}. Use save_model, or clone them")
    for name, tensor in tensors.items():
        if not tensor.is_contiguous():
            raise ValueError(f"{name!r} has the strides {list(tensor.stride())}: expected a contiguous tensor. Call .contiguous()")
    _write(tensors, url, metadata, max_shard_bytes, client_or_default(client), progress)


def save_model(
    model: torch.nn.Module,
    url: str,
    metadata: Mapping[str, str] | None = None,
    *,
    max_shard_bytes: int = _SHARD_BYTES,
    client: Client | None = None,
    progress: bool = True,
) -> None:
    """Saves a model's state like `safetensors.torch.save_model`: tied weights once, with their other names in the metadata."""
    tensors = dict(model.state_dict())
    _check(tensors, metadata)
    aliases: dict[str, str] = {}
    for group in shared_groups(tensors):
        complete = [name for name in group if tensors[name].nbytes == tensors[name].untyped_storage().nbytes()]
        identical = len({(tensors[name].data_ptr(), tensors[name].shape, tensors[name].stride()) for name in group}) == 1
        if not complete and not identical:
            raise RuntimeError(f"tensors share memory, and none contains the others: {group}. Clone them")
        kept = (complete or group)[0]
        aliases.update({name: kept for name in group if name != kept})
    distinct = {name: tensor for name, tensor in tensors.items() if name not in aliases}
    _write(distinct, url, {**aliases, **(metadata or {})} or None, max_shard_bytes, client_or_default(client), progress)
