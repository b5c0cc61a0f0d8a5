"""Finds the tensors in the state of a checkpoint, and makes their counterparts in a staged copy of it."""

import contextlib
import io
import pickle
from collections.abc import Iterator, Mapping
from typing import Any

import torch
from torch.distributed.checkpoint import staging

from ._tensors import check_memory, is_plain, relaxed_capture

_SCALARS = (type(None), bool, int, float, str, bytes)


def tensors_in(value: object, name: str) -> Iterator[tuple[str, torch.Tensor]]:
    if isinstance(value, torch.Tensor):
        yield name, value
    elif isinstance(value, Mapping | list | tuple):
        for key, item in value.items() if isinstance(value, Mapping) else enumerate(value):
            yield from tensors_in(item, f"{name}.{key}" if name else str(key))
    elif not isinstance(value, _SCALARS):
        yield from ((name, tensor) for tensor in _tensors_in_pickle(value))


def _tensors_in_pickle(value: object) -> list[torch.Tensor]:
    """A checkpoint stores any other object as a pickle."""
    found: list[torch.Tensor] = []

    class Finder(pickle.Pickler):
        def persistent_id(self, obj: object) -> int | None:
            if not isinstance(obj, torch.Tensor):
                return None
            found.append(obj)
            return 0

    # A planner may store it in another way. Otherwise the save reports the error.
    with contextlib.suppress(Exception):
        Finder(io.BytesIO()).dump(value)
    return found


def _source_of(tensor: Any) -> torch.Tensor | None:
    """The tensor that has its elements, if copying those suffices: itself, or the local part of a DTensor."""
    with torch.no_grad():
        source = tensor.to_local() if hasattr(tensor, "device_mesh") and hasattr(tensor, "__tensor_flatten__") else tensor
    return source if is_plain(source) and source.numel() > 0 and not source.is_meta else None


def _identity(tensor: torch.Tensor) -> object:
    """Tied weights are staged once."""
    return tensor.device, tensor.data_ptr(), tensor.dtype, tensor.shape, tensor.stride(), tensor.is_conj(), tensor.is_neg()


def distinct_sources(found: list[tuple[str, torch.Tensor]]) -> dict[object, torch.Tensor]:
    """The tensors whose elements must be copied for `counterpart_of`."""
    sources = {}
    for name, tensor in found:
        if (source := _source_of(tensor)) is not None:
            check_memory(name, source)
            sources[_identity(source)] = source
    return sources


def counterpart_of(tensor: Any, staged: Mapping[object, torch.Tensor]) -> Any:
    """`staged` has the copies of the sources, under their keys."""
    source = _source_of(tensor)
    with relaxed_capture(*([] if hasattr(tensor, "sharding_spec") else [tensor.device])):
        if type(tensor) in (torch.Tensor, torch.nn.Parameter):
            copy = staged[_identity(source)] if source is not None else tensor if tensor.is_meta else tensor.to("cpu", copy=True)
            counterpart = copy.detach().requires_grad_(tensor.requires_grad)
        elif source is not None:
            names, context = tensor.__tensor_flatten__()
            parts = {name: getattr(tensor, name) for name in names}
            parts.update({name: counterpart_of(source, staged) for name, part in parts.items() if isinstance(part, torch.Tensor)})
            counterpart = type(tensor).__tensor_unflatten__(parts, context, tensor.shape, tensor.stride())
        else:
            return _staged_by_pytorch(tensor)
    # Attributes can declare a tensor to be a shard.
    vars(counterpart).update({**vars(tensor), **vars(counterpart)})
    return counterpart


def _staged_by_pytorch(tensor: Any) -> Any:
    """Any other subclass, into new memory. The default stager of PyTorch 2.9 and later fails on a ShardedTensor."""
    stager: Any = staging.BlockingAsyncStager()
    if hasattr(staging, "DefaultStager") and not hasattr(tensor, "sharding_spec"):
        stager = staging.DefaultStager(staging.StagingOptions(False, False, False, False))
    return stager.stage({"": tensor})[""]
