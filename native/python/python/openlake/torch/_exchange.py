"""Reads the bytes that several ranks need once: each rank fetches a share, and a collective gives all shares to all ranks."""

import bisect
import contextlib
import itertools
import math
from collections import deque
from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future

import torch
import torch.distributed as dist

from .. import Client, ObjectInfo
from .._buffers import export_ranges, is_nvidia
from .._threads import Workers, in_parallel, result_of
from ._group import Ranks, digest_of
from ._process import progress_bar
from ._tensors import CPU, allocate, copy_into, span_elements, synchronize
from ._transfer import Read, Stored, begin_reads, read_tensors

# Of one collective, from all ranks together.
ROUND_BYTES = 128 << 20
_ROUNDS_AHEAD = 2
# Of the widest element, so that no share ends within one.
_ALIGNMENT = 16
_NO_ELEMENT = 1 << 62

# A stored tensor, and the first index and the length in each dimension of a part of it.
Block = tuple[Stored, Sequence[int], Sequence[int]]
# A stored tensor, the row-major position of an element, and the elements from there on.
Segment = tuple[Stored, int, torch.Tensor]


def shared_elements(ranks: Ranks, blocks: Iterable[Block]) -> dict[Stored, range]:
    """The tensors of the first rank that cost fewer bytes if they are read once, and the elements that cover the blocks of all ranks."""
    own: dict[Stored, range] = {}
    for stored, starts, lengths in blocks:
        earlier = own.setdefault(stored, range(_NO_ELEMENT, 0))
        if math.prod(lengths) > 0:
            strides = stored.strides()
            first = sum(start * stride for start, stride in zip(starts, strides, strict=True))
            own[stored] = range(min(earlier.start, first), max(earlier.stop, first + span_elements(lengths, strides)))
    candidates = ranks.of_first(lambda: list(own))
    spans = [own.get(stored, range(_NO_ELEMENT, 0)) for stored in candidates]
    bounds = ranks.reduce([bound for span in spans for bound in (-span.start, span.stop)], dist.ReduceOp.MAX)
    totals = ranks.reduce([len(span) for span in spans], dist.ReduceOp.SUM)
    covers = [range(-negated_start, stop) for negated_start, stop in zip(bounds[::2], bounds[1::2], strict=True)]
    return {stored: cover for stored, cover, total in zip(candidates, covers, totals, strict=True) if total > len(cover)}


def exchange(
    client: Client, ranks: Ranks, shared: Mapping[Stored, range], url: str, target: torch.device, round_bytes: int
) -> Generator[Segment, None, None]:
    """Yields all elements in order, each segment valid until the next. Only the fetches run on other threads."""
    spans, device = list(shared.items()), ranks.device_for(target)
    padded = (-(-len(span) * stored.dtype.itemsize // _ALIGNMENT) * _ALIGNMENT for stored, span in spans)
    positions = list(itertools.accumulate(padded, initial=0))
    share_bytes = max(1, -(-min(round_bytes, positions[-1]) // (ranks.size * _ALIGNMENT))) * _ALIGNMENT

    def segments(position: int, buffer: torch.Tensor) -> Iterator[tuple[Stored, int, torch.Tensor]]:
        """Divides a buffer that stands for the concatenated spans from this position on."""
        for index in range(bisect.bisect(positions, position) - 1, bisect.bisect_left(positions, position + len(buffer), hi=len(spans))):
            (stored, span), start = spans[index], max(position, positions[index])
            end = positions[index] + len(span) * stored.dtype.itemsize
            yield stored, span.start + (start - positions[index]) // stored.dtype.itemsize, buffer[start - position : end - position]

    def start_fetch(number: int) -> Future[torch.Tensor]:
        """It follows the collective that last read this share."""
        share = shares[number % len(shares)]
        ranges: dict[str | ObjectInfo, list[tuple[int, torch.Tensor]]] = {}
        for stored, first, part in segments(rounds[number] + ranks.rank * share_bytes, share):
            ranges.setdefault(stored.source, []).append((stored.offset + first * stored.dtype.itemsize, part))
        return workers.submit(fetch, share, {source: export_ranges(parts) for source, parts in ranges.items()})

    def fetch(share: torch.Tensor, ranges: Mapping[str | ObjectInfo, list[tuple[int, object]]]) -> torch.Tensor:
        in_parallel(lambda source: client.get_ranges_into(source, ranges[source]), list(ranges))
        return share

    with torch.inference_mode(False):
        whole = allocate((share_bytes * ranks.size,), torch.uint8, device)
        shares = [allocate((share_bytes,), torch.uint8, whole.device if is_nvidia(whole.device) else CPU) for _ in range(_ROUNDS_AHEAD + 1)]
    rounds, workers = range(0, positions[-1], len(whole)), Workers(_ROUNDS_AHEAD)
    # Several iterators can be open on one group, and the ranks might advance them in different orders.
    load = f"{url} (selection {digest_of(spans):x})"
    try:
        pending = deque(start_fetch(number) for number in range(min(_ROUNDS_AHEAD, len(rounds))))
        for number, position in enumerate(rounds):
            own = result_of(pending.popleft())
            if number + _ROUNDS_AHEAD < len(rounds):
                pending.append(start_fetch(number + _ROUNDS_AHEAD))
            ranks.concatenate(f"round {number} of {load}", own, whole)
            for stored, first, part in segments(position, whole):
                yield stored, first, part.view(stored.dtype)
                if workers.is_inherited:
                    raise RuntimeError("this iterator was started before a fork, which ends its threads")
    finally:
        workers.cancel()


def fill(target: torch.Tensor, starts: Sequence[int], shape: Sequence[int], first: int, elements: torch.Tensor) -> None:
    """`elements` begin at the position `first` of a tensor of this shape. Copies those that are in the target's block."""
    if not shape:
        copy_into(target, elements[0])
        return
    row_elements = math.prod(shape[1:])
    while len(elements) > 0:
        row, column = divmod(first, row_elements)
        rows = 0 if column else len(elements) // row_elements
        count = rows * row_elements or min(row_elements - column, len(elements))
        low, high = max(row, starts[0]), min(row + max(rows, 1), starts[0] + len(target))
        if low < high and rows:
            inner = (slice(start, start + length) for start, length in zip(starts[1:], target.shape[1:], strict=True))
            block = elements[:count].view(rows, *shape[1:])[(slice(low - row, high - row), *inner)]
            copy_into(target[low - starts[0] : high - starts[0]], block)
        elif low < high:
            fill(target[row - starts[0]], starts[1:], shape[1:], column, elements[:count])
        first, elements = first + count, elements[count:]


def read_together(client: Client, ranks: Ranks | None, reads: Sequence[Read], url: str, progress: bool) -> None:
    """As `read_tensors`. Each rank may have other reads."""
    if ranks is None:
        read_tensors(client, reads, url, progress)
        return
    device = next((read.target.device for read in reads), CPU)
    by_stored: dict[Stored, list[Read]] = {}
    for read in (reads := begin_reads(reads)):
        by_stored.setdefault(read.stored, []).append(read)
    shared = shared_elements(ranks, [(read.stored, read.starts, read.target.shape) for read in reads])
    total_bytes = sum(len(span) * stored.dtype.itemsize for stored, span in shared.items())
    with (
        progress_bar("Loading", url, total_bytes, progress and bool(shared)) as advance,
        contextlib.closing(exchange(client, ranks, shared, url, device, ROUND_BYTES)) as segments,
    ):
        for stored, first, elements in segments:
            for read in by_stored.get(stored, ()):
                fill(read.target.detach(), read.starts, stored.shape, first, elements)
            if advance is not None:
                advance(elements.nbytes)
    synchronize(read.target for read in reads)
    own = [read for read in reads if read.stored not in shared]
    read_tensors(client, own, url, progress and bool(own))
