"""Finds the files of a copy's source, and selects them by filters."""

import contextlib
import fnmatch
import os
import posixpath
import stat
import sys
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from .._client import Client
from .._errors import not_found
from .._local_io import is_stream
from .._object_info import is_url
from .._partial_files import PARTIAL_NAME
from .._threads import in_parallel
from .heads import Head, head_of

if TYPE_CHECKING:
    from .hub import HubFile

T = TypeVar("T")

# Up to this size, one GET reads and verifies an object.
SMALL_BYTES = 4 << 20
# Each large file has parallel requests of its own. From the Hub, it has over 200 MiB of buffers.
_LARGE_AT_ONCE = 4
_SMALL_AT_ONCE = 32
# The Hub limits the rate of requests.
_SMALL_AT_ONCE_FROM_HUB = 8


class File(NamedTuple):
    source: str
    size: int
    # Below the target. `None`: the target names the file itself.
    name: str | None
    hub: "HubFile | None" = None
    is_stream: bool = False
    # Of an object.
    etag: str = ""
    # Of an object that was named, and not listed.
    head: Head | None = None


class Filter(NamedTuple):
    is_include: bool
    pattern: str


def say(warning: str) -> None:
    print(f"warning: {warning}", file=sys.stderr)


def is_selected(filters: Sequence[Filter], name: str, local_root: str | None = None) -> bool:
    """As in the AWS CLI: the last filter that matches decides, `*` matches slashes too, and a pattern for local files may be absolute."""
    for is_include, pattern in reversed(filters):
        if fnmatch.fnmatchcase(os.path.join(local_root, name) if local_root and pattern.startswith("/") else name, pattern):
            return is_include
    return True


def _walk(folder: str, is_wanted: Callable[[str], bool], ancestors: frozenset[str] = frozenset()) -> Iterator[tuple[str, int]]:
    """Follows symbolic links, of which a snapshot of Hugging Face consists."""
    real = os.path.realpath(folder)
    if real in ancestors:
        return
    try:
        with os.scandir(folder) as entries:
            listed = sorted(entries, key=lambda entry: entry.name)
    except PermissionError:
        if not ancestors:
            raise
        # Such as lost+found. It fails like a file, unless a filter excludes it.
        say(f"cannot list {folder}")
        yield os.path.join(folder, ""), 0
        return
    for entry in listed:
        try:
            status = entry.stat()
        except OSError:
            # A broken or circular link fails when it is read.
            status = None
        if status is None or stat.S_ISREG(status.st_mode):
            if not PARTIAL_NAME.fullmatch(entry.name):
                yield entry.path, 0 if status is None else status.st_size
        elif stat.S_ISDIR(status.st_mode):
            yield from _walk(entry.path, is_wanted, ancestors | {real})
        elif is_wanted(entry.path):
            say(f"skipped {entry.path}, which is a pipe, a socket or a device")


def _find_objects(client: Client, source: str, name: str | None, prefers_prefix: bool) -> tuple[list[File], bool]:
    prefix = source.removesuffix("/") + "/"

    def below() -> list[File]:
        # Consoles create an empty object for each folder.
        listed = [info for info in client.list(prefix) if info.size > 0 or not info.url.endswith("/")]
        return [File(info.url, info.size, info.url[len(prefix) :], etag=info.etag) for info in listed]

    if prefers_prefix and (files := below()):
        return files, False
    if not source.endswith("/") and source.count("/") > 2:
        try:
            if (head := head_of(client, source)) is not None:
                return [File(source, head.info.size, name, etag=head.info.etag, head=head)], True
        except PermissionError:
            # The grant of a folder does not include the key with its name.
            with contextlib.suppress(PermissionError):
                if files := below():
                    return files, False
            raise
    if not prefers_prefix and (files := below()):
        return files, False
    raise not_found(f"{source} is no object, and has none below it", "NoSuchKey")


def find_files(
    client: Client, source: str, target: str, revision: str | None, prefers_prefix: bool, is_wanted: Callable[[str], bool]
) -> tuple[list[File], bool]:
    """All files, whether selected or not, and whether `source` names a single one."""
    single_name = os.path.basename(source) if _is_folder(target) else None
    if is_url(source):
        return _find_objects(client, source, single_name, prefers_prefix)
    if source.startswith("hf://"):
        return _find_on_hub(source, single_name, revision)
    if os.path.isdir(source):
        return _find_in_folder(source, is_wanted), False
    if is_stream(source):
        return [File(source, 0, single_name, is_stream=True)], True
    return [File(source, os.path.getsize(source), single_name)], True


def _is_folder(target: str) -> bool:
    if target.endswith("/"):
        return True
    if is_url(target):
        has_no_key = target.count("/") == 2
        return has_no_key
    return os.path.isdir(target)


def _find_on_hub(source: str, single_name: str | None, revision: str | None) -> tuple[list[File], bool]:
    from .hub import list_files

    path, listed = list_files(source, revision)
    first = listed[0]
    if first.path == path:
        return [File(first.url, first.size, single_name, hub=first)], True
    prefix = posixpath.join(path, "")
    return [File(each.url, each.size, each.path.removeprefix(prefix), hub=each) for each in listed], False


def _find_in_folder(folder: str, is_wanted: Callable[[str], bool]) -> list[File]:
    walked = _walk(folder, lambda path: is_wanted(os.path.relpath(path, folder)))
    prefix = os.path.join(folder, "")
    return [File(path, size, path.removeprefix(prefix)) for path, size in walked]


def read(client: Client, file: File) -> bytes:
    if file.hub is not None:
        return b"".join(file.hub.chunks())
    if is_url(file.source):
        return client.get(file.source)
    with open(file.source, "rb") as opened:
        return opened.read()


def for_each(function: Callable[[File], T], files: list[File]) -> list[T]:
    """In parallel, and the small files first."""
    small = [file for file in files if file.size <= SMALL_BYTES]
    large = [file for file in files if file.size > SMALL_BYTES]
    is_from_hub = bool(files) and files[0].hub is not None
    small_at_once = _SMALL_AT_ONCE_FROM_HUB if is_from_hub else _SMALL_AT_ONCE
    return in_parallel(function, small, small_at_once) + in_parallel(function, large, _LARGE_AT_ONCE)
