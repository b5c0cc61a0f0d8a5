"""Finds the files of a copy's source, and selects them by filters."""

import fnmatch
import contextlib
import os
import posixpath
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from .._client import Client
from .._errors import not_found
from .._local_io import is_stream
from .._object_info import is_url
from .._partial_files import PARTIAL_NAME
from .._threads import Workers, in_parallel, result_of

if TYPE_CHECKING:
    from .hub import HubFile

T = TypeVar("T")

# Up to this size, one GET reads and verifies an object.
SMALL_BYTES = 4 << 20
# Each large file has parallel requests of its own, and up to 100 MiB of buffers; from the Hub, 128 MiB more.
_LARGE_AT_ONCE = 4
_SMALL_AT_ONCE = 32
# The Hub limits the rate of requests.
_SMALL_AT_ONCE_FROM_HUB = 8
# A round of small files is in memory together. The next rounds are fetched while it is written.
_FILES_PER_ROUND = 1024
_SMALL_BYTES_PER_ROUND = 16 << 20
_ROUNDS_AHEAD = 2


class File(NamedTuple):
    source: str
    size: int
    # Below the target. `None`: the target names the file itself.
    name: str | None
    hub: "HubFile | None" = None
    is_stream: bool = False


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
        if not os.path.exists(entry.path):
            # A broken or circular link fails when it is read.
            if not PARTIAL_NAME.fullmatch(entry.name):
                yield entry.path, 0
        elif entry.is_dir():
            yield from _walk(entry.path, is_wanted, ancestors | {real})
        elif entry.is_file():
            if not PARTIAL_NAME.fullmatch(entry.name):
                yield entry.path, entry.stat().st_size
        elif is_wanted(entry.path):
            say(f"skipped {entry.path}, which is a pipe, a socket or a device")


def _find_objects(client: Client, source: str, name: str | None, prefers_prefix: bool) -> tuple[list[File], bool]:
    prefix = source.removesuffix("/") + "/"

    def below() -> list[File]:
        # Consoles create an empty object for each folder.
        listed = [info for info in client.list(prefix) if info.size > 0 or not info.url.endswith("/")]
        return [File(info.url, info.size, info.url[len(prefix) :]) for info in listed]

    if prefers_prefix and (files := below()):
        return files, False
    if not source.endswith("/") and source.count("/") > 2:
        try:
            return [File(source, client.stat(source).size, name)], True
        except FileNotFoundError:
            pass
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


def for_each(function: Callable[[File], T], files: list[File], prepare: Callable[[list[File]], object] = len) -> list[T]:
    """In parallel, and the small files first. `prepare` gets these before `function` does, in rounds."""
    small = [file for file in files if file.size <= SMALL_BYTES]
    large = [file for file in files if file.size > SMALL_BYTES]
    is_from_hub = bool(files) and files[0].hub is not None
    small_at_once = _SMALL_AT_ONCE_FROM_HUB if is_from_hub else _SMALL_AT_ONCE
    results = _for_each_prepared(function, _split_into_rounds(small), prepare, small_at_once)
    return results + in_parallel(function, large, _LARGE_AT_ONCE)


def _split_into_rounds(files: list[File]) -> list[list[File]]:
    rounds: list[list[File]] = []
    round_bytes = 0
    for file in files:
        if not rounds or len(rounds[-1]) == _FILES_PER_ROUND or round_bytes + file.size > _SMALL_BYTES_PER_ROUND:
            rounds.append([])
            round_bytes = 0
        rounds[-1].append(file)
        round_bytes += file.size
    return rounds


def _for_each_prepared(
    function: Callable[[File], T], rounds: list[list[File]], prepare: Callable[[list[File]], object], threads: int
) -> list[T]:
    workers = Workers(_ROUNDS_AHEAD)
    lock = threading.Lock()
    # By the number of the round, as far as they have begun.
    preparations: list[Future[object]] = []

    def when_prepared(numbered: tuple[int, File]) -> T:
        number, file = numbered
        with lock:
            for ahead in rounds[len(preparations) : number + 1 + _ROUNDS_AHEAD]:
                preparations.append(workers.submit(prepare, ahead))
        result_of(preparations[number])
        return function(file)

    numbered_files = [(number, file) for number, files in enumerate(rounds) for file in files]
    try:
        return in_parallel(when_prepared, numbered_files, threads)
    finally:
        workers.cancel()
