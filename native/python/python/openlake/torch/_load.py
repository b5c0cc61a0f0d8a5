"""Loads safetensors files into new tensors, or into the parameters of a model."""

import functools
import math
from collections import deque
from collections.abc import Callable, Generator, Iterable, Mapping, Sequence
from concurrent.futures import Future
from typing import NamedTuple

import torch

from .. import Client
from .._threads import Workers, in_parallel, result_of
from ._header import read_header
from ._pretrained import unverified_buffers
from ._process import client_or_default, progress_bar, warn
from ._shards import find_files, find_tensors
from ._slices import Selection, block_of
from ._tensors import allocate, allocate_unpooled, batches, check_memory, check_target, is_plain, shared_groups
from ._transfer import Read, Stored, read_tensors

# Of a tied weight that a file holds twice. Weights that were trained separately differ from their first elements on.
_COMPARED_ELEMENTS = 1 << 16
# The read-ahead of `iter_tensors` is divided into this many reads.
_GROUPS = 4
_READ_AHEAD_BYTES = 512 << 20

_Names = Iterable[str] | Callable[[str], bool] | None
_Slices = Mapping[str, Selection] | Callable[[str, tuple[int, ...]], Selection] | None


class _Selected(NamedTuple):
    name: str
    stored: Stored
    starts: Sequence[int]
    lengths: Sequence[int]

    def size(self) -> int:
        return math.prod(self.lengths) * self.stored.dtype.itemsize


def load_file(
    url: str,
    device: str | int | torch.device = "cpu",
    *,
    names: _Names = None,
    slices: _Slices = None,
    client: Client | None = None,
    progress: bool = True,
) -> dict[str, torch.Tensor]:
    """Loads tensors, like `safetensors.torch.load_file`. Of a sharded model, also those that its index omits.

    Args:
        url: A file, the `*.index.json` of a sharded model, or the prefix of its files.
        device: Where the tensors are allocated.
        names: The tensors to load, or a predicate on their names. By default, all.
        slices: The part to load of each tensor, by name or as a function of name and shape. Other tensors are loaded whole.
        client: By default, a client that is configured by the environment.
        progress: Whether to show a progress bar if standard error is a terminal.

    Raises:
        SafetensorsError: A header or the index is invalid.
        KeyError: `names` or `slices` has a name that the model lacks.
    """
    client = client_or_default(client)
    return _read(client, _select(client, url, names, slices), torch.device(device), url, progress, allocate)


def _select(client: Client, url: str, names: _Names, slices: _Slices) -> list[_Selected]:
    if isinstance(names, str):
        raise TypeError(f"names is {names!r}: expected a collection of names, or a function")
    if not (slices is None or callable(slices) or isinstance(slices, Mapping)):
        raise TypeError(f"slices is {slices!r}: expected a dict by name, or a function of name and shape")
    # A misspelled name in `slices` would load its tensor whole, so it must exist even if `names` does not select it.
    required = set(slices) if isinstance(slices, Mapping) else set()
    is_selected: Callable[[str], bool]
    if names is None or callable(names):
        is_selected = functools.cache(names) if callable(names) else lambda _: True
        headers = find_tensors(client, url, lambda name: name in required or is_selected(name))
    else:
        listed = set(names)
        is_selected, required = listed.__contains__, required | listed
        headers = find_tensors(client, url, required)
    if missing := sorted(required - headers.keys()):
        raise KeyError(f"{url} has no tensor named {', '.join(missing)}")
    selected = []
    for name in filter(is_selected, headers):
        stored = headers[name].stored(name)
        selection = slices(name, stored.shape) if callable(slices) else (slices or {}).get(name)
        selected.append(_Selected(name, stored, *block_of(name, stored.shape, selection)))
    return selected


def _read(
    client: Client, selected: list[_Selected], device: torch.device, url: str, progress: bool, new: Callable[..., torch.Tensor]
) -> dict[str, torch.Tensor]:
    reads = {name: Read(stored, starts, new(lengths, stored.dtype, device)) for name, stored, starts, lengths in selected}
    read_tensors(client, list(reads.values()), url, progress)
    return {name: read.target for name, read in reads.items()}


def iter_tensors(
    url: str,
    device: str | int | torch.device = "cpu",
    *,
    names: _Names = None,
    slices: _Slices = None,
    read_ahead_bytes: int = _READ_AHEAD_BYTES,
    client: Client | None = None,
    progress: bool = True,
) -> Generator[tuple[str, torch.Tensor], None, None]:
    """Yields what `load_file` returns, in the order of the files. The caller owns each tensor.

    Args:
        url: A file, the `*.index.json` of a sharded model, or the prefix of its files.
        device: Where the tensors are allocated.
        names: The tensors to load, or a predicate on their names. By default, all.
        slices: The part to load of each tensor, by name or as a function of name and shape. Other tensors are loaded whole.
        read_ahead_bytes: The most that the tensors which it holds or is reading may have, unless that is a single one.
        client: By default, a client that is configured by the environment.
        progress: Whether to show a progress bar if standard error is a terminal.

    Raises:
        SafetensorsError: A header or the index is invalid.
        KeyError: `names` or `slices` has a name that the model lacks.
    """
    _check_read_ahead(read_ahead_bytes)
    client, device = client_or_default(client), torch.device(device)
    selected = sorted(_select(client, url, names, slices), key=lambda each: (getattr(each.stored.source, "url", ""), each.stored.offset))
    return _stream(client, selected, device, url, read_ahead_bytes, progress)


def _check_read_ahead(read_ahead_bytes: int) -> None:
    if read_ahead_bytes < 1:
        raise ValueError(f"read_ahead_bytes is {read_ahead_bytes}: expected a positive number")


def iter_as_engines(
    client: Client, urls: Sequence[str], is_needed: Callable[[str], bool], progress: bool = True, read_ahead_bytes: int = _READ_AHEAD_BYTES
) -> Generator[tuple[str, torch.Tensor], None, None]:
    """The tensors of several files or indexes. The loaders of engines read every shard whole, so the last tensor of a name prevails."""
    _check_read_ahead(read_ahead_bytes)
    selected: dict[str, _Selected] = {}
    for header in [header for found in in_parallel(lambda url: find_files(client, url), urls) for header in found]:
        for name in filter(is_needed, header.entries):
            stored = header.stored(name)
            selected.pop(name, None)
            selected[name] = _Selected(name, stored, *block_of(name, stored.shape, None))
    return _stream(client, list(selected.values()), torch.device("cpu"), urls[0], read_ahead_bytes, progress)


def _stream(
    client: Client, selected: list[_Selected], device: torch.device, url: str, limit: int, progress: bool
) -> Generator[tuple[str, torch.Tensor], None, None]:
    if device.type == "cuda" and device.index is None:
        # The current device is that of a thread.
        device = torch.device("cuda", torch.cuda.current_device())
    groups = deque((sum(map(_Selected.size, group)), group) for group in batches(selected, _Selected.size, limit // _GROUPS))
    pending: deque[tuple[int, Future[dict[str, torch.Tensor]]]] = deque()
    workers = Workers(2)
    try:
        with progress_bar("Loading", url, sum(size for size, _ in groups), progress) as advance:
            while groups or pending:
                while groups and (not pending or sum(size for size, _ in pending) + groups[0][0] <= limit):
                    size, group = groups.popleft()
                    pending.append((size, workers.submit(_read, client, group, device, url, False, allocate_unpooled)))
                size, future = pending.popleft()
                tensors = result_of(future)
                if advance is not None:
                    advance(size)
                for name in list(tensors):
                    yield name, tensors.pop(name)
                    if workers.is_inherited:
                        raise RuntimeError("this iterator was started before a fork, which ends its threads")
    finally:
        workers.cancel()


def _differ(client: Client, first: Stored, second: Stored) -> bool:
    count = min(math.prod(first.shape), _COMPARED_ELEMENTS)
    if first.dtype != second.dtype or count == 0:
        return False
    heads = [bytearray(count * first.dtype.itemsize) for _ in range(2)]
    for stored, head in zip((first, second), heads, strict=True):
        client.get_ranges_into(stored.source, [(stored.offset, head)])
    return heads[0] != heads[1]


def load_model(
    model: torch.nn.Module, url: str, strict: bool = True, *, client: Client | None = None, progress: bool = True
) -> tuple[list[str], list[str]]:
    """Loads directly into the parameters and buffers of a model, and returns the missing and the unexpected names.

    A weight that is tied to a loaded one is not missing. Dtypes are converted to the model's. Names and shapes are checked before the
    model changes. Hooks of `load_state_dict` do not run. It warns of buffers that no file holds and that may be uninitialized.

    Args:
        model: A module whose parameters and buffers have storage.
        url: A file, the `*.index.json` of a sharded model, or the prefix of its files.
        strict: Whether missing or unexpected names are an error.
        client: By default, a client that is configured by the environment.
        progress: Whether to show a progress bar if standard error is a terminal.

    Raises:
        RuntimeError: A shape differs, or with `strict` a name.
        SafetensorsError: A header or the index is invalid.
    """
    client = client_or_default(client)
    state = model.state_dict(keep_vars=True)
    own = {id(tensor) for tensor in (*model.parameters(), *model.buffers())}
    for name, tensor in state.items():
        if id(tensor) not in own or not is_plain(tensor) or tensor.is_meta:
            raise ValueError(f"{name!r} is not a dense parameter or buffer with storage: use load_file and load_state_dict for this model")
        check_memory(name, tensor)
    headers = find_tensors(client, url, lambda _: True)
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
        if (first := first_names.setdefault(id(target), name)) != name and _differ(client, headers[first].stored(first), stored):
            warn(f"the model ties {first!r} to {name!r}, but they differ in {url}, so only the second is loaded: untie them")
    if unsaved := unverified_buffers(model):
        listed = ", ".join(unsaved[:3]) + (", ..." if len(unsaved) > 3 else "")
        warn(f"load_model does not fill the non-persistent buffers {listed}. If the model comes from to_empty(), initialize them")
    read_tensors(client, reads, url, progress)
    return missing, unexpected


def read_metadata(url: str, *, client: Client | None = None) -> dict[str, str]:
    """The metadata of one safetensors file, which is empty if the file has none. Reads only the header.

    Args:
        url: A safetensors file.
        client: By default, a client that is configured by the environment.

    Raises:
        SafetensorsError: The header is invalid.
    """
    return read_header(client_or_default(client), url).metadata
