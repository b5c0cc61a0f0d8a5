"""Transfers between objects and local files, and compares them."""

import contextlib
import hashlib
import itertools
import os
import re
import time
import uuid
from collections import deque
from collections.abc import Callable, Generator, Iterator
from contextlib import AbstractContextManager
from typing import Protocol

from . import _native
from ._engine import Engine, Progress
from ._errors import OpenLakeError, failed
from ._object_info import ObjectInfo
from ._reader import read_range
from ._requests import find_link
from ._threads import Workers, check_cancellation, result_of
from ._writer import ObjectWriter

PARTIAL_NAME = re.compile(r"\.openlake-[0-9a-f]{32}\.partial")
_STEP_BYTES = 4 << 20
_CHUNK_BYTES = 4 << 20
_CHUNKS = 3
# A node fetches and checks an object of a linked bucket in one piece up to this size.
_LINK_PART_BYTES = 16 << 20
_PASSING_CODES = ("ConnectionClosed", "ConnectionFailed", "HttpError", "IncompleteBody", "ServiceUnavailable", "SlowDown", "Timeout")

_Write = Callable[[memoryview | bytes], object]


class _Source(Protocol):
    def readinto(self, buffer: bytearray, /) -> int | None: ...


def steps_of(source: _Source, size: int, progress: Progress | None = None) -> Iterator[memoryview]:
    """The rest of a file of about `size` bytes. Each view is valid until the next."""
    buffer = bytearray(min(size, _STEP_BYTES) or _STEP_BYTES // 64)
    while count := source.readinto(buffer):
        check_cancellation()
        yield memoryview(buffer)[:count]
        if progress is not None:
            progress(count)


def stat_with_checksum(engine: Engine, url: str) -> tuple[ObjectInfo, int | None]:
    version, crc64 = engine.native.stat_with_checksum(engine.start(), url)
    return ObjectInfo(url, *version), crc64


def upload_file(engine: Callable[[], Engine], path: str, url: str, progress: Progress | None) -> ObjectInfo:
    with open(path, "rb", buffering=0) as source, ObjectWriter(engine, url) as target:
        for step in steps_of(source, os.fstat(source.fileno()).st_size, progress):
            target.write(step)
    assert target.info is not None
    return target.info


def local_path(folder: str, name: str) -> str:
    """Creates the folders of a name that came from a key, none of which may lead out of `folder`."""
    parts = name.split("/")
    if "\0" in name or {"", ".", ".."}.intersection(parts):
        raise failed(f"the name {name!r} is not a path below {folder}", "UnsafeKey")
    os.makedirs(folder, exist_ok=True)
    path, root = folder, os.path.realpath(folder)
    for part in parts[:-1]:
        path = os.path.join(path, part)
        if os.path.islink(path) and os.path.commonpath([root, os.path.realpath(path)]) != root:
            raise failed(f"{path} is a link that leads out of {folder}", "UnsafeKey")
        os.makedirs(path, exist_ok=True)
    return os.path.join(path, parts[-1])


@contextlib.contextmanager
def replacing(path: str) -> Iterator[_Write]:
    """Yields a function that writes a new file, which takes the place of `path` if the block succeeds."""
    if os.path.isdir(path):
        raise IsADirectoryError(f"{path} is a directory, expected the path of a file")
    partial = os.path.join(os.path.dirname(path), f".openlake-{uuid.uuid4().hex}.partial")
    try:
        with open(partial, "xb") as file:
            yield file.write
        os.replace(partial, path)
    except BaseException:
        with contextlib.suppress(OSError):
            os.unlink(partial)
        raise


def _chunks_of(engine: Callable[[], Engine], info: ObjectInfo) -> Generator[memoryview, None, None]:
    """Each view is valid until the next. A few buffers take turns, because new memory costs more than its transfer."""

    def read(start: int, buffer: memoryview) -> memoryview:
        read_range(engine(), info, start, buffer[: info.size - start])
        return buffer[: info.size - start]

    starts, workers = iter(range(0, info.size, _CHUNK_BYTES)), Workers(_CHUNKS)
    try:
        first = itertools.islice(starts, _CHUNKS)
        pending = deque(workers.submit(read, start, memoryview(bytearray(min(_CHUNK_BYTES, info.size - start)))) for start in first)
        while pending:
            yield (chunk := result_of(pending.popleft()))
            check_cancellation()
            if (start := next(starts, None)) is not None:
                pending.append(workers.submit(read, start, chunk))
    finally:
        workers.cancel()


def _may_be_fetched(engine: Engine, info: ObjectInfo) -> bool:
    """Whether a node may have to fetch the object in parts, which it can check only together."""
    if info.size <= _LINK_PART_BYTES:
        return False
    link = find_link(engine, info.url)
    return link is None or link.mode in ("ReadOnly", "WriteBack")


def _read_verified(
    engine: Callable[[], Engine], url: str, open_target: Callable[[], AbstractContextManager[_Write]], progress: Progress | None
) -> ObjectInfo:
    info, expected = stat_with_checksum(engine(), url)
    is_whole, reported = expected is None and _may_be_fetched(engine(), info), 0

    def attempt() -> None:
        crc64 = count = 0

        def take(chunk: memoryview | bytes) -> None:
            nonlocal crc64, count, reported
            write(chunk)
            check_cancellation()
            # Other stores have no checksums for ranges.
            crc64 = crc64 if expected is None else _native.crc64(chunk, crc64)
            count += len(chunk)
            if progress is not None and count > reported:
                progress(count - reported)
                reported = count

        with open_target() as write:
            if is_whole:
                engine().native.read_whole(engine().start(), url, info.etag, take)
            else:
                with contextlib.closing(_chunks_of(engine, info)) as chunks:
                    for chunk in chunks:
                        take(chunk)
            if expected not in (None, crc64):
                raise failed(f"{url}: the bytes do not match the object's checksum", "ChecksumMismatch")

    # The extension module repeats its own requests.
    for number in range(engine().settings.max_attempts - 1 if is_whole else 0):
        try:
            attempt()
        except OpenLakeError as error:
            if error.code not in _PASSING_CODES:
                raise
            time.sleep(min(0.1 * 2**number, 4))
        else:
            return info
    attempt()
    return info


def require_readable(engine: Callable[[], Engine], info: ObjectInfo) -> None:
    """A HEAD succeeds for an archived object too, and the damage of a remote may be in any part."""
    if _may_be_fetched(engine(), info):
        _read_verified(engine, info.url, lambda: contextlib.nullcontext(len), None)
    elif info.size > 0:
        read_range(engine(), info, 0, memoryview(bytearray(1)))


def download_file(engine: Callable[[], Engine], url: str, path: str, progress: Progress | None) -> ObjectInfo:
    return _read_verified(engine, url, lambda: replacing(path), progress)


def copy_object(engine: Callable[[], Engine], source: str, target: str, progress: Progress | None = None) -> None:
    @contextlib.contextmanager
    def open_target() -> Iterator[_Write]:
        with ObjectWriter(engine, target) as file:
            yield file.write

    _read_verified(engine, source, open_target, progress)


def has_same_content(engine: Engine, url: str, path: str) -> bool:
    """False unless the object's CRC-64/NVME, or else an MD5 in its ETag, proves it."""
    info, expected = stat_with_checksum(engine, url)
    if info.size != os.path.getsize(path) or expected is None and len(info.etag) != 32:
        return False
    crc64, md5 = 0, hashlib.md5(usedforsecurity=False)
    with open(path, "rb", buffering=0) as file:
        for step in steps_of(file, info.size):
            if expected is None:
                md5.update(step)
            else:
                crc64 = _native.crc64(step, crc64)
    return md5.hexdigest() == info.etag if expected is None else crc64 == expected
