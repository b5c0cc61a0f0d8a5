"""Loads safetensors files into new tensors, or into the parameters of a model."""

import contextlib
import functools
import math
from collections import deque
from collections.abc import Callable, Collection, Generator, Iterable, Mapping, Sequence

import torch
import torch.distributed as dist

from .. import Client
from .._buffers import is_nvidia
from .._threads import in_parallel
from ._exchange import ROUND_BYTES, exchange, fill, read_together, shared_elements
from ._group import Ranks, joined
from ._header import Header
from ._pretrained import unverified_buffers
from ._process import client_or_default, progress_bar, staggered, warn, without_collections
from ._read_ahead import READ_AHEAD_BYTES, Allocator, Selected, Tensors, read_ahead
from ._shards import find_files, find_tensors
from ._slices import Selection, block_of
from ._tensors import (
    CPU,
    allocate_all,
    allocate_unpooled,
    check_memory,
    check_target,
    free_bytes,
    is_plain,
    shared_groups,
    synchronize,
    uses_cuda,
)
from ._transfer import Read, Stored, in_read_order, read_batches

# Of a tied weight that a file holds twice. Weights that were trained separately differ from their first elements on.
_COMPARED_ELEMENTS = 1 << 16
# An engine needs GPU memory of its own while it loads, as to quantize or repack a weight.
_ENGINE_RESERVE_BYTES = 1 << 30
_MIN_ROUND_BYTES = 1 << 20

_Names = Iterable[str] | Callable[[str], bool] | None
_Slices = Mapping[str, Selection] | Callable[[str, tuple[int, ...]], Selection] | None


def load_file(
    url: str,
    device: str | int | torch.device = "cpu",
    *,
    names: _Names = None,
    slices: _Slices = None,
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
    """
    with joined(group) as ranks:
        client = client_or_default(client)
        return _read(client, _select(client, url, names, slices, ranks), torch.device(device), url, progress, ranks)


def _find(client: Client, url: str, wanted: Callable[[str], bool] | Collection[str], ranks: Ranks | None) -> dict[str, Header]:
    """A group reads the versions that its first rank has found. That one looks for all tensors, unless the ranks name the same."""
    if ranks is None:
        return find_tensors(client, url, wanted)
    ranks.check("url", [repr(url)])
    is_same = ranks.agree(None if callable(wanted) else sorted(wanted)) and not callable(wanted)
    return ranks.of_first(lambda: find_tensors(client, url, wanted if is_same else lambda _: True))


def _select(client: Client, url: str, names: _Names, slices: _Slices, ranks: Ranks | None) -> list[Selected]:
    if isinstance(names, str):
        raise TypeError(f"names is {names!r}: expected a collection of names, or a function")
    if not (slices is None or callable(slices) or isinstance(slices, Mapping)):
        raise TypeError(f"slices is {slices!r}: expected a dict by name, or a function of name and shape")
    # A misspelled name in `slices` would load its tensor whole, so it must exist even if `names` does not select it.
    required = set(slices) if isinstance(slices, Mapping) else set()
    is_selected: Callable[[str], bool]
    if names is None or callable(names):
        is_selected = functools.cache(names) if callable(names) else lambda _: True
        headers = _find(client, url, lambda name: name in required or is_selected(name), ranks)
    else:
        listed = set(names)
        is_selected, required = listed.__contains__, required | listed
        headers = _find(client, url, required, ranks)
    if missing := sorted(required - headers.keys()):
        raise KeyError(f"{url} has no tensor named {', '.join(missing)}")
    selected = []
    with without_collections():
        for name in filter(is_selected, headers):
            stored = headers[name].stored(name)
            selection = slices(name, stored.shape) if callable(slices) else (slices or {}).get(name)
            if selection is None:
                selected.append(Selected.whole(name, stored))
            else:
                selected.append(Selected(name, stored, *block_of(name, stored.shape, selection)))
    if ranks is not None:
        ranks.check("names", [repr(each.name) for each in selected])
    return selected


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


def iter_tensors(
    url: str,
    device: str | int | torch.device = "cpu",
    *,
    names: _Names = None,
    slices: _Slices = None,
    read_ahead_bytes: int = READ_AHEAD_BYTES,
    group: "dist.ProcessGroup | None" = None,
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
        group: A process group whose ranks all make this call with the same URL and names. They fetch each byte once, and exchange it.
        client: By default, a client that is configured by the environment.
        progress: Whether to show a progress bar if standard error is a terminal.

    Raises:
        SafetensorsError: A header or the index is invalid.
        KeyError: `names` or `slices` has a name that the model lacks.
    """
    with joined(group) as ranks:
        _check_read_ahead(read_ahead_bytes)
        client, device = client_or_default(client), torch.device(device)
        if device.type == "cuda" and device.index is None:
            # Another device may be current when the iterator is advanced.
            device = torch.device("cuda", torch.cuda.current_device())
        selected = _select(client, url, names, slices, ranks)
    selected.sort(key=lambda each: (each.stored.url(), each.stored.offset))
    return _start_stream(client, selected, device, functools.partial(_allocate_on, device), url, read_ahead_bytes, progress, group)


def _check_read_ahead(read_ahead_bytes: int) -> None:
    if read_ahead_bytes < 1:
        raise ValueError(f"read_ahead_bytes is {read_ahead_bytes}: expected a positive number")


def iter_as_engines(
    client: Client,
    urls: Sequence[str],
    is_needed: Callable[[str], bool],
    progress: bool = True,
    read_ahead_bytes: int = READ_AHEAD_BYTES,
    group: "dist.ProcessGroup | None" = None,
    in_any_order: bool = False,
) -> Generator[tuple[str, torch.Tensor], None, None]:
    """The tensors of several files or indexes. The loaders of engines read every shard whole, so the last tensor of a name prevails.

    They are on the current GPU if the process uses one, and on the host where that has no room.
    """

    def find() -> list[Header]:
        return [header for found in in_parallel(lambda url: find_files(client, url), urls) for header in found]

    with joined(group) as ranks:
        _check_read_ahead(read_ahead_bytes)
        if ranks is not None:
            ranks.check("the model's files", urls)
        headers = find() if ranks is None else ranks.of_first(find)
        last = {name: header for header in headers for name in filter(is_needed, header.entries)}
        selected = [
            Selected.whole(name, header.stored(name))
            for header in (staggered(headers) if in_any_order and group is None else headers)
            for name in header.entries
            if last.get(name) is header
        ]
    device = torch.device("cuda", torch.cuda.current_device()) if uses_cuda() else CPU
    return _start_stream(client, selected, CPU, _allocator_for_engine(device), urls[0], read_ahead_bytes, progress, group)


def _allocate_on(device: torch.device, group: Sequence[Selected]) -> list[torch.Tensor]:
    return [allocate_unpooled(each.lengths, each.stored.dtype, device) for each in group]


def _allocator_for_engine(device: torch.device) -> Allocator:
    if not is_nvidia(device):
        return functools.partial(_allocate_on, CPU)
    # Some models collect all tensors before they use the first, and would fill the GPU.
    reserve_bytes = max(free_bytes(device) // 2, _ENGINE_RESERVE_BYTES)

    def new(group: Sequence[Selected]) -> list[torch.Tensor]:
        if free_bytes(device) - sum(map(Selected.size, group)) >= reserve_bytes:
            with contextlib.suppress(torch.cuda.OutOfMemoryError):
                return _allocate_on(device, group)
        return _allocate_on(CPU, group)

    return new


def _start_stream(
    client: Client,
    selected: list[Selected],
    device: torch.device,
    new: Allocator,
    url: str,
    limit: int,
    progress: bool,
    group: "dist.ProcessGroup | None",
) -> Tensors:
    """A group exchanges the bytes on `device` if it can."""
    if group is None:
        return read_ahead(client, selected, new, url, limit, progress)
    stream = _exchanged(client, selected, device, new, url, limit, progress, group)
    # A generator that has not started could not tell the other ranks that it is closed.
    next(stream)
    return stream


def _exchanged(
    client: Client,
    selected: list[Selected],
    device: torch.device,
    new: Allocator,
    url: str,
    limit: int,
    progress: bool,
    group: "dist.ProcessGroup",
) -> Tensors:
    """Yields a placeholder first. Ranks may have different tensors, but in the same order, and all take part in every collective."""
    with joined(group) as ranks, contextlib.ExitStack() as stack:
        assert ranks is not None
        ranks.check("read_ahead_bytes", [str(limit)])
        shared = shared_elements(ranks, [each[1:] for each in selected])
        yield "", torch.empty(0, device=CPU)
        # The exchange gets half of the limit, for five rounds: one, the collective's copies of it, and the shares ahead.
        round_bytes = min(ROUND_BYTES, max(limit // 10, _MIN_ROUND_BYTES))
        segments = stack.enter_context(contextlib.closing(exchange(client, ranks, shared, url, device, round_bytes)))
        unshared = [each for each in selected if each.stored not in shared]
        own = stack.enter_context(contextlib.closing(read_ahead(client, unshared, new, url, limit // 2, False)))
        advance = stack.enter_context(progress_bar("Loading", url, sum(map(Selected.size, selected)), progress))

        def receive(wanted: Selected) -> torch.Tensor:
            [tensor] = new([wanted])
            for stored, first, elements in segments:
                if stored == wanted.stored:
                    fill(tensor, wanted.starts, stored.shape, first, elements)
                    if first + len(elements) == shared[stored].stop:
                        synchronize([tensor])
                        return tensor
            raise RuntimeError(f"the ranks load {wanted.name!r} in different orders")

        for each in selected:
            yield (each.name, receive(each)) if each.stored in shared else next(own)
            if advance is not None:
                advance(each.size())
        deque(segments, maxlen=0)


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
        RuntimeError: A shape differs, or with `strict` a name.
        SafetensorsError: A header or the index is invalid.
    """
    with joined(group) as ranks:
        return _load_model(model, url, strict, client_or_default(client), progress, ranks)


def _load_model(
    model: torch.nn.Module, url: str, strict: bool, client: Client, progress: bool, ranks: Ranks | None
) -> tuple[list[str], list[str]]:
    state = model.state_dict(keep_vars=True)
    own = {id(tensor) for tensor in (*model.parameters(), *model.buffers())}
    for name, tensor in state.items():
        if id(tensor) not in own or not is_plain(tensor) or tensor.is_meta:
            raise ValueError(f"{name!r} is not a dense parameter or buffer with storage: use load_file and load_state_dict for this model")
        check_memory(name, tensor)
    headers = _find(client, url, lambda _: True, ranks)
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
            warn(f"the model ties {first!r} to {name!r}, but they differ in {url}, so only the second is loaded: untie them")
    if unsaved := unverified_buffers(model):
        listed = ", ".join(unsaved[:3]) + (", ..." if len(unsaved) > 3 else "")
        warn(f"load_model does not fill the non-persistent buffers {listed}. If the model comes from to_empty(), initialize them")
    if ranks is not None:
        ranks.check("the model's tensors", [repr(name) for name in sorted(loaded)])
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
    found = [header.metadata for header in find_files(client_or_default(client), url)]
    return {key: value for each in found for key, value in each.items() if all(other.get(key, value) == value for other in found)}
