"""The URLs and sizes of a dataset, compressed, with random access. An index object has the same bytes.

    BLOCK ...       32 entries, compressed with zlib: their number (u8), sizes (u64), the ends of their URLs (u32), and the URLs
    OFFSET ...      of each block, and of the end of the last (u64)
    PREFIX          that was listed, in UTF-8
    TRAILER         the number of entries (u64), the length of the prefix (u32), and a marker

All numbers are little-endian.
"""

import io
import itertools
import os
import struct
import weakref
import zlib
from array import array
from collections.abc import Iterable, Iterator
from multiprocessing.context import get_spawning_popen
from multiprocessing.reduction import DupFd
from typing import IO, Any

# A URL and a size.
Entry = tuple[str, int]

_BLOCK_ENTRIES = 32
_CHUNK_BLOCKS = 32
_TRAILER = struct.Struct("<QI16s")
_MARKER = b"openlake-index-1"
# A smaller file is read into memory, so that a mixture of many datasets needs no descriptor for each.
_MAX_HELD_BYTES = 1 << 20


def _encode_block(entries: list[Entry]) -> bytes:
    urls, count = [url.encode() for url, _ in entries], len(entries)
    numbers = struct.pack(f"<B{count}Q{count}I", count, *(size for _, size in entries), *itertools.accumulate(map(len, urls)))
    return zlib.compress(numbers + b"".join(urls))


def encode(entries: Iterable[Entry], prefix: str = "") -> Iterator[bytes]:
    """Yields the bytes of a listing, a piece for about each page of entries."""
    remaining, offsets, count = iter(entries), array("Q", [0]), 0
    while chunk := list(itertools.islice(remaining, _BLOCK_ENTRIES * _CHUNK_BLOCKS)):
        blocks = [_encode_block(chunk[start : start + _BLOCK_ENTRIES]) for start in range(0, len(chunk), _BLOCK_ENTRIES)]
        for block in blocks:
            offsets.append(offsets[-1] + len(block))
        count += len(chunk)
        yield b"".join(blocks)
    for start in range(0, len(offsets), 1 << 16):
        part = offsets[start : start + (1 << 16)]
        yield struct.pack(f"<{len(part)}Q", *part)
    yield prefix.encode() + _TRAILER.pack(count, len(prefix.encode()), _MARKER)


class Listing:
    """It never changes. Threads and forked workers share its file, which is read without a mapping and without a position."""

    def __init__(self, content: bytes | IO[bytes], name: str = "the listing") -> None:
        """Takes over a file. `name` is for errors."""
        self._data, self._descriptor, self._name = b"", -1, name
        if isinstance(content, bytes | io.BytesIO):
            self._data = content if isinstance(content, bytes) else content.getvalue()
            self._size = len(self._data)
        else:
            with content:
                self._size = os.fstat(content.fileno()).st_size
                if self._size <= _MAX_HELD_BYTES:
                    self._data = os.pread(content.fileno(), self._size, 0)
                else:
                    self._descriptor = os.dup(content.fileno())
                    weakref.finalize(self, os.close, self._descriptor)
        trailer = self._read(max(0, self._size - _TRAILER.size), _TRAILER.size)
        count, prefix_bytes, marker = _TRAILER.unpack(trailer.rjust(_TRAILER.size))
        self._count: int = count
        self._table: int = self._size - _TRAILER.size - prefix_bytes - 8 * (-(-count // _BLOCK_ENTRIES) + 1)
        if marker != _MARKER or self._table < 0:
            raise ValueError(f"{name} ends in {trailer!r}: expected an index that write_index has stored")
        self.prefix = self._read(self._size - _TRAILER.size - prefix_bytes, prefix_bytes).decode()
        self._latest = -1, b""

    def __reduce__(self) -> tuple[Any, ...]:
        if self._descriptor >= 0 and get_spawning_popen() is not None:
            return _inherited, (DupFd(self._descriptor), self._name)
        step = 1 << 30
        return Listing, (b"".join(self._read(start, min(step, self._size - start)) for start in range(0, self._size, step)), self._name)

    def __deepcopy__(self, memo: object) -> "Listing":
        return self

    def __len__(self) -> int:
        return self._count

    def _read(self, offset: int, size: int) -> bytes:
        return self._data[offset : offset + size] if self._descriptor < 0 else os.pread(self._descriptor, size, offset)

    def _block(self, number: int) -> bytes:
        latest = self._latest
        if latest[0] != number:
            start, end = struct.unpack("<2Q", self._read(self._table + 8 * number, 16))
            try:
                self._latest = latest = number, zlib.decompress(self._read(start, end - start) if start < end <= self._table else b"")
            except zlib.error as error:
                raise ValueError(f"block {number} of {self._name} is damaged: expected what write_index has stored ({error})") from None
        return latest[1]

    def __getitem__(self, position: int) -> Entry:
        block, index = self._block(position // _BLOCK_ENTRIES), position % _BLOCK_ENTRIES
        ends, urls = 1 + 8 * block[0], 1 + 12 * block[0]
        start, end = struct.unpack_from("<2I", block, ends + 4 * index - 4)
        return block[urls + (start if index else 0) : urls + end].decode(), struct.unpack_from("<Q", block, 1 + 8 * index)[0]

    def __iter__(self) -> Iterator[Entry]:
        return map(self.__getitem__, range(self._count))


def _inherited(descriptor: Any, name: str) -> Listing:
    return Listing(open(descriptor.detach(), "rb"), name)
