"""Passes a listing from one host of a job to the others, through the key-value store of torchrun or of the default process group.

It is no collective: a process waits only for one that is already listing, and lists by itself if that one fails or falls silent.
A finished listing is never joined, because objects may have been written since.

    NAME/closed        the number of rounds that are over, as a hint
    NAME/R/members     1 for each process that has joined round R, and _CLOSED once it is over. The first member lists
    NAME/R/N           piece N. The last is _END or _FAILED
    NAME/R/left        reaches _CLOSED when all members have left. The last deletes the pieces
"""

import contextlib
import hashlib
import itertools
import os
import time
from collections.abc import Callable, Iterable
from datetime import timedelta
from typing import IO, Any

import torch.distributed as dist

_CLOSED = 1 << 32
_DATA, _END, _FAILED = b"d", b"e", b"f"
_SILENCE_SECONDS = 60.0
_POLL_SECONDS = 0.05
_STORE_TIMEOUT = timedelta(seconds=10)


def store_address() -> tuple[str, int] | None:
    if not dist.is_available():
        return None
    if dist.is_initialized():
        store: Any = getattr(dist.distributed_c10d, "_get_default_store", lambda: None)()
        while hasattr(store, "underlying_store"):
            store = store.underlying_store
        return (store.host, store.port) if isinstance(store, dist.TCPStore) else None  # type: ignore[attr-defined, unused-ignore]
    host, port = os.environ.get("MASTER_ADDR"), os.environ.get("MASTER_PORT", "")
    return (host, int(port)) if host and port.isdecimal() and os.environ.get("TORCHELASTIC_USE_AGENT_STORE") == "True" else None


class _Round:
    """The store raises RuntimeError, as when the process that serves it has ended."""

    def __init__(self, address: tuple[str, int], identity: object) -> None:
        # A connection of its own, because a forked process shares that of the process group with its parent.
        self._store: Any = dist.TCPStore(  # type: ignore[attr-defined, unused-ignore]
            *address, is_master=False, timeout=_STORE_TIMEOUT, wait_for_workers=False
        )
        self._name = f"openlake/{hashlib.sha256(ascii(identity).encode()).hexdigest()[:32]}"
        for number in itertools.count(self._store.add(f"{self._name}/closed", 0)):
            self._round = f"{self._name}/{number}"
            if (members := self._store.add(f"{self._round}/members", 1)) < _CLOSED:
                self.is_first: bool = members == 1
                return

    def _close(self) -> int:
        """Returns the number of members."""
        members: int = self._store.add(f"{self._round}/members", _CLOSED)
        if members < 2 * _CLOSED:
            self._store.add(f"{self._name}/closed", 1)
        return members % _CLOSED

    def _leave(self, count: int) -> None:
        if self._store.add(f"{self._round}/left", count) == _CLOSED:
            for number in itertools.count():
                if not self._store.delete_key(f"{self._round}/{number}"):
                    break

    def lead(self, pieces: Callable[[], Iterable[bytes]], file: IO[bytes]) -> None:
        sent, last, is_usable = 0, _FAILED, True
        try:
            for piece in pieces():
                file.write(piece)
                try:
                    if is_usable:
                        self._store.set(f"{self._round}/{sent}", _DATA + piece)
                        sent += 1
                except RuntimeError:
                    is_usable = False
            last = _END if is_usable else _FAILED
        finally:
            with contextlib.suppress(RuntimeError):
                members = self._close()
                self._store.set(f"{self._round}/{sent}", last)
                self._leave(_CLOSED - (members - 1))

    def _piece(self, number: int) -> bytes:
        key, deadline = f"{self._round}/{number}", time.monotonic() + _SILENCE_SECONDS
        while not self._store.check([key]):
            if time.monotonic() > deadline:
                self._close()
                return _FAILED
            time.sleep(_POLL_SECONDS)
        return bytes(self._store.get(key))

    def follow(self, file: IO[bytes]) -> bool:
        """Returns whether the file is complete."""
        try:
            numbers = itertools.count()
            while (piece := self._piece(next(numbers)))[:1] == _DATA:
                file.write(piece[1:])
            return piece == _END
        except RuntimeError:
            return False
        finally:
            with contextlib.suppress(RuntimeError):
                self._leave(1)


def write_once(identity: object, pieces: Callable[[], Iterable[bytes]], file: IO[bytes]) -> None:
    """Writes the pieces of this process to the file, or those of a process of the job that has passed an equal identity."""
    joined = None
    if (address := store_address()) is not None:
        with contextlib.suppress(RuntimeError):
            joined = _Round(address, identity)
    if joined is not None and joined.is_first:
        joined.lead(pieces, file)
    elif joined is None or not joined.follow(file):
        file.seek(0)
        file.truncate()
        file.writelines(pieces())
