"""Tensors as memory: allocating them, copying them, and finding those that overlap."""

import contextlib
import ctypes
import math
import mmap
import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import TypeVar

import torch

from .. import _native
from .._buffers import check_tensor, fence_of, is_nvidia, region_of
from .._threads import check_cancellation

T = TypeVar("T")

CPU = torch.device("cpu")
_MIN_MAPPED_BYTES = 1 << 20
_INTEGERS = {1: torch.uint8, 2: torch.int16, 4: torch.int32, 8: torch.int64}


def uses_cuda() -> bool:
    return bool(torch.cuda.is_initialized())  # type: ignore[no-untyped-call]


def relaxed_capture(*devices: torch.device) -> contextlib.AbstractContextManager[None]:
    """Otherwise an allocation or a kernel's first launch invalidates the CUDA graph that another thread is capturing."""
    return _native.RelaxedCapture() if any(map(is_nvidia, devices)) and uses_cuda() else contextlib.nullcontext()


def allocate(shape: Sequence[int], dtype: torch.dtype, device: torch.device = CPU) -> torch.Tensor:
    """Without huge pages: a hypervisor may have reclaimed the free ones, and then they cost several times as much as small pages."""
    return allocate_all([(shape, dtype)], device)[0]


def allocate_all(kinds: Iterable[tuple[Sequence[int], torch.dtype]], device: torch.device) -> list[torch.Tensor]:
    with relaxed_capture(device):
        return [torch.empty(tuple(shape), dtype=dtype, device=device) for shape, dtype in kinds]


def free_bytes(gpu: torch.device) -> int:
    """With the memory that PyTorch has cached."""
    with relaxed_capture(gpu):
        return torch.cuda.mem_get_info(gpu)[0] + torch.cuda.memory_reserved(gpu) - torch.cuda.memory_allocated(gpu)


def allocate_if_room(shape: Sequence[int], dtype: torch.dtype, device: torch.device) -> torch.Tensor:
    """On the host if the GPU is full, or if the client cannot access the device."""
    if is_nvidia(device):
        with contextlib.suppress(torch.cuda.OutOfMemoryError):
            return allocate(shape, dtype, device)
    return allocate(shape, dtype)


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
    on_known_device = tensor.is_cpu or tensor.is_cuda and torch.version.hip is None
    return on_known_device and tensor.is_contiguous() and not tensor.is_conj() and not tensor.is_neg()


def bytes_of(tensor: torch.Tensor) -> torch.Tensor:
    """A contiguous tensor as uint8."""
    return tensor.detach().as_strided((tensor.numel(),), (1,)).view(torch.uint8)


def copy_into(target: torch.Tensor, source: torch.Tensor) -> None:
    """Like Tensor.copy_ for plain tensors of one shape, and also for dtypes that have no copy kernel.

    Between the host and a GPU, the transfer engine moves the bytes. PyTorch converts them at the target, if that has room for it.
    """
    if target.is_cpu != source.is_cpu and any(is_nvidia(tensor.device) for tensor in (target, source)) and source.numel() > 0:
        with contextlib.suppress(torch.cuda.OutOfMemoryError):
            is_exact = is_buffer(target) and target.dtype == source.dtype
            landing = target if is_exact else allocate(source.shape, source.dtype, target.device)
            _copy_bytes(landing, contiguous(source, source.device))
            if is_exact:
                mark_changed(target)
                return
            source = landing
    integer = _INTEGERS.get(target.dtype.itemsize)
    has_lazy_sign = any(tensor.is_conj() or tensor.is_neg() for tensor in (target, source))
    # The mode is thread-local, and only in it can both ordinary and inference tensors be written.
    with torch.inference_mode(), relaxed_capture(target.device, source.device):
        if target.dtype == source.dtype and integer is not None and not has_lazy_sign:
            target, source = target.view(integer), source.view(integer)
        target.copy_(source)


def contiguous(tensor: torch.Tensor, device: torch.device) -> torch.Tensor:
    """A plain tensor as a buffer on this device, copied only if it must be."""
    if tensor.device == device and is_buffer(tensor):
        return tensor
    copy_into(copy := allocate(tensor.shape, tensor.dtype, device), tensor.detach())
    return copy


def _copy_bytes(target: torch.Tensor, source: torch.Tensor) -> None:
    gpu = target.device if target.is_cuda else source.device
    copy_regions(gpu, [(region_of(target, fence_of(target.device)), region_of(source, fence_of(source.device)))])


def copy_regions(gpu: torch.device, pairs: Sequence[tuple[_native.Region, _native.Region]]) -> None:
    """Each pair is a target and a source, of which one is on the host. It makes no call to PyTorch, so any thread may run it."""
    _native.copy(_watch, gpu.index, pairs)


def _watch(_completed_bytes: int) -> None:
    check_cancellation()


def mark_changed(tensor: torch.Tensor) -> None:
    """As after copy_, autograd then refuses a backward pass that needs the previous values."""
    if not tensor.is_inference():
        torch.autograd.graph.increment_version(tensor)


def wait(fence: _native.Fence | None) -> None:
    """Unlike the waits of PyTorch, it ends with Ctrl-C, and leaves the core to others."""
    if fence is not None:
        fence.wait(_watch)


def synchronize(tensors: Iterable[torch.Tensor]) -> None:
    """Waits for the kernels on the current streams, after which the tensors can be used on any stream."""
    for device in {tensor.device for tensor in tensors if tensor.is_cuda}:
        if is_nvidia(device):
            wait(fence_of(device))
        else:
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
