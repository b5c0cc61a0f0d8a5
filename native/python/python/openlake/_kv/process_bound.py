"""A forked child has none of its parent's threads, so work that it queued for them would wait forever."""

import os
from typing import NoReturn


class ProcessBound:
    """An adapter that shares memory, descriptors and threads with its engine, and so refuses to leave the process that created it."""

    def _bind_to_process(self) -> None:
        self._pid = os.getpid()

    def __reduce__(self) -> NoReturn:
        raise TypeError(f"cannot pickle {type(self).__name__}: create one in each process")

    def _check_process(self) -> None:
        if self._pid != os.getpid():
            raise RuntimeError(f"{type(self).__name__} does not work after a fork: create one in each process")
