"""Transfers between objects and local files, and compares them."""

import contextlib
import io
import itertools
import mmap
import os
import select
import stat
import time
from collections.abc import Callable, Generator, Iterator, Mapping
from typing import Protocol

from . import _native
from ._engine import Engine, Progress
from ._errors import OpenLakeError, failed
from ._local_io import Output, open_output, open_source, require_open, wait_until_ready
from ._object_info import ObjectInfo
from ._reader import read_range
from ._requests import Link, find_link
from ._threads import check_cancellation, in_order, spare
from ._writer import ObjectWriter

_STEP_BYTES = 4 << 20
# What the extension module reads with one request.
_CHUNK_BYTES = 12 << 20
_CHUNKS = 3
# A node fetches and checks an object of a linked bucket in one piece up to this size.
_LINK_PART_BYTES = 16 << 20
_PASSING_CODES = ("ConnectionClosed", "ConnectionFailed", "HttpError", "IncompleteBody", "ServiceUnavailable", "SlowDown", "Timeout")

# `find_link`, or a function that remembers its results.
LinkFinder = Callable[[Engine, str], Link | None]


class _Source(Protocol):
    def readinto(self, buffer: bytearray, /) -> int | None: ...
    def fileno(self) -> int: ...


def steps_of(source: _Source, size: int, progress: Progress | None = None) -> Iterator[memoryview]:
    """The rest of a file of about `size` bytes. Each view is valid until the next."""
    buffer = bytearray(min(size, _STEP_BYTES) or _STEP_BYTES // 64)
    while (count := source.readinto(buffer)) != 0:
        check_cancellation()
        if count is None:
            # A non-blocking pipe is empty, but has not ended.
            wait_until_ready(source.fileno(), select.POLLIN)
            continue
        yield memoryview(buffer)[:count]
        if progress is not None:
            progress(count)


def stat_with_checksum(engine: Engine, url: str) -> tuple[ObjectInfo, int | None]:
    version, crc64 = engine.native.stat_with_checksum(engine.start(), url)
    return ObjectInfo(url, *version), crc64


def _require_same_bytes(source: io.FileIO, before: os.stat_result, count: int, crc64: int) -> None:
    """Of the last `count` bytes that were read. A log may grow meanwhile, but a file that was saved again gives parts of two versions."""
    after = os.fstat(source.fileno())
    if not stat.S_ISREG(before.st_mode) or (before.st_size, before.st_mtime_ns) == (after.st_size, after.st_mtime_ns):
        return
    if source.tell() >= before.st_size:
        source.seek(-count, os.SEEK_CUR)
        found = 0
        while count and (step := source.read(min(count, _STEP_BYTES))):
            check_cancellation()
            found, count = _native.crc64(step, found), count - len(step)
        if (count, found) == (0, crc64):
            return
    raise failed(f"{source.name} was changed while it was read, and is not stored. Upload it again once it is complete", "SourceChanged")


def write_file(source: io.FileIO, write: Callable[[memoryview], object], progress: Progress | None) -> None:
    """Passes on the rest of a local file. It raises if these bytes are not of one version, so the caller must commit afterwards."""
    before, count, crc64 = os.fstat(source.fileno()), 0, 0
    for step in steps_of(source, before.st_size, progress):
        count, crc64 = count + len(step), _native.crc64(step, crc64)
        write(step)
    _require_same_bytes(source, before, count, crc64)


def content_type_of(name: str) -> str | None:
    import mimetypes

    return mimetypes.guess_type(name)[0]


def upload_file(
    engine: Callable[[], Engine], path: str, url: str, progress: Progress | None, headers: Mapping[str, str] | None = None
) -> ObjectInfo:
    with open(path, "rb", buffering=0, opener=open_source) as source, ObjectWriter(engine, url, headers=headers) as target:
        write_file(source, target.write, progress)
    assert target.info is not None
    return target.info


def _chunks_of(engine: Callable[[], Engine], info: ObjectInfo, file: Output | None) -> Generator[memoryview, None, None]:
    """Each view is valid until the next, and is in `file` already. Buffers take turns, because new memory costs more than its transfer."""
    starts, unused = range(0, info.size, _CHUNK_BYTES), getattr(spare, "buffers", [])
    # Unlike a bytearray a mapping is untouched, so the extension module can ask for huge pages.
    buffers = [unused.pop() if unused else memoryview(mmap.mmap(-1, _CHUNK_BYTES, mmap.MAP_PRIVATE)) for _ in starts[:_CHUNKS]]

    def read(start: int) -> memoryview:
        read_range(engine(), info, start, chunk := buffers[start // _CHUNK_BYTES % _CHUNKS][: info.size - start])
        if file is not None:
            file.write(chunk, start)
        return chunk

    yield from in_order(read, starts, _CHUNKS)
    unused += buffers


def _may_be_fetched(engine: Engine, info: ObjectInfo, link_of: LinkFinder) -> bool:
    """Whether a node may have to fetch the object in parts, which it can check only together."""
    if info.size <= _LINK_PART_BYTES:
        return False
    link = link_of(engine, info.url)
    return link is None or link.mode in ("ReadOnly", "WriteBack")


def _crc64_of(source: _Source, size: int) -> int:
    crc64 = 0
    for step in steps_of(source, size):
        crc64 = _native.crc64(step, crc64)
    return crc64


class _Read:
    """A verified read of an object's current version."""

    def __init__(self, engine: Callable[[], Engine], url: str, link_of: LinkFinder, progress: Progress | None = None) -> None:
        self._engine, self._progress, self._reported = engine, progress, 0
        self.info, self._expected = stat_with_checksum(engine(), url)
        self.may_be_fetched = _may_be_fetched(engine(), self.info, link_of)

    def _require(self, crc64: int, expected: int | None) -> None:
        if expected not in (None, crc64):
            raise failed(f"{self.info.url}: the bytes do not match the object's checksum", "ChecksumMismatch")

    def _report(self, count: int) -> None:
        if self._progress is not None and count > self._reported:
            self._progress(count - self._reported)
            self._reported = count

    def into(self, output: Output | None) -> int | None:
        """Returns the object's CRC-64/NVME if it had to compute that, as it does without an output."""
        if self._expected is None and self.may_be_fetched:
            return self._read_whole(output)
        before = self._engine().native.stats()
        is_file = output is not None and not output.is_stream
        # OpenLake has a checksum for each range of what it stores. Other stores have none.
        is_verified = is_file and (self._expected is None or before["server"] == "openlake" and not self.may_be_fetched)
        crc64 = count = 0
        with contextlib.closing(_chunks_of(self._engine, self.info, output if is_file else None)) as chunks:
            for chunk in chunks:
                count += len(chunk)
                if not is_verified:
                    crc64 = _native.crc64(chunk, crc64)
                    # A stream cannot take bytes back, but its reader can notice that the end is missing.
                    self._require(crc64, self._expected if count == self.info.size else None)
                if output is not None and output.is_stream:
                    output.write(chunk)
                self._report(count)
        if not is_verified:
            return crc64
        if output and self._expected is not None and self._engine().native.stats()["unverified_bytes"] != before["unverified_bytes"]:
            # A range has come without its checksum after all, as through a proxy that refuses batches.
            with open(output.descriptor, "rb", buffering=0, closefd=False) as file:
                self._require(_crc64_of(file, count), self._expected)
        return None

    def _read_whole(self, output: Output | None) -> int:
        """With one GET, which the node ends with an error if the bytes are wrong. The extension module does not repeat it."""
        crc64 = count = streamed = streamed_crc64 = 0

        def take(data: bytes) -> None:
            nonlocal crc64, count, streamed, streamed_crc64
            check_cancellation()
            chunk = memoryview(data)
            if count < streamed:
                # An earlier attempt has put these bytes into the stream, and may have failed because they were wrong.
                repeated, chunk = chunk[: streamed - count], chunk[streamed - count :]
                crc64, count = _native.crc64(repeated, crc64), count + len(repeated)
                self._require(crc64, streamed_crc64 if count == streamed else None)
            if output is not None:
                output.write(chunk, None if output.is_stream else count)
            crc64, count = _native.crc64(chunk, crc64), count + len(chunk)
            if output is not None and output.is_stream and count > streamed:
                streamed, streamed_crc64 = count, crc64
            self._report(count)

        for number in itertools.count(1):
            engine, crc64, count = self._engine(), 0, 0
            try:
                engine.native.read_whole(engine.start(), self.info.url, self.info.etag, take)
                break
            except OpenLakeError as error:
                if error.code not in _PASSING_CODES or number >= engine.settings.max_attempts:
                    raise
            time.sleep(min(0.05 * 2**number, 4))
        return crc64


def read_crc64(engine: Callable[[], Engine], url: str, link_of: LinkFinder = find_link) -> int | None:
    """Reads the whole object for it."""
    return _Read(engine, url, link_of).into(None)


def require_readable(engine: Callable[[], Engine], url: str, link_of: LinkFinder = find_link) -> None:
    """A HEAD succeeds for an archived object too, and the damage of a remote may be in any part."""
    read = _Read(engine, url, link_of)
    if read.may_be_fetched:
        read.into(None)
    elif read.info.size > 0:
        read_range(engine(), read.info, 0, memoryview(bytearray(1)))


def download(
    engine: Callable[[], Engine],
    url: str,
    output: contextlib.AbstractContextManager[Output],
    progress: Progress | None,
    link_of: LinkFinder = find_link,
) -> ObjectInfo:
    """It enters `output` only if the object exists."""
    read = _Read(engine, url, link_of, progress)
    with output as opened:
        read.into(opened)
    return read.info


def download_file(engine: Callable[[], Engine], url: str, path: str, progress: Progress | None) -> ObjectInfo:
    require_open(path)
    return download(engine, url, open_output(path), progress)


def has_same_content(engine: Engine, url: str, path: str) -> bool:
    """False unless the object's CRC-64/NVME, or else an MD5 in its ETag, proves it."""
    info, expected = stat_with_checksum(engine, url)
    if info.size != os.path.getsize(path) or expected is None and len(info.etag) != 32:
        return False
    with open(path, "rb", buffering=0) as file:
        if expected is not None:
            return _crc64_of(file, info.size) == expected
        import hashlib

        md5 = hashlib.md5(usedforsecurity=False)
        for step in steps_of(file, info.size):
            md5.update(step)
    return md5.hexdigest() == info.etag
