"""Keeps each file of `blockcache::` to one version of its object."""

import fcntl
import mmap
import os
from collections.abc import Callable
from typing import Any

from fsspec.implementations.cache_metadata import CacheMetadata

from .._local_io import replacing
from .._object_info import ObjectInfo

_STEP_BYTES = 16 << 20


def _was_removed(cache: Any) -> bool:
    """Whether the file is new, although fsspec still lists blocks of it, as after `pop_from_cache`. A new file has zeros."""
    if cache.blocks or not cache.size:
        return False
    folder, name = os.path.split(cache.location)
    (metadata := CacheMetadata([folder])).load()
    for detail in metadata.cached_files[-1].values():
        if detail["fn"] == name and detail["blocks"]:
            start = 0 if detail["blocks"] is True else min(detail["blocks"]) * cache.blocksize
            return not cache.cache[start : min(start + cache.blocksize, cache.size - 1)].strip(b"\0")
    return False


def keep_to_version(cache: Any, info: ObjectInfo, read: Callable[[int, int], bytes]) -> None:
    """Gives an MMapCache a file of this version. Readers of another one keep theirs, which loses its name.

    fsspec never forgets a block: it merges the lists of all versions and processes. Only a complete file is right under any such list.
    """
    folder, name = os.path.split(cache.location)
    os.makedirs(records := os.path.join(folder, ".openlake-versions"), exist_ok=True)
    version = f"{info.size} {info.etag}\n"
    with open(os.path.join(records, name), "a+") as record:
        fcntl.flock(record, fcntl.LOCK_EX)
        record.seek(0)
        if (known := record.read()) != version or _was_removed(cache):
            if known or cache.blocks:
                # The file is of an unknown version if this process ends before the record is complete.
                print("replacing", file=record, flush=True)
                with replacing(cache.location) as write:
                    for start in range(0, info.size, _STEP_BYTES):
                        write(read(start, start + _STEP_BYTES))
            record.truncate(0)
            record.write(version)
        if info.size:
            with open(cache.location, "r+b") as file:
                cache.cache = mmap.mmap(file.fileno(), info.size)
