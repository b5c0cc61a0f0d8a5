"""Blocks of a KV cache in a bucket: the part that the adapters for inference engines share."""

from __future__ import annotations

import logging
import os
import threading
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, NoReturn, TypeVar

from .._buffers import Buffer, export_all
from .._client import Client
from .._errors import OpenLakeError

_log = logging.getLogger("openlake")
_Result = TypeVar("_Result")

# The attempts of a read time out after 1, 2 and 4 s. Recomputing a block is better than waiting longer.
_CLIENT_DEFAULTS = {"timeout_seconds": 6, "max_attempts": 3, "wait_for_rate_limits": False}
_OUTAGE_CODES = ("ConnectionFailed", "Timeout")
_PROBE_INTERVAL_SECONDS = 1
_WARNING_INTERVAL_SECONDS = 600
_MAX_THREADS = 1024
_MAX_REMEMBERED_KEYS = 65536


def _size(buffer: Buffer) -> int:
    return int(buffer.nbytes if hasattr(buffer, "nbytes") else memoryview(buffer).nbytes)


def _checked(keys: Sequence[str]) -> Sequence[str]:
    if isinstance(keys, str):
        raise ValueError(f"keys is the string {keys!r}, expected a list of strings")
    for key in keys:
        if not (isinstance(key, str) and key):
            raise ValueError(f"a key is {key!r}, expected a string that is not empty")
    return keys


def _remember(known: set[str], keys: Iterable[str]) -> None:
    if len(known) >= _MAX_REMEMBERED_KEYS:
        known.clear()
    known.update(keys)


def leading_hits(flags: Sequence[bool]) -> int:
    """The number of hits before the first miss. A block is useless without those before it."""
    return next((index for index, is_hit in enumerate(flags) if not is_hit), len(flags))


class ProcessBound:
    """An adapter that shares memory, descriptors and threads with its engine, and so refuses to leave the process that created it.

    A forked child has none of its parent's threads, so work that it queued for them would wait forever.
    """

    def _bind_to_process(self) -> None:
        self._pid = os.getpid()

    def __reduce__(self) -> NoReturn:
        raise TypeError(f"cannot pickle {type(self).__name__}: create one in each process")

    def _check_process(self) -> None:
        if self._pid != os.getpid():
            raise RuntimeError(f"{type(self).__name__} does not work after a fork: create one in each process")


class _ProcessState:
    """What a forked child cannot use: it has none of its parent's threads, and may have inherited their locks in any state."""

    def __init__(self, threads: int) -> None:
        self.pid = os.getpid()
        # Separate pools, because a request waits for its loads, and nothing waits for a store.
        self.readers = ThreadPoolExecutor(threads, "openlake-read")
        self.writers = ThreadPoolExecutor(threads, "openlake-write")
        # Held during an outage, by the thread that waits for its end.
        self.outage = threading.Lock()
        self.closed = threading.Event()
        self.errors: Counter[str] = Counter()
        self.errors_lock = threading.Lock()


class BlockStore:
    """Blocks below `url`, each an object whose key determines its content. Threads may share it, forked children may use it, and it
    can be pickled.

    A block is a list of buffers, stored back to back. Batches return a flag for each key, and a failed request or a declined write is
    False, not an exception. The constructor raises if the bucket cannot be used.

    Args:
        url: `s3://BUCKET` or `s3://BUCKET/PREFIX`.
        threads: The number of simultaneous loads, and that of simultaneous stores.
        **client_options: Arguments of `Client`.
    """

    def __init__(self, url: str, *, threads: int = 16, **client_options: Any) -> None:
        if not (isinstance(url, str) and url.startswith("s3://") and url[5:6] not in ("", "/")):
            raise ValueError(f"url is {url!r}, expected s3://BUCKET or s3://BUCKET/PREFIX")
        if not (isinstance(threads, int) and 1 <= threads <= _MAX_THREADS):
            raise ValueError(f"threads is {threads!r}, expected an integer from 1 to {_MAX_THREADS}")
        self._prefix = url.rstrip("/") + "/"
        options: dict[str, Any] = {**_CLIENT_DEFAULTS, **client_options}
        self._client_options = options
        self.client = Client(**options)
        self._probe()
        self._threads = threads
        self._is_closed = False
        self._last_state: _ProcessState | None = _ProcessState(threads)
        self._missed: set[str] = set()
        self._mismatched: set[str] = set()
        self._warned_at: dict[tuple[type[Exception], object], float] = {}

    def _state(self) -> _ProcessState:
        state = self._last_state
        if state is None or state.pid != os.getpid():
            state = self._last_state = _ProcessState(self._threads)
        return state

    def __getstate__(self) -> dict[str, object]:
        return {**self.__dict__, "_last_state": None, "_missed": set(), "_mismatched": set(self._mismatched), "_warned_at": {}}

    def __enter__(self) -> BlockStore:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def close(self) -> None:
        """Waits for the transfers in flight. Later batches miss."""
        self._is_closed = True
        state = self._state()
        state.closed.set()
        state.readers.shutdown()
        state.writers.shutdown()
        self.client.close()

    def exists(self, keys: Sequence[str]) -> list[bool]:
        """Looks up all keys at once.

        Args:
            keys: The names of the blocks below `url`.
        """
        return [bool(presence) for presence in self._look_up(keys)]

    def load(self, keys: Sequence[str], blocks: Sequence[Sequence[Buffer]]) -> list[bool]:
        """Fills the blocks in parallel. An object of another size is a miss. After a miss, the content of a block is undefined.

        Args:
            keys: The names of the blocks below `url`.
            blocks: For each key, the buffers to fill.
        """
        return self._parallel(self._state().readers, self._load, self._exported(zip(_checked(keys), blocks, strict=True)))

    def store(self, keys: Sequence[str], blocks: Sequence[Sequence[Buffer]], *, missing: Collection[str] = ()) -> list[bool]:
        """Uploads in parallel those blocks that the bucket lacks. Engines that share a prompt would otherwise each write it.

        Args:
            keys: The names of the blocks below `url`.
            blocks: For each key, the buffers to store.
            missing: Keys that a lookup in another process has just missed, which are uploaded without a second one.
        """
        pairs = list(zip(_checked(keys), blocks, strict=True))
        # The bucket counts each lookup, so repeating the engine's would double the misses in its hit ratio.
        unknown = [key for key in keys if key not in self._missed and key not in missing]
        found = {key for key, is_hit in zip(unknown, self.exists(unknown), strict=True) if is_hit}
        stored = iter(self._parallel(self._state().writers, self._store, self._exported(pair for pair in pairs if pair[0] not in found)))
        return [key in found or next(stored) for key in keys]

    def delete(self, keys: Sequence[str]) -> list[bool]:
        """Deletes in parallel. A missing key counts as deleted.

        Args:
            keys: The names of the blocks below `url`.
        """
        return self._parallel(self._state().writers, self._delete, ((key,) for key in _checked(keys)))

    def keys(self, prefix: str = "") -> list[str]:
        """Lists the keys that start with `prefix`. Unlike a batch, this raises the exceptions of Client.

        Args:
            prefix: Relative to `url`.
        """
        return self._patiently(lambda client: [info.url[len(self._prefix) :] for info in client.list(self._prefix + prefix)])

    def is_available(self) -> bool:
        """False while the bucket is unreachable, and after `close`. All blocks then miss at once."""
        return not (self._is_closed or self._state().outage.locked())

    def errors(self) -> dict[str, int]:
        """The failed requests of this process by error code, other than those for a missing block."""
        state = self._state()
        with state.errors_lock:
            return dict(state.errors)

    def _look_up(self, keys: Sequence[str]) -> list[bool | None]:
        """As `exists`, but None for a key whose drive is unreachable."""
        urls = [self._prefix + key for key in _checked(keys)]
        if not self.is_available():
            return [False] * len(keys)
        try:
            found = self.client._look_up(urls)
        except Exception as error:
            self._report(error)
            return [False] * len(keys)
        self._missed.difference_update(keys)
        _remember(self._missed, [key for key, is_hit in zip(keys, found, strict=True) if not is_hit])
        return [is_hit and key not in self._mismatched for key, is_hit in zip(keys, found, strict=True)]

    def _patiently(self, operation: Callable[[Client], _Result]) -> _Result:
        """For an operation that has no miss as its result, and so must wait for a rate limit."""
        try:
            return operation(self.client)
        except OpenLakeError as error:
            if error.code != "SlowDown":
                raise
        options: dict[str, Any] = {**self._client_options, "wait_for_rate_limits": True}
        with Client(**options) as client:
            return operation(client)

    def _load(self, key: str, block: Sequence[Buffer]) -> bool:
        ranges, size = [], 0
        for buffer in block:
            ranges.append((size, buffer))
            size += _size(buffer)
        url = self._prefix + key
        try:
            info = self.client.get_ranges_into(url, ranges) or self.client.stat(url)
        except ValueError:
            # Either the object is too short, or a buffer is invalid.
            info = self.client.stat(url)
            if info.size == size:
                raise
        if info.size != size:
            # Otherwise each lookup would find the object, each load would miss, and no store would replace it.
            _remember(self._mismatched, [key])
            raise ValueError(f"{url} has {info.size} bytes, expected {size}")
        return True

    def _store(self, key: str, block: Sequence[Buffer]) -> bool:
        self.client.put_from(self._prefix + key, block)
        self._missed.discard(key)
        self._mismatched.discard(key)
        return True

    def _delete(self, key: str) -> bool:
        self.client.delete(self._prefix + key)
        return True

    def _exported(self, pairs: Iterable[tuple[str, Sequence[Buffer]]]) -> Iterator[tuple[object, ...] | None]:
        """On the caller's thread, whose streams the transfers must follow. None for a block with an invalid buffer."""
        for key, block in list(pairs):
            try:
                yield key, export_all(block)
            except Exception as error:
                self._report(error)
                yield None

    def _parallel(self, pool: ThreadPoolExecutor, operation: Callable[..., bool], calls: Iterable[tuple[object, ...] | None]) -> list[bool]:
        def attempt(arguments: tuple[object, ...]) -> bool:
            try:
                return self.is_available() and operation(*arguments)
            except Exception as error:
                self._report(error)
                return False

        futures: list[Future[bool] | None] = []
        for arguments in list(calls):
            try:
                futures.append(None if arguments is None else pool.submit(attempt, arguments))
            except RuntimeError:
                # The store is closed, or the interpreter is exiting.
                futures.append(None)
        return [future is not None and future.result() for future in futures]

    def _report(self, error: Exception) -> None:
        if (code := getattr(error, "code", None)) == "NoSuchKey":
            return
        state = self._state()
        with state.errors_lock:
            state.errors[code or type(error).__name__] += 1
        if code in _OUTAGE_CODES:
            if state.outage.acquire(blocking=False):
                _log.warning("%s is unreachable, so all blocks miss until it responds: %s", self._prefix, error)
                threading.Thread(target=self._wait_for_recovery, name="openlake-probe", daemon=True).start()
            return
        # One cause usually fails thousands of blocks.
        kind, now = (type(error), code), time.monotonic()
        is_due = kind not in self._warned_at or now - self._warned_at[kind] >= _WARNING_INTERVAL_SECONDS
        if is_due:
            self._warned_at[kind] = now
        _log.log(logging.WARNING if is_due else logging.DEBUG, "a request for %s failed: %s", self._prefix, error)

    def _probe(self) -> None:
        # Neither a GET nor a lookup, which the bucket would count as a miss.
        def probe(client: Client) -> None:
            if client.is_cache(self._prefix) is None:
                # A policy may allow listings only below the prefix.
                next(client.list(self._prefix + "probe"), None)

        try:
            self._patiently(probe)
        except PermissionError as error:
            if getattr(error, "code", None) == "AccessDenied":
                error.strerror = f"{error.strerror}: expected s3:GetObject and s3:ListBucket for {self._prefix}"
            raise

    def _wait_for_recovery(self) -> None:
        state = self._state()
        while not state.closed.wait(_PROBE_INTERVAL_SECONDS):
            try:
                self._probe()
            except Exception as error:
                # The cause may have changed, as when the credentials expire during the outage.
                self._report(error)
            else:
                _log.warning("%s responds again", self._prefix)
                break
        state.outage.release()
