"""Builds and loads the stand-in for the CUDA driver, and makes streams and DLPack tensors on its devices."""

import contextlib
import ctypes
import subprocess
import threading
from pathlib import Path

NEEDS_FLUSH, ORDERS_WRITES, NO_GPUDIRECT, CANNOT_FLUSH, LOSES_WRITES = range(5)

_new_capsule = ctypes.PYFUNCTYPE(ctypes.py_object, ctypes.c_void_p, ctypes.c_char_p, ctypes.c_void_p)(("PyCapsule_New", ctypes.pythonapi))
# A capsule does not copy its name.
_NAME = b"dltensor"
# Nor does it own its structure.
_kept = []
_DEFAULT_STREAM = 1
_current = threading.local()


def compile_library(path, source, *options):
    """The client's dlopen finds a loaded library by its soname."""
    command = ["cc", "-std=gnu23", "-O1", "-Wall", "-shared", "-fPIC", "-pthread", f"-Wl,-soname,{path.name}", "-o", path]
    subprocess.run([*command, Path(__file__).with_name(source), *options], check=True)
    return path


def build_driver(folder):
    return compile_library(folder / "libcuda.so.1", "cuda_stand_in.c")


class StandIn:
    def __init__(self, path):
        self.library = ctypes.CDLL(str(path))

    def count(self, name):
        return ctypes.c_int.in_dll(self.library, name).value

    def set(self, **values):
        for name, value in values.items():
            ctypes.c_int.in_dll(self.library, name).value = value


class Cuda(StandIn):
    def __init__(self, path):
        super().__init__(path)
        self.library.tensor_new.restype = self.library.tensor_bytes.restype = ctypes.c_void_p
        self.library.stream_new.restype = ctypes.c_size_t

    def assert_rules_kept(self):
        assert (self.count("violations"), self.count("pending"), self.library.thread_is_untouched()) == (0, 0, 1)


class Stream:
    """Within `with`, it is the current one of this thread."""

    def __init__(self, cuda, device, is_default=False):
        self._library, self._device = cuda.library, device
        self.handle = _DEFAULT_STREAM if is_default else self._library.stream_new(device)

    def __enter__(self):
        self._previous, _current.handle = current_stream(), self.handle
        return self

    def __exit__(self, *exception):
        _current.handle = self._previous

    def set(self, is_held=False, is_capturing=False):
        self._library.stream_set(self._device, ctypes.c_size_t(self.handle), is_held, is_capturing)

    @contextlib.contextmanager
    def held(self):
        """As by a long kernel."""
        self.set(is_held=True)
        try:
            yield self
        finally:
            self.set()

    def can_finish(self):
        return bool(self._library.stream_finish(self._device, ctypes.c_size_t(self.handle)))


def current_stream():
    return getattr(_current, "handle", _DEFAULT_STREAM)


class _ManagedTensor(ctypes.Structure):
    _fields_ = [
        ("data", ctypes.c_void_p),
        ("device_type", ctypes.c_int32),
        ("device_id", ctypes.c_int32),
        ("dimensions", ctypes.c_int32),
        ("type_code", ctypes.c_uint8),
        ("bits", ctypes.c_uint8),
        ("lanes", ctypes.c_uint16),
        ("shape", ctypes.POINTER(ctypes.c_int64)),
        ("rest", ctypes.c_uint64 * 4),
    ]


def host_capsule(address, size):
    """A capsule of bytes on the host that claims any address and size."""
    _kept.append(_ManagedTensor(address, 1, 0, 1, 1, 8, 1, ctypes.pointer(ctypes.c_int64(size))))
    return _new_capsule(ctypes.addressof(_kept[-1]), _NAME, None)


class Tensor:
    """With `kernel_value`, the producer still has a kernel to run that sets all bytes to it."""

    def __init__(self, cuda, device, size, kernel_value=None):
        self._library, self._device, self._size, self._kernel_value = cuda.library, device, size, kernel_value
        self._address = ctypes.c_void_p(self._library.tensor_new(device, ctypes.c_size_t(size)))
        self._managed = _ManagedTensor(self._address, 2, device, 1, 1, 8, 1, ctypes.pointer(ctypes.c_int64(size)))

    def __dlpack_device__(self):
        return (2, self._device)

    def __dlpack__(self, *, stream=None):
        if self._kernel_value is not None:
            self.fill(self._kernel_value)
            self._kernel_value = None
        if (stream or _DEFAULT_STREAM) != current_stream():
            self._library.stream_wait(self._device, ctypes.c_size_t(stream or _DEFAULT_STREAM), ctypes.c_size_t(current_stream()))
        return _new_capsule(ctypes.addressof(self._managed), _NAME, None)

    def fill(self, value):
        """Launches a kernel on the current stream."""
        self._library.tensor_fill(self._address, value, ctypes.c_size_t(current_stream()))

    def content(self):
        return ctypes.string_at(self._library.tensor_bytes(self._address), self._size)
