"""Moves tensors to and from objects. Contiguous data needs no copy; all other data passes through bounded staging buffers."""

import ctypes
import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

import torch

from .. import Client, ObjectInfo
from .._threads import in_parallel, thread_initializer
from ._process import Progress, progress_bar, staggered
from ._tensors import CPU, allocate, batches, bytes_of, copy_into, is_buffer, on_device, span_elements, synchronize

# Of each thread.
_STAGING_BYTES = 64 << 20
# Reading across a gap of this size costs less than another request.
_MAX_GAP_BYTES = 1 << 20


@dataclass(frozen=True)
class Stored:
    """A tensor in row-major order at a byte offset of an object."""

    source: str | ObjectInfo
    offset: int
    dtype: torch.dtype
    shape: tuple[int, ...]

    def strides(self) -> tuple[int, ...]:
        return tuple(math.prod(self.shape[dim + 1 :]) for dim in range(len(self.shape)))


@dataclass(frozen=True)
class Read:
    """Fills a plain tensor from the block of a stored tensor that begins at the indices `starts` and has the target's shape."""

    stored: Stored
    starts: Sequence[int]
    target: torch.Tensor


@dataclass(frozen=True)
class _Range:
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


def _ranges_of(read: Read) -> Iterator[_Range]:
    stored, strides = read.stored, read.stored.strides()
    first = sum(start * stride for start, stride in zip(read.starts, strides, strict=True))
    return _split(stored.offset + first * stored.dtype.itemsize, stored.dtype, strides, read.target.detach())


def begin_reads(reads: Sequence[Read]) -> list[Read]:
    """Prepares the targets for being written, and returns the reads that have an effect."""
    # Tied weights are one tensor under several names. The last read wins, as if the reads ran in order.
    distinct = {
        (read.target.device, read.target.data_ptr() or id(read), read.target.dtype, read.target.shape, read.target.stride()): read
        for read in reads
        if read.target.numel() > 0 and not read.target.is_meta
    }
    synchronize(read.target for read in distinct.values())
    for read in distinct.values():
        # As after copy_, autograd then refuses a backward pass that needs the previous values.
        if not read.target.is_inference():
            torch.autograd.graph.increment_version(read.target)
    return list(distinct.values())


def read_tensors(client: Client, reads: Sequence[Read], url: str, progress: bool) -> None:
    """Reads all objects in parallel. `url` labels the progress bar."""
    groups: dict[tuple[str, torch.device], tuple[str | ObjectInfo, list[_Range]]] = {}
    for read in begin_reads(reads):
        source = read.stored.source
        key = (source if isinstance(source, str) else source.url, read.target.device)
        groups.setdefault(key, (source, []))[1].extend(_ranges_of(read))
    calls = [
        (source, batch)
        for source, ranges in staggered(list(groups.values()))
        for batch in batches(sorted(ranges, key=lambda part: part.offset), lambda part: 0 if part.is_direct else part.size, _STAGING_BYTES)
    ]
    total_bytes = sum(part.size for _, batch in calls for part in batch)
    initializer = thread_initializer(device for _, device in groups)
    with progress_bar("Loading", url, total_bytes, progress) as advance:
        in_parallel(lambda call: _read_ranges(client, call[0], call[1], advance), calls, initializer=initializer)


def _read_ranges(client: Client, source: str | ObjectInfo, ranges: Sequence[_Range], progress: Progress | None) -> None:
    buffers = [part.target if part.is_direct else allocate((part.size // part.dtype.itemsize,), part.dtype) for part in ranges]
    pairs = list(zip(ranges, buffers, strict=True))
    with on_device(ranges[0].target.device):
        client.get_ranges_into(source, [(part.offset, bytes_of(buffer)) for part, buffer in pairs], progress=progress)
        for part, buffer in pairs:
            if not part.is_direct:
                copy_into(part.target, buffer.as_strided(part.target.shape, part.strides))
        # A copy to a GPU can end in a kernel that is still running when `copy_` returns.
        synchronize(part.target for part in ranges if not part.is_direct)


def write_object(client: Client, url: str, parts: Sequence[bytes | torch.Tensor], progress: Progress | None) -> ObjectInfo:
    """Stores the concatenation of byte strings and plain tensors, the tensors in row-major order."""
    tensors = [part for part in parts if isinstance(part, torch.Tensor)]
    device = next((tensor.device for tensor in tensors if tensor.is_cuda), CPU)

    def buffer_of(tensor: torch.Tensor) -> torch.Tensor:
        if is_buffer(tensor) and tensor.device in (CPU, device):
            return bytes_of(tensor)
        copy = allocate(tensor.shape, tensor.dtype)
        copy_into(copy, tensor.detach())
        return bytes_of(copy)

    buffers = [part if isinstance(part, bytes) else buffer_of(part) for part in parts if size_of(part) > 0]
    synchronize(tensors)
    with on_device(device):
        return client.put_from(url, buffers or [b""], progress=progress)


def stream_object(
    client: Client, url: str, parts: Sequence[bytes | torch.Tensor], progress: Progress | None, before_commit: Callable[[], None]
) -> ObjectInfo:
    """Slower than `write_object`, but the caller can act between the upload and the moment at which readers see it."""
    with client.open(url, "wb") as file:
        for part in filter(size_of, parts):
            if isinstance(part, torch.Tensor):
                copy_into(copy := allocate(part.shape, part.dtype), part.detach())
                file.write((ctypes.c_char * size_of(copy)).from_address(copy.data_ptr()))
            else:
                file.write(part)
            (progress or int)(size_of(part))
        before_commit()
    assert file.info is not None
    return file.info


def size_of(part: bytes | torch.Tensor) -> int:
    return len(part) if isinstance(part, bytes) else part.numel() * part.element_size()
