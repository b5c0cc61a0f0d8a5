"""The files of unfinished downloads. Each is locked by its writer, so that a later download can remove those of dead processes."""

import contextlib
import fcntl
import functools
import os
import re
import time
from collections.abc import Iterator

PARTIAL_NAME = re.compile(r"\.openlake-[0-9a-f]{32}\.partial")
# The lock of another host may be invisible here. Such a file must also have been idle for this long.
_IDLE_SECONDS = 3600
# A folder with more entries is not searched at each download, which would take quadratic time.
_ENTRIES_PER_DOWNLOAD = 32
_MAX_FOLDERS = 1024
_downloads_until_search: dict[str, int] = {}


@functools.cache
def _prefix_of_host() -> str:
    """All containers of a running kernel have its boot ID, and see each other's locks."""
    try:
        with open("/proc/sys/kernel/random/boot_id") as file:
            return f".openlake-{bytes.fromhex(file.read().replace('-', ''))[:6].hex()}"
    except (OSError, ValueError):
        return f".openlake-{os.urandom(6).hex()}"


@contextlib.contextmanager
def open_partial(folder: str, mode: int) -> Iterator[tuple[str, int]]:
    """Yields the path and the descriptor of a new file, and removes the file if the block fails."""
    while True:
        path, descriptor = os.path.join(folder, f"{_prefix_of_host()}{os.urandom(10).hex()}.partial"), None
        try:
            descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL, mode)
            with contextlib.suppress(OSError):
                fcntl.flock(descriptor, fcntl.LOCK_EX)
            # Before it was locked, another process may have taken it for a leftover.
            if os.path.lexists(path):
                yield path, descriptor
                return
        except BaseException as error:
            if descriptor is None and isinstance(error, FileNotFoundError):
                # The caller knows the folder, but not this name.
                raise OSError(error.errno, error.strerror, folder or ".") from None
            with contextlib.suppress(OSError):
                os.unlink(path)
            raise
        finally:
            if descriptor is not None:
                os.close(descriptor)


def _remove_if_abandoned(path: str) -> None:
    descriptor = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
    try:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)
            is_dead = os.path.basename(path).startswith(_prefix_of_host())
        except BlockingIOError:
            return
        except OSError:
            # The file system has no locks.
            is_dead = False
        if is_dead or time.time() - os.fstat(descriptor).st_mtime > _IDLE_SECONDS:
            os.unlink(path)
    finally:
        os.close(descriptor)


def remove_leftovers(folder: str) -> None:
    """For each download into `folder`. It reports no error, because the download does not depend on it."""
    if len(_downloads_until_search) >= _MAX_FOLDERS:
        _downloads_until_search.clear()
    if (count := _downloads_until_search.get(folder, 0)) > 0:
        _downloads_until_search[folder] = count - 1
        return
    # Other threads must not search it meanwhile too.
    _downloads_until_search[folder], names = _ENTRIES_PER_DOWNLOAD**2, []
    with contextlib.suppress(OSError):
        names = os.listdir(folder or ".")
    _downloads_until_search[folder] = len(names) // _ENTRIES_PER_DOWNLOAD
    for name in filter(PARTIAL_NAME.fullmatch, names):
        with contextlib.suppress(OSError):
            _remove_if_abandoned(os.path.join(folder, name))
