"""Files for writing, with compression and appends. One that the program never closes may create a key, but replaces no object."""

import contextlib
import io
import sys
import threading
import weakref
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from .._finalizers import after_collection, is_garbage, outside_workers, report
from .._object_info import ObjectInfo
from .._upload import Upload
from .._writer import ObjectWriter
from .callers import is_making_text_file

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
    _is_entered = False
    _text: "weakref.ref[TextWriter] | None" = None
    # Its caller has seen why, so a transaction goes on without it.
    is_abandoned = False

    def __init__(self, fs: Any, path: str, is_exclusive: bool, autocommit: bool, headers: Mapping[str, str]) -> None:
        self.fs, self.path, self.autocommit, self.blocksize = fs, path, autocommit, fs.blocksize
        self._start: ObjectInfo | None = None
        self._opened_by = threading.current_thread()
        super().__init__(fs.client._engine, f"s3://{path}", is_exclusive, headers)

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
        self._start = source if may_keep else None

    def compress(self, open_compressor: Callable[..., Any], mode: str) -> None:
        """Compressors do not close their file. Inside of it, one `close` ends both, and can raise."""
        self._sink = _Sink(self._upload)
        _compressors[id(self)] = open_compressor(self._sink, mode=mode)

    def _write(self, data: Any) -> int:
        if self._sink is None:
            return self._upload.write(data)
        self._upload.check_usable()
        count = memoryview(data).nbytes
        with self._compressing():
            _compressors[id(self)].write(data)
        self._plain_bytes += count
        return count

    @contextlib.contextmanager
    def _compressing(self) -> Iterator[None]:
        """A text file hides the failure of its last flush from the `close` that follows."""
        try:
            yield
        except BaseException as error:
            self._upload.failure = self._upload.failure or error
            raise

    def tell(self) -> int:
        return super().tell() if self._sink is None else self._plain_bytes

    def _close_compressor(self) -> None:
        if (compressor := _compressors.pop(id(self), None)) is not None:
            with self._compressing():
                compressor.close()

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

    def _abandon(self) -> None:
        self.is_abandoned = self._upload.failure is None
        self.abort()

    def __enter__(self) -> "Writer":
        self._is_entered = True
        return super().__enter__()

    def _report_silent(self, error: BaseException) -> None:
        """Libraries open these files, so the program keeps its exit status."""
        report(self._describe(error))

    def restrict_to_new_key(self) -> None:
        """For a file that the program has not closed. It may be incomplete, which is worth less than any previous object.

        Raises:
            OSError: The file must not be stored at all.
        """
        if self._text is not None and (text := self._text()) is not None and not self.closed:
            text.flush()
        if self._is_entered or self._has_met_exception:
            raise OSError("its writing was interrupted")
        # As a writer leaves it whose constructor has failed.
        if self.tell() == 0:
            raise OSError("it is empty")
        if self.fs._is_known_file(self.path):
            raise FileExistsError("it would replace an object")
        self._upload.is_exclusive = True

    def report_unclosed(self) -> None:
        report(f"{self.name} is stored but may be incomplete, because it was not closed: use a with statement")

    def _store_dropped(self) -> None:
        if self._is_finished:
            return
        try:
            self.restrict_to_new_key()
            self._close()
        except Exception as error:
            self.abort()
            report(f"{self.name} was not stored, because it was not closed: {error}")
        else:
            self.report_unclosed()

    @property
    def _may_store_dropped(self) -> bool:
        return self.autocommit and not self._is_finished and not self._is_inherited

    def _finish_at_exit(self) -> None:
        # A daemon thread may be in the middle of its work.
        if not self._may_store_dropped or self._opened_by.daemon and self._opened_by.is_alive():
            self._finish_dropped()
        else:
            self._note_exception()
            self._store_dropped()

    def __del__(self) -> None:
        if not self._may_store_dropped:
            self._finish_dropped()
            return
        self._note_exception()
        (after_collection if is_garbage(self) else outside_workers)(self._store_dropped)


class TextWriter(io.TextIOWrapper):
    buffer: Writer

    def __enter__(self) -> "TextWriter":
        self.buffer.__enter__()
        return self

    def commit(self) -> None:
        if not self.closed:
            self.flush()
        self.buffer.commit()

    def abort(self) -> None:
        self.buffer.abort()

    discard = abort
