"""Saves distributed checkpoints: each rank uploads its data, and then the coordinator commits."""

import concurrent.futures
import contextlib
import functools
import io
import math
import os
import uuid
from collections import deque
from collections.abc import Sequence
from typing import Any

import torch
import torch.distributed.checkpoint.storage as storage
from torch.distributed.checkpoint.metadata import Metadata, StorageMeta
from torch.distributed.checkpoint.planner import SavePlan, SavePlanner, WriteItem
from torch.distributed.checkpoint.staging import AsyncStager
from torch.futures import Future

from .. import Client
from .._threads import Workers, result_of
from ._checkpoint_commit import commit
from ._checkpoint_format import METADATA_NAME, Leftover, Location, entry_of, envelope, is_checkpoint_url, prefix_of
from ._outages import delete_available, write_under_any_name
from ._process import Progress, client_or_default, progress_bar
from ._staging import State, release_staging_memory, stage, stage_in_background
from ._tensors import batches, check_memory, is_plain, relaxed_capture
from ._transfer import Part, export_parts, size_of

# Also bounds the copies of tensors that are not contiguous.
_OBJECT_BYTES = 1 << 30
# The last parts of one object overlap the first of the next.
_PARALLEL_OBJECTS = 2
# The attribute of an entry by which a rank tells the coordinator of its leftovers.
_LEFTOVERS = "openlake_leftovers"

_Serialized = list[bytes | torch.Tensor]


def _new_name(number: int) -> str:
    return f"{uuid.uuid4().hex}-{number}.tensors"


def _planned_bytes(item: WriteItem) -> int:
    """0 for state other than tensors, whose size is unknown until it is serialized."""
    data = item.tensor_data
    return 0 if data is None else math.prod(data.chunk.sizes) * data.properties.dtype.itemsize


def _serialize(name: str, data: torch.Tensor | io.BytesIO) -> _Serialized:
    if isinstance(data, io.BytesIO):
        return [data.getvalue()]
    check_memory(name, data)
    if is_plain(data) and (around := envelope(data.dtype, tuple(data.shape))):
        return [around[0], data, around[1]]
    stream = io.BytesIO()
    # A copy, because torch.save writes the whole storage of a view.
    with relaxed_capture(data.device):
        torch.save(data.detach().to("cpu", copy=True), stream)
    return [stream.getvalue()]


def _locate(name: str, offset: int, parts: _Serialized) -> Location:
    """Of one serialized item that begins at `offset` of the object `name`."""
    length = sum(map(size_of, parts))
    match parts:
        case [bytes(before), torch.Tensor() as tensor, _]:
            return Location(name, offset, length, tensor.dtype, tuple(tensor.shape), elements_offset=offset + len(before))
    return Location(name, offset, length)


def _results_of(name: str, items: Sequence[WriteItem], serialized: list[_Serialized]) -> list[storage.WriteResult]:
    """For items that are concatenated in the object `name`."""
    results = []
    offset = 0
    for item, parts in zip(items, serialized, strict=True):
        location = _locate(name, offset, parts)
        results.append(storage.WriteResult(item.index, location.length, entry_of(location)))
        offset += location.length
    return results


class _RankUpload:
    """The data objects of one rank in one save."""

    def __init__(self, client: Client, prefix: str, planner: SavePlanner) -> None:
        self._client = client
        self._prefix = prefix
        self._planner = planner
        self._stored: list[Leftover] = []
        self.failed_uploads: list[Leftover] = []

    def write(self, items: list[WriteItem], has_progress: bool) -> list[storage.WriteResult]:
        results: list[storage.WriteResult] = []
        workers, pending = Workers(_PARALLEL_OBJECTS), deque[concurrent.futures.Future[list[storage.WriteResult]]]()
        try:
            with progress_bar("Saving", self._prefix, sum(map(_planned_bytes, items)), has_progress) as advance:
                for number, batch in enumerate(batches(items, _planned_bytes, _OBJECT_BYTES)):
                    if len(pending) == _PARALLEL_OBJECTS:
                        results += result_of(pending.popleft())
                    # On this thread, which has the caller's streams.
                    serialized = [_serialize(item.index.fqn, self._planner.resolve_data(item)) for item in batch]
                    content = export_parts([part for parts in serialized for part in parts])
                    pending.append(workers.submit(self._write_object, number, batch, serialized, content, advance))
                while pending:
                    results += result_of(pending.popleft())
        except Exception:
            # An upload that is cancelled may yet be stored, and the rollback would not know of it.
            for upload in pending:
                with contextlib.suppress(Exception):
                    result_of(upload)
            raise
        finally:
            workers.cancel()
        return results

    def _write_object(
        self, number: int, items: Sequence[WriteItem], serialized: list[_Serialized], content: list[Part], advance: Progress | None
    ) -> list[storage.WriteResult]:
        new_name = functools.partial(_new_name, number)
        info = write_under_any_name(self._client, self._prefix, new_name, content, advance, self.failed_uploads)
        name = info.url.removeprefix(self._prefix)
        self._stored.append(Leftover(name))
        return _results_of(name, items, serialized)

    def roll_back(self) -> None:
        with contextlib.suppress(OSError):
            delete_available(self._client, self._prefix, self._stored + self.failed_uploads)


def _take_failed_uploads(results: list[storage.WriteResult]) -> set[Leftover]:
    """Removes them from the entries, which are pickled into the metadata."""
    failed_uploads: set[Leftover] = set()
    for result in results:
        failed_uploads.update(vars(result.storage_data).pop(_LEFTOVERS, ()))
    return failed_uploads


class StorageWriter(storage.StorageWriter, AsyncStager):
    """For `torch.distributed.checkpoint.save` and `async_save`. Uploads tensors from their own memory.

    A checkpoint becomes visible atomically, after every rank has stored its data. Until then, the checkpoint that it replaces is intact.
    If data has been deleted meanwhile, the save fails; only a job that may neither read nor list cannot check that. Data objects avoid an
    erasure set that is unavailable.

    For `async_save`, it copies the state to host memory, and the caller may change its tensors when that call returns. The process keeps
    that memory, pinned if the state is on a GPU, until `release_staging_memory`. A save waits until the previous one has ended.

    Args:
        url: The checkpoint's prefix. The argument `checkpoint_id` of `save` replaces it.
        overwrite: If false, the save fails if a checkpoint exists when it begins.
        client: By default, a client that is configured by the environment.
        progress: Whether rank 0 shows a progress bar if standard error is a terminal.
    """

    _synchronize_after_execute = False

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

    def stage(self, state_dict: State) -> State:
        return stage(state_dict)

    def close(self) -> None:
        release_staging_memory()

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
        client = client_or_default(self._client)
        upload = _RankUpload(client, prefix_of(self.checkpoint_id), planner)
        try:
            results = upload.write(plan.items, self._progress)
        except Exception:
            upload.roll_back()
            raise
        if upload.failed_uploads:
            setattr(results[0].storage_data, _LEFTOVERS, upload.failed_uploads)
        future: Future[list[storage.WriteResult]] = Future()
        future.set_result(results)
        return future

    def finish(self, metadata: Metadata, results: list[list[storage.WriteResult]]) -> None:
        all_results = [result for of_rank in results for result in of_rank]
        metadata.storage_data = {result.index: result.storage_data for result in all_results}
        metadata.storage_meta = self.storage_meta()
        commit(client_or_default(self._client), prefix_of(self.checkpoint_id), metadata, _take_failed_uploads(all_results))


class BackgroundStager(AsyncStager):
    """For the argument `async_stager` of `async_save`, which then returns while the state is still being copied from the GPU.

    Until `staging_completion` of its result has ended, GPU tensors of more than 256 KiB must not change. So wait for that before the next
    optimizer step. It needs PyTorch 2.9 or newer.
    """

    _synchronize_after_execute = False

    def stage(self, state_dict: State) -> "concurrent.futures.Future[State]":
        """Called by `async_save`. The result has a copy of the state on the host.

        Args:
            state_dict: The state to copy.
        """
        return stage_in_background(state_dict)

    def close(self) -> None:
        """As `release_staging_memory`."""
        release_staging_memory()
