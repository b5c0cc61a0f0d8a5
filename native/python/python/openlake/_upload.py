"""A stream of bytes that becomes an object: in one request if it is short, or else in parts that threads send meanwhile."""

import contextlib
import errno
import logging
import mmap
import os
import queue
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import Future
from typing import TYPE_CHECKING, Any

from . import _native
from ._empty_folders import forget_parents
from ._engine import Engine, Progress
from ._errors import OpenLakeError
from ._object_info import ObjectInfo
from ._put_mode import PutMode
from ._reader import read_range
from ._threads import Workers, in_order, result_of

if TYPE_CHECKING:
    from ._server_copy import Part

_log = logging.getLogger("openlake")

# That of `put_from` below 384 MiB, so that the same bytes get the same ETag. Larger ones would multiply the buffers of each open file.
# It doubles after each 1,000 parts, so that 10,000 hold any object of S3.
PART_BYTES = 12 << 20
_MIN_PART_BYTES = 5 << 20
_MAX_DOUBLINGS = 8
_PARTS_IN_FLIGHT = 8


class PartBuffers:
    """Memory for the parts of files. Uploads share and reuse it, because new memory costs about as much as sending it."""

    def __init__(self, count: int = _PARTS_IN_FLIGHT) -> None:
        self._unused: queue.LifoQueue[mmap.mmap | None] = queue.LifoQueue()
        for _ in range(count):
            self._unused.put(None)

    @contextlib.contextmanager
    def borrow(self, length: int) -> Iterator[memoryview]:
        """Waits until one is free."""
        buffer = self._unused.get()
        try:
            if buffer is None or len(buffer) < length:
                buffer = mmap.mmap(-1, max(length, PART_BYTES), mmap.MAP_PRIVATE)
            yield memoryview(buffer)[:length]
        finally:
            self._unused.put(buffer)


def _part_bytes(earlier_parts: int) -> int:
    return PART_BYTES << min(earlier_parts // 1000, _MAX_DOUBLINGS)


def _spans_of_parts(size: int) -> list[range]:
    spans, start = list[range](), 0
    while start < size:
        spans.append(range(start, min(start + _part_bytes(len(spans)), size)))
        start = spans[-1].stop
    return spans


def _upload_part(engine: Engine, upload: tuple[str, str], number: int, buffer: bytearray, length: int) -> "Part":
    with memoryview(buffer) as whole, whole[:length] as part:
        return engine.native.upload_part(engine.start(), upload, number, part)


class Upload:
    """The key changes only in `commit`. Its owner must call `release` in any case."""

    def __init__(self, engine: Callable[[], Engine], url: str, is_exclusive: bool, headers: Mapping[str, str]) -> None:
        self.url, self.size, self.pid = url, 0, os.getpid()
        # After it, the bytes have a gap.
        self.failure: BaseException | None = None
        self._engine, self.is_exclusive = engine, is_exclusive
        self._headers = {name.lower(): value for name, value in headers.items()}
        self._condition = {"if-match": self._headers.pop("if-match")} if "if-match" in self._headers else {}
        self._workers = Workers(_PARTS_IN_FLIGHT)
        self._id: tuple[str, str] | None = None
        self._parts: list[Part] = []
        self._sending: deque[tuple[Future[Part], bytearray]] = deque()
        self._buffer, self._filled = bytearray(), 0

    def check_usable(self) -> None:
        if self.failure is not None:
            raise self.failure
        if self.pid != os.getpid():
            raise RuntimeError(f"{self.url} was opened before a fork: only the parent can write it")

    def write(self, data: Any) -> int:
        self.check_usable()
        rest = memoryview(data)
        rest = rest.cast("B") if rest.nbytes else memoryview(b"")
        count = len(rest)
        try:
            while rest:
                part_bytes = _part_bytes(len(self._parts) + len(self._sending))
                if self._filled == part_bytes:
                    self._start_part()
                    continue
                step = min(len(rest), part_bytes - self._filled)
                self._buffer[self._filled : self._filled + step] = rest[:step]
                self._filled, rest = self._filled + step, rest[step:]
        except BaseException as error:
            self.failure = error
            self.release()
            raise
        self.size += count
        return count

    def write_all(self, size: int, read_into: Callable[[memoryview, int], None], buffers: PartBuffers, progress: Progress | None) -> int:
        """Instead of `write`, for a source that threads can read at any offset. Returns the CRC-64/NVME of what they have sent."""
        engine, upload = self._engine(), self._begin()

        def send(numbered: tuple[int, range]) -> "tuple[Part, int]":
            number, span = numbered
            with buffers.borrow(len(span)) as buffer:
                read_into(buffer, span.start)
                part = engine.native.upload_part(engine.start(), upload, number, buffer)
                return part, _native.crc64(buffer, 0) if part[2] is None else part[2]

        crc64 = 0
        with contextlib.closing(in_order(send, enumerate(_spans_of_parts(size), 1), _PARTS_IN_FLIGHT)) as sent:
            for part, part_crc64 in sent:
                self._parts.append(part)
                self.size += part[0]
                crc64 = _native.combine_crc64(crc64, part_crc64, part[0])
                if progress is not None:
                    progress(part[0])
        return crc64

    def write_object(self, source: ObjectInfo) -> None:
        """Adds the bytes of an object. The store copies them, if they can be parts of their own."""
        from ._server_copy import copy_part, spans_of

        if source.size >= _MIN_PART_BYTES and not self._filled and not self._sending:
            for span in spans_of(source.size):
                self._parts.append(copy_part(self._engine(), source, span, self._begin(), len(self._parts) + 1))
            self.size += source.size
            return
        for start in range(0, source.size, PART_BYTES):
            data = memoryview(bytearray(min(source.size - start, PART_BYTES)))
            read_range(self._engine(), source, start, data)
            self.write(data)

    def _begin(self) -> tuple[str, str]:
        if self._id is None:
            engine = self._engine()
            self._id = (self.url, engine.native.create_upload(engine.start(), self.url, list(self._headers.items())))
        return self._id

    def _next_part(self) -> tuple[Engine, tuple[str, str], int, bytearray, int]:
        return self._engine(), self._begin(), len(self._parts) + len(self._sending) + 1, self._buffer, self._filled

    def _start_part(self) -> None:
        self._sending.append((self._workers.submit(_upload_part, *self._next_part()), self._buffer))
        self._buffer, self._filled = self._await_part() if len(self._sending) >= _PARTS_IN_FLIGHT else bytearray(), 0

    def _await_part(self) -> bytearray:
        future, buffer = self._sending.popleft()
        self._parts.append(result_of(future))
        return buffer

    def _finish_parts(self) -> None:
        last = [_upload_part(*self._next_part())] if self._filled else []
        while self._sending:
            self._await_part()
        self._parts += last
        self._filled = 0

    def prepare(self) -> None:
        """Raises what `commit` would, as far as that is known without changing the key. No write may follow."""
        self.check_usable()
        if self._id is not None:
            self._finish_parts()
        else:
            # The store checks the bucket, the permission and the headers. An upload in parts would not get an MD5 as its ETag.
            self._begin()
            self._abort_parts()
        if self.is_exclusive or self._condition:
            engine = self._engine()
            try:
                etag = engine.native.stat(engine.start(), self.url)[1]
            except FileNotFoundError:
                etag = None
            except PermissionError:
                return
            if self.is_exclusive and etag is not None:
                raise FileExistsError(errno.EEXIST, f"{self.url} exists")
            if self._condition and self._condition["if-match"].strip('"') not in (etag, etag and "*"):
                raise OpenLakeError(f"{self.url} has changed (PreconditionFailed)", "PreconditionFailed")

    def commit(self) -> ObjectInfo:
        self.check_usable()
        try:
            return self._commit(self._engine())
        except OpenLakeError as error:
            if self.is_exclusive and error.code == "PreconditionFailed":
                raise FileExistsError(errno.EEXIST, f"{self.url} exists") from error
            raise

    def _commit(self, engine: Engine) -> ObjectInfo:
        if self._id is None:
            headers = list((self._headers | self._condition).items())
            mode: PutMode = "exclusive" if self.is_exclusive else "replace"
            version, in_cache = engine.native.put_from(engine.start(), self.url, [self._buffer], mode, headers)
        else:
            self._finish_parts()
            conditions = list(self._condition.items())
            version, in_cache = engine.native.complete_upload(engine.start(), self._id, self._parts, self.is_exclusive, conditions)
            self._id = None
        forget_parents(engine.settings.endpoint_url, self.url)
        return ObjectInfo(self.url, self.size, *version[1:], in_cache)

    def release(self) -> None:
        """Frees the buffers, and deletes the parts that were not committed."""
        try:
            self._workers.cancel()
        finally:
            self._buffer, self._filled, self._sending = bytearray(), 0, deque()
            self._abort_parts()

    def _abort_parts(self) -> None:
        upload, self._id = self._id, None
        if upload is not None and self.pid == os.getpid():
            try:
                self._engine().native.abort_upload(upload)
            except OSError as error:
                _log.warning("Cannot abort multipart upload %s, whose parts remain: %s", upload[1], error)
