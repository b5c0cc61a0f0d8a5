"""Loads distributed checkpoints of StorageWriter, of PyTorch's FileSystemWriter and of s3torchconnector."""

import dataclasses
import hashlib
import io
import math
import os
import pickle
import uuid
from typing import Any

import torch
import torch.distributed as dist
import torch.distributed.checkpoint.storage as storage
from torch.distributed.checkpoint.default_planner import DefaultLoadPlanner
from torch.distributed.checkpoint.metadata import Metadata, MetadataIndex, StorageMeta
from torch.distributed.checkpoint.planner import LoadItemType, LoadPlan, LoadPlanner, ReadItem
from torch.futures import Future

from .. import Client
from .._errors import model_changed, not_found
from .._threads import in_parallel
from ._checkpoint_format import METADATA_NAME, Location, is_checkpoint_url, location_of, prefix_of
from ._exchange import read_together
from ._group import Ranks, joined
from ._process import client_or_default, error_code, progress_bar
from ._shards import if_visible
from ._tensors import allocate, batches, check_target, copy_into, is_plain, relaxed_capture
from ._transfer import Read, Stored, read_tensors

# Of the items that cannot be read in place.
_BATCH_BYTES = 256 << 20


def _resolves_in_advance(planner: LoadPlanner) -> bool:
    """A custom planner may return the same buffer for each item, and then needs each one committed before it resolves the next."""
    declared = getattr(planner, "supports_batched_resolve", None)
    if declared is not None:
        return bool(declared)
    return all(getattr(type(planner), name) is getattr(DefaultLoadPlanner, name) for name in ("resolve_tensor", "commit_tensor"))


def _target_of(planner: LoadPlanner, item: ReadItem) -> torch.Tensor:
    target = planner.resolve_tensor(item).detach()
    if tuple(target.shape) != tuple(item.lengths):
        raise ValueError(f"the target of {item.dest_index.fqn!r} has the shape {list(target.shape)}: expected {list(item.lengths)}")
    check_target(item.dest_index.fqn, target)
    return target


def _commit_copy(planner: LoadPlanner, item: ReadItem, source: torch.Tensor) -> None:
    target = _target_of(planner, item)
    if is_plain(target) and is_plain(source) and not target.is_meta:
        copy_into(target, source)
    else:
        with relaxed_capture(target.device):
            target.copy_(source)
    planner.commit_tensor(item, target)


def _check_block(item: ReadItem, shape: tuple[int, ...]) -> None:
    ends = [start + length for start, length in zip(item.storage_offsets, item.lengths, strict=True)]
    if len(ends) != len(shape) or any(end > size for end, size in zip(ends, shape, strict=True)):
        raise ValueError(f"the stored shard of {item.storage_index.fqn!r} has the shape {list(shape)}: expected at least {ends}")


class StorageReader(storage.StorageReader):
    """For `torch.distributed.checkpoint.load`, with any number of ranks. Reads directly into the tensors of the state dict.

    As with every reader of this format, loading unpickles data, which can run code. Load only checkpoints that you trust.

    Args:
        url: The checkpoint's prefix. The argument `checkpoint_id` of `load` replaces it.
        group: A process group whose ranks all load this checkpoint. They fetch tensors that several need once, and exchange them.
        client: By default, a client that is configured by the environment.
        progress: Whether rank 0 shows a progress bar if standard error is a terminal.
    """

    # A pickle of release 0.3.0 has neither.
    _group: "dist.ProcessGroup | None" = None
    _has_planned_alone = False

    def __init__(
        self, url: str | None = None, *, group: "dist.ProcessGroup | None" = None, client: Client | None = None, progress: bool = True
    ) -> None:
        self._group = group
        self.checkpoint_id = None if url is None else prefix_of(url)
        self._client = client
        self._progress = progress
        self._entries: dict[MetadataIndex, object] = {}
        self._digest: str | None = None

    def reset(self, checkpoint_id: str | os.PathLike[str] | None = None) -> None:
        if checkpoint_id is not None:
            self.checkpoint_id = prefix_of(checkpoint_id)
        self._entries, self._digest = {}, None

    @classmethod
    def validate_checkpoint_id(cls, checkpoint_id: str | os.PathLike[str]) -> bool:
        return is_checkpoint_url(checkpoint_id)

    def exists(self) -> bool:
        """Whether a save to this URL has completed. A missing bucket raises FileNotFoundError."""
        return client_or_default(self._client).exists([prefix_of(self.checkpoint_id) + METADATA_NAME])[0]

    def read_metadata(self, *args: Any, **kwargs: Any) -> Metadata:
        # PyTorch passes a rank for a checkpoint that FileSystemWriter saved without collectives.
        rank = kwargs.get("rank")
        url = prefix_of(self.checkpoint_id) + (METADATA_NAME if rank is None else f"__{rank}{METADATA_NAME}")
        try:
            encoded = client_or_default(self._client).get(url)
        except FileNotFoundError as error:
            if error_code(error) != "NoSuchKey":
                raise
            raise not_found(f"{self.checkpoint_id} has no complete checkpoint: {url} does not exist", "NoSuchKey") from error
        try:
            metadata = pickle.loads(encoded)
        except (pickle.UnpicklingError, EOFError) as error:
            raise ValueError(f"{url} begins with {encoded[:16]!r}: expected the metadata of a checkpoint ({error})") from error
        if not isinstance(metadata, Metadata):
            raise ValueError(f"{url} holds a {type(metadata).__name__}: expected the metadata of a checkpoint")
        self._digest = hashlib.sha256(encoded).hexdigest()
        meta = getattr(metadata, "storage_meta", None) or StorageMeta()
        meta.load_id = str(uuid.uuid4())
        metadata.storage_meta = meta
        return metadata

    def set_up_storage_reader(self, metadata: Metadata, is_coordinator: bool, *args: Any, **kwargs: Any) -> None:
        self._entries = metadata.storage_data
        self._has_planned_alone = False

    def prepare_local_plan(self, plan: LoadPlan) -> LoadPlan:
        return dataclasses.replace(plan, storage_data=self._digest)

    def prepare_global_plan(self, plans: list[LoadPlan]) -> list[LoadPlan]:
        if len({plan.storage_data for plan in plans} - {None}) > 1:
            raise RuntimeError(f"the ranks read different checkpoints: {self.checkpoint_id} was overwritten, or their URLs differ")
        self._has_planned_alone = len(plans) == 1
        return plans

    def read_data(self, plan: LoadPlan, planner: LoadPlanner) -> Future[None]:
        # With `no_dist`, a rank whose planning has failed tells no other, and would never join them here.
        with joined(None if self._has_planned_alone else self._group) as ranks:
            self._read_items(plan, planner, ranks)
        future: Future[None] = Future()
        future.set_result(None)
        return future

    def _read_items(self, plan: LoadPlan, planner: LoadPlanner, ranks: Ranks | None) -> None:
        client, prefix = client_or_default(self._client), prefix_of(self.checkpoint_id)
        if ranks is not None:
            ranks.check("the checkpoint", [prefix, f"the metadata {self._digest}"])
        raw: list[tuple[ReadItem, Stored]] = []
        serialized: dict[Location, list[ReadItem]] = {}
        for item in plan.items:
            location = location_of(self._entries[item.storage_index])
            if location.dtype is None:
                serialized.setdefault(location, []).append(item)
            else:
                _check_block(item, location.shape)
                raw.append((item, Stored(prefix + location.name, location.elements_offset, location.dtype, location.shape)))
        try:
            self._read_raw(client, planner, raw, ranks)
            # One progress bar, for the kind of item that holds the tensors.
            self._read_serialized(client, planner, serialized, self._progress and not raw)
        except FileNotFoundError as error:
            if error_code(error) != "NoSuchKey":
                raise
            current = if_visible(lambda: client.get(prefix + METADATA_NAME))
            if current is None or hashlib.sha256(current).hexdigest() != self._digest:
                raise model_changed(prefix, True, "because its checkpoint was replaced or deleted: load it again") from error
            raise

    def _read_raw(self, client: Client, planner: LoadPlanner, items: list[tuple[ReadItem, Stored]], ranks: Ranks | None) -> None:
        prefix, in_advance = prefix_of(self.checkpoint_id), _resolves_in_advance(planner)
        in_place: list[tuple[ReadItem, Read]] = []
        copied: list[tuple[ReadItem, Stored]] = []
        for item, stored in items:
            target = _target_of(planner, item) if in_advance else None
            if target is not None and is_plain(target):
                in_place.append((item, Read(stored, item.storage_offsets, target)))
            else:
                copied.append((item, stored))
        read_together(client, ranks, [read for _, read in in_place], prefix, self._progress and bool(in_place))
        for item, read in in_place:
            planner.commit_tensor(item, read.target)
        for batch in batches(copied, lambda pair: math.prod(pair[0].lengths) * pair[1].dtype.itemsize, _BATCH_BYTES):
            reads = [Read(stored, item.storage_offsets, allocate(item.lengths, stored.dtype)) for item, stored in batch]
            read_tensors(client, reads, prefix, False)
            for (item, _), read in zip(batch, reads, strict=True):
                _commit_copy(planner, item, read.target)

    def _read_serialized(self, client: Client, planner: LoadPlanner, items: dict[Location, list[ReadItem]], progress: bool) -> None:
        prefix = prefix_of(self.checkpoint_id)
        locations = sorted(items, key=lambda location: (location.name, location.offset))
        with progress_bar("Loading", prefix, sum(location.length for location in locations), progress) as advance:

            def fetch(group: list[Location]) -> list[tuple[Location, bytearray]]:
                buffers = [(location, bytearray(location.length)) for location in group]
                ranges = [(location.offset, buffer) for location, buffer in buffers if buffer]
                if ranges:
                    client.get_ranges_into(prefix + group[0].name, ranges, progress=advance)
                return buffers

            for batch in batches(locations, lambda location: location.length, _BATCH_BYTES):
                by_object: dict[str, list[Location]] = {}
                for location in batch:
                    by_object.setdefault(location.name, []).append(location)
                for fetched in in_parallel(fetch, list(by_object.values())):
                    for location, buffer in fetched:
                        _deserialize(planner, items[location], buffer)


def _deserialize(planner: LoadPlanner, items: list[ReadItem], buffer: bytearray) -> None:
    if items[0].type == LoadItemType.BYTE_IO:
        for item in items:
            planner.load_bytes(item, io.BytesIO(buffer))
        return
    tensor = torch.load(io.BytesIO(buffer), map_location="cpu", weights_only=True)
    for item in items:
        _check_block(item, tuple(tensor.shape))
        block = tensor
        for dim, (start, length) in enumerate(zip(item.storage_offsets, item.lengths, strict=True)):
            if length < tensor.shape[dim]:
                block = block.narrow(dim, start, length)
        _commit_copy(planner, item, block)
