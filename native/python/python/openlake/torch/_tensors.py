"""Tensors as memory: allocating them, viewing their bytes, and finding those that overlap."""

import contextlib
import ctypes
import math
import mmap
import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import TypeVar

import torch

from .._buffers import check_tensor

T = TypeVar("T")

CPU = torch.device("cpu")
_MIN_MAPPED_BYTES = 1 << 20
_INTEGERS = {1: torch.uint8, 2: torch.int16, 4: torch.int32, 8: torch.int64}


def allocate(shape: Sequence[int], dtype: torch.dtype, device: torch.device = CPU) -> torch.Tensor:
    """Without huge pages: a hypervisor may have reclaimed the free ones, and then they cost several times as much as small pages."""
    return torch.empty(tuple(shape), dtype=dtype, device=device)


def allocate_unpooled(shape: Sequence[int], dtype: torch.dtype, device: torch.device) -> torch.Tensor:
    """Its host memory returns to the system when it is dropped. malloc keeps freed tensors, which doubles the memory of a stream."""
    size = math.prod(shape) * dtype.itemsize
    if device.type != "cpu" or size < _MIN_MAPPED_BYTES:
        return allocate(shape, dtype, device)
    return torch.frombuffer(mmap.mmap(-1, size, mmap.MAP_PRIVATE), dtype=torch.uint8).view(dtype).view(tuple(shape)).detach()


def is_plain(tensor: torch.Tensor) -> bool:
    """Whether dtype, shape and elements describe the tensor completely, unlike a sparse or quantized tensor, or a subclass."""
    return type(tensor) in (torch.Tensor, torch.nn.Parameter) and _is_dense(tensor)


def _is_dense(tensor: torch.Tensor) -> bool:
    return tensor.layout == torch.strided and not tensor.is_quantized and not tensor.is_nested


def check_memory(name: str, tensor: torch.Tensor) -> None:
    """PyTorch's kernels crash on a storage that was freed, as FSDP does between uses. Subclasses with their own kernels are not judged."""
    if not _is_dense(tensor) or tensor.is_meta or type(tensor).__torch_dispatch__ is not torch.Tensor.__torch_dispatch__:
        return
    view = tensor.conj() if tensor.is_conj() else tensor
    try:
        check_tensor(torch._neg_view(view) if view.is_neg() else view)
    except ValueError as error:
        raise ValueError(f"{name!r}: {error}") from None


def check_target(name: str, tensor: torch.Tensor) -> None:
    """PyTorch takes a read-only mapping for writable, and crashes in `copy_`. A system call that rewrites one byte fails instead."""
    check_memory(name, tensor)
    if not is_plain(tensor) or not tensor.is_cpu or tensor.numel() == 0:
        return
    byte = (ctypes.c_char * 1).from_address(tensor.data_ptr())
    reader, writer = os.pipe()
    try:
        os.write(writer, byte)
        os.readv(reader, [byte])
    except OSError as error:
        raise ValueError(f"{name!r} is in read-only memory: expected a writable tensor") from error
    finally:
        os.close(reader)
        os.close(writer)


def is_buffer(tensor: torch.Tensor) -> bool:
    """Whether the client can transfer to and from the memory of a plain tensor."""
    on_known_device = tensor.device.type == "cpu" or (tensor.device.type == "cuda" and torch.version.hip is None)
    return on_known_device and tensor.is_contiguous() and not tensor.is_conj() and not tensor.is_neg()


def bytes_of(tensor: torch.Tensor) -> torch.Tensor:
    """A contiguous tensor as uint8, because DLPack cannot describe every dtype."""
    return tensor.detach().as_strided((tensor.numel(),), (1,)).view(torch.uint8)


def copy_into(target: torch.Tensor, source: torch.Tensor) -> None:
    """Like Tensor.copy_ for plain tensors, and also for dtypes that have no copy kernel."""
    integer = _INTEGERS.get(target.dtype.itemsize)
    has_lazy_sign = any(tensor.is_conj() or tensor.is_neg() for tensor in (target, source))
    # The mode is thread-local, and only in it can both ordinary and inference tensors be written.
    with torch.inference_mode():
        if target.dtype == source.dtype and integer is not None and not has_lazy_sign:
            target, source = target.view(integer), source.view(integer)
        target.copy_(source)


def on_device(device: torch.device) -> contextlib.AbstractContextManager[object]:
    """PyTorch exports a CUDA tensor only while its device is the current one."""
    return torch.cuda.device(device) if device.type == "cuda" else contextlib.nullcontext()


def synchronize(tensors: Iterable[torch.Tensor]) -> None:
    """Waits for the caller's kernels, which may still use this memory. Transfers are not ordered on the caller's stream."""
    for device in {tensor.device for tensor in tensors if tensor.is_cuda}:
        torch.cuda.current_stream(device).synchronize()


def span_elements(shape: Sequence[int], strides: Sequence[int]) -> int:
    """From the first element to the last of a tensor that is not empty."""
    return 1 + sum((length - 1) * stride for length, stride in zip(shape, strides, strict=True))


def shared_groups(tensors: Mapping[str, torch.Tensor]) -> list[list[str]]:
    """The names of plain tensors whose memory overlaps. Disjoint views of one storage do not count."""
    extents = sorted(
        (str(tensor.device), tensor.data_ptr(), span_elements(tensor.shape, tensor.stride()) * tensor.element_size(), name)
        for name, tensor in tensors.items()
        if tensor.numel() > 0 and tensor.data_ptr() != 0
    )
    groups: list[list[str]] = []
    group_device, group_end = "", 0
    for device, start, size, name in extents:
        if device != group_device or start >= group_end:
            groups.append([])
            group_device, group_end = device, 0
        groups[-1].append(name)
        group_end = max(group_end, start + size)
    return [sorted(group) for group in groups if len(group) > 1]


def batches(items: Iterable[T], size_of: Callable[[T], int], limit: int) -> Iterator[list[T]]:
    """Consecutive items whose sizes add up to at most `limit`. A larger item is a batch of its own."""
    batch: list[T] = []
    total = 0
    for item in items:
        size = size_of(item)
        if batch and total + size > limit:
            yield batch
            batch, total = [], 0
        batch.append(item)
        total += size
    if batch:
        yield batch
