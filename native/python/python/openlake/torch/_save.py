"""Saves tensors as one safetensors file, or as shards with an index."""

from collections.abc import Mapping

import torch

from .. import Client
from .._model_files import encode_index
from .._publish.layout import new_save_id
from .._weight_names import INDEX_NAME, SAVE_ID_KEY, SINGLE_NAME
from ._header import METADATA_KEY, check_dtype, serialize
from ._pretrained import derived_patterns, renamed_weights
from ._process import client_or_default, progress_bar, warn, warn_if_cache
from ._shards import INDEX_SUFFIX, check_url
from ._store import SaveOptions, store_files
from ._tensors import batches, check_memory, is_plain, shared_groups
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
        check_memory(name, tensor)
    if metadata is not None and not isinstance(metadata, Mapping):
        raise TypeError(f"metadata is a {type(metadata).__name__}: expected a dict of strings")
    for key, value in (metadata or {}).items():
        if not isinstance(key, str) or not isinstance(value, str):
            raise TypeError(f"metadata has {key!r}: {value!r}: expected strings")


def _write(
    tensors: Mapping[str, torch.Tensor],
    url: str,
    metadata: Mapping[str, str] | None,
    shard_bytes: int,
    client: Client,
    options: SaveOptions,
) -> None:
    check_url(url)
    if url.endswith(INDEX_SUFFIX):
        raise ValueError(f"url is {url!r}: expected a safetensors file, or a prefix that ends in '/' for shards and their index")
    if shard_bytes < 1:
        raise ValueError(f"max_shard_bytes is {shard_bytes}: expected a positive number")
    prefix, _, file = url.rpartition("/")
    save_id = new_save_id()
    if file:
        if shard_bytes != _SHARD_BYTES and sum(map(size_of, tensors.values())) > shard_bytes:
            warn(f"max_shard_bytes is {shard_bytes}, but {url} is saved as one larger file: for shards, end the URL with '/'")
        files = {file: serialize(tensors, metadata)}
    else:
        shards = list(batches(tensors, lambda name: size_of(tensors[name]), shard_bytes))
        names = {f"model-{number:05}-of-{len(shards):05}.safetensors": shard for number, shard in enumerate(shards, 1)}
        marked = {"format": "pt", **(metadata or {}), SAVE_ID_KEY: save_id}
        files = {each: serialize({name: tensors[name] for name in shard}, marked) for each, shard in names.items()}
        weight_map = {name: each for each, shard in names.items() for name in shard}
        files[INDEX_NAME] = [encode_index(weight_map, sum(map(size_of, tensors.values())), save_id)]
    if file in ("", SINGLE_NAME):
        store_files(client, prefix + "/", files, save_id, options._replace(may_change_form=not file))
        return
    with progress_bar("Saving", url, sum(map(size_of, files[file])), options.has_progress) as advance:
        written = write_object(client, url, files[file], advance)
    warn_if_cache(url, written)


def save_file(
    tensors: Mapping[str, torch.Tensor],
    url: str,
    metadata: Mapping[str, str] | None = None,
    *,
    max_shard_bytes: int = _SHARD_BYTES,
    replace: bool = False,
    client: Client | None = None,
    progress: bool = True,
) -> None:
    """Saves tensors from their own memory, like `safetensors.torch.save_file`. They must not change until it returns.

    Args:
        tensors: Dense, contiguous tensors that do not overlap.
        url: A file, or a prefix that ends in `/` for shards and a `model.safetensors.index.json`.
        metadata: Strings to store in the header of each file.
        max_shard_bytes: With a prefix, the tensor bytes in one shard. A larger tensor gets its own shard.
        replace: Whether to delete the folder's model first if one write cannot replace it. A failed save then leaves no model.
        client: By default, a client that is configured by the environment.
        progress: Whether to show a progress bar if standard error is a terminal.

    Raises:
        ValueError: A tensor is sparse or not contiguous, or the format lacks its dtype.
        RuntimeError: Tensors share memory, which the format cannot express.
        FileExistsError: The folder has a model that one write cannot replace. Nothing was written.
    """
    _check(tensors, metadata)
    if shared := shared_groups(tensors):
        raise RuntimeError(f"tensors share memory, and would be loaded as independent copies: {shared}. Use save_model, or clone them")
    for name, tensor in tensors.items():
        if not tensor.is_contiguous():
            raise ValueError(f"{name!r} has the strides {list(tensor.stride())}: expected a contiguous tensor. Call .contiguous()")
    _write(tensors, url, metadata, max_shard_bytes, client_or_default(client), SaveOptions(progress, replace))


def save_model(
    model: torch.nn.Module,
    url: str,
    metadata: Mapping[str, str] | None = None,
    *,
    max_shard_bytes: int = _SHARD_BYTES,
    replace: bool = False,
    client: Client | None = None,
    progress: bool = True,
) -> None:
    """Saves a model's state like `save_file`. A tied weight is stored under the name that transformers keeps, or else under its first.

    Args:
        model: A module whose state has storage. It must not change until the call returns.
        url: A file, or a prefix that ends in `/` for shards and a `model.safetensors.index.json`.
        metadata: Strings to store in the header of each file.
        max_shard_bytes: With a prefix, the tensor bytes in one shard. A larger tensor gets its own shard.
        replace: Whether to delete the folder's model first if one write cannot replace it. A failed save then leaves no model.
        client: By default, a client that is configured by the environment.
        progress: Whether to show a progress bar if standard error is a terminal.

    Raises:
        ValueError: A tensor is sparse, or the format lacks its dtype.
        RuntimeError: Tensors share memory, and none contains the others.
        FileExistsError: The folder has a model that one write cannot replace. Nothing was written.
    """
    tensors = dict(model.state_dict())
    _check(tensors, metadata)
    aliases: dict[str, str] = {}
    derived, positions = derived_patterns(model), {name: position for position, name in enumerate(tensors)}
    for group in shared_groups(tensors):
        complete = [name for name in group if tensors[name].nbytes == tensors[name].untyped_storage().nbytes()]
        identical = len({(tensors[name].data_ptr(), tensors[name].shape, tensors[name].stride()) for name in group}) == 1
        if not complete and not identical:
            raise RuntimeError(f"tensors share memory, and none contains the others: {group}. Clone them")
        kept = min(complete or group, key=lambda name: (any(pattern.search(name) for pattern in derived), positions[name]))
        aliases.update({name: kept for name in group if name != kept})
    distinct = {name: tensor for name, tensor in tensors.items() if name not in aliases}
    if renamed := renamed_weights(model, tensors):
        warn(f"save_pretrained would not write the name {renamed[0]!r}, so transformers and vLLM may not find the weights in {url}")
    if isinstance(url, str) and url.endswith("/" + SINGLE_NAME):
        # Version 4 of transformers refuses metadata without it.
        metadata = {"format": "pt", **(metadata or {})}
    _write(
        distinct, url, {**aliases, **(metadata or {})} or None, max_shard_bytes, client_or_default(client), SaveOptions(progress, replace)
    )
