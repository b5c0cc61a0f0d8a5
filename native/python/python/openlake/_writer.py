"""An upload as a file. Only `close` commits it, so the key has its previous object or all of the new one."""

import contextlib
import io
import logging
import os
import sys
import threading
from collections.abc import Callable, Mapping
from types import TracebackType
from typing import Any

from ._engine import Engine
from ._errors import failed
from ._object_info import ObjectInfo
from ._unclosed import report, watch
from ._upload import Upload
from ._with_blocks import Failure, ends_silently, exits_in_progress, failure_of_block

_log = logging.getLogger("openlake")


class ObjectWriter(io.BufferedIOBase):
    """The file that `Client.open` returns for writing. `close` stores it or raises, and then `info` describes the object.

    The key keeps its previous object after `abort`, after a failed write, and after an exception in the `with` block of this file or of a
    wrapper that closes it. It also does if the file is never closed, which causes a RuntimeWarning.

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
    _is_dropped = False

    def __init__(
        self, engine: Callable[[], Engine], url: str, is_exclusive: bool = False, headers: Mapping[str, str] | None = None
    ) -> None:
        if not isinstance(url, str) or not url.startswith("s3://") or not url.removeprefix("s3://").partition("/")[2]:
            raise ValueError(f"url is {url!r}, expected s3://BUCKET/KEY")
        self.info: ObjectInfo | None = None
        self.name, self._upload = url, Upload(engine, url, is_exclusive, headers or {})
        self._earlier_exits, self._lock = exits_in_progress(), threading.RLock()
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
            if self._is_dropped and self._is_inherited:
                return len(data)
            return self._write(data)

    def _write(self, data: Any) -> int:
        return self._upload.write(data)

    def close(self) -> None:
        """Stores the object, also in an `except` or `finally` clause.

        If the `with` statement of a wrapper calls it after an exception in its block, it aborts the upload and raises that exception.

        Raises:
            FileExistsError: The mode is "xb", and the key exists.
            OSError: The object was not stored.
        """
        if self.closed:
            return
        if self._is_dropped:
            self._finish_dropped()
        elif (failure := failure_of_block(sys._getframe().f_back, self._earlier_exits)) is not None:
            self._leave_block(failure, is_wrapped=True)
        else:
            self._close()

    def _close(self) -> None:
        if self.autocommit:
            self.commit()
        else:
            io.BufferedIOBase.close(self)
            self._upload.check_usable()

    def commit(self) -> None:
        """Closes the file and stores the object. It does nothing if the object is stored already.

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
            self._upload.release()

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        if self.closed:
            return
        if kind is None:
            self._close()
        else:
            self._leave_block(Failure(error or kind()), is_wrapped=False)

    def _leave_block(self, failure: Failure, is_wrapped: bool) -> None:
        error = failure.error
        self.abort()
        if not self._is_inherited:
            if ends_silently(error):
                raise failed(f"{self.name} was not stored, because {error!r} has ended its with block", "UploadAborted") from error
            _log.warning("%s was not stored, because %r has ended its with block", self.name, error)
        if is_wrapped:
            # The wrapper might suppress it, and its caller would take the file for stored.
            raise error

    def _dealloc_warn(self, wrapper: object) -> None:
        """The wrappers of `io` call this when they are dropped unclosed, before they flush and close their file."""
        self._is_dropped = True

    def _finish_dropped(self) -> None:
        if not self._is_finished:
            self.abort()
            if not self._is_inherited:
                report(f"{self.name} was not stored, because it was not {'closed' if self.autocommit else 'committed'}")

    def _finish_at_exit(self) -> None:
        self._finish_dropped()

    def __del__(self) -> None:
        self._finish_dropped()
