"""Threads that call the client on behalf of a caller, and that end with it: by Ctrl-C, by a failure, or by its own cancellation."""

import os
import sys
import threading
from collections import deque
from collections.abc import Callable, Collection, Generator, Iterable, Sequence
from concurrent.futures import FIRST_EXCEPTION, CancelledError, Future, ThreadPoolExecutor, wait
from typing import Any, TypeVar

from ._engine import cancellation

T = TypeVar("T")
R = TypeVar("R")

# A signal that another thread receives does not wake the main thread.
_SIGNAL_CHECK_SECONDS = 0.05

# What a call of `in_parallel` leaves in `spare.buffers` is there for the next call on its thread, and is freed with the thread.
spare = threading.local()


def thread_initializer(devices: Iterable[Any] | None = None) -> Callable[[], None]:
    """Gives another thread these devices of PyTorch, by default the caller's GPU, with the caller's streams.

    A new thread has GPU 0 and the default streams. PyTorch returns to a thread's device after a call for another one, even after freeing
    an event or pinned memory, which can create a CUDA context there. It also reuses a freed tensor's memory on the stream that allocated
    it, without waiting for the kernels of other streams.
    """
    cuda: Any = getattr(sys.modules.get("torch"), "cuda", None)
    gpus = _current_gpus(cuda) if devices is None else [device for device in dict.fromkeys(devices) if device.type == "cuda"]
    streams = [cuda.current_stream(gpu) for gpu in gpus]

    def select() -> None:
        for stream in streams:
            cuda.set_device(stream.device)
            cuda.set_stream(stream)

    return select


def _current_gpus(cuda: Any) -> list[int]:
    """Empty if the process has no memory there. The caller may itself have GPU 0 only by default, and selecting it creates a context."""
    if cuda is None or not cuda.is_initialized():
        return []
    gpu = cuda.current_device()
    return [gpu] if cuda.memory_reserved(gpu) else []


class Workers:
    """After `cancel`, no call can touch a buffer any more. A forked child has none of the threads, and must not use them."""

    def __init__(self, threads: int, initializer: Callable[[], object] | None = None) -> None:
        self._pid = os.getpid()
        self._cancelled, self._changed, self._running = threading.Event(), threading.Condition(), set[int]()
        self._pool = ThreadPoolExecutor(threads, "openlake-worker", initializer)

    @property
    def is_inherited(self) -> bool:
        return self._pid != os.getpid()

    def submit(self, function: Callable[..., R], *arguments: object) -> Future[R]:
        return self._pool.submit(self._call, function, *arguments)

    def _call(self, function: Callable[..., R], *arguments: object) -> R:
        with self._changed:
            if self._cancelled.is_set():
                raise CancelledError
            self._running.add(threading.get_ident())
        try:
            cancellation.set(self._cancelled)
            return function(*arguments)
        finally:
            with self._changed:
                self._running.remove(threading.get_ident())
                self._changed.notify()

    def cancel(self) -> None:
        if self.is_inherited:
            return
        interruption = None
        while True:
            try:
                with self._changed:
                    self._cancelled.set()
                    # The garbage collector may close a file on one of its own threads.
                    self._changed.wait_for(lambda: self._running <= {threading.get_ident()})
                break
            except BaseException as error:
                # A second Ctrl-C must wait too.
                interruption = error
        self._pool.shutdown(wait=False, cancel_futures=True)
        if interruption is not None:
            raise interruption


def check_cancellation() -> None:
    if (cancelled := cancellation.get()) is not None and cancelled.is_set():
        raise CancelledError


def wait_for(futures: Collection[Future[Any]]) -> None:
    """Returns when all have succeeded, and raises the first failure."""
    pending = set(futures)
    while pending:
        check_cancellation()
        done, pending = wait(pending, _SIGNAL_CHECK_SECONDS, FIRST_EXCEPTION)
        for future in done:
            future.result()


def result_of(future: Future[R]) -> R:
    if not future.done():
        wait_for([future])
    return future.result()


def in_parallel(
    function: Callable[[T], R], items: Sequence[T], threads: int = 4, initializer: Callable[[], object] | None = None
) -> list[R]:
    """The first failure, or Ctrl-C, cancels all calls. It is raised when none of them can touch a buffer any more."""
    if len(items) < 2:
        return [function(item) for item in items]
    # A future for each item would cost as much as writing a small file.
    workers, remaining, results = Workers(threads, initializer), enumerate(list(items)), dict[int, R]()

    def work() -> None:
        spare.buffers = []
        for index, item in remaining:
            check_cancellation()
            results[index] = function(item)

    try:
        wait_for([workers.submit(work) for _ in range(min(threads, len(items)))])
        return [results[index] for index in range(len(items))]
    finally:
        workers.cancel()


def in_order(function: Callable[[T], R], items: Iterable[T], threads: int) -> Generator[R, None, None]:
    """As `in_parallel`, but a call starts only when the caller is done with the result that is `threads` places before it."""
    workers, pending = Workers(threads), deque[Future[R]]()
    try:
        for item in items:
            check_cancellation()
            pending.append(workers.submit(function, item))
            if len(pending) == threads:
                yield result_of(pending.popleft())
        while pending:
            yield result_of(pending.popleft())
    finally:
        workers.cancel()
