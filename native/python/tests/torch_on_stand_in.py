"""Lets PyTorch for the CPU pose as a build for CUDA, on the stand-in for the driver. A tensor is on the GPU if its storage is.

Its kernels run at once. It works only on the thread that has entered it: on any other, the tensors are on the host, and a test fails.
"""

import ctypes
import math
from collections import Counter
from types import SimpleNamespace

import torch
from cuda_stand_in import NO_GPUDIRECT, Stream, current_stream
from torch.overrides import TorchFunctionMode

GPU = torch.device("cuda", NO_GPUDIRECT)
_PROPERTIES = {torch.Tensor.device.__get__: GPU, torch.Tensor.is_cuda.__get__: True, torch.Tensor.is_cpu.__get__: False}


class TorchOnStandIn(TorchFunctionMode):
    """`calls` counts the functions that got a tensor on the GPU, and `own_copies` has the sizes of PyTorch's copies from or to the host."""

    def __init__(self, cuda, monkeypatch):
        super().__init__()
        self._cuda, self._addresses = cuda, {}
        self.calls, self.own_copies, self.free_bytes = Counter(), [], 1 << 40
        functions = {
            "is_initialized": lambda: True,
            "current_device": lambda: GPU.index,
            "current_stream": lambda device: SimpleNamespace(device_index=GPU.index, cuda_stream=current_stream()),
            "mem_get_info": lambda device: (self.free_bytes, 1 << 40),
            "memory_reserved": lambda device: 0,
            "memory_allocated": lambda device: 0,
            "Stream": lambda device: Stream(cuda, GPU.index),
            "stream": lambda stream: stream,
        }
        for name, function in functions.items():
            monkeypatch.setattr(torch.cuda, name, function)
        monkeypatch.setattr(torch.Tensor, "record_stream", lambda tensor, stream: self.calls.update(["record_stream"]))

    def put(self, tensor):
        """A copy on the GPU that is not counted."""
        with torch._C.DisableTorchFunction():
            return self._allocate(tensor.shape, tensor.dtype).copy_(tensor)

    def get(self, tensor):
        with torch._C.DisableTorchFunction():
            assert self._is_on_gpu(tensor) or tensor.numel() == 0
            return tensor.clone()

    def _allocate(self, shape, dtype):
        size, library = math.prod(shape) * dtype.itemsize, self._cuda.library
        if size > self.free_bytes:
            raise torch.cuda.OutOfMemoryError
        # The storage of an empty tensor needs an address too.
        capacity = max(size, dtype.itemsize)
        address = library.tensor_new(GPU.index, ctypes.c_size_t(capacity))
        seen = library.tensor_bytes(ctypes.c_void_p(address))
        self._addresses[seen] = address
        return torch.frombuffer((ctypes.c_char * capacity).from_address(seen), dtype=dtype)[: math.prod(shape)].view(tuple(shape))

    def _is_on_gpu(self, tensor):
        return isinstance(tensor, torch.Tensor) and tensor.untyped_storage().data_ptr() in self._addresses

    def __torch_function__(self, function, types, args=(), kwargs=None):
        kwargs = dict(kwargs or {})
        kwargs.pop("pin_memory", None)
        if function is torch.empty and kwargs.get("device") == GPU:
            assert not (self._cuda.count("is_capturing") and self._cuda.library.thread_is_untouched()), "this invalidates a capture"
            return self._allocate(args[0], kwargs["dtype"])
        if function is torch.Tensor.to and isinstance(args[1], torch.device | str):
            if (torch.device(args[1]) == GPU) == self._is_on_gpu(args[0]):
                return args[0]
            self.own_copies.append(args[0].nbytes)
            return args[0].clone() if self._is_on_gpu(args[0]) else self._allocate(args[0].shape, args[0].dtype).copy_(args[0])
        if function is torch.Tensor.copy_ and self._is_on_gpu(args[0]) != self._is_on_gpu(args[1]):
            self.own_copies.append(args[1].nbytes)
        if not (args and self._is_on_gpu(args[0])):
            return function(*args, **kwargs)
        self.calls[function.__name__] += 1
        if function in _PROPERTIES:
            return _PROPERTIES[function]
        storage = args[0].untyped_storage()
        start = self._addresses[storage.data_ptr()]
        if function is torch.Tensor.data_ptr:
            return start + args[0].data_ptr() - storage.data_ptr()
        if function is torch.Tensor.untyped_storage:
            return SimpleNamespace(device=GPU, nbytes=storage.nbytes, data_ptr=lambda: start)
        return function(*args, **kwargs)
