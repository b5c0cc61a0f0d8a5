"""The transactions that commit several files together."""

import sys
import threading
from collections import deque
from typing import Any

from fsspec.transaction import Transaction

from .._errors import failed
from .._finalizers import report
from .._in_flight import ends_silently
from .writer import Writer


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
        for file in self.files:
            # Before fsspec 2027.1, an interrupted `open_files` closes only its first file.
            if file._has_met_exception and not file._is_done:
                file._finish_dropped()
                file.is_abandoned = True
        self.files = deque(file for file in self.files if not file.is_abandoned)
        unclosed = [file for file in self.files if commit and not file._is_done]
        try:
            for file in unclosed:
                _close_as_new_key(file)
            if commit and len(self.files) > 1:
                for file in self.files:
                    file.prepare()
        except BaseException:
            super().complete(commit=False)
            raise
        super().complete(commit)
        for file in unclosed:
            file.report_unclosed()


def _close_as_new_key(file: Writer) -> None:
    try:
        file.restrict_to_new_key()
    except OSError as error:
        raise failed(f"the transaction was discarded, because {file.name} was not closed: {error}", "UploadAborted") from error
    file._close()
