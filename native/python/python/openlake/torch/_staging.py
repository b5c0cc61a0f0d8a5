"""Copies the state of an asynchronous save to host memory, which the process allocates and pins once, and reuses for each save."""

import copy
import ctypes
import itertools
import os
import threading
import time
import weakref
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
_POLL_SECONDS = 0.05


class _Use:
    """One staged state in the memory. PyTorch does not tell a stager when a save has ended, so it follows the thread that saves it."""

    def __init__(self, view: object) -> None:
        self.stager = threading.current_thread()
        self.saver: threading.Thread | None = None
        self.copied_at: float | None = None
        self.ended = threading.Event()
        # Every staged tensor refers to it.
        self._view = weakref.ref(view)

    def has_ended(self) -> bool:
        """A save that fails before it writes ends only its thread, and its exception keeps the tensors."""
        return self.ended.is_set() or self._view() is None or self.saver is not None and not self.saver.is_alive()

    def is_kept(self) -> bool:
        return self.saver is None and self.copied_at is not None and time.monotonic() - self.copied_at > _BEGIN_SECONDS


class _Staged(dict[str, Any]):
    """A save begins by reading the items of its state, which tells whose thread it is, whatever its writer and whenever it begins."""

    use: _Use

    def items(self) -> Any:
        if self.use.saver is None and threading.current_thread() is not self.use.stager:
            self.use.saver = threading.current_thread()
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

    def wait_until_free(self) -> None:
        while self.use is not None and not self.use.has_ended():
            if self.use.is_kept():
                # The buffer stays with the holder of the tensors.
                self.buffer = None
                break
            self.use.ended.wait(_POLL_SECONDS)
        self.use = None

    def take(self, size: int, gpu: int | None) -> tuple[memoryview, _Use]:
        with self.lock:
            self.wait_until_free()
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
    """Frees the host memory that `async_save` keeps for the next save. It first waits for a save that is still writing its data."""
    with _memory.lock:
        _memory.wait_until_free()
        _memory.buffer = None


def note_data_written() -> None:
    """The save on this thread no longer reads its state."""
    if (use := _memory.use) is not None and use.saver is threading.current_thread():
        use.ended.set()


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
        use.ended.set()
        raise


def stage(state: State) -> State:
    """A copy of the state on the host. It first waits until the previous save has written its data."""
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
            use.ended.set()
            future.set_exception(error)
        else:
            use.copied_at = time.monotonic()
            future.set_result(staged)

    try:
        threading.Thread(target=finish, name="openlake-stage").start()
    except RuntimeError:
        finish()
    return future
