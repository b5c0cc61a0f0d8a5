"""Loads safetensors files into new tensors, or into the parameters of a model."""

import math
from collections.abc import Sequence

import torch
import torch.distributed as dist

from .. import Client
from ._exchange import read_together
from ._group import Ranks, joined
from ._pretrained import unverified_buffers
from ._process import client_or_default, warn
from ._read_ahead import Selected
from ._reloading import Attempt, reloading
from ._selection import Names, Slices, find_headers, reusable, select
from ._shards import find_files
from ._tensors import (
    allocate_all,
    check_memory,
    check_target,
    is_plain,
    shared_groups,
)
from ._transfer import Read, Stored, in_read_order, read_batches

# Of a tied weight that a file holds twice. Weights that were trained separately differ from their first elements on.
_COMPARED_ELEMENTS = 1 << 16


def load_file(
    url: str,
    device: str | int | torch.device = "cpu",
    *,
    names: Names = None,
    slices: Slices = None,
    group: "dist.ProcessGroup | None" = None,
    client: Client | None = None,
    progress: bool = True,
) -> dict[str, torch.Tensor]:
    """Loads tensors, like `safetensors.torch.load_file`. Of a sharded model, also those that its index omits.

    Args:
        url: A file, the `*.index.json` of a sharded model, or the prefix of its files.
        device: Where the tensors are allocated.
        names: The tensors to load, or a predicate on their names. By default, all.
        slices: The part to load of each tensor, by name or as a function of name and shape. Other tensors are loaded whole.
        group: A process group whose ranks all make this call with the same URL and names. They fetch each byte once, and exchange it.
        client: By default, a client that is configured by the environment.
        progress: Whether to show a progress bar if standard error is a terminal.

    Raises:
        SafetensorsError: A header or the index is invalid.
        KeyError: `names` or `slices` has a name that the model lacks.
        ModelChangedError: Saves have replaced the model during each attempt, or it was deleted.
    """
    wanted = reusable(names)

    def load(attempt: Attempt) -> dict[str, torch.Tensor]:
        with joined(group) as ranks:
            selected = select(client_or_default(client), url, wanted, slices, ranks)
            attempt.is_reading = True
            return _read(client_or_default(client), selected, torch.device(device), url, progress, ranks)

    return reloading(client, url, group, load)


def _read(
    client: Client, selected: list[Selected], device: torch.device, url: str, progress: bool, ranks: Ranks | None
) -> dict[str, torch.Tensor]:
    tensors: dict[str, torch.Tensor] = {}

    def new_reads(batch: Sequence[Selected]) -> list[Read]:
        allocated = allocate_all(((each.lengths, each.stored.dtype) for each in batch), device)
        tensors.update(zip((each.name for each in batch), allocated, strict=True))
        return [Read(each.stored, each.starts, tensor) for each, tensor in zip(batch, allocated, strict=True)]

    if ranks is None:
        reads = map(new_reads, in_read_order(selected, lambda each: each.stored))
        read_batches(client, reads, sum(map(Selected.size, selected)), url, progress)
    else:
        read_together(client, ranks, new_reads(selected), url, progress)
    return {each.name: tensors[each.name] for each in selected}


def _differ(client: Client, first: Stored, second: Stored) -> bool:
    count = min(math.prod(first.shape), _COMPARED_ELEMENTS)
    if first.dtype != second.dtype or count == 0:
        return False
    heads = [bytearray(count * first.dtype.itemsize) for _ in range(2)]
    for stored, head in zip((first, second), heads, strict=True):
        client.get_ranges_into(stored.source, [(stored.offset, head)])
    return heads[0] != heads[1]


def load_model(
    model: torch.nn.Module,
    url: str,
    strict: bool = True,
    *,
    group: "dist.ProcessGroup | None" = None,
    client: Client | None = None,
    progress: bool = True,
) -> tuple[list[str], list[str]]:
    """Loads directly into the parameters and buffers of a model, and returns the missing and the unexpected names.

    A weight that is tied to a loaded one is not missing. Dtypes are converted to the model's. Names and shapes are checked before the
    model changes. Hooks of `load_state_dict` do not run. It warns of buffers that no file holds and that may be uninitialized.

    Args:
        model: A module whose parameters and buffers have storage.
        url: A file, the `*.index.json` of a sharded model, or the prefix of its files.
        strict: Whether missing or unexpected names are an error.
        group: A process group whose ranks all make this call with the same URL. They fetch each byte once, and exchange it.
        client: By default, a client that is configured by the environment.
        progress: Whether to show a progress bar if standard error is a terminal.

    Raises:
        RuntimeError: A shape differs, or with `strict` a name. Or the model ties two weights that differ in the file.
        SafetensorsError: A header or the index is invalid.
        ModelChangedError: Saves have replaced the stored model during each attempt, or it was deleted.
    """

    def load(attempt: Attempt) -> tuple[list[str], list[str]]:
        with joined(group) as ranks:
            return _load_model(model, url, strict, client_or_default(client), progress, ranks, attempt)

    return reloading(client, url, group, load)


def _load_model(
    model: torch.nn.Module, url: str, strict: bool, client: Client, progress: bool, ranks: Ranks | None, attempt: Attempt
) -> tuple[list[str], list[str]]:
    state = model.state_dict(keep_vars=True)
    own = {id(tensor) for tensor in (*model.parameters(), *model.buffers())}
    for name, tensor in state.items():
        if id(tensor) not in own or not is_plain(tensor) or tensor.is_meta:
            raise ValueError(f"{name!r} is not a dense parameter or buffer with storage: use load_file and load_state_dict for this model")
        check_memory(name, tensor)
    headers = find_headers(client, url, lambda _: True, ranks)
    loaded = state.keys() & headers.keys()
    covered = set(loaded)
    for group in shared_groups(state):
        if any(name in loaded and state[name].nbytes == state[name].untyped_storage().nbytes() for name in group):
            covered.update(group)
        covered.update(name for name in group if any(state[name] is state[other] for other in loaded.intersection(group)))
    missing, unexpected = sorted(state.keys() - covered), sorted(headers.keys() - state.keys())
    if strict and (missing or unexpected):
        raise RuntimeError(f"{url} does not match {type(model).__name__}: missing {missing}, unexpected {unexpected}")
    reads: list[Read] = []
    first_names: dict[int, str] = {}
    for name in sorted(loaded):
        stored, target = headers[name].stored(name), state[name]
        if stored.shape != tuple(target.shape):
            raise RuntimeError(f"{url}: the shape of {name!r} is {list(stored.shape)}: expected {list(target.shape)}, as in the model")
        check_target(name, target)
        reads.append(Read(stored, [0] * target.dim(), target))
        first = first_names.setdefault(id(target), name)
        if first != name and (ranks is None or ranks.rank == 0) and _differ(client, headers[first].stored(first), stored):
            raise RuntimeError(f"the model ties {first!r} to {name!r}, but they differ in {url}, so one would be ignored: untie them")
    if unsaved := unverified_buffers(model):
        listed = ", ".join(unsaved[:3]) + (", ..." if len(unsaved) > 3 else "")
        warn(f"load_model does not fill the non-persistent buffers {listed}. If the model comes from to_empty(), initialize them")
    if ranks is not None:
        ranks.check("the model's tensors", [repr(name) for name in sorted(loaded)])
    attempt.is_reading = attempt.modifies_target = True
    read_together(client, ranks, reads, url, progress)
    return missing, unexpected


def read_metadata(url: str, *, client: Client | None = None) -> dict[str, str]:
    """The metadata of a safetensors file, or the entries on which all files of a model agree. Reads only the headers.

    Args:
        url: A file, the `*.index.json` of a sharded model, or the prefix of its files.
        client: By default, a client that is configured by the environment.

    Raises:
        SafetensorsError: A header or the index is invalid.
    """
    headers = reloading(client, url, None, lambda _: find_files(client_or_default(client), url))
    found = [header.metadata for header in headers]
    return {key: value for each in found for key, value in each.items() if all(other.get(key, value) == value for other in found)}
