"""An upload as a file. Only `close` commits it, so the key has its previous object or all of the new one."""

import contextlib
import io
import logging
import os
import threading
from collections.abc import Callable, Mapping
from types import TracebackType
from typing import Any

from ._engine import Engine
from ._errors import failed
from ._finalizers import is_garbage, note_exception, report, watch
from ._in_flight import EarlierExceptions, ends_silently
from ._object_info import ObjectInfo
from ._upload import Upload

_log = logging.getLogger("openlake")


class ObjectWriter(io.BufferedIOBase):
    """The file that `Client.open` returns for writing. `close` stores it or raises, and then `info` describes the object.

    The key keeps its previous object after `abort`, after a failed write, and if the file is closed while an exception is in flight that
    was raised after the file was opened. It also does if only a finalizer closes the file, which causes a RuntimeWarning.

    Args:
        engine: Returns the engine of the client.
        url: The object, as `s3://BUCKET/KEY`.
        is_exclusive: Whether closing raises FileExistsError if the key exists.
        headers: Headers of PutObject, such as `content-type`.
    """

    mode = "wb"
    # If false, `close` leaves it to `commit` to store the object.
    autocommit = True
    # Committed or aborted, or not yet constructed.
    _is_finished = True
    # The next `close` comes from the finalizer of a wrapper.
    _is_wrapper_dropped = False
    # By `close` or a `with` statement, and not by a finalizer.
    _is_closed_by_program = False
    _has_met_exception = False

    def __init__(
        self, engine: Callable[[], Engine], url: str, is_exclusive: bool = False, headers: Mapping[str, str] | None = None
    ) -> None:
        if not isinstance(url, str) or not url.startswith("s3://") or not url.removeprefix("s3://").partition("/")[2]:
            raise ValueError(f"url is {url!r}, expected s3://BUCKET/KEY")
        self.info: ObjectInfo | None = None
        self.name, self._upload = url, Upload(engine, url, is_exclusive, headers or {})
        self._earlier, self._lock = EarlierExceptions(), threading.RLock()
        self._is_finished = False
        watch(self)

    @property
    def _is_inherited(self) -> bool:
        return self._upload.pid != os.getpid()

    def _alone(self) -> contextlib.AbstractContextManager[object]:
        """Threads may share the file, as they may a local one. A forked child may have inherited the lock in any state."""
        return contextlib.nullcontext() if self._is_inherited else self._lock

    def writable(self) -> bool:
        """Returns True."""
        return True

    def tell(self) -> int:
        """Returns the number of bytes in the file."""
        return self._upload.size

    def write(self, data: Any, /) -> int:
        """Adds bytes to the file, and returns their number. After a failure, each later `write` and `close` raises it again.

        Args:
            data: A contiguous buffer.
        """
        with self._alone():
            if self.closed:
                raise ValueError(f"{self.name} is closed")
            if self._is_wrapper_dropped and self._is_inherited:
                return len(data)
            return self._write(data)

    def _write(self, data: Any) -> int:
        return self._upload.write(data)

    def close(self) -> None:
        """Stores the object, unless this thread is handling an exception that was raised after the file was opened.

        In that case it aborts the upload and raises that exception again. To end the file in a handler, call `commit` or `abort`.

        Raises:
            FileExistsError: The mode is "xb", and the key exists.
            OSError: The object was not stored.
        """
        if self._is_done:
            return
        if self._is_wrapper_dropped or is_garbage(self):
            # The program may still hold this file and close it. Otherwise its own finalizer follows.
            self._is_wrapper_dropped = False
            io.BufferedIOBase.close(self)
        elif (error := self._earlier.newer()) is not None:
            self._interrupt(error)
            note_exception()
            # A caller that has caught it would otherwise take the file for stored. Any other keeps its exception.
            raise error
        else:
            self._close()

    @property
    def _is_done(self) -> bool:
        return self._is_finished or self._is_closed_by_program

    def _close(self) -> None:
        if self.autocommit:
            self.commit()
        else:
            self._is_closed_by_program = True
            io.BufferedIOBase.close(self)
            self._upload.check_usable()

    def commit(self) -> None:
        """Closes the file and stores the object, also after an exception. It does nothing if the object is stored already.

        Raises:
            OSError: The object was not stored, for example because the upload was aborted.
        """
        with self._alone():
            if self.info is not None:
                return
            self._check_not_aborted()
            try:
                self.info = self._commit()
            finally:
                self.abort()

    def _check_not_aborted(self) -> None:
        if self._is_finished:
            raise failed(f"{self.name} cannot be stored, because its upload was aborted", "UploadAborted") from self._upload.failure

    def _commit(self) -> ObjectInfo:
        return self._upload.commit()

    def abort(self) -> None:
        """Closes the file without changing the key, and deletes the parts that were uploaded."""
        with self._alone():
            self._is_finished = True
            io.BufferedIOBase.close(self)
            self._earlier.forget()
            self._upload.release()

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        if self._is_done:
            return
        if kind is not None:
            self._interrupt(error or kind())
        elif (handled := self._earlier.newer()) is not None:
            self._abandon()
            raise failed(self._describe(handled), "UploadAborted")
        else:
            self._close()

    def _abandon(self) -> None:
        """Aborts the upload for a reason that the caller gets to see."""
        self.abort()

    def _describe(self, error: BaseException) -> str:
        return f"{self.name} was not stored, because it was closed after {error!r}; only commit() stores a file after an exception"

    def _interrupt(self, error: BaseException) -> None:
        self._abandon()
        if self._is_inherited:
            return
        if ends_silently(error):
            self._report_silent(error)
        else:
            _log.warning("%s", self._describe(error))

    def _report_silent(self, error: BaseException) -> None:
        raise failed(self._describe(error), "UploadAborted") from error

    def _note_exception(self) -> None:
        self._has_met_exception |= self._earlier.newer() is not None

    def _dealloc_warn(self, wrapper: object) -> None:
        """The wrappers of `io` call this when they are dropped unclosed, before they flush and close their file."""
        self._is_wrapper_dropped = True

    def _finish_dropped(self) -> None:
        if not self._is_finished:
            self.abort()
            if not self._is_inherited:
                report(f"{self.name} was not stored, because it was not {'committed' if self._is_closed_by_program else 'closed'}")

    def _finish_at_exit(self) -> None:
        self._finish_dropped()

    def __del__(self) -> None:
        self._finish_dropped()
