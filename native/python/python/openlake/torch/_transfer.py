"""Moves tensors to and from objects. Contiguous data needs no copy; all other data passes through bounded staging buffers.

Every call to PyTorch is made on the caller's thread, which has the caller's streams. Other threads only run the client.
"""

import contextlib
import math
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import Future
from typing import NamedTuple, TypeVar, cast

import torch

from .. import Client, ObjectInfo
from .._buffers import export_all, fence_of, is_nvidia, region_of
from .._native import Fence, Region
from .._threads import Workers, result_of
from ._process import Progress, progress_bar, staggered, without_collections
from ._tensors import (
    CPU,
    allocate_if_room,
    batches,
    bytes_of,
    contiguous,
    copy_into,
    is_buffer,
    mark_changed,
    span_elements,
    synchronize,
    wait,
)

T = TypeVar("T")
# Of an object. A tensor must be plain.
Part = bytes | torch.Tensor | Region

_THREADS = 4
# Of each thread. A GPU gets twice as much, because it converts faster than so few bytes in flight arrive.
_STAGING_BYTES = 64 << 20
# With many small tensors, the first are on their way while the others are prepared.
_TENSORS_PER_CALL = 1024
# Reading across a gap of this size costs less than another request.
_MAX_GAP_BYTES = 1 << 20


class Stored(NamedTuple):
    """A tensor in row-major order at a byte offset of an object."""

    source: str | ObjectInfo
    offset: int
    dtype: torch.dtype
    shape: tuple[int, ...]

    def strides(self) -> tuple[int, ...]:
        return tuple(math.prod(self.shape[dim + 1 :]) for dim in range(len(self.shape)))

    def url(self) -> str:
        return self.source if isinstance(self.source, str) else self.source.url


class Read(NamedTuple):
    """Fills a plain tensor from the block of a stored tensor that begins at the indices `starts` and has the target's shape."""

    stored: Stored
    starts: Sequence[int]
    target: torch.Tensor


class _Range(NamedTuple):
    """A byte range whose elements, taken with `strides`, fill `target`."""

    offset: int
    size: int
    dtype: torch.dtype
    strides: tuple[int, ...]
    target: torch.Tensor
    is_direct: bool


def _split(offset: int, dtype: torch.dtype, strides: tuple[int, ...], target: torch.Tensor) -> Iterator[_Range]:
    """Halves the outermost dimension until each part is contiguous, or fits a staging buffer and has no large gap."""
    shape = target.shape
    span = span_elements(shape, strides)
    size = span * dtype.itemsize
    is_direct = span == target.numel() and target.dtype == dtype and is_buffer(target)
    outer = next((dim for dim, length in enumerate(shape) if length > 1), None)
    if outer is not None and not is_direct:
        # In row-major order, no inner dimension has a larger gap.
        gap = strides[outer] - span_elements(shape[outer + 1 :], strides[outer + 1 :])
        if size > _STAGING_BYTES or gap * dtype.itemsize > _MAX_GAP_BYTES:
            half = shape[outer] // 2
            yield from _split(offset, dtype, strides, target.narrow(outer, 0, half))
            second = offset + half * strides[outer] * dtype.itemsize
            yield from _split(second, dtype, strides, target.narrow(outer, half, shape[outer] - half))
            return
    yield _Range(offset, size, dtype, strides, target, is_direct)


def _ranges_of(read: Read) -> Iterable[_Range]:
    stored, starts, target = read
    if target.shape == stored.shape and target.dtype == stored.dtype and is_buffer(target):
        return (_Range(stored.offset, size, stored.dtype, (), target, True),) if (size := target.nbytes) else ()
    if target.numel() == 0 or target.is_meta:
        return ()
    strides = stored.strides()
    first = sum(start * stride for start, stride in zip(starts, strides, strict=True))
    return _split(stored.offset + first * stored.dtype.itemsize, stored.dtype, strides, target.detach())


def begin_reads(reads: Sequence[Read]) -> list[Read]:
    """Prepares existing tensors for being written, and returns the reads that have an effect."""
    # Tied weights are one tensor under several names. The last read wins, as if the reads ran in order.
    distinct = {
        (read.target.device, read.target.data_ptr() or id(read), read.target.dtype, read.target.shape, read.target.stride()): read
        for read in reads
        if read.target.numel() > 0 and not read.target.is_meta
    }
    for read in distinct.values():
        mark_changed(read.target)
    return list(distinct.values())


def _buffer_of(tensor: torch.Tensor, fence: Fence | None) -> torch.Tensor | Region:
    """What any thread may pass to the client. Only the memory of a GPU must be exported before that."""
    return bytes_of(tensor) if fence is None else region_of(tensor, fence)


def _buffers_of(parts: Sequence[Part]) -> list[Part]:
    on_gpu = iter(export_all([part for part in parts if isinstance(part, torch.Tensor) and part.is_cuda]))
    return [
        part if not isinstance(part, torch.Tensor) else cast(Region, next(on_gpu)) if part.is_cuda else bytes_of(part) for part in parts
    ]


class _Call(NamedTuple):
    """Ranges of one object, for one device."""

    source: str | ObjectInfo
    device: torch.device
    # After the work that may use the targets.
    fence: Fence | None
    direct: list[tuple[int, torch.Tensor | Region]]
    staged: list[_Range]


class ReadQueue:
    """Reads in the background, and converts staged ranges when the caller waits. After its block, nothing touches a target."""

    def __init__(self, client: Client, progress: Progress | None, threads: int) -> None:
        self._client, self._progress = client, progress
        self.workers = Workers(threads)
        self._waiting = deque[_Call]()
        self._running = deque[tuple[_Call, list[torch.Tensor], Future[None]]]()
        self._finished = 0

    def __enter__(self) -> "ReadQueue":
        return self

    def __exit__(self, *exception: object) -> None:
        self.workers.cancel()

    def add(self, reads: Iterable[Read]) -> int:
        """They follow the current streams. Returns the argument with which `finish` waits for them."""
        groups: dict[tuple[str, torch.device], tuple[str | ObjectInfo, list[_Range]]] = {}
        for read in reads:
            key = (read.stored.url(), read.target.device)
            (groups.get(key) or groups.setdefault(key, (read.stored.source, [])))[1].extend(_ranges_of(read))
        for (_, device), (source, ranges) in groups.items():
            fence = fence_of(device)
            limit = _STAGING_BYTES if fence is None else 2 * _STAGING_BYTES
            for batch in batches(ranges, lambda part: 0 if part.is_direct else part.size, limit):
                direct = [(part.offset, _buffer_of(part.target, fence)) for part in batch if part.is_direct]
                self._waiting.append(_Call(source, device, fence, direct, [part for part in batch if not part.is_direct]))
        self._start()
        return self._finished + len(self._running) + len(self._waiting)

    def finish(self, count: int) -> None:
        """Afterwards, the targets can be used on any stream."""
        while self._finished < count:
            result_of(self._running[0][2], (future for _, _, future in self._running))
            self._convert(*self._running.popleft()[:2])
            self._finished += 1
            self._start()

    def _start(self) -> None:
        while self._waiting:
            call = self._waiting[0]
            if call.staged and sum(bool(staging) for _, staging, _ in self._running) == _THREADS:
                return
            staging = [allocate_if_room((part.size // part.dtype.itemsize,), part.dtype, call.device) for part in call.staged]
            staged = zip((part.offset for part in call.staged), _buffers_of(staging), strict=True)
            future = self.workers.submit(self._read, self._waiting.popleft(), [*call.direct, *staged])
            self._running.append((call, staging, future))

    def _read(self, call: _Call, ranges: list[tuple[int, object]]) -> None:
        self._client.get_ranges_into(call.source, ranges, progress=None if call.staged else self._progress)

    def _convert(self, call: _Call, staging: list[torch.Tensor]) -> None:
        if not staging:
            return
        # The caller may have another stream by now.
        wait(call.fence)
        for part, buffer in zip(call.staged, staging, strict=True):
            copy_into(part.target, buffer.as_strided(part.target.shape, part.strides))
        synchronize(part.target for part in call.staged)
        if self._progress is not None:
            staged_bytes = sum(part.target.numel() * part.dtype.itemsize for part in call.staged)
            self._progress(staged_bytes + sum(buffer.nbytes for _, buffer in call.direct))


def in_read_order(items: Iterable[T], stored_of: Callable[[T], Stored]) -> Iterator[list[T]]:
    """Batches for `ReadQueue.add`: object by object, and within each by offset."""
    by_object: dict[str, list[T]] = {}
    for item in sorted(items, key=lambda item: stored_of(item).offset):
        by_object.setdefault(stored_of(item).url(), []).append(item)
    for url in staggered(sorted(by_object)):
        for first in range(0, len(by_object[url]), _TENSORS_PER_CALL):
            yield by_object[url][first : first + _TENSORS_PER_CALL]


def read_batches(client: Client, reads: Iterable[Iterable[Read]], total_bytes: int, url: str, progress: bool) -> None:
    """`url` labels the progress bar."""
    with progress_bar("Loading", url, total_bytes, progress) as advance, ReadQueue(client, advance, _THREADS) as queue:
        with without_collections():
            count = max(map(queue.add, reads), default=0)
        queue.finish(count)


def read_tensors(client: Client, reads: Sequence[Read], url: str, progress: bool) -> None:
    """Fills existing tensors."""
    reads = begin_reads(reads)
    total_bytes = sum(read.target.numel() * read.stored.dtype.itemsize for read in reads)
    read_batches(client, in_read_order(reads, lambda read: read.stored), total_bytes, url, progress)


def export_parts(parts: Sequence[Part]) -> list[Part]:
    """The same content in buffers that any thread may upload. A tensor is copied only if it is strided, or on a second GPU."""
    gpu = next((part.device for part in parts if isinstance(part, torch.Tensor) and is_nvidia(part.device)), CPU)

    def buffer_of(tensor: torch.Tensor) -> torch.Tensor:
        if tensor.device == gpu:
            with contextlib.suppress(torch.cuda.OutOfMemoryError):
                return contiguous(tensor, gpu)
        return contiguous(tensor, CPU)

    buffers = [buffer_of(part) if isinstance(part, torch.Tensor) else part for part in parts if size_of(part) > 0]
    return _buffers_of(buffers or [b""])


def write_object(client: Client, url: str, parts: Sequence[Part], progress: Progress | None) -> ObjectInfo:
    """Stores the concatenation of the parts, the tensors in row-major order."""
    return client.put_from(url, export_parts(parts), progress=progress)


def size_of(part: Part) -> int:
    return part.numel() * part.element_size() if isinstance(part, torch.Tensor) else len(part)
