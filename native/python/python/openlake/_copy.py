"""A copy of files and folders to, from and between buckets, and from the Hugging Face Hub. Its stages are in `_cp`."""

import contextlib
import functools
import os
import posixpath
from collections.abc import Callable, Sequence
from typing import NamedTuple

from ._client import Client
from ._cp import transfer
from ._cp.comparison import Comparisons
from ._cp.comparison import has_copy as _has_copy  # Released tests patch `_has_copy` and `_Copy` in this module.
from ._cp.executor import Copy as _Copy
from ._cp.executor import DryRun
from ._cp.hollow import is_hollow_at
from ._cp.outcome import Outcome, report
from ._cp.plan import Scope, plan_copy
from ._cp.selection import Selection, read_single_index, select
from ._cp.source import File, Filter, find_files, is_selected, say
from ._cp.target import find_aliases, find_replacing, rounds, warn_of_older_settings, warn_of_older_weights
from ._errors import failed
from ._local_io import is_stream
from ._publish.target import Target


class Options(NamedTuple):
    filters: Sequence[Filter] = ()
    # Of a source on the Hub.
    revision: str | None = None
    is_dry_run: bool = False
    # If the source names both an object and a prefix.
    prefers_prefix: bool = False


class _Job(NamedTuple):
    source: str
    scope: Scope
    is_dry_run: bool
    has_progress: bool


def copy(client: Client, source: str, target: str, has_progress: bool, options: Options = Options()) -> list[Outcome]:  # noqa: B008
    """For each selected file: whether it was copied or was there already, or why it failed."""
    is_wanted = _filter_for(source, options.filters)
    found, is_one_file = find_files(client, source, target, options.revision, options.prefers_prefix, is_wanted)
    scope = Scope(Target(client, target), {file.source for file in found}, is_wanted)
    job = _Job(source, scope, options.is_dry_run, has_progress)
    return _copy_file(job, found[0]) if is_one_file else _copy_folder(job, found)


def _filter_for(source: str, filters: Sequence[Filter]) -> Callable[[str], bool]:
    if "://" in source:
        return functools.partial(is_selected, filters)
    folder = source if os.path.isdir(source) else os.path.dirname(source)
    return functools.partial(is_selected, filters, local_root=os.path.abspath(folder))


def _copy_file(job: _Job, file: File) -> list[Outcome]:
    """One file supersedes nothing, because it may be one of several that make up a save."""
    target = job.scope.target
    _warn_if_all_excluded(job, [file])
    files = [file] if job.scope.is_wanted(posixpath.basename(job.source)) else []
    place = target.root if file.name is None else posixpath.join(target.root, file.name)
    incomplete = {posixpath.basename(place)} if files and is_hollow_at(target.client, file, place) else set()
    indexes = read_single_index(target.client, file) if files else {}
    selection = Selection(files, weights=set(), refused=[], unread={}, indexes=indexes, incomplete=incomplete)
    outcomes = _plan_and_execute(job, selection)
    # The plan warns only of a file with a name.
    if files and file.name is None:
        warn_of_older_weights(target.client, place, incomplete)
    return outcomes


def _copy_folder(job: _Job, found: list[File]) -> list[Outcome]:
    target = job.scope.target
    if not target.is_bucket and (is_stream(target.root) or os.path.isfile(target.root)):
        raise ValueError(f"target is {target.root!r}, expected a folder, because {job.source} is one")
    aliases = find_aliases(target, found, job.scope.is_wanted)
    selection = select(target, [file for file in found if file not in aliases], job.scope.is_wanted)
    _warn_if_all_excluded(job, found)

    outcomes = _copy_in_rounds(job, selection)
    outcomes += [_check_alias(target, file, error) for file, error in aliases.items()]
    warn_of_older_settings(target, copied=_names(selection.files), found=_names(found))
    return outcomes


def _copy_in_rounds(job: _Job, selection: Selection) -> list[Outcome]:
    """A round may replace the sources of those before it, so it runs only if nothing has failed."""
    outcomes = [report(file, error) for file, error in selection.refused]
    has_failed = False
    for files in rounds(job.scope.target, selection.files, job.source):
        if has_failed:
            outcomes += [report(file, _endangers_source()) for file in files]
        else:
            outcomes += _copy_round(job, selection, files)
            has_failed = any(isinstance(outcome, Exception) for outcome in outcomes)
    return outcomes


def _copy_round(job: _Job, selection: Selection, files: list[File]) -> list[Outcome]:
    """A refused file is in no round, so even the first one may have a file that would replace it."""
    refused = [file for file, _ in selection.refused]
    held_back = {file: _endangers_source() for file in find_replacing(job.scope.target, files, refused)}
    admitted = [file for file in files if file not in held_back]
    part = selection._replace(
        files=admitted,
        weights=selection.weights & _names(admitted),
        refused=[*selection.refused, *held_back.items()],
    )
    outcomes = [report(file, error) for file, error in held_back.items()]
    return outcomes + _plan_and_execute(job, part)


def _endangers_source() -> Exception:
    return failed("it could replace a source that was not copied", "IncompleteFolder")


def _plan_and_execute(job: _Job, selection: Selection) -> list[Outcome]:
    target = job.scope.target
    comparisons = Comparisons(target, _has_copy)
    plan = plan_copy(job.scope, selection, comparisons)
    if job.is_dry_run:
        return DryRun(target, selection, comparisons, plan).copy(job.source, has_progress=False)
    return _Copy(target, selection, comparisons, plan).copy(job.source, job.has_progress)


def _check_alias(target: Target, file: File, error: Exception) -> Outcome:
    """A file behind a symbolic link is not written. That is no error if its place has the same content."""
    with contextlib.suppress(OSError):
        if transfer.has_local_copy(target.client, file, target.place(str(file.name))):
            return False
    return report(file, error)


def _warn_if_all_excluded(job: _Job, found: list[File]) -> None:
    names = (file.name or posixpath.basename(job.source) for file in found)
    if found and not any(map(job.scope.is_wanted, names)):
        say(f"the filters exclude every file of {job.source}")


def _names(files: list[File]) -> set[str]:
    return {str(file.name) for file in files}
