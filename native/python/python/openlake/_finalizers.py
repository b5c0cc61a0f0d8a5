"""Chooses the moment to finish a file that the program has not closed: when its wrappers have flushed, and requests still work."""

import atexit
import gc
import logging
import os
import sys
import threading
import warnings
import weakref
from collections.abc import Callable
from typing import Protocol

_log = logging.getLogger("openlake")


class _File(Protocol):
    def _finish_at_exit(self) -> None: ...
    def _note_exception(self) -> None: ...


# By identity. Unlike a WeakSet, it can be listed while another thread adds to it.
_files: weakref.WeakValueDictionary[int, _File] = weakref.WeakValueDictionary()
_after_collection: list[Callable[[], None]] = []
_watched_pid = 0


def report(message: str) -> None:
    """For a loss that no caller can be told of. Default filters hide a ResourceWarning."""
    _log.warning("%s", message)
    warnings.warn(message, RuntimeWarning, stacklevel=2)


class _LastAtExit:
    """atexit drops its functions after it has called all of them. Any of them may still write to a file."""

    is_exiting = False

    def __call__(self) -> None:
        self.is_exiting = True

    def __del__(self) -> None:
        # One that is registered by another function of atexit is never called.
        if self.is_exiting or not threading.main_thread().is_alive():
            _finish_all()


def _all_files() -> list[_File]:
    return [file for reference in _files.valuerefs() if (file := reference()) is not None]


def _finish_all() -> None:
    _run_deferred("stop", None)
    for file in _all_files():
        try:
            file._finish_at_exit()
        except Exception:
            _log.exception("Cannot finish a file at exit")


def watch(file: _File) -> None:
    """Finishes the file at exit. Later, while modules are torn down, a request can no longer be sent."""
    global _watched_pid
    if _watched_pid != os.getpid():
        _watched_pid = os.getpid()
        atexit.register(_LastAtExit())
        # A forked worker of multiprocessing may end without atexit.
        if (processes := sys.modules.get("multiprocessing")) is not None and processes.parent_process() is not None:
            from multiprocessing.util import Finalize

            Finalize(None, _finish_all, exitpriority=1)
    _files[id(file)] = file


def is_garbage(file: _File) -> bool:
    """Whether the garbage collector is finalizing the file's cycle. It clears weak references that have a callback before that."""
    return id(file) not in _files


def note_exception() -> None:
    """A `close` that raises can keep its caller from closing further files, as in `fsspec.open_files`."""
    for file in _all_files():
        file._note_exception()


def _run_deferred(phase: str, details: object) -> None:
    if phase == "stop":
        if _run_deferred in gc.callbacks:
            gc.callbacks.remove(_run_deferred)
        while _after_collection:
            outside_workers(_after_collection.pop())


def after_collection(function: Callable[[], None]) -> None:
    """The garbage collector finalizes the members of a cycle in any order, so a wrapper may yet flush into its file."""
    _after_collection.append(function)
    if _run_deferred not in gc.callbacks:
        gc.callbacks.append(_run_deferred)


def outside_workers(function: Callable[[], None]) -> None:
    """A finalizer may interrupt the very thread whose part it would wait for."""
    if not threading.current_thread().name.startswith("openlake-worker"):
        function()
        return
    try:
        threading.Thread(target=function, name="openlake-finalizer", daemon=False).start()
    except RuntimeError:
        _after_collection.append(function)
