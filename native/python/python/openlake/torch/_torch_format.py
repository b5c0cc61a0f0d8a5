"""The stream format of torch.save for one tensor: five pickles, the size of the storage, and its bytes.

torch.save itself would copy the tensor. Its default format, ZIP, would also need a CRC-32 of the bytes. torch.load reads both formats.
"""

import functools
import io
import math
import pickle
from collections import OrderedDict
from dataclasses import dataclass
from typing import Any

import torch

# The only protocol that torch.load accepts with weights_only.
_PROTOCOL = 2
_MAGIC_NUMBER = 0x1950A86A20F9469CFC6C
_VERSION = 1001
_SYSTEM = {"protocol_version": _VERSION, "little_endian": True, "type_sizes": {"short": 2, "int": 4, "long": 4}}
_STORAGE_KEY = "0"


@dataclass(frozen=True)
class _Storage:
    size: int


@dataclass(frozen=True)
class _Tensor:
    storage: _Storage
    dtype: torch.dtype
    shape: tuple[int, ...]

    def __reduce__(self) -> tuple[Any, ...]:
        strides = tuple(math.prod(self.shape[dim + 1 :]) for dim in range(len(self.shape)))
        return torch._utils._rebuild_tensor_v3, (self.storage, 0, self.shape, strides, False, OrderedDict(), self.dtype)


class _Pickler(pickle.Pickler):
    def persistent_id(self, obj: object) -> object:
        # Bytes, because newer dtypes have no storage class.
        return ("storage", torch.ByteStorage, _STORAGE_KEY, "cpu", obj.size, None) if isinstance(obj, _Storage) else None


@functools.lru_cache(maxsize=1024)
def preamble(dtype: torch.dtype, shape: tuple[int, ...]) -> bytes:
    """The bytes before the elements of a tensor in row-major order."""
    stream, size = io.BytesIO(), math.prod(shape) * dtype.itemsize
    for value in (_MAGIC_NUMBER, _VERSION, _SYSTEM, _Tensor(_Storage(size), dtype, shape), [_STORAGE_KEY]):
        _Pickler(stream, _PROTOCOL).dump(value)
    return stream.getvalue() + size.to_bytes(8, "little")
