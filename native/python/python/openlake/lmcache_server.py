"""A `native_plugin` L2 adapter for the server of LMCache 0.5.7 (docs/operating/cache-lmcache.md). It imports nothing of LMCache."""

import contextlib
import itertools
import logging
import os
from collections import deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from ._kv.blocks import BlockStore, ProcessBound

__all__ = ["OpenLakePlugin"]

_log = logging.getLogger("openlake")

# Of each kind. The chunks of a batch are transferred in parallel too.
_PARALLEL_BATCHES = 8


class OpenLakePlugin(ProcessBound):
    """Runs batches in the background, and signals their completion through an eventfd. The options are those of BlockStore."""

    def __init__(self, **options: Any) -> None:
        self._bind_to_process()
        self._blocks = BlockStore(**options)
        self._pools = {kind: ThreadPoolExecutor(_PARALLEL_BATCHES, f"openlake-{kind}") for kind in ("lookup", "load", "store", "delete")}
        self._event = os.eventfd(0, os.EFD_NONBLOCK | os.EFD_CLOEXEC)
        self._ids = itertools.count()
        self._completions: deque[tuple[int, bool, str, list[bool]]] = deque()

    def event_fd(self) -> int:
        return self._event

    def submit_batch_exists(self, keys: list[str]) -> int:
        return self._submit("lookup", keys, lambda: self._blocks.exists(keys))

    def submit_batch_get(self, keys: list[str], views: list[memoryview]) -> int:
        return self._submit("load", keys, lambda: self._blocks.load(keys, [[view] for view in views]))

    def submit_batch_set(self, keys: list[str], views: list[memoryview]) -> int:
        return self._submit("store", keys, lambda: self._blocks.store(keys, [[view] for view in views]))

    def submit_batch_delete(self, keys: list[str]) -> int:
        return self._submit("delete", keys, lambda: self._blocks.delete(keys))

    def drain_completions(self) -> list[tuple[int, bool, str, list[bool]]]:
        """The ID of each completed batch, whether it succeeded, an error message, and a flag for each key."""
        self._check_process()
        # Reset first, so that a batch which completes meanwhile signals again.
        with contextlib.suppress(BlockingIOError):
            os.eventfd_read(self._event)
        return [self._completions.popleft() for _ in range(len(self._completions))]

    def close(self) -> None:
        for pool in self._pools.values():
            pool.shutdown()
        self._blocks.close()
        if self._event >= 0:
            os.close(self._event)
            self._event = -1

    def _submit(self, kind: str, keys: list[str], run: Callable[[], list[bool]]) -> int:
        self._check_process()
        batch_id = next(self._ids)

        def complete() -> None:
            try:
                flags, message = run(), ""
            except Exception as error:
                # Without a completion, LMCache would hold the batch's memory and its request forever.
                _log.exception("a %s of %d chunks failed", kind, len(keys))
                flags, message = [False] * len(keys), repr(error)
            # LMCache ignores the flags of a store, and those of a lookup that did not succeed.
            self._completions.append((batch_id, not message and (kind != "store" or all(flags)), message, flags))
            os.eventfd_write(self._event, 1)

        self._pools[kind].submit(complete)
        return batch_id
