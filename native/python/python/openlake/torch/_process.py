"""What all of openlake.torch shares in a process: the default client, the rank, warnings, and progress bars."""

import contextlib
import gc
import os
import secrets
import warnings
from collections.abc import Iterator, Sequence
from typing import TypeVar

import torch.distributed as dist

from .. import ObjectInfo, _progress
from .._client import client_or_default as client_or_default
from .._progress import Progress as Progress

T = TypeVar("T")


def known_ranks() -> tuple[int, int] | None:
    """The rank and the size of the default process group. Before it is initialized, from the variables that torchrun sets."""
    if dist.is_available() and dist.is_initialized():
        return dist.get_rank(), dist.get_world_size()
    rank, world_size = os.environ.get("RANK", ""), os.environ.get("WORLD_SIZE", "")
    return (int(rank), int(world_size)) if rank.isdecimal() and world_size.isdecimal() else None


def staggered(files: Sequence[T]) -> list[T]:
    """Rotates the files of a model by the rank, or else at random. One erasure set serves a file, however many processes read it."""
    rank, world_size = known_ranks() or (0, 1)
    first = rank * len(files) // world_size if world_size > 1 else secrets.randbelow(len(files) or 1)
    return [*files[first:], *files[:first]]


@contextlib.contextmanager
def without_collections() -> Iterator[None]:
    """For a short block that makes objects for each of many tensors. Each full garbage collection that these cause takes 0.1 s."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


def error_code(error: BaseException) -> str | None:
    """Only NoSuchKey means that an object is absent: a missing bucket is a FileNotFoundError too."""
    return getattr(error, "code", None)


def warn(message: str) -> None:
    warnings.warn(message, RuntimeWarning, stacklevel=2)


def warn_if_cache(url: str, written: ObjectInfo) -> None:
    if written.in_cache:
        warn(f"{url} is in a cache bucket, which can evict or lose it at any time: save to a durable bucket what you cannot recreate")


def progress_bar(verb: str, url: str, total_bytes: int, enabled: bool) -> contextlib.AbstractContextManager[Progress | None]:
    """Only rank 0 shows it."""
    return _progress.progress_bar(verb, url, total_bytes, enabled and (known_ranks() or (0, 1))[0] == 0)
