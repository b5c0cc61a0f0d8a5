"""An upload as a file. Only `close` commits it, so the key has its previous object or all of the new one."""

import errno
import io
import logging
import os
import sys
from collections import deque
from collections.abc import Callable, Mapping
from concurrent.futures import Future
from types import TracebackType
from typing import Any

from ._engine import Engine
from ._errors import OpenLakeError
from ._object_info import ObjectInfo
from ._threads import Workers, result_of

_log = logging.getLogger("openlake")

# It doubles after each 1,000 parts, so that the 10,000 parts of S3 hold its largest object.
_PART_BYTES = 24 << 20
_MAX_DOUBLINGS = 7
_PARTS_IN_FLIGHT = 4

Part = tuple[int, str, int | None]


def _upload_part(engine: Engine, upload: tuple[str, str], number: int, buffer: bytearray, length: int) -> Part:
    """Not a method, so that its thread does not keep a dropped file alive."""
    with memoryview(buffer) as whole, whole[:length] as part:
        return engine.native.upload_part(engine.start(), upload, number, part)


class ObjectWriter(io.BufferedIOBase):
    """An exception in its `with` block aborts the upload, as do `abort`, a failed write, and dropping it unclosed.

    After `close`, `info` describes the object.
    """

    mode = "wb"
    # False in a transaction of fsspec, which calls `commit` later.
    autocommit = True

    def __init__(
        self, engine: Callable[[], Engine], url: str, is_exclusive: bool = False, headers: Mapping[str, str] | None = None
    ) -> None:
        self._headers = [(name.lower(), value) for name, value in (headers or {}).items()]
        self.info: ObjectInfo | None = None
        self.name, self._engine, self._is_exclusive, self._pid = url, engine, is_exclusive, os.getpid()
        self._workers = Workers(_PARTS_IN_FLIGHT)
        self._upload: tuple[str, str] | None = None
        self._parts: list[Part] = []
        self._sending: deque[tuple[Future[Part], bytearray]] = deque()
        self._buffer, self._filled, self._position = bytearray(), 0, 0
        self._failure: BaseException | None = None
        self._handled = sys.exc_info()[1]
        if not isinstance(url, str) or not url.startswith("s3://") or not url.removeprefix("s3://").partition("/")[2]:
            raise ValueError(f"url is {url!r}, expected s3://BUCKET/KEY")

    def writable(self) -> bool:
        return True

    def tell(self) -> int:
        return self._position

    def _check_usable(self) -> None:
        if self._failure is not None:
            raise self._failure
        if self.closed:
            raise ValueError(f"{self.name} is closed")
        if self._pid != os.getpid():
            raise RuntimeError(f"{self.name} was opened before a fork: only the parent can write it")

    def write(self, data: Any, /) -> int:
        self._check_usable()
        rest = memoryview(data)
        rest = rest.cast("B") if rest.nbytes else memoryview(b"")
        count = len(rest)
        try:
            while rest:
                part_bytes = _PART_BYTES << min((len(self._parts) + len(self._sending)) // 1000, _MAX_DOUBLINGS)
                if self._filled == part_bytes:
                    self._send_part()
                    continue
                step = min(len(rest), part_bytes - self._filled)
                self._buffer[self._filled : self._filled + step] = rest[:step]
                self._filled, rest = self._filled + step, rest[step:]
        except BaseException as error:
            # A caller that goes on must not commit an object with a gap.
            self._failure = error
            self.abort()
            raise
        self._position += count
        return count

    def _send_part(self) -> None:
        if self._upload is None:
            engine = self._engine()
            self._upload = (self.name, engine.native.create_upload(engine.start(), self.name, self._headers))
        number = len(self._parts) + len(self._sending) + 1
        future = self._workers.submit(_upload_part, self._engine(), self._upload, number, self._buffer, self._filled)
        self._sending.append((future, self._buffer))
        self._buffer, self._filled = self._await_part() if len(self._sending) >= _PARTS_IN_FLIGHT else bytearray(), 0

    def _await_part(self) -> bytearray:
        future, buffer = self._sending.popleft()
        self._parts.append(result_of(future))
        return buffer

    def _commit(self) -> ObjectInfo:
        engine = self._engine()
        if self._upload is None:
            version, in_cache = engine.native.put_from(engine.start(), self.name, [self._buffer], self._is_exclusive, self._headers)
            return ObjectInfo(self.name, *version, in_cache)
        self._send_part()
        while self._sending:
            self._await_part()
        version, in_cache = engine.native.complete_upload(engine.start(), self._upload, self._parts, self._is_exclusive)
        self._upload = None
        return ObjectInfo(self.name, *version, in_cache)

    def close(self) -> None:
        """Commits the object, unless an exception is being handled that was not when the file was opened. It raises that again."""
        # TextIOWrapper, compressors and fsspec close their file without passing on the exception of their block.
        if not self.closed and (error := sys.exc_info()[1]) is not None and error is not self._handled:
            _log.warning("%s is closed after %r, so its upload is aborted", self.name, error)
            self._failure = None
            self.abort()
            self._report_abort(error)
        elif self.autocommit:
            self.commit()

    def _report_abort(self, handled: BaseException) -> None:
        """A wrapper was about to raise it anyway, and a caller that has handled it learns that nothing was stored."""
        raise handled

    def commit(self) -> None:
        """Closes the file and commits the object. After a failed write, it raises that failure again."""
        if self.closed and self._failure is None:
            return
        try:
            self._check_usable()
            self.info = self._commit()
        except OpenLakeError as error:
            if self._is_exclusive and error.code == "PreconditionFailed":
                raise FileExistsError(errno.EEXIST, f"{self.name} exists") from error
            raise
        finally:
            self._failure = None
            self.abort()

    def abort(self) -> None:
        """Closes the file without changing the key, and deletes the parts that were uploaded."""
        upload, self._upload = self._upload, None
        io.BufferedIOBase.close(self)
        try:
            self._workers.cancel()
        finally:
            self._buffer, self._sending = bytearray(), deque()
            if upload is not None and self._pid == os.getpid():
                try:
                    self._engine().native.abort_upload(upload)
                except OSError as error:
                    _log.warning("Cannot abort multipart upload %s, whose parts remain: %s", upload[1], error)

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        if kind is not None:
            self._failure = None
            self.abort()
        elif self.autocommit:
            self.commit()

    def _dealloc_warn(self, wrapper: object) -> None:
        """The wrappers of `io` call this when they are dropped unclosed, before they close their file."""
        self.__del__()

    def __del__(self) -> None:
        if not self.closed:
            if self._position and self._pid == os.getpid():
                _log.warning("%s was not closed, so its upload is aborted", self.name)
            self.abort()
