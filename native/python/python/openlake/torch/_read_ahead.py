"""Reads tensors ahead of a caller that takes them one by one."""

import math
from collections import deque
from collections.abc import Callable, Generator, Sequence
from typing import NamedTuple

import torch

from .. import Client
from ._process import progress_bar
from ._tensors import batches, uses_cuda
from ._transfer import Read, ReadQueue, Stored

READ_AHEAD_BYTES = 512 << 20
# The read-ahead is divided into this many reads.
_GROUPS = 4


class Selected(NamedTuple):
    """The block of a stored tensor that begins at the indices `starts`."""

    name: str
    stored: Stored
    starts: Sequence[int]
    lengths: Sequence[int]

    @staticmethod
    def whole(name: str, stored: Stored) -> "Selected":
        return Selected(name, stored, (0,) * len(stored.shape), stored.shape)

    def size(self) -> int:
        return math.prod(self.lengths) * self.stored.dtype.itemsize


# Allocates a tensor for each block, on the caller's thread and stream.
Allocator = Callable[[Sequence[Selected]], list[torch.Tensor]]
Tensors = Generator[tuple[str, torch.Tensor], None, None]


def read_ahead(client: Client, selected: Sequence[Selected], new: Allocator, url: str, limit: int, progress: bool) -> Tensors:
    """The tensors that it holds have at most `limit` bytes, unless that is a single one."""
    groups = deque((sum(map(Selected.size, group)), group) for group in batches(selected, Selected.size, limit // _GROUPS))
    # The size of each group, the count that finishes it, and its tensors.
    pending = deque[tuple[int, int, deque[tuple[str, torch.Tensor]]]]()

    def start(size: int, group: list[Selected]) -> None:
        pairs = list(zip(group, new(group), strict=True))
        count = queue.add(Read(each.stored, each.starts, tensor) for each, tensor in pairs)
        pending.append((size, count, deque((each.name, tensor) for each, tensor in pairs)))

    # New host memory is slow to touch, and more reads at once would only raise its peak.
    threads = _GROUPS if uses_cuda() else _GROUPS // 2
    with ReadQueue(client, None, threads) as queue, progress_bar("Loading", url, sum(size for size, _ in groups), progress) as advance:
        while groups or pending:
            while groups and (not pending or sum(size for size, _, _ in pending) + groups[0][0] <= limit):
                start(*groups.popleft())
            size, count, tensors = pending.popleft()
            queue.finish(count)
            if advance is not None:
                advance(size)
            while tensors:
                yield tensors.popleft()
                if queue.workers.is_inherited:
                    raise RuntimeError("this iterator was started before a fork, which ends its threads")
