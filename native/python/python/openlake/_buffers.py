"""Recognizes buffers, and exports them in a form that the extension module can borrow.

A transfer of GPU memory follows the stream that was current at its export. So a buffer is exported on the caller's thread, during the
caller's call, and only the result goes to other threads or tasks. Exporting that again changes nothing.
"""

import re
import sys
from collections.abc import Iterable, Sequence
from typing import Any, NoReturn, TypeAlias, TypeVar

from ._errors import failed
from ._native import Fence, Region

T = TypeVar("T")
Buffer: TypeAlias = Any
"""Contiguous memory with the buffer protocol or DLPack. No static type covers both on every supported Python."""

# The DLPack device types kDLCPU, kDLCUDAHost and kDLROCMHost.
_HOST_DEVICES = (1, 3, 11)
_CUDA_DEVICE = 2
# In a format of the buffer protocol: the names of fields, and the codes of objects, strings, pointers and functions. Zf is complex.
_FIELD_NAME = re.compile(":[^:]*:")
_POINTER = re.compile("[Oz&X]|Z(?![efdg])")


class _Export:
    """Of the buffers of one call, which share a fence for each GPU."""

    def __init__(self) -> None:
        self._of_torch: dict[object, Fence | None] = {}
        self._of_producers: dict[int, Fence] = {}

    def __call__(self, buffer: Buffer) -> object:
        if isinstance(buffer, Region):
            return buffer
        torch = sys.modules.get("torch")
        if torch is not None and isinstance(buffer, getattr(torch, "Tensor", ())):
            return self._tensor(buffer)
        # NumPy has both protocols, and exports more of its dtypes as a buffer.
        if not hasattr(buffer, "__dlpack__") or hasattr(buffer, "__array_interface__"):
            _refuse_pointers(buffer)
            return buffer
        return self._dlpack(buffer)

    def _tensor(self, tensor: Any) -> Region:
        """Without DLPack, which costs more than the transfer of a small tensor, and makes one stream of the GPU wait for another."""
        check_tensor(tensor)
        device = tensor.device
        if not (device.type == "cpu" or is_nvidia(device)):
            raise _unsupported(tensor, str(device))
        if not tensor.is_contiguous():
            raise ValueError("buffer is strided, expected contiguous memory in row-major order")
        if device not in self._of_torch:
            self._of_torch[device] = fence_of(device)
        return region_of(tensor, self._of_torch[device])

    def _dlpack(self, buffer: Buffer) -> Region:
        device_type, device_id = buffer.__dlpack_device__()
        if device_type in _HOST_DEVICES:
            return Region.of(_capsule(buffer), None)
        if device_type != _CUDA_DEVICE:
            raise _unsupported(buffer, f"device {device_id} of DLPack type {int(device_type)}")
        if device_id not in self._of_producers:
            self._of_producers[device_id] = Fence(device_id, None)
        fence = self._of_producers[device_id]
        return Region.of(_capsule(buffer, stream=fence.stream), fence)


def _unsupported(buffer: Buffer, where: str) -> OSError:
    return failed(f"buffer is a {type(buffer).__name__} on {where}, expected host memory or a CUDA device", "UnsupportedDevice")


def is_nvidia(device: Any) -> bool:
    """PyTorch also calls the GPUs of AMD "cuda"."""
    return device.type == "cuda" and sys.modules["torch"].version.hip is None


def fence_of(device: Any) -> Fence | None:
    """After the work that PyTorch's current stream has now, if the device is an NVIDIA GPU."""
    if not is_nvidia(device):
        return None
    stream = sys.modules["torch"].cuda.current_stream(device)
    return Fence(stream.device_index, stream.cuda_stream)


def region_of(tensor: Any, fence: Fence | None) -> Region:
    """The bytes of a contiguous tensor that is known to pass `check_tensor`. It keeps the storage, even if the tensor gets another."""
    return Region(tensor.untyped_storage(), tensor.data_ptr(), tensor.nbytes, fence)


def check_tensor(tensor: Any) -> None:
    """Raises ValueError unless each element of a PyTorch tensor is in its storage, with its value. PyTorch itself trusts the storage."""
    torch = sys.modules["torch"]

    def refuse(problem: str) -> NoReturn:
        raise ValueError(f"buffer is a {type(tensor).__name__} {problem}, expected a dense tensor with plain memory")

    if torch.nn.parameter.is_lazy(tensor):
        refuse("that is not initialized")
    if tensor.is_nested or tensor.is_quantized or tensor.layout != torch.strided:
        refuse("that is nested" if tensor.is_nested else "that is quantized" if tensor.is_quantized else f"with layout {tensor.layout}")
    if tensor.is_conj() or tensor.is_neg():
        refuse("with the conjugate or negative bit, which resolve_conj() and resolve_neg() clear")
    if tensor.is_meta:
        refuse("on the meta device")
    if tensor.numel() == 0:
        return
    try:
        storage = tensor.untyped_storage()
        # A fake tensor claims a device, but its storage is on the meta device.
        size_bytes = storage.nbytes() if storage.device.type == tensor.device.type and storage.data_ptr() else 0
    except RuntimeError:
        size_bytes = 0
    if size_bytes == 0:
        refuse("without memory of its own" + ("; pass to_local() or full_tensor()" if hasattr(tensor, "to_local") else ""))
    last = tensor.storage_offset() + sum((size - 1) * stride for size, stride in zip(tensor.shape, tensor.stride(), strict=True))
    if (end := (last + 1) * tensor.element_size()) > size_bytes:
        refuse(f"that needs {end} bytes of a storage of {size_bytes}")


def _refuse_pointers(buffer: Buffer) -> None:
    """NumPy and ctypes export pointers like any bytes, and overwriting them crashes the interpreter."""
    if getattr(getattr(buffer, "dtype", None), "hasobject", False):
        raise ValueError(f"buffer has dtype {buffer.dtype}, which refers to Python objects, expected plain memory")
    try:
        with memoryview(buffer) as view:
            layout = view.format
    except (TypeError, ValueError, BufferError):
        # The extension module asks for no format, and reports what it cannot borrow.
        return
    if layout != "B" and _POINTER.search(_FIELD_NAME.sub("", layout)):
        raise ValueError(f"buffer has the format {layout!r}, which contains pointers, expected plain memory")


def _capsule(buffer: Buffer, **options: int | None) -> object:
    try:
        try:
            return buffer.__dlpack__(max_version=(1, 0), **options)
        except TypeError:
            # The exporter predates DLPack 1.0.
            return buffer.__dlpack__(**options)
    except (BufferError, RuntimeError) as error:
        raise ValueError(f"buffer is a {type(buffer).__name__} that cannot be exported, expected plain memory ({error})") from error


def export(buffer: Buffer) -> object:
    """The buffer itself, or its region."""
    return _Export()(buffer)


def export_ranges(ranges: Iterable[tuple[int, Buffer]]) -> list[tuple[int, object]]:
    # A generator may launch kernels, which the fence must follow.
    listed, export_one = list(ranges), _Export()
    return [(offset, export_one(buffer)) for offset, buffer in listed]


def export_placed(ranges: Iterable[tuple[T, int, Buffer]]) -> list[tuple[T, int, object]]:
    """As `export_ranges`, for ranges that name their objects."""
    listed, export_one = list(ranges), _Export()
    return [(obj, offset, export_one(buffer)) for obj, offset, buffer in listed]


def export_all(data: Buffer | Sequence[Buffer]) -> list[object]:
    """Exports one buffer, or each of a sequence."""
    if isinstance(data, Sequence) and not isinstance(data, str | range):
        try:
            # bytes and arrays are sequences too.
            memoryview(data).release()  # type: ignore[arg-type, unused-ignore]
        except TypeError:
            return list(map(_Export(), list(data)))
    return [export(data)]
