"""Blocks of a KV cache in a bucket: the part that the adapters for inference engines share."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from ._buffers import Buffer
from ._client import Client

_log = logging.getLogger("openlake")

# The attempts of a read time out after 1, 2 and 4 s. Recomputing a block is better than waiting longer.
_CLIENT_DEFAULTS = {"timeout_seconds": 6, "max_attempts": 3}
_OUTAGE_CODES = ("ConnectionFailed", "Timeout")
_PROBE_INTERVAL_SECONDS = 1
_WARNING_INTERVAL_SECONDS = 600
_MAX_THREADS = 1024
_MAX_MISMATCHED_KEYS = 4096


def _size(buffer: Buffer) -> int:
    return int(buffer.nbytes if hasattr(buffer, "nbytes") else memoryview(buffer).nbytes)


def _is_miss(error: Exception) -> bool:
    return isinstance(error, FileNotFoundError) and "(NoSuchBucket)" not in str(error)


def leading_hits(flags: Sequence[bool]) -> int:
    """The number of hits before the first miss. A block is useless without those before it."""
    return next((index for index, is_hit in enumerate(flags) if not is_hit), len(flags))


class BlockStore:
    """Blocks below `url`, each an object whose key determines its content. Threads may share it, but a forked child may not.

    A block is a list of buffers, stored back to back. Batches return a flag for each key, and a failed request is a miss, not an exception.
    The constructor raises if the bucket cannot be used. `client_options` are arguments of Client.
    """

    def __init__(self, url: str, *, threads: int = 16, **client_options: Any) -> None:
        if not (isinstance(url, str) and url.startswith("s3://") and url[5:6] not in ("", "/")):
            raise ValueError(f"url is {url!r}, expected s3://BUCKET or s3://BUCKET/PREFIX")
        if not (isinstance(threads, int) and 1 <= threads <= _MAX_THREADS):
            raise ValueError(f"threads is {threads!r}, expected an integer from 1 to {_MAX_THREADS}")
        self._prefix = url.rstrip("/") + "/"
        options: dict[str, Any] = {**_CLIENT_DEFAULTS, **client_options}
        self.client = Client(**options)
        self._probe()
        # Separate pools, because a request waits for its loads, and nothing waits for a store.
        self._readers = ThreadPoolExecutor(threads, "openlake-read")
        self._writers = ThreadPoolExecutor(threads, "openlake-write")
        self._mismatched: set[str] = set()
        # Held during an outage, by the thread that waits for its end.
        self._outage = threading.Lock()
        self._closed = threading.Event()
        self._warned_at: dict[tuple[type[Exception], object], float] = {}

    def __enter__(self) -> BlockStore:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def close(self) -> None:
        """Waits for the transfers in flight. Later batches miss."""
        self._closed.set()
        self._readers.shutdown()
        self._writers.shutdown()
        self.client.close()

    def exists(self, keys: Sequence[str]) -> list[bool]:
        """Looks up all keys at once."""
        try:
            found = self.client.exists(self._prefix + key for key in keys) if self._is_available() else [False] * len(keys)
        except Exception as error:
            self._report(error)
            return [False] * len(keys)
        return [is_hit and key not in self._mismatched for key, is_hit in zip(keys, found, strict=True)]

    def load(self, keys: Sequence[str], blocks: Sequence[Sequence[Buffer]]) -> list[bool]:
        """Fills the blocks in parallel. An object of another size is a miss. After a miss, the content of a block is undefined."""
        return self._parallel(self._readers, self._load, zip(keys, blocks, strict=True))

    def store(self, keys: Sequence[str], blocks: Sequence[Sequence[Buffer]]) -> list[bool]:
        """Uploads in parallel those blocks that the bucket lacks. Engines that share a prompt would otherwise each write it."""
        pairs = list(zip(keys, blocks, strict=True))
        found = self.exists(keys)
        stored = iter(self._parallel(self._writers, self._store, (pair for pair, is_hit in zip(pairs, found, strict=True) if not is_hit)))
        return [is_hit or next(stored) for is_hit in found]

    def delete(self, keys: Sequence[str]) -> list[bool]:
        """Deletes in parallel. A missing key counts as deleted."""
        return self._parallel(self._writers, self._delete, ((key,) for key in keys))

    def keys(self, prefix: str = "") -> list[str]:
        """Lists the keys that start with `prefix`. Unlike a batch, this raises the exceptions of Client."""
        return [info.url[len(self._prefix) :] for info in self.client.list(self._prefix + prefix)]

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
            if len(self._mismatched) >= _MAX_MISMATCHED_KEYS:
                self._mismatched.clear()
            self._mismatched.add(key)
            raise ValueError(f"{url} has {info.size} bytes, expected {size}")
        return True

    def _store(self, key: str, block: Sequence[Buffer]) -> bool:
        self.client.put_from(self._prefix + key, block)
        self._mismatched.discard(key)
        return True

    def _delete(self, key: str) -> bool:
        self.client.delete(self._prefix + key)
        return True

    def _parallel(self, pool: ThreadPoolExecutor, operation: Callable[..., bool], calls: Iterable[tuple[object, ...]]) -> list[bool]:
        def attempt(arguments: tuple[object, ...]) -> bool:
            try:
                return self._is_available() and operation(*arguments)
            except Exception as error:
                self._report(error)
                return False

        futures: list[Future[bool] | None] = []
        for arguments in list(calls):
            try:
                futures.append(pool.submit(attempt, arguments))
            except RuntimeError:
                # The store is closed, or the interpreter is exiting.
                futures.append(None)
        return [future is not None and future.result() for future in futures]

    def _is_available(self) -> bool:
        return not (self._outage.locked() or self._closed.is_set())

    def _report(self, error: Exception) -> None:
        if _is_miss(error):
            return
        code = getattr(error, "code", None)
        if code in _OUTAGE_CODES:
            if self._outage.acquire(blocking=False):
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
        # A GET, because a lookup does not distinguish a missing bucket from a missing key.
        try:
            self.client.get_into(self._prefix + "probe", bytearray(1))
        except FileNotFoundError as error:
            if not _is_miss(error):
                raise
        except PermissionError as error:
            if "(AccessDenied)" not in str(error):
                raise
            raise PermissionError(error.errno, f"{error.strerror}: expected s3:GetObject and s3:ListBucket for {self._prefix}") from None

    def _wait_for_recovery(self) -> None:
        while not self._closed.wait(_PROBE_INTERVAL_SECONDS):
            try:
                self._probe()
            except Exception as error:
                # The cause may have changed, as when the credentials expire during the outage.
                self._report(error)
            else:
                _log.warning("%s responds again", self._prefix)
                break
        self._outage.release()
