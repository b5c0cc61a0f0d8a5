"""A copy of files and folders to, from and between buckets, and from the Hugging Face Hub."""

import contextlib
import os
import posixpath
import sys
from collections.abc import Callable, Sequence
from typing import NamedTuple

from ._client import Client
from ._cp import transfer
from ._cp.selection import Selection, select
from ._cp.source import SMALL_BYTES, File, Filter, find_files, for_each, is_selected, say
from ._cp.target import find_aliases, may_overwrite_sources, rounds, warn_of_older_settings, warn_of_older_weights
from ._engine import Progress
from ._errors import failed
from ._invalidation import exists
from ._local_files import has_same_content, stat_with_checksum
from ._local_io import is_stream, local_path, open_output
from ._object_info import is_url
from ._partial_files import remove_leftovers
from ._progress import progress_bar
from ._publish.executor import MAY_MIX, Executor
from ._publish.facts import Change, State
from ._publish.one_model import models_to_observe
from ._publish.order import LAST_SUFFIXES, MARKERS
from ._publish.plan import plan_publish
from ._publish.remote import observe_remote
from ._publish.steps import Step
from ._publish.target import Target
from ._weight_names import BOUND_INDEX, SINGLE_NAME, is_model_file, saved_models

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
_UNKNOWN_VERSION = object()
_STATES: dict[bool | None, State] = {True: "same", False: "changed", None: "added"}
_DRY_RUN_VERBS = {"gate": "invalidate", "invalidate": "invalidate", "invalidate_unseen": "invalidate", "set_aside": "rename"}
_DRY_RUN_VERBS |= {"delete": "delete", "unbind": "remove transformers_weights"}


class Options(NamedTuple):
    filters: Sequence[Filter] = ()
    # Of a source on the Hub.
    revision: str | None = None
    is_dry_run: bool = False
    # If the source names both an object and a prefix.
    prefers_prefix: bool = False


def _concerns_one_file(error: Exception) -> bool:
    # A proxy that limits the size of requests sends no S3 error code.
    return getattr(error, "code", None) in _CODES_OF_ONE_FILE or getattr(error, "http_status", None) == 413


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


class _Copy(Executor):
    def __init__(self, target: Target, selection: Selection, is_dry_run: bool) -> None:
        super().__init__(target)
        self._client, self._selection, self._is_dry_run = target.client, selection, is_dry_run
        self.missing = [str(file.name) for file, error in selection.refused]
        self._failed: list[str] = []
        self._fetched: dict[str, bytes | OSError] = {}
        self._advance: Progress = int
        self._outcomes: list[bool | Exception] = []
        # By source: the results of `_compare` before the first write, so that no file is compared twice.
        self._compared: dict[str, bool | None] = {}
        # By name: the versions of local files before their comparison. For objects, they would cost a request each.
        self._versions: dict[str, object] = {}
        self._gate_names = set[str]()
        # The files of the plan by name, and those that need no order.
        self._planned: dict[str, File] = {}
        self._unplanned: list[File] = []

    def _place(self, file: File) -> str:
        return self.target.root if file.name is None else self.target.place(file.name)

    def _compare(self, file: File) -> bool | None:
        """Whether the target has the file's content. None if it has no such file, or either end is a stream."""
        client, place = self._client, self._place(file)
        if file.is_stream or not self.target.is_bucket and is_stream(place, follows_link=file.name is None):
            return None
        if not self.target.is_bucket:
            return transfer.has_local_copy(client, file, place)
        if file.hub is not None:
            return _compare_object(client, place, lambda: transfer.has_hub_file(client, file, place))
        return _has_copy(client, file.source, place)

    def _compare_again(self, name: str) -> bool | None:
        """Another copy may have replaced the file since the plan was made, or may do so during a comparison."""
        file, versions = self._planned[name], self._versions
        while (version := self.target.version_of(name)) != versions.get(name, _UNKNOWN_VERSION):
            self._compared[file.source] = self._compare(file)
            versions[name] = version
        return self._compared[file.source]

    def is_pending(self, name: str) -> bool:
        if name not in self._planned:
            # It is to be removed.
            return exists(self._client, self.target.place(name)) if self.target.is_bucket else os.path.lexists(self.target.place(name))
        with contextlib.suppress(OSError, ValueError):
            return self._planned[name].source not in self._compared or not self._compare_again(name)
        return True

    def _is_there(self, file: File) -> bool | None:
        """As `_compare`, but the headers count too."""
        name = str(file.name)
        # Another copy may also have invalidated a gate, and then have ended.
        if name in self._planned and file.source in self._compared and (name in self._gate_names or not self.target.is_bucket):
            self._compare_again(name)
        if not (is_equal := self._compared[file.source] if file.source in self._compared else self._compare(file)):
            return is_equal
        is_between_prefixes = self.target.is_bucket and is_url(file.source)
        return not is_between_prefixes or transfer.has_same_headers(self._client, file.source, self._place(file))

    def _plan(self, sources: set[str], is_wanted: Callable[[str], bool]) -> list[Step]:
        target, files, compared = self.target, self._selection.files, self._compared

        def compare(file: File) -> None:
            # A target that is also a source must stay readable.
            try:
                if file.source not in compared and self._place(file) not in sources:
                    version = _UNKNOWN_VERSION if target.is_bucket else target.version_of(str(file.name))
                    compared[file.source] = self._compare(file)
                    self._versions[str(file.name)] = version
            except (OSError, ValueError) as error:
                # The copy of the file meets an error of its own again, and reports it.
                if not _concerns_one_file(error):
                    raise

        def may_remove(name: str) -> bool:
            return is_wanted(name) and not (target.is_bucket and target.place(name) in sources)

        for_each(compare, [file for file in files if is_model_file(file.name or "")])
        together = {str(file.name): file for file in files if file.source in compared} if compared else {}
        models, others = saved_models(self._selection.weights), list[File]()
        folder = target.observe(models | models_to_observe(together))
        # An unavailable erasure set ends the copy at any file, and old and new files of any name may then load together.
        # But the copy of a large dataset starts without waiting for all comparisons.
        if target.is_bucket and (folder.names or False in compared.values() or 1 < len(files) <= _MAX_TESTED_OTHERS):
            for_each(compare, files)
            others = [file for file in files if file.name not in together and not compared.get(file.source, True)]
            others = sorted(others, key=lambda file: compared[file.source] is None)[:_MAX_TESTED_OTHERS]
        last = [file for file in files if f"/{file.name}".endswith(LAST_SUFFIXES) or file.name in self._selection.weights]
        self._planned = together | {str(file.name): file for file in others + last}
        self._unplanned = [file for file in files if file.name not in self._planned]
        states = {name: _STATES[compared.get(file.source, True)] for name, file in self._planned.items()}
        changing = {name: file.source for name, file in together.items() if states[name] != "same"}
        added = [name for name in changing if states[name] == "added"]
        remote = observe_remote(target, [*(name for name in changing if states[name] == "changed"), *sorted(folder.names)], added)
        indexes = {name: shards for name, shards in self._selection.indexes.items() if name in states}
        change = Change(states, together.keys(), models, indexes, True, may_remove, not may_overwrite_sources(target, changing))
        steps = plan_publish(folder, change, remote)
        if remote.uploads and not change.may_invalidate and len(changing) > max(len(added), 1):
            self.warnings.append(f"the files are not invalidated, because the source may be the same objects at the remote. So {MAY_MIX}")
        if remote.uploads and not remote.sends_deletes:
            # An earlier save may have deleted a single file, which only its configuration hid at the remote.
            kept = {posixpath.join(posixpath.dirname(name), SINGLE_NAME) for name in folder.bound_configs if models} - states.keys()
            kept |= {name for step in steps if step.action == "invalidate" for name in step.related}
            if names := ", ".join(target.place(name) for name in sorted(kept) if not BOUND_INDEX.fullmatch(posixpath.basename(name))):
                self.warnings.append(f"if the link ignores deletes, its remote may fail to load until you delete these there: {names}")
        return steps

    def _fetch(self, files: list[File]) -> None:
        """Reads in batches the small objects that no local file can equal."""

        def is_needed(file: File) -> bool:
            with contextlib.suppress(OSError, ValueError):
                return self._compared.get(file.source) is False or not os.path.exists(self._place(file))
            return False

        if len(files) > 1 and not self.target.is_bucket and not self._is_dry_run and is_url(files[0].source):
            urls = [file.source for file in files if is_needed(file)]
            self._fetched.update(zip(urls, self._client.get_many(urls, return_exceptions=True), strict=True))

    def _gated(self, file: File) -> Progress:
        """An upload reports its last byte before it commits. A copy within the store has no such moment."""
        left = 0 if is_url(file.source) or file.size <= SMALL_BYTES else file.size

        def advance(count: int) -> None:
            nonlocal left
            if left > 0 >= (left := left - count):
                self.before_commit(str(file.name))
            self._advance(count)

        if left == 0:
            self.before_commit(str(file.name))
        return advance

    def _write(self, file: File) -> None:
        target = self.target
        if target.is_bucket:
            transfer.to_bucket(self._client, file, self._place(file), self._gated(file) if file.name in self.gates else self._advance)
        else:
            if file.name is None and not os.path.lexists(folder := os.path.dirname(target.root) or "."):
                os.makedirs(folder, exist_ok=True)
            path = target.root if file.name is None else local_path(target.root, file.name)
            output = open_output(path, file.name is None, lambda: self.before_commit(str(file.name)))
            transfer.to_local(self._client, file, output, self._advance, target.link_of, self._fetched.pop(file.source, None))

    def _require_complete(self, name: str) -> None:
        """Readers and restores take a folder with one of the last files for complete. A model behind a gate stays whole while it can."""
        if name in self.gates or f"/{name}".endswith(LAST_SUFFIXES):
            folder, shards = posixpath.dirname(name), self._selection.indexes.get(name, ())
            for other in self.missing:
                is_beside = is_model_file(other) and posixpath.dirname(other) == folder or other in shards
                if other.startswith(posixpath.join(folder, "")) if name.endswith(MARKERS) else is_beside:
                    raise failed(f"it would complete a folder that lacks {other}", "IncompleteFolder")

    def _copy_one(self, file: File) -> bool | Exception:
        try:
            if file.name in self._selection.unread:
                raise self._selection.unread[file.name]
            is_closed = self.begin(str(file.name))
            is_there = self._is_there(file)
            if self.missing and (self.target.is_bucket or is_closed or not is_there):
                self._require_complete(str(file.name))
            if self._is_dry_run:
                print("" if is_there else f"(dryrun) copy: {file.source} to {self._place(file)}\n", end="")
            elif is_closed or not is_there:
                self._write(file)
            else:
                self._advance(file.size)
                if not self.target.is_bucket:
                    remove_leftovers(os.path.dirname(self._place(file)))
        except (OSError, ValueError) as error:
            if not _concerns_one_file(error):
                raise
            self._failed.append(str(file.name))
            return _report(file, error)
        return not is_there

    def write(self, names: Sequence[str]) -> None:
        files, self._unplanned, self._failed = [*self._unplanned, *(self._planned[name] for name in names)], [], []
        self._outcomes += for_each(self._copy_one, files, self._fetch)
        self.missing += self._failed

    def require_sources(self, names: Sequence[str]) -> None:
        link_of = self.target.link_of if self.target.is_bucket else None
        for_each(lambda file: transfer.require_source(self._client, file, link_of), [self._planned[name] for name in names])

    def delete(self, name: str) -> None:
        super().delete(name)
        if name not in self.set_aside:
            self.warnings.append(f"deleted {self.target.place(name)}, which the copied weights supersede")

    def apply(self, step: Step) -> None:
        if step.action == "gate":
            self._gate_names.update(step.names)
        elif step.action in ("guard", "invalidate", "invalidate_unseen") and not self._is_dry_run:
            # These make the folder unloadable at once. Comparing takes long, and another copy may have finished it meanwhile.
            copied = [name for name in step.names if name in self._planned]
            if copied and not any(map(self.is_pending, copied)):
                return
        if self._is_dry_run and step.action not in ("write", "warn"):
            for name in step.names if step.action in _DRY_RUN_VERBS else ():
                if step.action != "delete" or name not in self.set_aside:
                    print(f"(dryrun) {_DRY_RUN_VERBS[step.action]}: {self.target.place(name)}")
            self.set_aside.update(step.names if step.action == "set_aside" else ())
            return
        try:
            super().apply(step)
        except OSError as error:
            if step.action not in ("set_aside", "delete"):
                raise
            raise failed(str(error), "SupersededWeights") from error

    def copy(self, label: str, has_progress: bool, sources: set[str], is_wanted: Callable[[str], bool]) -> list[bool | Exception]:
        files, steps = self._selection.files, self._plan(sources, is_wanted)
        total_bytes = None if any(file.is_stream for file in files) else sum(file.size for file in files)
        try:
            with progress_bar("Copying", label, total_bytes, has_progress and not self._is_dry_run) as bar:
                self._advance = bar or int
                self.run(steps)
        except OSError as error:
            if getattr(error, "code", None) != "SupersededWeights":
                raise
            print(f"error: {error}", file=sys.stderr)
            # If no file is left that could fail, the removal counts as one.
            self._outcomes += [error] * max(len(files) - len(self._outcomes), 1)
        finally:
            for warning in self.warnings:
                say(warning)
        return self._outcomes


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
        selection = Selection(found if is_wanted(posixpath.basename(source)) else [], set(), [], {}, {})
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
        outcomes += _Copy(destination, part, options.is_dry_run).copy(source, has_progress, sources, is_wanted)
        has_failed = any(isinstance(outcome, Exception) for outcome in outcomes)
    outcomes += [_check_alias(destination, file, error) for file, error in aliases.items()]
    if not is_one_file:
        warn_of_older_settings(destination, {str(file.name) for file in selection.files}, {str(file.name) for file in found})
    if is_one_file and selection.files:
        warn_of_older_weights(client, target if found[0].name is None else posixpath.join(target, found[0].name))
    return outcomes
