"""Files for writing, of which an interrupted one replaces no object, and the transactions that commit them together."""

import contextlib
import gc
import io
import logging
import sys
import threading
from collections import deque
from collections.abc import Callable, Mapping
from types import FrameType
from typing import Any

from fsspec.transaction import Transaction

from .._object_info import ObjectInfo
from .._unclosed import after_collection, close_wrappers, outside_workers, report
from .._upload import Upload
from .._with_blocks import Failure, ends_silently, failure_of_block
from .._writer import ObjectWriter
from .callers import is_from_with_statement, is_making_text_file

_log = logging.getLogger("openlake")

# Their wrappers never suppress the exception of a block. That of another package may, or may be a logger that saves what it has.
_PLAIN_WRAPPERS = frozenset({*sys.stdlib_module_names, "fsspec", "pandas", "pyarrow"})
# By the identity of their file. From here, the garbage collector cannot close one before the text file above it has flushed.
_compressors: dict[int, Any] = {}


class _Sink(io.RawIOBase):
    """What a compressor writes to. It does not refer to the file, which can therefore be dropped."""

    mode = "wb"
    is_discarding = False

    def __init__(self, upload: Upload) -> None:
        self._upload = upload

    def writable(self) -> bool:
        return True

    def tell(self) -> int:
        return self._upload.size

    def write(self, data: Any, /) -> int:
        return len(data) if self.is_discarding else self._upload.write(data)


class Writer(ObjectWriter):
    _sink: _Sink | None = None
    # Before compression. Not every compressor can tell.
    _plain_bytes = 0
    _entered_by: threading.Thread | None = None
    # Its caller has seen why, so a transaction goes on without it.
    is_abandoned = False
    _is_appending = False
    # Why it may be incomplete, should it never be closed.
    _doubt: str | None = None

    def __init__(self, fs: Any, path: str, is_exclusive: bool, autocommit: bool, headers: Mapping[str, str]) -> None:
        self.fs, self.path, self.autocommit, self.blocksize = fs, path, autocommit, fs.blocksize
        self._start: ObjectInfo | None = None
        # A reference would keep the variables of its traceback alive, and so this file.
        self._earlier_error = id(sys.exc_info()[1])
        super().__init__(fs.client._engine, f"s3://{path}", is_exclusive, headers)
        if is_from_with_statement():
            self.__enter__()

    def seekable(self) -> bool:
        """A new TextIOWrapper decides on a byte order mark by `tell`, but calls that only if its file is seekable."""
        return is_making_text_file(sys._getframe(1))

    @property
    def version_id(self) -> str | None:
        return None if self.info is None else self.info.version_id

    @property
    def full_name(self) -> str:
        return str(self.fs.unstrip_protocol(self.path))

    def start_with(self, source: ObjectInfo, may_keep: bool) -> None:
        """With `may_keep`, the object stays as it is if nothing is added."""
        self._upload.write_object(source)
        self._start, self._is_appending = source if may_keep else None, True

    def compress(self, open_compressor: Callable[..., Any], mode: str) -> None:
        """Compressors do not close their file. Inside of it, one `close` ends both, and can raise."""
        self._sink = _Sink(self._upload)
        _compressors[id(self)] = open_compressor(self._sink, mode=mode)

    def _new_error(self) -> str | None:
        """A file that was opened in a handler is not interrupted by that handler's exception."""
        error = sys.exc_info()[1]
        return None if error is None or id(error) == self._earlier_error else f"it was not closed after {type(error).__name__}"

    def _write(self, data: Any) -> int:
        # Archives and compressors write their end while an exception leaves their block, and do not close their file.
        if not self._is_dropped:
            self._doubt = self._new_error()
        if self._sink is None:
            return self._upload.write(data)
        self._upload.check_usable()
        _compressors[id(self)].write(data)
        self._plain_bytes += (count := memoryview(data).nbytes)
        return count

    def tell(self) -> int:
        return super().tell() if self._sink is None else self._plain_bytes

    def _close_compressor(self) -> None:
        if (compressor := _compressors.pop(id(self), None)) is not None:
            try:
                compressor.close()
            except BaseException as error:
                self._upload.failure = self._upload.failure or error
                raise

    def _close(self) -> None:
        with self._alone():
            try:
                self._close_compressor()
            except BaseException:
                self.abort()
                raise
            super()._close()

    def prepare(self) -> None:
        if self.info is None:
            self._check_not_aborted()
            self._upload.prepare()

    def _commit(self) -> ObjectInfo:
        self._close_compressor()
        self._upload.check_usable()
        return self._start if self._start is not None and self._start.size == self._upload.size else super()._commit()

    def abort(self) -> None:
        if self._sink is not None:
            self._sink.is_discarding = True
            with contextlib.suppress(Exception):
                _compressors.pop(id(self)).close()
        if not self._is_finished:
            self.fs._forget_parents(self.path)
        super().abort()

    def discard(self) -> None:
        self.abort()

    def abandon(self) -> None:
        self.is_abandoned = self._upload.failure is None
        self.abort()

    def __enter__(self) -> "Writer":
        self._entered_by = threading.current_thread()
        return super().__enter__()

    def _leave_block(self, failure: Failure, is_wrapped: bool) -> None:
        """It does not raise the exception again, because `open_files` would then not close its other files."""
        reason = f"{failure.error!r} has ended its with block"
        if self._is_inherited:
            self.abort()
        elif ends_silently(failure.error) or not failure.packages <= _PLAIN_WRAPPERS:
            self._store_if_new(reason)
        else:
            self.abandon()
            _log.warning("%s was not stored, because %s", self.name, reason)

    def _store_if_new(self, reason: str) -> None:
        """Nothing shows whether the file is complete. It is worth more than no object, and less than the previous one."""
        is_stored = False
        try:
            if self._upload.failure is None and not self.fs._is_known_file(self.path):
                self._upload.is_exclusive = True
                self._close()
                is_stored = True
        except Exception as error:
            reason += f", and it cannot be stored as a new key: {error}"
        finally:
            if not is_stored:
                self.abandon()
        report(f"{self.name} {'is stored but may be incomplete' if is_stored else 'was not stored'}, because {reason}")

    def _store_dropped(self) -> None:
        if self._is_finished:
            return
        # As in a suspended generator, or after another file of `open_files` has failed.
        if self._entered_by is not None:
            self._store_if_new("its with block has not ended")
        elif self._doubt is not None and not self._is_appending:
            self._store_if_new(self._doubt)
        else:
            try:
                is_replacing = not self._is_appending and self.fs._is_known_file(self.path)
                self._close()
                if is_replacing:
                    _log.warning("%s was replaced by a file that was never closed, and may be incomplete", self.name)
            except Exception as error:
                self.abort()
                report(f"{self.name} was not closed, and cannot be stored: {error}")

    def _finish_dropped(self) -> None:
        if self._is_finished or self._is_inherited:
            super()._finish_dropped()
        else:
            outside_workers(self._store_dropped)

    def _finish_at_exit(self) -> None:
        # A daemon thread may be in the middle of its block.
        is_in_use = self._entered_by is not None and self._entered_by.daemon and self._entered_by.is_alive()
        if self._is_finished or self._is_inherited or is_in_use or not self.autocommit:
            super()._finish_dropped()
            return
        try:
            # So that a wrapper's `close` counts as a drop, and not as the caller's decision.
            self._is_dropped = True
            # An interactive session outlives its exceptions.
            if hasattr(sys, "last_value") and not hasattr(sys, "ps1"):
                self._doubt = "it was still open when an exception ended the program"
            close_wrappers([self])
        except Exception as error:
            self.abort()
            report(f"{self.name} was not closed, and cannot be stored: {error}")
        else:
            self._store_dropped()

    def _note_drop(self, running: FrameType | None) -> None:
        """No code is running when the interpreter releases the traceback of a SystemExit, which it does before atexit."""
        self._doubt = self._doubt or ("it was still open when the program exited" if running is None else self._new_error())

    def _dealloc_warn(self, wrapper: object) -> None:
        super()._dealloc_warn(wrapper)
        if not gc.is_finalized(wrapper):
            self._note_drop(sys._getframe().f_back)

    def __del__(self) -> None:
        if self._is_finished or not self.autocommit:
            super()._finish_dropped()
        # Only the garbage collector sets this mark before it calls a finalizer.
        elif gc.is_finalized(self):
            after_collection(self._finish_dropped)
        # A compressor does not close its file, but lets go of it.
        elif (failure := failure_of_block(sys._getframe().f_back, self._earlier_exits)) is not None:
            self._leave_block(failure, is_wrapped=True)
        else:
            self._note_drop(sys._getframe().f_back)
            self._finish_dropped()


class TextWriter(io.TextIOWrapper):
    def __enter__(self) -> "TextWriter":
        self.buffer.__enter__()  # type: ignore[attr-defined]
        return self


def _thread_and_task() -> tuple[threading.Thread, object]:
    asyncio = sys.modules.get("asyncio")
    try:
        return threading.current_thread(), asyncio and asyncio.current_task()
    except RuntimeError:
        return threading.current_thread(), None


class CheckedTransaction(Transaction):  # type: ignore[misc]
    """It commits no file before all are complete and acceptable to the store. A nested one is part of the outer one."""

    def __init__(self, fs: Any, **options: Any) -> None:
        super().__init__(fs, **options)
        self.files: deque[Writer] = deque()
        # For each open block, the number of files before it.
        self._starts: list[int] = []
        self._owner: tuple[threading.Thread, object] | None = None

    def __enter__(self) -> "CheckedTransaction":
        if not self.fs._intrans:
            self._owner = _thread_and_task()
            self.start()
            self._starts.clear()
        elif self._owner not in (None, _thread_and_task()):
            # The first block to end would store nothing, and the failure of the other would discard its files.
            raise RuntimeError("another thread or task has a transaction on this filesystem: give each its own with skip_instance_cache")
        else:
            self._starts.append(len(self.files))
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: object) -> None:
        count, start = len(self.files), self._starts[-1] if self._starts else 0
        if not self._starts:
            super().__exit__(kind, error, traceback)
        else:
            self._starts.pop()
            while kind is not None and len(self.files) > start:
                self.files.pop().discard()
        if error is not None and ends_silently(error) and count > start:
            report(f"A transaction was discarded, because {error!r} has ended its with block")

    def complete(self, commit: bool = True) -> None:
        self.files = deque(file for file in self.files if not file.is_abandoned)
        try:
            if commit:
                self._prepare()
        except BaseException:
            super().complete(commit=False)
            raise
        super().complete(commit)

    def _prepare(self) -> None:
        close_wrappers([file for file in self.files if not file.closed])
        for file in self.files:
            if not file.closed:
                file._close()
            if len(self.files) > 1:
                file.prepare()
