"""Collectives of a process group in which a failure of one rank raises on all.

Each collective follows a check, and nothing that can fail lies between the two. A rank that fails therefore knows what the others call
next, and reports its failure in that check.
"""

import contextlib
import hashlib
import itertools
import os
from collections.abc import Callable, Iterator, Sequence
from typing import Any, TypeVar

import torch
import torch.distributed as dist

from .._errors import failed
from ._header import SafetensorsError
from ._tensors import CPU

T = TypeVar("T")


# Without the permission to list, S3 reports a missing key as denied.
_CODES_OF_CHANGES = ("NoSuchKey", "NoSuchVersion", "PreconditionFailed", "AccessDenied", "ModelChanged")
_VERDICT = "_is_shared_change"


def may_be_change(error: BaseException | None) -> bool:
    """Whether a save that overlaps a load can cause this error. Libraries raise their own errors from ours."""
    if error is None:
        return False
    return isinstance(error, SafetensorsError) or getattr(error, "code", None) in _CODES_OF_CHANGES or may_be_change(error.__cause__)


def is_shared_change(error: BaseException) -> bool:
    """Whether `may_be_change` holds for each rank that has failed. All ranks get the same answer, so they can start again together."""
    return bool(vars(error).get(_VERDICT))


def digest_of(value: object) -> int:
    """It fits a tensor of int64, also when negated."""
    return int.from_bytes(hashlib.sha256(ascii(value).encode()).digest()[:7], "little")


class Ranks:
    """All ranks of the group must call the same methods in the same order, on the thread that runs their other collectives."""

    def __init__(self, group: "dist.ProcessGroup") -> None:
        if not isinstance(group, dist.ProcessGroup):
            raise TypeError(f"group is {group!r}: expected a process group that has this rank, such as torch.distributed.group.WORLD")
        self._group, self.rank, self.size = group, dist.get_rank(group), dist.get_world_size(group)
        self._backends = dict(pair.split(":") for pair in dist.get_backend_config(group).split(","))
        self._pid, self._is_over = os.getpid(), False

    def device_for(self, target: torch.device) -> torch.device:
        """Where the group exchanges bytes for this device. gloo would only copy those of a GPU to the host."""
        if self._backends.get(target.type, "gloo") != "gloo":
            return target
        return CPU if "cpu" in self._backends else torch.device(next(iter(self._backends)))

    @contextlib.contextmanager
    def _collective(self) -> Iterator[None]:
        """After a collective has failed, the group is in an unknown state."""
        self._is_over = True
        # The threads of gloo cannot write inference tensors.
        with torch.inference_mode(False):
            yield
        self._is_over = False

    def _gather(self, value: object) -> list[Any]:
        values: list[Any] = [None] * self.size
        dist.all_gather_object(values, value, self._group)
        return values

    def check(self, what: str, values: Sequence[str] = (), problem: str | None = None, is_change: bool = False) -> None:
        """Raises if another rank has failed, or has other values."""
        described = [what, *values]
        digest = digest_of(described)
        with self._collective():
            flags = torch.tensor([int(problem is not None), digest, -digest], device=self.device_for(CPU))
            dist.all_reduce(flags, dist.ReduceOp.MAX, self._group)
            has_failed, highest, negated_lowest = flags.tolist()
            if not has_failed and highest == -negated_lowest:
                return
            problems, digests, are_changes = zip(*self._gather((problem, digest, problem is None or is_change)), strict=True)
            if has_failed:
                rank = next(rank for rank, each in enumerate(problems) if each is not None)
                error = failed(f"rank {rank} of the group {problems[rank]}", "RankFailed")
                vars(error)[_VERDICT] = all(are_changes)
                raise error
            rank = next(rank for rank, each in enumerate(digests) if each != digests[0])
            found = self._gather(described if self.rank in (0, rank) else None)
            pairs = itertools.zip_longest(found[0], found[rank], fillvalue="nothing")
            first, other = next(pair for pair in pairs if pair[0] != pair[1])
            raise ValueError(f"the ranks differ in {what}: rank {rank} of the group has {other}, expected {first} as on rank 0")

    def report(self, problem: str, error: BaseException) -> None:
        if not self._is_over and self._pid == os.getpid() and dist.is_initialized():
            try:
                self.check("a failure", problem=problem, is_change=may_be_change(error))
            except Exception as shared:
                # The caller raises its own error.
                vars(error)[_VERDICT] = is_shared_change(shared)

    def of_first(self, function: Callable[[], T]) -> T:
        """Calls it on the first rank. An error about the objects is raised on all, so that their callers handle it alike."""
        outcome: list[Any] = [None, None]
        if self.rank == 0:
            try:
                outcome[0] = function()
            except (OSError, ValueError) as error:
                outcome[1] = error
        self.check("a broadcast")
        with self._collective():
            dist.broadcast_object_list(outcome, dist.get_global_rank(self._group, 0), self._group)
        if outcome[1] is not None:
            raise outcome[1]
        result: T = outcome[0]
        return result

    def reduce(self, values: Sequence[int], operation: Any) -> list[int]:
        with torch.inference_mode(False):
            tensor = torch.tensor(values, dtype=torch.int64, device=self.device_for(CPU))
        self.check("a reduction", [f"{len(values)} values"])
        with self._collective():
            dist.all_reduce(tensor, operation, self._group)
        return tensor.tolist()

    def agree(self, value: object) -> bool:
        """Whether all ranks have this value."""
        highest, negated_lowest = self.reduce([digest := digest_of(value), -digest], dist.ReduceOp.MAX)
        return highest == -negated_lowest

    def concatenate(self, what: str, own: torch.Tensor, whole: torch.Tensor) -> None:
        """Fills `whole`, which must be no inference tensor, with the bytes of all ranks. `what` tells it from those of other loads."""
        own = own.to(whole.device)
        self.check("an exchange", [what, f"{len(own)} bytes", f"the device {whole.device.type}"])
        with self._collective():
            dist.all_gather(list(whole.chunk(self.size)), own, self._group)


@contextlib.contextmanager
def joined(group: "dist.ProcessGroup | None") -> Iterator[Ranks | None]:
    """The block ends on all ranks of the group without an exception, or on all with one."""
    if group is None:
        yield None
        return
    ranks = Ranks(group)
    try:
        yield ranks
    except GeneratorExit as error:
        ranks.report("has stopped iterating", error)
        raise
    except Exception as error:
        ranks.report(f"failed with {type(error).__name__}: {error}", error)
        raise
    ranks.check("the end of the load")
