"""A copy of files and folders to, from and between buckets, and from the Hugging Face Hub."""

import contextlib
import os
import posixpath
import sys
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from ._client import Client
from ._cp import transfer
from ._cp.aliases import find_aliases, rounds
from ._cp.linked import prepare_bucket
from ._cp.local_models import Gates
from ._cp.order import folder_of, is_model_file, require_complete, stages
from ._cp.selection import Selection, select
from ._cp.source import File, Filter, find_files, for_each, is_selected, is_url, say
from ._cp.target import OlderWeights, Target, warn_of_older_settings, warn_of_older_weights
from ._engine import Progress
from ._errors import failed
from ._invalidation import exists
from ._local_files import has_same_content, stat_with_checksum
from ._local_io import is_stream, local_path, open_output
from ._partial_files import remove_leftovers
from ._progress import progress_bar
from ._write_quorum import require_writable

__all__ = ["Options", "copy", "is_url"]

# Errors that concern one file. Any other would repeat for all.
_CODES_OF_ONE_FILE = (
    None,
    "AccessDenied",
    "ChecksumMismatch",
    "EntityTooLarge",
    "IncompleteFolder",
    "InvalidObjectState",
    "KeyTooLongError",
    "NoSuchKey",
    "PreconditionFailed",
    "SourceChanged",
    "UnsafeKey",
)
# Errors of a HEAD that do not tell whether the object exists.
_CODES_OF_UNKNOWN_OBJECT = ("AccessDenied", "InvalidObjectState", "ServiceUnavailable", "SlowDown")
# So many names almost certainly reach every erasure set.
_MAX_TESTED_OTHERS = 1000


class Options(NamedTuple):
    filters: Sequence[Filter] = ()
    # Of a source on the Hub.
    revision: str | None = None
    is_dry_run: bool = False
    # If the source names both an object and a prefix.
    prefers_prefix: bool = False


def _concerns_one_file(error: Exception) -> bool:
    # A proxy that limits the size of requests sends no S3 error code.
    return getattr(error, "code", None) in _CODES_OF_ONE_FILE or str(error).endswith("HTTP status 413 (HttpError)")


@contextlib.contextmanager
def _deferring_errors_of_one_file() -> Iterator[None]:
    """The copy of the file meets such an error again, and reports it."""
    try:
        yield
    except (OSError, ValueError) as error:
        if not _concerns_one_file(error):
            raise


def _compare_object(client: Client, url: str, compare: Callable[[], bool]) -> bool | None:
    """None if there is no object at `url`. An object that cannot be compared counts as different."""
    try:
        return compare()
    except FileNotFoundError as error:
        if getattr(error, "code", None) == "NoSuchBucket":
            raise
        return None
    except OSError as error:
        # A write may need fewer permissions, and a linked bucket accepts it while the remote is down.
        if getattr(error, "code", None) in _CODES_OF_UNKNOWN_OBJECT:
            return False if exists(client, url) else None
        if isinstance(error, PermissionError):
            return None
        raise


def _has_copy(client: Client, source: str, url: str) -> bool | None:
    """None if there is no object at `url`, or none at the source."""
    if not is_url(source):
        return _compare_object(client, url, lambda: has_same_content(client._engine(), url, source))
    try:
        # Apart from the target, which must not be invalidated for a source that is unavailable.
        info, crc64 = stat_with_checksum(client._engine(), source)
    except (FileNotFoundError, PermissionError):
        # The copy reports it.
        return None
    return _compare_object(client, url, lambda: transfer.are_equal_objects(client, info, crc64, url))


def _report(file: File, error: Exception) -> Exception:
    print(f"error: {file.source!r}: {error}", file=sys.stderr)
    return error


class _Copy:
    def __init__(self, target: Target, selection: Selection, sources: set[str], is_wanted: Callable[[str], bool], is_dry_run: bool) -> None:
        self._client, self._target, self._files, self._is_dry_run = target.client, target, selection.files, is_dry_run
        self._missing = [file for file, error in selection.refused]
        self._unread = selection.unread
        self._fetched: dict[str, bytes | OSError] = {}
        self._advance: Progress = int
        # By source: the result of `_compare` for each model file. It omits a target that is also a source, which must stay readable.
        self._compared: dict[str, bool | None] = {}
        # By source: the results of `_is_there` before the first write, so that no file is compared twice.
        self._was_there: dict[str, bool | None] = {}

        def compare(file: File) -> None:
            with _deferring_errors_of_one_file():
                if self._place(file) not in sources:
                    self._compared[file.source] = self._compare(file)

        for_each(compare, list(filter(is_model_file, self._files)))
        self._older = OlderWeights(target, selection.weights, sources, {str(file.name) for file in self._files}, is_wanted)
        self._gates = Gates(target, self._files, self._compared, self._older.names)

    def _place(self, file: File) -> str:
        return self._target.root if file.name is None else self._target.place(file.name)

    def _compare(self, file: File) -> bool | None:
        """Whether the target has the file's content. None if it has no such file, or either end is a stream."""
        client, place = self._client, self._place(file)
        if file.is_stream or not self._target.is_bucket and is_stream(place, follows_link=file.name is None):
            return None
        if not self._target.is_bucket:
            return transfer.has_local_copy(client, file, place)
        if file.hub is not None:
            return _compare_object(client, place, lambda: transfer.has_hub_file(client, file, place))
        return _has_copy(client, file.source, place)

    def _is_there(self, file: File) -> bool | None:
        """As `_compare`, but the headers count too."""
        if file.source in self._was_there:
            return self._was_there[file.source]
        if not (is_equal := self._compared[file.source] if file.source in self._compared else self._compare(file)):
            return is_equal
        is_between_prefixes = self._target.is_bucket and is_url(file.source)
        return not is_between_prefixes or transfer.has_same_headers(self._client, file.source, self._place(file))

    def _require_writable(self) -> None:
        """An unavailable erasure set ends the copy at any file, and old and new files of any name may then load together."""

        def compare(file: File) -> None:
            with _deferring_errors_of_one_file():
                self._was_there[file.source] = self._is_there(file)

        older = list(map(self._target.place, self._older.names))
        # The copy of a large dataset starts without waiting for all comparisons.
        if not (older or False in self._compared.values() or 1 < len(self._files) <= _MAX_TESTED_OTHERS):
            return
        for_each(compare, self._files)
        changing = [file for file in self._files if not self._was_there.get(file.source, True)]
        if changing and (older or len(changing) > 1 and False in self._was_there.values()):
            others = [file for file in changing if not is_model_file(file)]
            tested = [*filter(is_model_file, changing), *others[:_MAX_TESTED_OTHERS]]
            require_writable(self._client, [*map(self._place, tested), *older])

    def _fetch(self, files: list[File]) -> None:
        """Reads in batches the small objects that no local file can equal."""

        def is_needed(file: File) -> bool:
            with contextlib.suppress(OSError, ValueError):
                return self._compared.get(file.source) is False or not os.path.exists(self._place(file))
            return False

        if len(files) > 1 and not self._target.is_bucket and not self._is_dry_run and is_url(files[0].source):
            urls = [file.source for file in files if is_needed(file)]
            self._fetched.update(zip(urls, self._client.get_many(urls, return_exceptions=True), strict=True))

    def _write(self, file: File) -> None:
        target = self._target
        if target.is_bucket:
            transfer.to_bucket(self._client, file, self._place(file), self._advance)
        else:
            if file.name is None and not os.path.lexists(folder := os.path.dirname(target.root) or "."):
                os.makedirs(folder, exist_ok=True)
            path = target.root if file.name is None else local_path(target.root, file.name)
            output = open_output(path, file.name is None, lambda: self._gates.before_writing(file))
            transfer.to_local(self._client, file, output, self._advance, target.link_of, self._fetched.pop(file.source, None))

    def _copy_one(self, file: File) -> bool | Exception:
        try:
            if file.name in self._unread:
                raise self._unread[file.name]
            is_closed = self._gates.begin_copy(file)
            is_there = self._is_there(file)
            if self._target.is_bucket or is_closed or not is_there:
                require_complete(file, self._missing, self._gates.names)
            if self._is_dry_run:
                print("" if is_there else f"(dryrun) copy: {file.source} to {self._place(file)}\n", end="")
            elif is_closed or not is_there:
                self._write(file)
            else:
                self._advance(file.size)
                if not self._target.is_bucket:
                    remove_leftovers(os.path.dirname(self._place(file)))
        except (OSError, ValueError) as error:
            if not _concerns_one_file(error):
                raise
            self._missing.append(file)
            return _report(file, error)
        return not is_there

    def _prepare(self) -> str | None:
        """Returns a warning for afterwards."""
        if self._target.is_bucket:
            self._require_writable()
            return prepare_bucket(self._target, self._files, self._compared, self._older)
        folders = set(map(posixpath.dirname, self._gates.names))
        changing = [file for file in self._files if folder_of(file) in folders and not self._compared.get(file.source, True)]
        for_each(lambda file: transfer.require_source(self._client, file, None), changing)
        return None

    def _announce_invalidations(self) -> None:
        planned = set(map(self._target.place, self._gates.names))
        if self._target.is_bucket:
            prepare_bucket(self._target, self._files, self._compared, self._older, planned)
        for place in sorted(planned):
            print(f"(dryrun) invalidate: {place}")

    def _delete_older_weights(self) -> None:
        older, folders = self._older, set(map(posixpath.dirname, self._older.names))
        if any(is_model_file(file) and folder_of(file) in folders for file in self._missing):
            problem = (
                f"the older {', '.join(older.names)} was not deleted, and {self._target.root} may fail to load until all files are copied"
            )
            raise failed(problem, "SupersededWeights")
        if self._is_dry_run:
            older.announce()
            return
        for name in older.configs & self._gates.names:
            self._gates.close(posixpath.dirname(name))
        older.delete()

    def run(self, label: str, has_progress: bool) -> list[bool | Exception]:
        files, configs, outcomes = self._files, self._older.configs, list[bool | Exception]()
        if self._is_dry_run:
            self._announce_invalidations()
        warning = None if self._is_dry_run else self._prepare()
        total_bytes = None if any(file.is_stream for file in files) else sum(file.size for file in files)
        with progress_bar("Copying", label, total_bytes, has_progress and not self._is_dry_run) as bar:
            self._advance = bar or int
            for stage in stages([file for file in files if file.name not in configs], self._gates.names):
                outcomes += for_each(self._copy_one, stage, self._fetch)
            last = [file for file in files if file.name in configs]
            try:
                self._delete_older_weights()
            except OSError as error:
                if getattr(error, "code", None) != "SupersededWeights":
                    raise
                print(f"error: {error}", file=sys.stderr)
                # The configurations are not copied. If nothing else has failed, the delete counts as a file.
                return outcomes + [error] * (len(last) or int(not self._missing))
            outcomes += for_each(self._copy_one, last)
        self._older.report()
        if warning:
            say(warning)
        return outcomes


def _check_alias(target: Target, file: File, error: Exception) -> bool | Exception:
    with contextlib.suppress(OSError):
        if transfer.has_local_copy(target.client, file, target.place(str(file.name))):
            return False
    return _report(file, error)


def copy(client: Client, source: str, target: str, has_progress: bool, options: Options = Options()) -> list[bool | Exception]:  # noqa: B008
    """For each selected file: whether it was copied or was there already, or why it failed."""
    root = None if "://" in source else os.path.abspath(source if os.path.isdir(source) else os.path.dirname(source))

    def is_wanted(name: str) -> bool:
        return is_selected(options.filters, name, root)

    found, is_one_file = find_files(client, source, target, options.revision, options.prefers_prefix, is_wanted)
    destination, aliases = Target(client, target), dict[File, Exception]()
    if is_one_file:
        selection = Selection(found if is_wanted(posixpath.basename(source)) else [], set(), [], {})
    elif not destination.is_bucket and (is_stream(target) or os.path.isfile(target)):
        raise ValueError(f"target is {target!r}, expected a folder, because {source} is one")
    else:
        aliases = find_aliases(destination, found, is_wanted)
        selection = select(destination, [file for file in found if file not in aliases], is_wanted)
    if found and not any(is_wanted(file.name or posixpath.basename(source)) for file in found):
        say(f"the filters exclude every file of {source}")
    outcomes: list[bool | Exception] = [_report(file, error) for file, error in selection.refused]
    sources, has_failed = {file.source for file in found}, False
    for files in [selection.files] if is_one_file else rounds(destination, selection.files, source):
        if has_failed:
            outcomes += [_report(file, failed("it could replace a source that was not copied", "IncompleteFolder")) for file in files]
            continue
        part = selection._replace(files=files, weights=selection.weights & {str(file.name) for file in files})
        outcomes += _Copy(destination, part, sources, is_wanted, options.is_dry_run).run(source, has_progress)
        has_failed = any(isinstance(outcome, Exception) for outcome in outcomes)
    outcomes += [_check_alias(destination, file, error) for file, error in aliases.items()]
    if not is_one_file:
        warn_of_older_settings(destination, {str(file.name) for file in selection.files}, {str(file.name) for file in found})
    if is_one_file and selection.files:
        warn_of_older_weights(client, target if found[0].name is None else posixpath.join(target, found[0].name))
    return outcomes
