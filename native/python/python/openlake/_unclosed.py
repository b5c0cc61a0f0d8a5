"""Finishes the files that a program does not close, at a moment when their wrappers are done and requests still work."""

import atexit
import codecs
import gc
import io
import logging
import os
import sys
import threading
import warnings
import weakref
from collections.abc import Callable, Sequence
from typing import Any, Protocol

_log = logging.getLogger("openlake")

_MAX_WRAPPERS = 8


class _File(Protocol):
    def _finish_at_exit(self) -> None: ...


_files: weakref.WeakSet[_File] = weakref.WeakSet()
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


def _finish_all() -> None:
    _run_deferred("stop", None)
    for file in list(_files):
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
    _files.add(file)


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


def _wrappers_of(files: Sequence[object]) -> list[Any]:
    kinds: list[type] = [io.IOBase, codecs.StreamWriter, codecs.StreamReaderWriter]
    for module, name in (("zipfile", "ZipFile"), ("tarfile", "TarFile"), ("tarfile", "_Stream")):
        if module in sys.modules:
            kinds.append(getattr(sys.modules[module], name))
    referrers = gc.get_referrers(*files)
    if attributes := [each for each in referrers if type(each) is dict]:
        referrers += gc.get_referrers(*attributes)
    # The buffer of a GzipFile refers back to it, and is closed by it.
    return [each for each in referrers if issubclass(type(each), tuple(kinds)) and type(each).__name__ != "_WriteBufferStream"]


def close_wrappers(files: Sequence[object]) -> None:
    """Closes the text files, compressors and archives that write to these files, the outermost first. It searches the heap."""
    layers = [files]
    while layers[-1] and len(layers) <= _MAX_WRAPPERS:
        layers.append(_wrappers_of(layers[-1]))
    wrapper: Any
    for layer in reversed(layers[1:]):
        for wrapper in layer:
            if not getattr(wrapper, "closed", False):
                wrapper.close()
