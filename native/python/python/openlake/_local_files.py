"""Transfers between objects and local files, and compares them."""

import contextlib
import functools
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
from ._threads import check_cancellation, in_order, in_parallel, spare
from ._upload import PART_BYTES, PartBuffers, Upload

_STEP_BYTES = 4 << 20
# What the extension module reads with one request.
_CHUNK_BYTES = 12 << 20
_CHUNKS = 3
# A range passes through a window that stays in the CPU's cache. It holds whole stripes of 2, 3, 4, 6 or 12 data shards.
_WINDOW_BYTES = 1536 << 10
_RANGES_AT_ONCE = 4
# Each range costs a lookup, but a retry repeats all of it.
_MAX_CHUNKS_PER_RANGE = 4
# Threads compute the checksum of a local file in spans, and read each in steps that stay in the CPU's cache.
_CHECKED_SPAN_BYTES = 64 << 20
_CHECKED_STEP_BYTES = 256 << 10
# A node fetches and checks an object of a linked bucket in one piece up to this size.
_LINK_PART_BYTES = 16 << 20
_PASSING_CODES = ("ConnectionClosed", "ConnectionFailed", "HttpError", "IncompleteBody", "ServiceUnavailable", "SlowDown", "Timeout")

# `find_link`, or a function that remembers its results.
LinkFinder = Callable[[Engine, str], Link | None]
# A version of an object, and its CRC-64/NVME if the store has it.
Checked = tuple[ObjectInfo, int | None]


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


def stat_with_checksum(engine: Engine, url: str) -> Checked:
    version, crc64 = engine.native.stat_with_checksum(engine.start(), url)
    return ObjectInfo(url, *version), crc64


def _spans(whole: range, length: int) -> list[range]:
    return [range(start, min(start + length, whole.stop)) for start in whole[::length]]


def _crc64_of_file(descriptor: int, whole: range) -> int | None:
    """None if the file ends within the range."""

    def crc64_of(span: range) -> int | None:
        buffer, crc64, offset = memoryview(bytearray(min(len(span), _CHECKED_STEP_BYTES))), 0, span.start
        while offset < span.stop:
            check_cancellation()
            if not (count := os.preadv(descriptor, [buffer[: span.stop - offset]], offset)):
                return None
            crc64, offset = _native.crc64(buffer[:count], crc64), offset + count
        return crc64

    spans, combined = _spans(whole, _CHECKED_SPAN_BYTES), 0
    for span, crc64 in zip(spans, in_parallel(crc64_of, spans), strict=True):
        if crc64 is None:
            return None
        combined = _native.combine_crc64(combined, crc64, len(span))
    return combined


def _changed(source: io.FileIO) -> Exception:
    return failed(f"{source.name} was changed while it was read, and is not stored. Upload it again once it is complete", "SourceChanged")


def is_unchanged(before: os.stat_result, after: os.stat_result) -> bool:
    return (before.st_size, before.st_mtime_ns) == (after.st_size, after.st_mtime_ns)


def _require_same_bytes(source: io.FileIO, before: os.stat_result, count: int, crc64: int) -> None:
    """Of the last `count` bytes that were read. A log may grow meanwhile, but a file that was saved again gives parts of two versions."""
    if not stat.S_ISREG(before.st_mode) or is_unchanged(before, os.fstat(source.fileno())):
        return
    end = source.tell()
    if end < before.st_size or _crc64_of_file(source.fileno(), range(end - count, end)) != crc64:
        raise _changed(source)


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
    engine: Callable[[], Engine],
    path: str,
    url: str,
    progress: Progress | None,
    headers: Mapping[str, str] | None = None,
    buffers: PartBuffers | None = None,
) -> ObjectInfo:
    with open(path, "rb", buffering=0, opener=open_source) as source:
        status = os.fstat(source.fileno())
        upload = Upload(engine, url, False, headers or {})
        try:
            # Standard input may be a file that was read in part.
            if stat.S_ISREG(status.st_mode) and status.st_size > PART_BYTES and source.tell() == 0:
                crc64 = upload.write_all(status.st_size, functools.partial(_read_at, source), buffers or PartBuffers(), progress)
                source.seek(status.st_size)
                _require_same_bytes(source, status, status.st_size, crc64)
            else:
                write_file(source, upload.write, progress)
            return upload.commit()
        finally:
            upload.release()


def _read_at(source: io.FileIO, buffer: memoryview, offset: int) -> None:
    while buffer:
        check_cancellation()
        if not (count := os.preadv(source.fileno(), [buffer], offset)):
            raise _changed(source)
        buffer, offset = buffer[count:], offset + count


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


def _ranges_of(engine: Engine, info: ObjectInfo, file: Output | None) -> Generator[tuple[int, int], None, None]:
    """Writes the object to `file` as it arrives. Yields the length and the CRC-64/NVME of each range."""

    def read(span: range) -> tuple[int, int]:
        window = memoryview(bytearray(min(len(span), _WINDOW_BYTES)))

        def flush(offset: int, count: int) -> None:
            if file is not None:
                file.write(window[:count], offset)

        version = (info.size, info.etag, info.version_id)
        return len(span), engine.native.read_through(engine.start(), (info.url, version), (span.start, span.stop), window, flush)

    chunks = min(max(info.size // (_RANGES_AT_ONCE * _CHUNK_BYTES), 1), _MAX_CHUNKS_PER_RANGE)
    return in_order(read, _spans(range(info.size), chunks * _CHUNK_BYTES), _RANGES_AT_ONCE)


def _may_be_fetched(engine: Engine, info: ObjectInfo, link_of: LinkFinder) -> bool:
    """Whether a node may have to fetch the object in parts, which it can check only together."""
    if info.size <= _LINK_PART_BYTES:
        return False
    link = link_of(engine, info.url)
    return link is None or link.mode in ("ReadOnly", "WriteBack")


class _Read:
    """A verified read of the version that `known` describes, or else of the current one."""

    def __init__(
        self, engine: Callable[[], Engine], url: str, link_of: LinkFinder, progress: Progress | None = None, known: Checked | None = None
    ) -> None:
        self._engine, self._link_of, self._progress, self._reported = engine, link_of, progress, 0
        self.info, self._expected = known or stat_with_checksum(engine(), url)

    @property
    def may_be_fetched(self) -> bool:
        return _may_be_fetched(self._engine(), self.info, self._link_of)

    def _require(self, crc64: int, expected: int | None) -> None:
        if expected not in (None, crc64):
            raise failed(f"{self.info.url}: the bytes do not match the object's checksum", "ChecksumMismatch")

    def _report(self, count: int) -> None:
        if self._progress is not None and count > self._reported:
            self._progress(count - self._reported)
            self._reported = count

    def into(self, output: Output | None) -> int:
        """Returns the object's CRC-64/NVME."""
        if self._expected is None and self.may_be_fetched:
            return self._read_whole(output)
        may_use_rdma = self._engine().settings.transport not in ("http", "direct")
        if may_use_rdma or output is not None and output.is_stream:
            return self._read_chunks(output)
        crc64 = count = 0
        with contextlib.closing(_ranges_of(self._engine(), self.info, output)) as ranges:
            for length, range_crc64 in ranges:
                crc64, count = _native.combine_crc64(crc64, range_crc64, length), count + length
                self._report(count)
        self._require(crc64, self._expected)
        return crc64

    def _read_chunks(self, output: Output | None) -> int:
        """RDMA needs memory for a whole request, and a stream must get no byte that a retry would correct."""
        stream, file = (output, None) if output is not None and output.is_stream else (None, output)
        crc64 = count = 0
        with contextlib.closing(_chunks_of(self._engine, self.info, file)) as chunks:
            for chunk in chunks:
                crc64, count = _native.crc64(chunk, crc64), count + len(chunk)
                # A stream cannot take bytes back, but its reader can notice that the end is missing.
                self._require(crc64, self._expected if count == self.info.size else None)
                if stream is not None:
                    stream.write(chunk)
                self._report(count)
        return crc64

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


def read_crc64(engine: Callable[[], Engine], url: str, link_of: LinkFinder = find_link) -> int:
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
    known: Checked | None = None,
) -> ObjectInfo:
    """It enters `output` only if the object exists."""
    read = _Read(engine, url, link_of, progress, known)
    with output as opened:
        read.into(opened)
    return read.info


def download_file(engine: Callable[[], Engine], url: str, path: str, progress: Progress | None) -> ObjectInfo:
    require_open(path)
    return download(engine, url, open_output(path), progress)


def has_same_content(engine: Engine, url: str, path: str) -> bool:
    return matches_file(stat_with_checksum(engine, url), path)


def matches_file(checked: Checked, path: str) -> bool:
    """False unless the object's CRC-64/NVME, or else an MD5 in its ETag, proves it."""
    info, expected = checked
    if info.size != os.path.getsize(path) or expected is None and len(info.etag) != 32:
        return False
    with open(path, "rb", buffering=0) as file:
        if expected is not None:
            # A file may have grown, and one in /proc is longer than its size.
            return _crc64_of_file(file.fileno(), range(info.size)) == expected and not os.pread(file.fileno(), 1, info.size)
        import hashlib

        md5 = hashlib.md5(usedforsecurity=False)
        for step in steps_of(file, info.size):
            md5.update(step)
    return md5.hexdigest() == info.etag
