"""Saves distributed checkpoints, and deletes the data that no checkpoint refers to."""

import contextlib
import io
import logging
import math
import os
import re
import uuid
from typing import Any

import torch
import torch.distributed.checkpoint.storage as storage
from torch.distributed.checkpoint.metadata import Metadata, StorageMeta
from torch.distributed.checkpoint.planner import SavePlan, SavePlanner, WriteItem
from torch.futures import Future

from .. import Client
from .._threads import in_parallel
from ._checkpoint_format import DATA_NAME, METADATA_NAME, Location, data_names, encode_metadata, entry_of, is_checkpoint_url, prefix_of
from ._process import client_or_default, error_code, progress_bar, warn_if_cache
from ._tensors import batches, check_memory, is_plain
from ._torch_format import envelope
from ._transfer import size_of, write_object

_log = logging.getLogger("openlake")

# Also bounds the copies of tensors that are not contiguous.
_OBJECT_BYTES = 1 << 30
# Of FileSystemWriter and its subclasses.
_OTHER_DATA_NAME = re.compile(r"__\d+_\d+\.distcp")


def _planned_bytes(item: WriteItem) -> int:
    """0 for state other than tensors, whose size is unknown until it is serialized."""
    data = item.tensor_data
    return 0 if data is None else math.prod(data.chunk.sizes) * data.properties.dtype.itemsize


def _serialize(name: str, data: torch.Tensor | io.BytesIO) -> list[bytes | torch.Tensor]:
    if isinstance(data, io.BytesIO):
        return [data.getvalue()]
    check_memory(name, data)
    if is_plain(data) and (around := envelope(data.dtype, tuple(data.shape))):
        return [around[0], data, around[1]]
    stream = io.BytesIO()
    # A copy, because torch.save writes the whole storage of a view.
    torch.save(data.detach().to("cpu", copy=True), stream)
    return [stream.getvalue()]


class StorageWriter(storage.StorageWriter):
    """For `torch.distributed.checkpoint.save` and `async_save`. Uploads tensors from their own memory.

    A checkpoint becomes visible atomically, after every rank has stored its data. Until then, the checkpoint that it replaces is intact.

    Args:
        url: The checkpoint's prefix. The argument `checkpoint_id` of `save` replaces it.
        overwrite: If false, the save fails if a checkpoint exists when it begins.
        client: By default, a client that is configured by the environment.
        progress: Whether rank 0 shows a progress bar if standard error is a terminal.
    """

    def __init__(self, url: str | None = None, *, overwrite: bool = True, client: Client | None = None, progress: bool = True) -> None:
        self.checkpoint_id = None if url is None else prefix_of(url)
        self._overwrite = overwrite
        self._client = client
        self._progress = progress
        self._save_id = str(uuid.uuid4())

    def reset(self, checkpoint_id: str | os.PathLike[str] | None = None) -> None:
        if checkpoint_id is not None:
            self.checkpoint_id = prefix_of(checkpoint_id)
        self._save_id = str(uuid.uuid4())

    @classmethod
    def validate_checkpoint_id(cls, checkpoint_id: str | os.PathLike[str]) -> bool:
        return is_checkpoint_url(checkpoint_id)

    def storage_meta(self) -> StorageMeta:
        return StorageMeta(checkpoint_id=self.checkpoint_id, save_id=self._save_id)

    def set_up_storage_writer(self, is_coordinator: bool, *args: Any, **kwargs: Any) -> None:
        if not kwargs.get("use_collectives", True):
            raise ValueError("use_collectives is False: expected True, because ranks that commit separately can leave a mixed checkpoint")
        url = prefix_of(self.checkpoint_id) + METADATA_NAME
        if is_coordinator and not self._overwrite and client_or_default(self._client).exists([url])[0]:
            raise FileExistsError(f"{self.checkpoint_id} has a checkpoint, and overwrite is False")

    # Object names are not part of the plans, because a planner may cache those from one save to the next.
    def prepare_local_plan(self, plan: SavePlan) -> SavePlan:
        return plan

    def prepare_global_plan(self, plans: list[SavePlan]) -> list[SavePlan]:
        return plans

    def write_data(self, plan: SavePlan, planner: SavePlanner) -> Future[list[storage.WriteResult]]:
        client, prefix, stem = client_or_default(self._client), prefix_of(self.checkpoint_id), uuid.uuid4().hex
        results: list[storage.WriteResult] = []
        written: list[str] = []
        try:
            with progress_bar("Saving", prefix, sum(map(_planned_bytes, plan.items)), self._progress) as advance:
                for number, items in enumerate(batches(plan.items, _planned_bytes, _OBJECT_BYTES)):
                    name, offset = f"{stem}-{number}.tensors", 0
                    serialized = [_serialize(item.index.fqn, planner.resolve_data(item)) for item in items]
                    write_object(client, prefix + name, [part for parts in serialized for part in parts], advance)
                    written.append(prefix + name)
                    for item, parts in zip(items, serialized, strict=True):
                        location = Location(name, offset, sum(map(size_of, parts)))
                        match parts:
                            case [bytes(before), torch.Tensor() as tensor, _]:
                                location = Location(name, offset, location.length, tensor.dtype, tuple(tensor.shape), offset + len(before))
                        results.append(storage.WriteResult(item.index, location.length, entry_of(location)))
                        offset += location.length
        except Exception:
            with contextlib.suppress(OSError):
                for url in written:
                    client.delete(url)
            raise
        future: Future[list[storage.WriteResult]] = Future()
        future.set_result(results)
        return future

    def finish(self, metadata: Metadata, results: list[list[storage.WriteResult]]) -> None:
        client, prefix = client_or_default(self._client), prefix_of(self.checkpoint_id)
        metadata.storage_data = {result.index: result.storage_data for of_rank in results for result in of_rank}
        metadata.storage_meta = self.storage_meta()
        names = {entry.relative_path for entry in metadata.storage_data.values()}
        replaced: set[str] = set()
        try:
            replaced = data_names(client.get(prefix + METADATA_NAME)) or set()
        except (FileNotFoundError, PermissionError):
            # Without the permission to list, S3 reports a missing key as denied.
            pass
        except (OSError, ValueError) as error:
            _log.warning("Cannot read the previous checkpoint at %s, so its data is not deleted: %s", prefix, error)
        written = client.put_from(prefix + METADATA_NAME, encode_metadata(metadata, names))
        # Only these, and not all unreferenced objects: those may belong to a concurrent save that commits later.
        try:
            for name in sorted(replaced - names):
                client.delete(prefix + name)
        except OSError as error:
            _log.warning("Saved the checkpoint %s, but cannot delete the data of the previous one: %s", prefix, error)
        warn_if_cache(client, prefix, written)


def delete_incomplete(url: str, *, client: Client | None = None) -> list[str]:
    """Deletes the data that interrupted saves left at a checkpoint's URL, and returns its URLs. No save to it may be in progress.

    Args:
        url: The checkpoint's prefix.
        client: By default, a client that is configured by the environment.

    Raises:
        ValueError: Its metadata is not from `StorageWriter`, so any data may be in use.
    """
    client, prefix = client_or_default(client), prefix_of(url)
    names = set(filter(DATA_NAME.fullmatch, (entry.url[len(prefix) :] for entry in client.list(prefix))))
    try:
        referenced = data_names(client.get(prefix + METADATA_NAME))
    except FileNotFoundError as error:
        if error_code(error) != "NoSuchKey":
            raise
        referenced = set()
    if referenced is None and names:
        problem = "has no list of data objects, so any of them may be in use"
        raise ValueError(f"{prefix}{METADATA_NAME} {problem}: expected metadata as StorageWriter wrote it. Nothing was deleted")
    urls = [prefix + name for name in sorted(names.difference(referenced or ()))]
    for unreferenced in urls:
        client.delete(unreferenced)
    return urls


def delete_checkpoint(url: str, *, client: Client | None = None) -> list[str]:
    """Deletes a checkpoint and what interrupted saves left, and returns the URLs. Other objects stay. No save may be in progress.

    Args:
        url: The checkpoint's prefix.
        client: By default, a client that is configured by the environment.
    """
    client, prefix = client_or_default(client), prefix_of(url)
    names = [info.url[len(prefix) :] for info in client.list_folder(prefix)[0]]
    # First, so that no reader finds a checkpoint that lacks data.
    metadata = [prefix + name for name in names if name == METADATA_NAME]
    data = [prefix + name for name in names if DATA_NAME.fullmatch(name) or _OTHER_DATA_NAME.fullmatch(name)]
    for urls in (metadata, data):
        in_parallel(client.delete, urls, 16)
    return metadata + data
