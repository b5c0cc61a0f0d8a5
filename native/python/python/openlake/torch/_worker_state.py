"""What a training process can change after the workers of its DataLoader have started: the epoch and the rank."""

import os
import weakref

import torch
import torch.utils.data

from ._process import known_ranks

_EPOCH, _HAS_EPOCH, _IS_PENDING, _USED_EPOCH, _USED_BY, _RANK, _WORLD_SIZE = range(7)
# The values of _HAS_EPOCH and of _USED_BY, besides 0.
_COUNTED, _CHOSEN = 1, 2
_USER, _FRAMEWORK = 1, 2


def _shared_copy(values: torch.Tensor) -> torch.Tensor:
    # An inference tensor could not be changed later.
    with torch.inference_mode(False):
        copy = values.clone()
    copy.share_memory_()  # type: ignore[no-untyped-call, unused-ignore]
    return copy


class WorkerState:
    """Shared memory between one process and its workers. Any other process that inherits it, such as a rank, makes its own copy."""

    def __init__(self) -> None:
        self._values, self._owner = _shared_copy(torch.zeros(7, dtype=torch.int64, device="cpu")), os.getpid()
        self._publisher: int | None = None
        _STATES.add(self)

    def __getstate__(self) -> dict[str, object]:
        self.publish_ranks()
        return self.__dict__

    def __setstate__(self, state: dict[str, object]) -> None:
        self.__dict__.update(state)
        # Only multiprocessing passes the memory itself. Any other pickle may be loaded by another job.
        if not self._values.is_shared():  # type: ignore[no-untyped-call, unused-ignore]
            self._values, self._owner = _shared_copy(self._values), os.getpid()
            self._values[_USED_BY:] = 0
        _STATES.add(self)

    def publish_ranks(self) -> None:
        if torch.utils.data.get_worker_info() is not None:
            return
        if self._owner != os.getpid():
            self._values, self._owner = _shared_copy(self._values), os.getpid()
        # A helper process without a process group keeps the rank of its parent. A process that has left its group does not.
        if (ranks := known_ranks()) or self._publisher == os.getpid():
            self._values[_RANK], self._values[_WORLD_SIZE] = ranks or (0, 0)
            self._publisher = os.getpid()

    def ranks(self) -> tuple[int, int] | None:
        """A spawned worker has no process group, and a persistent one may be older than it."""
        self.publish_ranks()
        rank, world_size = self._values[_RANK:].tolist()
        return (rank, world_size) if world_size else known_ranks()

    def set_epoch(self, epoch: int, is_explicit: bool, is_counted: bool) -> None:
        """Until an iteration has used it, the epoch of the user takes precedence over that of a framework."""
        self.publish_ranks()
        if is_explicit or not self._values[_IS_PENDING]:
            origin = max(_COUNTED if is_counted else _CHOSEN, int(self._values[_HAS_EPOCH]))
            self._values[_EPOCH], self._values[_HAS_EPOCH], self._values[_IS_PENDING] = epoch, origin, is_explicit

    def knows_epoch(self) -> bool:
        """A loader counts from 0 in each process. That is the epoch only if someone has set it, or if the training began here."""
        return bool(self._values[_HAS_EPOCH] == _CHOSEN or self._values[_USED_BY] == _FRAMEWORK)

    def epoch(self) -> int | None:
        return int(self._values[_EPOCH]) if self._values[_HAS_EPOCH] else None

    def use_epoch(self, epoch: int, in_framework: bool) -> bool:
        """Returns whether the previous iteration had the same epoch unasked. A look at the samples before a framework starts is none."""
        self.publish_ranks()
        user = _FRAMEWORK if in_framework else _USER
        is_repeated = self._values[_IS_PENDING:_RANK].tolist() == [0, epoch, user]
        self._values[_IS_PENDING], self._values[_USED_EPOCH], self._values[_USED_BY] = 0, epoch, user
        return is_repeated


_STATES: weakref.WeakSet[WorkerState] = weakref.WeakSet()


def _before_fork() -> None:
    for state in list(_STATES):
        state.publish_ranks()


os.register_at_fork(before=_before_fork)
