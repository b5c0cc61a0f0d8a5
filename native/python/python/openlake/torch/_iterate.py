"""Yields the tensors of safetensors files one by one."""

import contextlib
import functools
from collections import deque
from collections.abc import Callable, Generator, Sequence
from typing import NamedTuple

import torch
import torch.distributed as dist

from .. import Client
from .._buffers import is_nvidia
from .._errors import model_changed
from .._threads import in_parallel
from ._exchange import ROUND_BYTES, exchange, fill, shared_elements
from ._group import is_shared_change, joined, may_be_change
from ._header import Header, SafetensorsError
from ._process import client_or_default, progress_bar, staggered
from ._read_ahead import READ_AHEAD_BYTES, Allocator, Selected, Tensors, read_ahead
from ._reloading import MAX_ATTEMPTS, Attempt, gave_up, reloading
from ._selection import Names, Slices, reusable, select
from ._shards import find_files
from ._tensors import (
    CPU,
    allocate_unpooled,
    free_bytes,
    synchronize,
    uses_cuda,
)

# An engine needs GPU memory of its own while it loads, as to quantize or repack a weight.
_ENGINE_RESERVE_BYTES = 1 << 30
_MIN_ROUND_BYTES = 1 << 20


def iter_tensors(
    url: str,
    device: str | int | torch.device = "cpu",
    *,
    names: Names = None,
    slices: Slices = None,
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
        ModelChangedError: A save has replaced the model after the first tensor. The iterator raises it.
    """
    wanted, target = reusable(names), _indexed(device)

    def start(_: Attempt) -> _Started:
        with joined(group) as ranks:
            _check_read_ahead(read_ahead_bytes)
            source = client_or_default(client)
            selected = select(source, url, wanted, slices, ranks)
        selected.sort(key=lambda each: (each.stored.url(), each.stored.offset))
        new = functools.partial(_allocate_on, target)
        return _Started(source, selected, _start_stream(source, selected, target, new, url, read_ahead_bytes, progress, group))

    return _watching(client, [url], group, start)


def _indexed(device: str | int | torch.device) -> torch.device:
    """Another device may be current when the iterator is advanced."""
    named = torch.device(device)
    return torch.device("cuda", torch.cuda.current_device()) if named.type == "cuda" and named.index is None else named


class _Started(NamedTuple):
    client: Client
    selected: list[Selected]
    tensors: Tensors


def _watching(
    client: Client | None, urls: Sequence[str], group: "dist.ProcessGroup | None", start: Callable[[Attempt], _Started]
) -> Tensors:
    """It can start again only until the caller has got a tensor."""

    def stream(started: _Started) -> Tensors:
        has_yielded = False
        for number in range(MAX_ATTEMPTS):
            started = reloading(client, urls[0], group, start) if number else started
            try:
                with contextlib.closing(started.tensors):
                    if not number:
                        yield "", torch.empty(0, device=CPU)
                    # No variable may keep a tensor that the caller has dropped.
                    for _ in started.selected:
                        yield next(started.tensors)
                        has_yielded = True
                    deque(started.tensors, maxlen=0)
                return
            except OSError as error:
                if not ((may_be_change(error) or is_shared_change(error)) and _is_replaced(started, urls)):
                    raise
                if has_yielded or group is not None:
                    raise model_changed(urls[0], has_yielded, "and its remaining tensors are gone") from error
        raise gave_up(urls[0], False)

    tensors = stream(reloading(client, urls[0], group, start))
    # A generator that has not started would not close the one within it.
    next(tensors)
    return tensors


def _is_replaced(started: _Started, urls: Sequence[str]) -> bool:
    try:
        current = {header.source for url in urls for header in find_files(started.client, url)}
    except (FileNotFoundError, SafetensorsError):
        return True
    except OSError:
        return False
    return not current.issuperset(each.stored.source for each in started.selected)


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

    def start(_: Attempt) -> _Started:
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
        new = _allocator_for_engine(_indexed("cuda") if uses_cuda() else CPU)
        return _Started(client, selected, _start_stream(client, selected, CPU, new, urls[0], read_ahead_bytes, progress, group))

    return _watching(client, urls, group, start)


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
