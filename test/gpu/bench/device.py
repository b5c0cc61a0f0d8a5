"""The device of the benchmark. In a rehearsal it is the CPU, where sizes are small and all work is synchronous."""

import contextlib
import functools
import time
from collections.abc import Callable, Iterable, Mapping
from typing import TypeVar

import torch
from timing import step

DEVICE = torch.device(step["device"])
ON_GPU = DEVICE.type == "cuda"
MIB = 1 << 20

Tensors = Mapping[str, torch.Tensor]
Stream = torch.cuda.Stream | None
_Size = TypeVar("_Size")


def sized(real: _Size, rehearsal: _Size) -> _Size:
    return real if ON_GPU else rehearsal


def pinned(size: int) -> torch.Tensor:
    return torch.empty(size, dtype=torch.uint8, pin_memory=ON_GPU)


def random_bytes(size: int) -> torch.Tensor:
    return torch.randint(0, 256, (size,), dtype=torch.uint8, device=DEVICE)


def size_of(tensors: Tensors) -> int:
    return sum(tensor.nbytes for tensor in tensors.values())


def _bytes_of(tensor: torch.Tensor) -> torch.Tensor:
    return tensor.detach().view(-1).view(torch.uint8)


def poison(tensors: Iterable[torch.Tensor]) -> None:
    for tensor in tensors:
        _bytes_of(tensor).fill_(0xA5)


def verify(found: Tensors, expected: Tensors) -> None:
    """Compares bits, so that a NaN equals itself."""
    if found.keys() != expected.keys():
        raise AssertionError(f"missing or unexpected tensors: {sorted(found.keys() ^ expected.keys())[:3]}")
    for name, tensor in expected.items():
        other = found[name].to(tensor.device)
        if (other.dtype, other.shape) != (tensor.dtype, tensor.shape) or not torch.equal(_bytes_of(other), _bytes_of(tensor)):
            raise AssertionError(f"wrong bytes in {name}")


def verify_loaded(found: Tensors, expected: Tensors) -> None:
    """Also poisons `found`. Otherwise the allocator would give the next load memory that already holds the correct bytes."""
    if any(tensor.device != DEVICE for tensor in found.values()):
        raise AssertionError(f"a tensor is not on {DEVICE}")
    verify(found, expected)
    poison(found.values())


def synchronize() -> None:
    if ON_GPU:
        torch.cuda.synchronize()


def new_stream() -> Stream:
    return torch.cuda.Stream() if ON_GPU else None


def default_stream() -> Stream:
    return torch.cuda.default_stream() if ON_GPU else None


def on(stream: Stream) -> contextlib.AbstractContextManager[object]:
    return contextlib.nullcontext() if stream is None else torch.cuda.stream(stream)


def wait_for(stream: Stream) -> None:
    if stream is not None:
        stream.synchronize()


def stream_seconds(launch: Callable[[], object]) -> float:
    """The time of the current stream for the work that `launch` queues."""
    if not ON_GPU:
        return elapsed_seconds(launch)
    start, end = torch.cuda.Event(enable_timing=True), torch.cuda.Event(enable_timing=True)
    start.record()
    launch()
    end.record()
    end.synchronize()
    return start.elapsed_time(end) / 1000


def elapsed_seconds(call: Callable[[], object]) -> float:
    start = time.perf_counter()
    call()
    return time.perf_counter() - start


@functools.cache
def _cycles_per_second() -> float:
    cycles = 10**8
    # The first runs load the kernel and raise the GPU's clock.
    return cycles / min(stream_seconds(lambda: torch.cuda._sleep(cycles)) for _ in range(3))


def occupy(seconds: float) -> None:
    """Queues one long kernel on the current stream. The first call blocks, to measure the GPU's clock."""
    if ON_GPU:
        torch.cuda._sleep(int(seconds * _cycles_per_second()))
