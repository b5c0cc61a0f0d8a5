"""Files for reading. Each keeps to the version that it has opened, also through a pickle and through `blockcache::`."""

import fcntl
import mmap
import os
from collections.abc import Callable
from typing import Any

from fsspec.implementations.cache_metadata import CacheMetadata
from fsspec.spec import AbstractBufferedFile

from .._local_io import replacing
from .._object_info import ObjectInfo
from .._reader import READ_AHEAD_BYTES, BufferedObjectReader, read_bytes
from .._threads import in_parallel
from .entries import Entry
from .folders import THREADS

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


def _keep_to_version(cache: Any, info: ObjectInfo, read: Callable[[int, int], bytes]) -> None:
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


def _reopen(kind: Any, arguments: tuple[object, ...], position: int) -> Any:
    file = kind(*arguments)
    file.seek(position)
    return file


class _OfObject:
    """What the files of s3fs tell about their object."""

    fs: Any
    path: str
    version_id: str | None
    # The version that the caller has asked for.
    _named_version: str | None

    @property
    def bucket(self) -> str:
        return self.path.partition("/")[0]

    @property
    def key(self) -> str:
        return self.path.partition("/")[2]

    def metadata(self, refresh: bool = False) -> Any:
        return self.fs.metadata(self.path, version_id=self.version_id)

    def getxattr(self, xattr_name: str) -> Any:
        return self.fs.getxattr(self.path, xattr_name, version_id=self.version_id)

    def setxattr(self, copy_kwargs: dict[str, Any] | None = None, **attributes: str | None) -> None:
        if self._named_version is not None:
            raise ValueError(f"{self.path} is open with a version, expected none, because a version cannot be changed")
        self.fs.setxattr(self.path, copy_kwargs, **attributes)

    def url(self, **options: Any) -> Any:
        return self.fs.url(self.path, **{"version_id": self._named_version, **options})


class Reader(BufferedObjectReader, _OfObject):
    def __init__(self, fs: Any, info: ObjectInfo, details: Entry, block_size: int | None, named_version: str | None = None) -> None:
        self._named_version = named_version
        super().__init__(fs.client._engine, info, READ_AHEAD_BYTES)
        self.fs, self.details, self.size, self.path, self.version_id = fs, details, info.size, details["name"], info.version_id
        self.blocksize, self.full_name, self._info = block_size or fs.blocksize, fs.unstrip_protocol(self.path), info

    @property
    def loc(self) -> int:
        return self.tell()

    def readuntil(self, char: bytes = b"\n", blocks: int | None = None) -> bytes:
        return bytes(AbstractBufferedFile.readuntil(self, char, blocks or 64 << 10))

    def info(self) -> Entry:
        return self.details

    def __reduce__(self) -> tuple[Any, ...]:
        return _reopen, (Reader, (self.fs, self._info, self.details, self.blocksize, self._named_version), self.tell())

    def __reduce_ex__(self, protocol: object) -> tuple[Any, ...]:
        return self.__reduce__()


class UncachedReader(AbstractBufferedFile, _OfObject):  # type: ignore[misc]
    """It requests exactly what is read. `blockcache::` gives it a cache of its own."""

    def __init__(self, fs: Any, info: ObjectInfo, details: Entry, block_size: int | None, named_version: str | None = None) -> None:
        self._named_version = named_version
        super().__init__(fs, details["name"], block_size=block_size, cache_type="none", size=info.size)
        self.details, self.version_id, self.name, self._info = details, info.version_id, info.url, info

    def __setattr__(self, name: str, value: Any) -> None:
        # The fetcher of `blockcache::` reads by name, and would mix the blocks of two versions.
        if name == "cache" and getattr(value, "multi_fetcher", None) is not None:
            value.multi_fetcher = self._fetch_blocks
            _keep_to_version(value, self._info, self._fetch_range)
        super().__setattr__(name, value)

    def _fetch_blocks(self, ranges: list[tuple[int, int]]) -> list[bytes]:
        # The cache can mark a block beyond the end, and would count it in the place of a missing one.
        self.cache.blocks.discard(-(-self.size // self.blocksize))
        try:
            return in_parallel(lambda each: self._fetch_range(*each), ranges, THREADS)
        except BaseException:
            # The cache has already marked them as present, and would return zeros from now on.
            for start, end in ranges:
                self.cache.blocks.difference_update(range(start // self.blocksize, -(-end // self.blocksize)))
            raise

    def _fetch_range(self, start: int, end: int) -> bytes:
        return read_bytes(self.fs.client._engine(), self._info, start, end)

    def __reduce__(self) -> tuple[Any, ...]:
        return _reopen, (UncachedReader, (self.fs, self._info, self.details, self.blocksize, self._named_version), self.tell())
