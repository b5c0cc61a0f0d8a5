"""Opens the local end of a transfer: a file, which is replaced as a whole, or a pipe, device or descriptor, which is a stream."""

import contextlib
import errno
import os
import re
import select
import stat
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

from ._errors import failed
from ._partial_files import open_partial, remove_leftovers
from ._threads import check_cancellation

_STANDARD_STREAMS = {"/dev/stdin": 0, "/dev/stdout": 1, "/dev/stderr": 2}
_MAX_LINKS = 40
_PAUSE_MS = 50


def _links_from(path: str) -> Iterator[str]:
    """The path, and each one that its symbolic links lead to."""
    for _ in range(_MAX_LINKS):
        yield path
        if not os.path.islink(path):
            return
        path = os.path.join(os.path.dirname(path), os.readlink(path))
    raise OSError(errno.ELOOP, os.strerror(errno.ELOOP), path)


def descriptor_of(path: str) -> int | None:
    """For a name such as /dev/stdout. To open it again would lose its position, and fails for a socket or another user's pipe."""
    for step in _links_from(path):
        if step in _STANDARD_STREAMS:
            return _STANDARD_STREAMS[step]
        folder, name = os.path.split(step)
        if name.isdecimal() and re.fullmatch(rf"/dev/fd|/proc/{os.getpid()}(/task/\d+)?/fd", os.path.realpath(folder)):
            return int(name)
    return None


def require_open(path: str) -> None:
    """Before the first request, whose connection would get the number of a closed descriptor, and then the bytes of the download."""
    if (descriptor := descriptor_of(path)) is not None:
        try:
            os.fstat(descriptor)
        except OSError as error:
            raise OSError(error.errno, error.strerror, path) from None


def _status(path: str, follows_link: bool) -> os.stat_result | None:
    try:
        return os.stat(path, follow_symlinks=follows_link)
    except (FileNotFoundError, NotADirectoryError):
        return None


def is_stream(path: str, follows_link: bool = True) -> bool:
    """Whether the path can be neither replaced nor read twice."""
    if follows_link and descriptor_of(path) is not None:
        return True
    status = _status(path, follows_link)
    return status is not None and stat.S_IFMT(status.st_mode) not in (stat.S_IFREG, stat.S_IFDIR, stat.S_IFLNK)


def wait_until_ready(descriptor: int, event: int) -> None:
    """Unlike a blocking read or write, it can be cancelled on any thread."""
    poll = select.poll()
    poll.register(descriptor, event)
    while not poll.poll(_PAUSE_MS):
        check_cancellation()


def open_source(path: str, flags: int) -> int:
    """An opener for `open`. A FIFO reads as empty until it has a writer, so this waits for one."""
    if (inherited := descriptor_of(path)) is not None:
        return os.dup(inherited)
    if not stat.S_ISFIFO(os.stat(path).st_mode):
        return os.open(path, flags | os.O_NOCTTY)
    descriptor = os.open(path, flags | os.O_NONBLOCK)
    try:
        wait_until_ready(descriptor, select.POLLIN)
    except BaseException:
        os.close(descriptor)
        raise
    return descriptor


def _open_stream(path: str) -> int:
    if (inherited := descriptor_of(path)) is not None:
        return os.dup(inherited)
    while True:
        try:
            return os.open(path, os.O_WRONLY | os.O_NONBLOCK | os.O_NOCTTY)
        except OSError as error:
            # A FIFO that has no reader yet.
            if error.errno != errno.ENXIO or not stat.S_ISFIFO(os.stat(path).st_mode):
                raise
        check_cancellation()
        time.sleep(_PAUSE_MS / 1000)


class Output(NamedTuple):
    """A file can also be read, and written at any offset. A stream takes each byte once, and in order."""

    descriptor: int
    is_stream: bool

    def write(self, data: memoryview | bytes, offset: int | None = None) -> None:
        rest = memoryview(data)
        while rest:
            try:
                count = os.write(self.descriptor, rest) if offset is None else os.pwrite(self.descriptor, rest, offset)
            except BlockingIOError:
                wait_until_ready(self.descriptor, select.POLLOUT)
                continue
            rest, offset = rest[count:], None if offset is None else offset + count


def _inherit_permissions(descriptor: int, replaced: os.stat_result) -> None:
    # Only root can give a file away, and some file systems have neither owners nor modes.
    for owner in (replaced.st_uid, -1):
        with contextlib.suppress(OSError):
            os.fchown(descriptor, owner, replaced.st_gid)
            break
    mode = replaced.st_mode & 0o777
    if os.fstat(descriptor).st_gid != replaced.st_gid:
        # Another group gets no more than everyone had.
        mode &= 0o707 | (mode & 0o7) << 3
    with contextlib.suppress(OSError):
        os.fchmod(descriptor, mode)


@contextlib.contextmanager
def open_output(path: str, follows_link: bool = True) -> Iterator[Output]:
    """A file takes the place of `path` if the block succeeds. A name that came from a key must not follow a symbolic link."""
    replaced = _status(path, False)
    if replaced is not None and os.path.isdir(path):
        raise IsADirectoryError(f"{path} is a directory, expected the path of a file")
    if (follows_link or replaced is not None) and is_stream(path, follows_link):
        descriptor = _open_stream(path)
        try:
            yield Output(descriptor, True)
        finally:
            os.close(descriptor)
        return
    if follows_link:
        *_, path = _links_from(path)
        replaced = _status(path, False)
    if replaced is not None and not stat.S_ISREG(replaced.st_mode):
        replaced = None
    folder = os.path.dirname(path)
    remove_leftovers(folder)
    with open_partial(folder, 0o666 if replaced is None else 0o600) as (partial, descriptor):
        yield Output(descriptor, False)
        if replaced is not None:
            _inherit_permissions(descriptor, replaced)
        # NFS reports a failed write at a close. The lock must last until the file has its name.
        os.close(os.dup(descriptor))
        os.replace(partial, path)


@contextlib.contextmanager
def replacing(path: str) -> Iterator[Callable[[memoryview | bytes], object]]:
    """Yields a function that writes a new file, which takes the place of `path` if the block succeeds."""
    with open_output(path, follows_link=False) as output:
        yield output.write


def path_below(folder: str, name: str) -> str:
    """The path of a name that came from a key, which must not lead out of `folder`."""
    parts = name.split("/")
    if "\0" in name or {"", ".", ".."}.intersection(parts):
        raise failed(f"the name {name!r} is not a path below {folder}", "UnsafeKey")
    path = folder
    for part in parts[:-1]:
        path = os.path.join(path, part)
        if os.path.islink(path) and os.path.commonpath([root := os.path.realpath(folder), os.path.realpath(path)]) != root:
            raise failed(f"{path} is a link that leads out of {folder}", "UnsafeKey")
    return os.path.join(path, parts[-1])


def local_path(folder: str, name: str) -> str:
    """As `path_below`, and creates the folders."""
    path = path_below(folder, name)
    if not os.path.isdir(os.path.dirname(path)):
        os.makedirs(os.path.dirname(path), exist_ok=True)
    return path
