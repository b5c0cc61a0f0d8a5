"""Recognizes buffers, and exports them in a form that the extension module can borrow."""

import contextlib
import sys
from collections.abc import Sequence
from typing import Any, TypeAlias

from ._errors import failed

Buffer: TypeAlias = Any
"""Contiguous memory with the buffer protocol or DLPack. No static type covers both on every supported Python."""

# The DLPack device types kDLCPU, kDLCUDAHost and kDLROCMHost.
_HOST_DEVICES = (1, 3, 11)
_CUDA_DEVICE = 2
# The producer orders this stream after its pending work, and the extension module waits for it.
_LEGACY_DEFAULT_STREAM = 1


def export(buffer: Buffer) -> object:
    """The buffer itself, or its DLPack capsule."""
    # NumPy would export the pointers, and overwriting them crashes the interpreter.
    if getattr(getattr(buffer, "dtype", None), "hasobject", False):
        raise ValueError(f"buffer has dtype {buffer.dtype}, which refers to Python objects, expected plain memory")
    # NumPy has both protocols, and exports more of its dtypes as a buffer.
    if not hasattr(buffer, "__dlpack__") or hasattr(buffer, "__array_interface__"):
        return buffer
    # PyTorch refuses to export a parameter, but its detached tensor has the same memory.
    if getattr(buffer, "requires_grad", False):
        buffer = buffer.detach()
    device_type, device_id = buffer.__dlpack_device__()
    if device_type not in _HOST_DEVICES:
        return _export_device_memory(buffer, int(device_type), device_id)
    return _capsule(buffer)


def _capsule(buffer: Buffer, **options: int) -> object:
    try:
        try:
            return buffer.__dlpack__(max_version=(1, 0), **options)
        except TypeError:
            # The exporter predates DLPack 1.0.
            return buffer.__dlpack__(**options)
    except BufferError as error:
        raise ValueError(f"buffer is a {type(buffer).__name__} that cannot be exported, expected plain memory ({error})") from error


def _export_device_memory(buffer: Buffer, device_type: int, device_id: int) -> object:
    if device_type != _CUDA_DEVICE:
        where = f"device {device_id} of DLPack type {device_type}"
        raise failed(f"buffer is a {type(buffer).__name__} on {where}, expected host memory or a CUDA device", "UnsupportedDevice")
    # PyTorch exports a CUDA tensor only while its device is the current one.
    torch = sys.modules.get("torch")
    with torch.cuda.device(device_id) if torch is not None and isinstance(buffer, torch.Tensor) else contextlib.nullcontext():
        return _capsule(buffer, stream=_LEGACY_DEFAULT_STREAM)


def export_all(data: Buffer | Sequence[Buffer]) -> list[object]:
    """Exports one buffer, or each of a sequence."""
    if isinstance(data, Sequence) and not isinstance(data, str):
        try:
            # bytes and arrays are sequences too.
            memoryview(data).release()  # type: ignore[arg-type, unused-ignore]
        except TypeError:
            return [export(buffer) for buffer in data]
    return [export(data)]
