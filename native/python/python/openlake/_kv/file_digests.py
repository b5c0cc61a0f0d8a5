"""The SHA-256 digests of whole weight files.

Each rank of an engine is a process that needs the same digests. On one machine, the first to ask reads a file, and leaves a note for the
others. A note counts only if the read began after the asking engine started, because some filesystems give different content equal times.
"""

import contextlib
import fcntl
import hashlib
import json
import os
import socket
import stat
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import IO, NamedTuple

from .fingerprint import fingerprint

# A thread hashes 1 to 2 GB/s. More of them would compete with the engine, which serves meanwhile.
_THREADS = 4
# Each read waits for the GIL again, up to 5 ms beside a busy engine.
_READ_BYTES = 32 << 20


class FileVersion(NamedTuple):
    """Differs after each write or replacement of a file. It means nothing on another machine."""

    device: int
    inode: int
    size_bytes: int
    modified_ns: int
    changed_ns: int


def file_version(path: Path) -> FileVersion:
    status = path.stat()
    return FileVersion(status.st_dev, status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns)


def file_digests(paths: Sequence[Path], started_ns: int | None = None) -> list[str]:
    """With `started_ns`, a file that another process of this machine has read since then is not read again."""
    remaining = iter(paths)
    digests: dict[Path, str] = {}
    errors: list[OSError] = []

    def work() -> None:
        try:
            for path in remaining:
                digests[path] = _read_digest(path) if started_ns is None else _shared_digest(path, started_ns)
        except OSError as error:
            errors.append(error)

    # Python waits for the threads of an executor at exit, which would keep a stopped engine alive for minutes.
    threads = [threading.Thread(target=work, name="openlake-hash", daemon=True) for _ in paths[:_THREADS]]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if errors:
        raise errors[0]
    return [digests[path] for path in paths]


def _read_digest(path: Path) -> str:
    digest = hashlib.sha256()
    with path.open("rb", buffering=0) as file:
        buffer = memoryview(bytearray(min(path.stat().st_size + 1, _READ_BYTES)))
        while count := file.readinto(buffer):
            digest.update(buffer[:count])
    return digest.hexdigest()


def _shared_digest(path: Path, started_ns: int) -> str:
    version = file_version(path)
    # Without a usable temporary folder, each process reads the file itself.
    with contextlib.suppress(OSError), _locked_note(version) as note:
        with contextlib.suppress(ValueError):
            noted_version, read_at_ns, digest = json.load(note)
            if noted_version == list(version) and started_ns <= read_at_ns <= time.time_ns():
                return str(digest)
        read_at_ns, digest = time.time_ns(), _read_digest(path)
        if file_version(path) == version:
            note.truncate(0)
            json.dump([version, read_at_ns, digest], note)
            note.flush()
        return str(digest)
    return _read_digest(path)


@contextlib.contextmanager
def _locked_note(version: FileVersion) -> Iterator[IO[str]]:
    folder = Path(tempfile.gettempdir(), f"openlake-digests-{os.getuid()}")
    folder.mkdir(mode=0o700, exist_ok=True)
    status = folder.lstat()
    if not stat.S_ISDIR(status.st_mode) or status.st_uid != os.getuid() or status.st_mode & (stat.S_IWGRP | stat.S_IWOTH):
        raise PermissionError(f"other users can write to {folder}")
    with (folder / fingerprint([socket.gethostname(), version.device, version.inode])).open("a+") as note:
        fcntl.flock(note, fcntl.LOCK_EX)
        try:
            note.seek(0)
            yield note
        finally:
            # Closing would not release it if the engine has forked meanwhile.
            fcntl.flock(note, fcntl.LOCK_UN)
