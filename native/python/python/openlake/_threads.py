"""Threads that call the client on behalf of a caller, and that end with it: by Ctrl-C, by a failure, or by its own cancellation."""

import contextvars
import functools
import os
import sys
import threading
import time
from collections import deque
from collections.abc import Callable, Collection, Generator, Iterable, Sequence
from concurrent.futures import FIRST_COMPLETED, FIRST_EXCEPTION, CancelledError, Future, ThreadPoolExecutor, wait
from typing import Any, TypeVar

from ._engine import cancellation

T = TypeVar("T")
R = TypeVar("R")

# A signal that another thread receives does not wake the main thread.
_SIGNAL_CHECK_SECONDS = 0.05
# A call on a local file takes less. One that takes longer has waited for a network or a disk, or has moved many bytes without the GIL.
_SLOW_CALL_SECONDS = 0.0004
# A single slow call may only have waited for the GIL.
_SLOW_CALLS_IN_A_ROW = 4

# What a call of `in_parallel` leaves in `spare.buffers` is there for the next call on its thread, and is freed with the thread.
spare = threading.local()


def thread_initializer() -> Callable[[], None]:
    """Gives another thread the caller's GPU.

    A new thread has GPU 0. PyTorch returns to a thread's device after a call for another one, even after freeing an event or pinned
    memory, which can create a CUDA context there.
    """
    cuda: Any = getattr(sys.modules.get("torch"), "cuda", None)
    gpu = cuda.current_device() if cuda is not None and cuda.is_initialized() else None
    # The caller may itself have GPU 0 only by default, and selecting it creates a context.
    if gpu is None or not cuda.memory_reserved(gpu):
        return lambda: None
    return functools.partial(cuda.set_device, gpu)


class Workers:
    """After `cancel`, no call can touch a buffer any more. A forked child has none of the threads, and must not use them."""

    def __init__(self, threads: int) -> None:
        self._pid = os.getpid()
        self._cancelled, self._changed, self._running = threading.Event(), threading.Condition(), set[int]()
        self._pool = ThreadPoolExecutor(threads, "openlake-worker")

    @property
    def is_inherited(self) -> bool:
        return self._pid != os.getpid()

    def submit(self, function: Callable[..., R], *arguments: object) -> Future[R]:
        try:
            return self._pool.submit(self._call, function, *arguments)
        except RuntimeError as error:
            if "interpreter shutdown" not in str(error):
                raise
        # The main thread has ended, and the interpreter waits for this one, as for an asynchronous save.
        finished = Future[R]()
        finished.set_result(contextvars.copy_context().run(self._call, function, *arguments))
        return finished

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


def result_of(future: Future[R], others: Iterable[Future[Any]] = ()) -> R:
    """While it waits, it also raises the failure of one of the others."""
    pending = set() if future.done() else {future, *others}
    while future in pending:
        check_cancellation()
        done, pending = wait(pending, _SIGNAL_CHECK_SECONDS, FIRST_COMPLETED)
        for each in done:
            each.result()
    return future.result()


def in_parallel(function: Callable[[T], R], items: Sequence[T], threads: int = 4) -> list[R]:
    """The first failure, or Ctrl-C, cancels all calls. It is raised when none of them can touch a buffer any more."""
    if len(items) < 2:
        return [function(item) for item in items]
    # A future for each item would cost as much as writing a small file.
    workers, remaining, results = Workers(threads), enumerate(list(items)), dict[int, R]()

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


def in_parallel_if_slow(function: Callable[[T], R], items: Sequence[T], threads: int) -> list[R]:
    """For calls on files. Threads hide the latency of a network file system, but on a local one they only contend for the GIL."""
    results: list[R] = []
    slow_calls = 0
    for item in items:
        if slow_calls == _SLOW_CALLS_IN_A_ROW:
            return results + in_parallel(function, items[len(results) :], threads)
        check_cancellation()
        began = time.perf_counter()
        results.append(function(item))
        slow_calls = slow_calls + 1 if time.perf_counter() - began > _SLOW_CALL_SECONDS else 0
    return results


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
