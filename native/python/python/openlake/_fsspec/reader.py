"""Files for reading. Each keeps to the version that it has opened, also through a pickle."""

import io
from typing import Any

from fsspec.spec import AbstractBufferedFile

from .._object_info import ObjectInfo
from .._reader import READ_AHEAD_BYTES, ObjectReader, read_range
from .entries import Entry


def _reopen(kind: Any, arguments: tuple[object, ...], position: int) -> Any:
    file = kind(*arguments)
    file.seek(position)
    return file


class _OfObject:
    """What the files of s3fs tell about their object."""

    fs: Any
    path: str
    version_id: str | None

    def metadata(self, refresh: bool = False) -> Any:
        return self.fs.metadata(self.path, version_id=self.version_id)

    def getxattr(self, xattr_name: str) -> Any:
        return self.fs.getxattr(self.path, xattr_name, version_id=self.version_id)

    def setxattr(self, copy_kwargs: dict[str, Any] | None = None, **attributes: str | None) -> None:
        self.fs.setxattr(self.path, copy_kwargs, **attributes)

    def url(self, **options: Any) -> Any:
        return self.fs.url(self.path, **options)


class Reader(io.BufferedReader, _OfObject):
    def __init__(self, fs: Any, info: ObjectInfo, details: Entry, block_size: int | None) -> None:
        super().__init__(ObjectReader(fs.client._engine, info, READ_AHEAD_BYTES), 64 << 10)
        self.fs, self.details, self.size, self.path, self.version_id = fs, details, info.size, details["name"], info.version_id
        self.blocksize, self.full_name, self._info = block_size or fs.blocksize, fs.unstrip_protocol(self.path), info

    def info(self) -> Entry:
        return self.details

    def __reduce__(self) -> tuple[Any, ...]:
        return _reopen, (Reader, (self.fs, self._info, self.details, self.blocksize), self.tell())

    def __reduce_ex__(self, protocol: object) -> tuple[Any, ...]:
        return self.__reduce__()


class UncachedReader(AbstractBufferedFile, _OfObject):  # type: ignore[misc]
    """It requests exactly what is read. `blockcache::` gives it a cache of its own."""

    def __init__(self, fs: Any, info: ObjectInfo, details: Entry, block_size: int | None) -> None:
        super().__init__(fs, details["name"], block_size=block_size, cache_type="none", size=info.size)
        self.details, self.version_id, self.name, self._info = details, info.version_id, info.url, info

    def _fetch_range(self, start: int, end: int) -> bytes:
        data = bytearray(max(min(end, self._info.size) - start, 0))
        if data:
            read_range(self.fs.client._engine(), self._info, start, memoryview(data))
        return bytes(data)

    def __reduce__(self) -> tuple[Any, ...]:
        return _reopen, (UncachedReader, (self.fs, self._info, self.details, self.blocksize), self.tell())
