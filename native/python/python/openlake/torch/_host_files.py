"""Temporary files that the processes of a host write once, if they ask for them at the same time.

The first takes a lock and writes, while the others wait for the lock. A file loses its name before it counts as complete. So no process
gets one that was complete when it asked, and the space is freed with the last descriptor.
"""

import contextlib
import fcntl
import hashlib
import os
import socket
import stat
import tempfile
from collections.abc import Callable
from typing import IO

_COMPLETE_MODE = 0o400


def _folder() -> str:
    folder = os.path.join(tempfile.gettempdir(), f"openlake-shared-{os.getuid()}")
    os.makedirs(folder, 0o700, exist_ok=True)
    status = os.lstat(folder)
    if not stat.S_ISDIR(status.st_mode) or status.st_uid != os.getuid() or status.st_mode & 0o022:
        raise PermissionError(f"{folder} can be changed by other users: expected a private folder")
    return folder


def _open(path: str) -> IO[bytes]:
    return open(os.open(path, os.O_RDWR | os.O_CREAT, 0o600), "r+b")


def _has_name(file: IO[bytes], path: str) -> bool:
    try:
        return os.path.samestat(os.fstat(file.fileno()), os.stat(path))
    except FileNotFoundError:
        return False


def _remove_abandoned(folder: str, host: str) -> None:
    """Those of killed processes."""
    for path in [os.path.join(folder, name) for name in os.listdir(folder) if name.rpartition("-")[0] == host]:
        with contextlib.suppress(OSError), open(path, "r+b") as file:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            if _has_name(file, path):
                os.unlink(path)


def host_file(identity: object, write: Callable[[IO[bytes]], None]) -> IO[bytes]:
    """An open file that `write` has filled, in this process or in one that has passed an equal identity. None stands for no other.

    If the writer fails or is killed, a waiting process takes its place.
    """
    if identity is None:
        with contextlib.ExitStack() as on_failure:
            write(private := on_failure.enter_context(tempfile.TemporaryFile()))
            private.flush()
            on_failure.pop_all()
        return private
    # Hosts may share the folder, but a file without a name is safe only on the host that has removed it.
    folder, host = _folder(), socket.gethostname()
    _remove_abandoned(folder, host)
    path = os.path.join(folder, f"{host}-{hashlib.sha256(ascii(identity).encode()).hexdigest()[:32]}")
    while True:
        with contextlib.ExitStack() as unless_complete:
            file = unless_complete.enter_context(_open(path))
            fcntl.flock(file, fcntl.LOCK_EX)
            try:
                if is_writer := _has_name(file, path):
                    try:
                        file.truncate(0)
                        write(file)
                        file.flush()
                    finally:
                        os.unlink(path)
                    os.fchmod(file.fileno(), _COMPLETE_MODE)
            finally:
                fcntl.flock(file, fcntl.LOCK_UN)
            # Some file systems ignore modes. Each process then writes its own file.
            if is_writer or stat.S_IMODE(os.fstat(file.fileno()).st_mode) == _COMPLETE_MODE:
                unless_complete.pop_all()
                return file
