"""Copies the state of an asynchronous save to host memory, which the process allocates and pins once, and reuses for each save."""

import contextlib
import copy
import ctypes
import itertools
import os
import threading
import time
import weakref
from collections.abc import Iterator
from concurrent.futures import Future
from typing import Any

import torch

from .._buffers import fence_of, is_nvidia, region_of
from .._native import HostBuffer, Region
from ._state_tensors import counterpart_of, distinct_sources, tensors_in
from ._tensors import copy_into, copy_regions, is_buffer

State = dict[str, Any]
# For each GPU, targets and sources.
_Copies = dict[torch.device, list[tuple[Region, Region]]]

_ALIGNMENT_BYTES = 256
# A forward pass changes small tensors, such as the running statistics of a BatchNorm, so these are never copied in the background.
_MAX_SMALL_BYTES = 256 << 10
# A save begins at once, unless it runs in another process, or the caller has staged the state for another purpose.
_BEGIN_SECONDS = 10
_POLL_SECONDS = 0.005
# PyTorch starts one for each save. Any other thread may live on, and read the state again.
_SAVING_THREAD = "AsyncCheckpointExecutor"


class _Use:
    """One staged state in the memory. PyTorch does not tell a stager when a save has ended, but the save's thread ends with it."""

    def __init__(self, view: object) -> None:
        self.saver: threading.Thread | None = None
        self.copied_at: float | None = None
        self.has_failed = False
        self.is_left = False
        # Every staged tensor refers to it.
        self._view = weakref.ref(view)

    def has_ended(self) -> bool:
        """The exception of a failed save keeps the tensors."""
        return self.has_failed or self._view() is None or self.saver is not None and not self.saver.is_alive()

    def is_kept(self) -> bool:
        """Whether nothing will tell when the tensors are no longer read."""
        return self.is_left or self.saver is None and self.copied_at is not None and time.monotonic() - self.copied_at > _BEGIN_SECONDS


class _Staged(dict[str, Any]):
    """A save begins by reading the items of its state, which tells whose thread it is, whatever its writer and whenever it begins."""

    use: _Use

    def items(self) -> Any:
        if self.use.saver is None and (thread := threading.current_thread()).name.startswith(_SAVING_THREAD):
            self.use.saver = thread
        return super().items()

    def __reduce__(self) -> tuple[object, ...]:
        return dict, (list(super().items()),)


class _Memory:
    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.buffer: HostBuffer | None = None
        self.size = 0
        self.is_for_gpu = False
        self.use: _Use | None = None

    @contextlib.contextmanager
    def when_free(self) -> Iterator[None]:
        # The callbacks of a save run on its thread, which cannot wait for its own end.
        if (use := self.use) is not None and use.saver is threading.current_thread():
            use.is_left = True
        with self.lock:
            while self.use is not None and not self.use.has_ended():
                if self.use.is_kept():
                    # The buffer stays with the holder of the tensors.
                    self.buffer = None
                    break
                time.sleep(_POLL_SECONDS)
            self.use = None
            yield

    def take(self, size: int, gpu: int | None) -> tuple[memoryview, _Use]:
        with self.when_free():
            if self.buffer is None or size > self.size or gpu is not None and not self.is_for_gpu:
                # First, so that the process never has both.
                self.buffer = None
                self.buffer, self.size, self.is_for_gpu = HostBuffer(size, gpu), size, gpu is not None
            view = (ctypes.c_char * size).from_address(self.buffer.address)
            vars(view)["buffer"] = self.buffer
            self.use = _Use(view)
            return memoryview(view).cast("B"), self.use


_memory = _Memory()
# A forked child inherits neither the memory nor the threads.
os.register_at_fork(after_in_child=lambda: globals().update(_memory=_Memory()))


def release_staging_memory() -> None:
    """Frees the host memory that `async_save` keeps for the next save. It first waits for the end of a save in progress."""
    with _memory.when_free():
        _memory.buffer = None


def _copy(copies: _Copies) -> None:
    for gpu, pairs in copies.items():
        copy_regions(gpu, pairs)


def _prepare(state: State, in_background: bool) -> tuple[State, _Use, _Copies]:
    """Returns the copies that are left for the background."""
    found = list(tensors_in(state, ""))
    sources = distinct_sources(found)
    offsets = [0, *itertools.accumulate(tensor.nbytes + -tensor.nbytes % _ALIGNMENT_BYTES for tensor in sources.values())]
    gpus = list(filter(is_nvidia, dict.fromkeys(tensor.device for tensor in sources.values())))
    memory, use = _memory.take(max(offsets[-1], 1), gpus[0].index if gpus else None)
    try:
        fences, staged = {gpu: fence_of(gpu) for gpu in gpus}, {}
        now: _Copies = {}
        later: _Copies = {}
        for (identity, source), offset in zip(sources.items(), offsets, strict=False):
            # A storage for each, because torch.save writes the whole storage of a view.
            target = staged[identity] = torch.frombuffer(memory[offset : offset + source.nbytes], dtype=source.dtype).view(source.shape)
            if source.device in fences and is_buffer(source):
                copies = later if in_background and source.nbytes > _MAX_SMALL_BYTES else now
                copies.setdefault(source.device, []).append((region_of(target, None), region_of(source, fences[source.device])))
            else:
                copy_into(target, source.detach())
        _copy(now)
        result = _Staged(copy.deepcopy(state, {id(tensor): counterpart_of(tensor, staged) for _, tensor in found}))
        result.use = use
        return result, use, later
    except BaseException:
        use.has_failed = True
        raise


def stage(state: State) -> State:
    """A copy of the state on the host. It first waits until the previous save has ended."""
    staged, use, _ = _prepare(state, False)
    use.copied_at = time.monotonic()
    return staged


def stage_in_background(state: State) -> "Future[State]":
    """As `stage`, but another thread copies the large tensors of GPUs."""
    staged, use, copies = _prepare(state, True)
    future = Future[State]()

    def finish() -> None:
        try:
            _copy(copies)
        except BaseException as error:
            use.has_failed = True
            future.set_exception(error)
        else:
            use.copied_at = time.monotonic()
            future.set_result(staged)

    try:
        threading.Thread(target=finish, name="openlake-stage").start()
    except RuntimeError:
        finish()
    return future
