"""An object as a seekable file. Sequential reads start a read-ahead, which grows with what they have read. Random ones start none."""

import contextlib
import errno
import io
import operator
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any, NamedTuple

from ._engine import Engine
from ._object_info import ObjectInfo
from ._threads import Workers, result_of

READ_AHEAD_BYTES = 64 << 20
# For sequential reads. Shorter requests would each add a round trip.
_MIN_BYTES = 256 << 10
# After a jump. A header is often read in several small steps.
_MIN_RANDOM_BYTES = 4 << 10
# A header, its record and a trailer. Until a run has had more requests, and `_MIN_BYTES`, it is not taken for sequential.
_RECORD_REQUESTS = 3
# So many short forward seeks in a row are a scan, and no coincidence.
_SCAN_SKIPS = 3
_BUFFER_BYTES = 64 << 10
_CHUNKS = 4


class _Chunk(NamedTuple):
    start: int
    end: int
    filled: Future[bytearray]


def read_range(engine: Engine, info: ObjectInfo, offset: int, target: memoryview) -> None:
    engine.native.get_ranges_into(engine.start(), info.url, (info.size, info.etag, info.version_id), [(offset, target)])


def read_bytes(engine: Engine, info: ObjectInfo, start: int, end: int) -> bytes:
    """As a slice, it ends with the object."""
    if data := bytearray(max(min(end, info.size) - start, 0)):
        read_range(engine, info, start, memoryview(data))
    return bytes(data)


class _Pattern:
    """Tells random reads from sequential ones."""

    def __init__(self) -> None:
        # Where the run began, until it counts as sequential.
        self._jump: int | None = None
        self._requests = self._skips = 0

    def random_length(self, position: int, previous_end: int, count: int) -> int:
        """How much to request for a read of `count` bytes, or 0 if it is sequential."""
        if position != previous_end:
            self._skips = self._skips + 1 if previous_end and 0 < position - previous_end < _MIN_BYTES else 0
            is_scan = self._skips >= (1 if self._jump is None else _SCAN_SKIPS)
            self._jump, self._requests = None if is_scan else position, 0
        if self._jump is None or self._requests >= _RECORD_REQUESTS and position - self._jump >= _MIN_BYTES:
            self._jump = None
            return 0
        self._requests += 1
        return max(count, _MIN_RANDOM_BYTES, min(position - self._jump, _MIN_BYTES))


class ObjectReader(io.RawIOBase):
    def __init__(self, engine: Callable[[], Engine], info: ObjectInfo, read_ahead_bytes: int) -> None:
        self._workers: Workers | None = None
        # Consecutive, and the buffers of earlier ones: new memory costs more in page faults than its transfer does.
        self._chunks: deque[_Chunk] = deque()
        self._spare: list[bytearray] = []
        self._engine, self._read_ahead_bytes = engine, read_ahead_bytes
        self.info, self.name, self.mode = info, info.url, "rb"
        # Where the current run of sequential reads began, and where it has arrived.
        self._position = self._run_start = self._run_end = 0
        # The bytes that the last random read has requested, and the length of the announced read.
        self._random, self._expected = range(0), 0
        self._pattern = _Pattern()

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        if whence not in (io.SEEK_SET, io.SEEK_CUR, io.SEEK_END):
            raise ValueError(f"whence is {whence!r}, expected 0, 1 or 2")
        position = operator.index(offset) + (0, self._position, self.info.size)[whence]
        if position < 0:
            # As for a local file. zipfile relies on it.
            raise OSError(errno.EINVAL, f"the position is {position}, expected 0 or more")
        self._position = position
        return position

    def expect(self, count: int) -> None:
        """Announces a read of `count` bytes. After a jump, little more is requested."""
        self._expected = count

    def readall(self) -> bytes:
        data = bytearray(max(self.info.size - self._position, 0))
        self.expect(len(data))
        with memoryview(data) as view:
            filled = 0
            while filled < len(data):
                filled += self.readinto(view[filled:])
        return bytes(data)

    def readinto(self, buffer: Any) -> int:
        target = memoryview(buffer).cast("B")[: max(self.info.size - self._position, 0)]
        if not target:
            return 0
        if self._position != self._run_end or self._position not in self._random:
            # A target that is no longer than the buffer may be the buffer.
            count, self._expected = max(self._expected, len(target) if len(target) > _BUFFER_BYTES else 0), 0
            length = self._pattern.random_length(self._position, self._run_end, count)
            self._random = range(self._position, min(self._position + length, self.info.size))
        if self._random:
            target = target[: self._random.stop - self._position]
        self._drop_passed()
        if self._chunks or len(target) < self._read_ahead_bytes // 2:
            # No thread takes work once the interpreter has begun to exit.
            with contextlib.suppress(RuntimeError):
                self._request(self._position + len(target))
        if not self._chunks:
            read_range(self._engine(), self.info, self._position, target)
            count = len(target)
        else:
            start, end, filled = self._chunks[0]
            try:
                data = result_of(filled)
            except BaseException:
                self._drop_all()
                raise
            count = min(len(target), end - self._position)
            target[:count] = memoryview(data)[self._position - start :][:count]
        self._position = self._run_end = self._position + count
        return count

    def _read_chunk(self, start: int, length: int, data: bytearray | None) -> bytearray:
        data = bytearray(length) if data is None or len(data) < length else data
        read_range(self._engine(), self.info, start, memoryview(data)[:length])
        return data

    def _drop_passed(self) -> None:
        chunks, position = self._chunks, self._position
        is_covered = bool(chunks) and chunks[0].start <= position <= chunks[-1].end
        if self._workers is not None and self._workers.is_inherited or chunks and not is_covered:
            self._drop_all()
        if not is_covered and position != self._run_end:
            self._run_start = position
        while chunks and chunks[0].end <= position:
            filled = chunks.popleft().filled
            if not filled.cancel() and filled.exception() is None and not self._spare:
                self._spare.append(filled.result())

    def _drop_all(self) -> None:
        workers, self._workers = self._workers, None
        self._chunks.clear()
        if workers is not None:
            workers.cancel()

    def _request(self, needed_end: int) -> None:
        chunks, ahead = self._chunks, max(self._position - self._run_start, 0)
        most = max(self._read_ahead_bytes // _CHUNKS, 1)
        length = min(max(ahead, needed_end - self._position, _MIN_BYTES), most)
        wanted_end, start = min(needed_end + ahead, self.info.size), chunks[-1].end if chunks else self._position
        limit, random = self.info.size, self._random
        if self._position in random:
            length, wanted_end, limit = most, random.stop, random.stop
        while start < wanted_end and len(chunks) < _CHUNKS:
            self._workers = self._workers or Workers(2)
            end, data = min(start + length, limit), self._spare.pop() if self._spare else None
            chunks.append(_Chunk(start, end, self._workers.submit(self._read_chunk, start, end - start, data)))
            start = end

    def close(self) -> None:
        self._spare.clear()
        super().close()
        self._drop_all()


class BufferedObjectReader(io.BufferedReader):
    """Tells its `ObjectReader` the length of each read, which that cannot infer from requests to fill the buffer."""

    def __init__(self, engine: Callable[[], Engine], info: ObjectInfo, read_ahead_bytes: int) -> None:
        self._object = ObjectReader(engine, info, read_ahead_bytes)
        super().__init__(self._object, _BUFFER_BYTES)

    def read(self, size: int | None = -1, /) -> bytes:
        if size is not None and size > 0:
            self._object.expect(size)
        return super().read(size)

    def readinto(self, buffer: Any, /) -> int:
        self._object.expect(memoryview(buffer).nbytes)
        return super().readinto(buffer)
