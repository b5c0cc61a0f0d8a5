"""`python -m openlake cp`: copies files and folders to, from and between buckets."""

import argparse
import os
import posixpath
import re
import signal
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

from ._client import Client
from ._copy_source import find_defects
from ._copy_target import OlderWeights, Target, say, warn_of_older_weights
from ._errors import failed, not_found
from ._invalidation import exists, invalidate
from ._local_files import PARTIAL_NAME, copy_object, has_same_content, local_path, replacing, require_readable, stat_with_checksum
from ._progress import progress_bar
from ._requests import find_link, is_replicated
from ._threads import in_parallel
from ._weight_names import SHARD

T = TypeVar("T")

# Up to this size, one GET reads and verifies an object.
_SMALL_BYTES = 4 << 20
# Each large file has parallel requests of its own, and up to 100 MiB of buffers.
_LARGE_AT_ONCE = 4
_SMALL_AT_ONCE = 32
_FILES_PER_ROUND = 4096
# Errors that concern one file. Any other would repeat for all.
_CODES_OF_ONE_FILE = (
    None,
    "AccessDenied",
    "ChecksumMismatch",
    "IncompleteFolder",
    "InvalidObjectState",
    "KeyTooLongError",
    "NoSuchKey",
    "PreconditionFailed",
    "UnsafeKey",
)
# Errors of a HEAD that do not tell whether the object exists.
_CODES_OF_UNKNOWN_OBJECT = ("AccessDenied", "InvalidObjectState", "ServiceUnavailable", "SlowDown")
# The default `uploadLast` of a link. Such a file tells readers that its folder is complete, and a link can only keep the order of writes.
_LAST_SUFFIXES = (".metadata", "_SUCCESS", ".index.json", "/config.json")
# Files that load together. Logs, datasets and Lightning's self-contained *.ckpt are not among them, and stay valid during a copy.
_MODEL_FILE = re.compile(
    r".*(\.(distcp|jinja|metadata|model|pt|pth|safetensors)|config\.json|index(\.\w+)?\.json)|.*(model|optimizer|scheduler).*\.bin"
    r"|(added_tokens|special_tokens_map|tokenizer|trainer_state|vocab)\.json|(merges|vocab)\.txt"
)
_NUMBERED = re.compile(r"(^|[-_=])\d")


@dataclass(frozen=True)
class _File:
    source: str
    size: int
    # Below the target. `None`: the target names the file itself.
    name: str | None


def is_url(place: object) -> bool:
    return isinstance(place, str) and place.startswith("s3://")


def _walk(folder: str, ancestors: frozenset[str] = frozenset()) -> Iterator[tuple[str, int]]:
    """Follows symbolic links, of which a snapshot of Hugging Face consists."""
    real = os.path.realpath(folder)
    if real in ancestors:
        return
    with os.scandir(folder) as entries:
        listed = sorted(entries, key=lambda entry: entry.name)
    for entry in listed:
        if entry.is_dir():
            yield from _walk(entry.path, ancestors | {real})
        elif not PARTIAL_NAME.fullmatch(entry.name) and (entry.is_file() or not os.path.exists(entry.path)):
            # A broken link fails when it is read.
            yield entry.path, entry.stat().st_size if entry.is_file() else 0


def _find(client: Client, source: str, target: str) -> list[_File]:
    is_into_folder = target.endswith("/") or (target.count("/") == 2 if is_url(target) else os.path.isdir(target))
    name = os.path.basename(source) if is_into_folder else None
    if not is_url(source):
        if not os.path.isdir(source):
            return [_File(source, os.path.getsize(source), name)]
        return [_File(path, size, os.path.relpath(path, source)) for path, size in _walk(source)]
    if not source.endswith("/") and source.count("/") > 2:
        try:
            return [_File(source, client.stat(source).size, name)]
        except FileNotFoundError:
            pass
    prefix = source.removesuffix("/") + "/"
    # Consoles create an empty object for each folder.
    listed = [info for info in client.list(prefix) if info.size > 0 or not info.url.endswith("/")]
    if not listed:
        raise not_found(f"{source} is no object, and has none below it", "NoSuchKey")
    return [_File(info.url, info.size, info.url[len(prefix) :]) for info in listed]


def _download(client: Client, file: _File, path: str, advance: Callable[[int], object]) -> bool:
    if os.path.isfile(path) and os.path.getsize(path) == file.size and has_same_content(client._engine(), file.source, path):
        return False
    if file.size > _SMALL_BYTES:
        client.download_file(file.source, path, progress=advance)
    else:
        with replacing(path) as write:
            write(client.get(file.source))
        advance(file.size)
    return True


def _has_copy(client: Client, source: str, url: str) -> bool | None:
    """None if there is no object at `url`, or none at the source. An object that cannot be compared counts as different."""
    engine = client._engine()
    try:
        # Apart from the target, which must not be invalidated for a source that is unavailable.
        stat = stat_with_checksum(engine, source) if is_url(source) else None
    except (FileNotFoundError, PermissionError):
        # The copy reports it.
        return None
    try:
        if stat is None:
            return has_same_content(engine, url, source)
        (original, expected), (copy, found) = stat, stat_with_checksum(engine, url)
    except FileNotFoundError:
        return None
    except OSError as error:
        # A write may need fewer permissions, and a linked bucket accepts it while the remote is down.
        if getattr(error, "code", None) in _CODES_OF_UNKNOWN_OBJECT:
            return False if exists(client, url) else None
        if isinstance(error, PermissionError):
            return None
        raise
    return original.size == copy.size and (original.etag == copy.etag or expected is not None and expected == found)


def _upload(client: Client, file: _File, url: str, advance: Callable[[int], object], compared: dict[str, bool | None]) -> bool:
    if compared[url] if url in compared else _has_copy(client, file.source, url):
        return False
    if is_url(file.source):
        copy_object(client._engine, file.source, url, advance)
    else:
        client.upload_file(file.source, url, progress=advance)
    return True


def _url_of(file: _File, target: str) -> str:
    return target if file.name is None else f"{target.removesuffix('/')}/{file.name}"


def _for_each(function: Callable[[_File], T], files: list[_File]) -> Iterator[T]:
    for threads, is_small in ((_SMALL_AT_ONCE, True), (_LARGE_AT_ONCE, False)):
        group = [file for file in files if (file.size <= _SMALL_BYTES) == is_small]
        for first in range(0, len(group), _FILES_PER_ROUND):
            yield from in_parallel(function, group[first : first + _FILES_PER_ROUND], threads)


def _stages(files: list[_File]) -> list[list[_File]]:
    """All other files, then those that complete a folder, the deepest first."""
    stages: dict[tuple[bool, int], list[_File]] = {}
    for file in files:
        name = f"/{file.name}"
        stages.setdefault((True, -name.count("/")) if name.endswith(_LAST_SUFFIXES) else (False, 0), []).append(file)
    return [stages[key] for key in sorted(stages)]


def _compare_model_files(client: Client, files: list[_File], target: str) -> dict[str, bool | None]:
    """The result of `_has_copy` by URL. It omits a target that is also a source, which must stay readable."""
    compared: dict[str, bool | None] = {}
    sources = {file.source for file in files}

    def compare(file: _File) -> None:
        try:
            compared[_url_of(file, target)] = _has_copy(client, file.source, _url_of(file, target))
        except (OSError, ValueError) as error:
            # The copy of this file meets such an error again, and reports it.
            if getattr(error, "code", None) not in _CODES_OF_ONE_FILE:
                raise

    models = [file for file in files if _is_model_file(file) and _url_of(file, target) not in sources]
    list(_for_each(compare, models))
    return compared


def _is_model_file(file: _File) -> bool:
    return bool(_MODEL_FILE.fullmatch(posixpath.basename(file.name or "")))


def _without_invalid(client: Client, files: list[_File]) -> tuple[list[_File], set[str], list[Exception]]:
    """The files to copy, the names of those that may supersede weights, and an error for each model file that is refused."""
    models = {str(file.name): file for file in files if _is_model_file(file)}

    def read(name: str) -> bytes:
        source = models[name].source
        return client.get(source) if is_url(source) else Path(source).read_bytes()

    defects = find_defects({name: file.size for name, file in models.items()}, read)
    folders, errors = set(map(posixpath.dirname, defects.unfinished)), list[Exception]()
    refused = {name for name in models if posixpath.dirname(name) in folders}
    for name in sorted(refused):
        errors.append(failed("a save is replacing the model in its folder, or was interrupted", "InvalidatedSource"))
        print(f"error: {models[name].source!r}: {errors[-1]}", file=sys.stderr)
    for name in sorted(defects.leftovers - refused):
        say(f"skipped {models[name].source}, which a later save has invalidated")
    files = [file for file in files if file.name not in refused and file.name not in defects.leftovers]
    return files, {str(file.name) for file in files} - defects.incomplete, errors


def _require_readable(client: Client, files: list[_File]) -> None:
    def read(file: _File) -> None:
        if is_url(file.source):
            require_readable(client._engine, client.stat(file.source))
        else:
            open(file.source, "rb").close()

    list(_for_each(read, files))


def _may_overwrite_sources(client: Client, changing: dict[str, _File]) -> bool:
    """Whether an upload of these URLs may replace the only bytes of a source, as in a restore through a ReadOnly link to the backup."""
    url, file = next(iter(changing.items()))
    if not is_url(file.source) or file.source.split("/")[2] == url.split("/")[2]:
        return False
    ours, theirs = (find_link(client._engine(), each) for each in (url, file.source))
    if ours is not None and not ours.uploads or theirs is not None and theirs.mode == "Backup":
        return False
    if ours is None or theirs is None:
        return theirs is None or bool(theirs.mode)
    return not set(map(ours.at_remote, changing)).isdisjoint(theirs.at_remote(file.source) for file in changing.values())


def _prepare(client: Client, files: list[_File], target: str, compared: dict[str, bool | None], older: OlderWeights) -> str | None:
    """Invalidates what the copy changes, unless that could destroy what it cannot replace. Returns a warning for afterwards."""
    changing = {url: file for file in files if compared.get(url := _url_of(file, target), True) is not True}
    if changing and len(changing) + len(older.names) > 1:
        if _may_overwrite_sources(client, changing):
            replaced = [url for url in changing if compared[url] is False]
            problem = "until a link has uploaded the files, its remote can have old and new ones that load together"
            is_mixed = replaced and is_replicated(client._engine(), replaced[0])
            return f"{problem}: they were not invalidated, because the source may be the same objects at that remote" if is_mixed else None
        if older.names or (link := find_link(client._engine(), target)) is None or link.uploads:
            _require_readable(client, list(changing.values()))
    elif older.names and not is_url(target):
        _require_readable(client, list(filter(_is_model_file, files)))
    warning = _invalidate_changes(client, compared, older.entries()) if is_url(target) else None
    for file in files:
        if file.name in older.configs and _is_replaced(client, file, older.place(str(file.name)), compared):
            older.block(str(file.name))
    return warning


def _invalidate_changes(client: Client, compared: dict[str, bool | None], superseded: list[str]) -> str | None:
    replaced = [url for url, has_copy in compared.items() if has_copy is False]
    folders = set(map(posixpath.dirname, replaced + superseded))
    new = [url for url, has_copy in compared.items() if has_copy is None]
    # A reader opens a new shard only through its index, and a new step is another checkpoint.
    named = [url for url in new if not _NUMBERED.search(posixpath.basename(url))]
    # A folder in which all files are numbered holds steps or samples.
    new_folders = set(map(posixpath.dirname, named))
    unseen = [url for url in new if posixpath.dirname(url) in new_folders or SHARD.fullmatch(url)]
    # A restore takes the newest folder with this file for complete. An older one fails to load with the invalid shards.
    unseen = [url for url in unseen if not url.endswith(".metadata")]
    return invalidate(client, replaced, [url for url in named if posixpath.dirname(url) in folders], superseded, unseen)


def _require_complete(file: _File, missing: list[_File]) -> None:
    """Readers and restores take a folder with one of the last files for complete."""
    if f"/{file.name}".endswith(_LAST_SUFFIXES):
        folder, is_of_model = posixpath.dirname(f"/{file.name}").rstrip("/"), str(file.name).endswith(".json")
        for other in missing:
            is_beside = _is_model_file(other) and posixpath.dirname(str(other.name)) == folder.lstrip("/")
            if is_beside if is_of_model else f"/{other.name}".startswith(f"{folder}/"):
                raise failed(f"it would complete a folder that lacks {other.name}", "IncompleteFolder")


def _is_replaced(client: Client, file: _File, place: str, compared: dict[str, bool | None]) -> bool:
    if is_url(place):
        return compared.get(place) is False
    return os.path.isfile(place) and not has_same_content(client._engine(), file.source, place)


def copy(client: Client, source: str, target: str, has_progress: bool) -> list[bool | Exception]:
    """For each file: whether it was copied or was there already, or why it failed."""
    found = _find(client, source, target)
    is_one_file = [file.source for file in found] == [source]
    files, weights, refusals = (found, set[str](), []) if is_one_file else _without_invalid(client, found)
    outcomes: list[bool | Exception] = [*refusals]
    compared = _compare_model_files(client, files, target) if is_url(target) else {}
    older = OlderWeights(Target(client, target), weights, {file.source for file in found}, {str(file.name) for file in files})
    warning = _prepare(client, files, target, compared, older)
    configs, missing = [file for file in files if file.name in older.configs], list[_File]()
    with progress_bar("Copying", source, sum(file.size for file in files), has_progress) as bar:
        advance = bar or (lambda _: None)

        def copy_one(file: _File) -> bool | Exception:
            try:
                _require_complete(file, missing)
                if is_url(target):
                    is_copied = _upload(client, file, _url_of(file, target), advance, compared)
                else:
                    is_copied = _download(client, file, target if file.name is None else local_path(target, file.name), advance)
            except (OSError, ValueError) as error:
                if getattr(error, "code", None) not in _CODES_OF_ONE_FILE:
                    raise
                print(f"error: {file.source!r}: {error}", file=sys.stderr)
                missing.append(file)
                return error
            advance(0 if is_copied else file.size)
            return is_copied

        for stage in _stages([file for file in files if file.name not in older.configs]):
            outcomes += _for_each(copy_one, stage)
        folders = set(map(posixpath.dirname, older.names))
        if any(_is_model_file(file) and posixpath.dirname(str(file.name)) in folders for file in missing):
            problem = f"the older {', '.join(older.names)} was not deleted, and {target} may fail to load until all files are copied"
            raise failed(problem, "SupersededWeights")
        older.delete()
        outcomes += _for_each(copy_one, configs)
    older.report()
    if is_one_file:
        warn_of_older_weights(client, target if files[0].name is None else posixpath.join(target, files[0].name))
    if warning:
        say(warning)
    return outcomes


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.description = "Copies a file, or all that is below a folder or prefix. Skips files whose content is there already."
    parser.epilog = "Endpoint and credentials are those of the AWS CLI. The exit status is 1 if any file failed."
    parser.add_argument("source", help="a local path, or s3://BUCKET/KEY or s3://BUCKET/PREFIX/")
    parser.add_argument("target", help="the same; a single file keeps its name if the target is a folder or ends in /")
    parser.add_argument("--transport", default="auto", help="of the client (default: %(default)s)")
    parser.add_argument("--quiet", action="store_true", help="print only errors")


def run(parser: argparse.ArgumentParser, arguments: argparse.Namespace) -> int:
    places = (arguments.source, arguments.target)
    if not any(map(is_url, places)) or any("://" in place and not is_url(place) or not place for place in places):
        parser.error(f"source is {places[0]!r} and target is {places[1]!r}, expected s3://BUCKET/... and a local path, or two such URLs")
    # Kubernetes stops a container with SIGTERM, which must remove partial files and abort uploads too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    try:
        with Client(arguments.transport) as client:
            outcomes = copy(client, *places, has_progress=not arguments.quiet)
    except (OSError, ValueError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    copied, skipped = outcomes.count(True), outcomes.count(False)
    if not arguments.quiet:
        print(f"{copied} copied, {skipped} already there, {len(outcomes) - copied - skipped} failed")
    return 0 if copied + skipped == len(outcomes) else 1
