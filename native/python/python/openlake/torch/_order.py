"""The samples that one worker reads in a shuffled epoch. The order is that of `torch.randperm`, on which saved positions rely."""

import contextlib
import mmap
import os
from collections.abc import Callable, Iterator
from typing import IO

import torch

from ._host_files import host_file

# A longer permutation is in a file, which the workers of a host compute once.
_MAX_PRIVATE_SAMPLES = 1 << 20
_CHUNK_SAMPLES = 4096


def _permutation(count: int, seed: int, dtype: torch.dtype) -> Callable[[torch.Tensor], torch.Tensor]:
    """Returns a function that looks up positions."""

    def permute(out: torch.Tensor) -> torch.Tensor:
        return torch.randperm(count, generator=torch.Generator(device="cpu").manual_seed(seed), out=out, device="cpu")

    def write(file: IO[bytes]) -> None:
        file.truncate(size := count * dtype.itemsize)
        if hasattr(os, "posix_fallocate"):
            # A full disk would otherwise be a SIGBUS in the mapping.
            os.posix_fallocate(file.fileno(), 0, size)
        permute(torch.frombuffer(mmap.mmap(file.fileno(), size), dtype=dtype))

    def look_up(positions: torch.Tensor) -> torch.Tensor:
        found = torch.frombuffer(memory, dtype=dtype)[positions]
        memory.madvise(mmap.MADV_DONTNEED)
        return found

    if count > _MAX_PRIVATE_SAMPLES:
        # Without room for a temporary file, it is in memory.
        with contextlib.suppress(OSError), host_file(("order", count, seed, str(torch.__version__)), write) as file:
            memory = mmap.mmap(file.fileno(), 0)
            return look_up
    return permute(torch.empty(count, dtype=dtype, device="cpu")).__getitem__


def shuffled(count: int, seed: int, epoch: int, positions: range, starts: range, run: int) -> Iterator[int]:
    """Of a rank's `positions` in the permutation, a worker takes `run` from each of the `starts` on."""
    dtype = torch.int32 if count < 1 << 31 else torch.int64
    # The multiplier keeps seed 1 in epoch 0 apart from seed 0 in epoch 1. The generator uses 32 bits of its seed.
    look_up = _permutation(count, (seed * 0x9E3779B1 + epoch) % (1 << 32), dtype)
    own_count = (len(starts) - 1) * run + min(run, len(positions) - starts[-1]) if starts else 0
    own = torch.empty(own_count, dtype=dtype, device="cpu")
    chunks = range(0, own_count, _CHUNK_SAMPLES)
    for first in chunks:
        turns = torch.arange(first, min(first + _CHUNK_SAMPLES, own_count), device="cpu")
        numbers = starts.start + turns // run * starts.step + turns % run
        own[first : first + _CHUNK_SAMPLES] = look_up((positions.start + numbers * positions.step) % count)
    return (index for first in chunks for index in own[first : first + _CHUNK_SAMPLES].tolist())
