"""A copy of files and folders to, from and between buckets, and from the Hugging Face Hub. Its stages are in `_cp`."""

import contextlib
import functools
import os
import posixpath
from collections.abc import Callable, Sequence
from typing import NamedTuple

from ._client import Client
from ._cp.comparison import Comparisons
from ._cp.executor import Copy, DryRun, Overtaken
from ._cp.outcome import Outcome, report
from ._cp.plan import CopyPlan, Scope, plan_copy, plan_file
from ._cp.selection import require_whole_file, select
from ._cp.source import File, Filter, find_files, is_selected, say
from ._cp.target import find_aliases, refuse_own_sources
from ._errors import failed
from ._local_io import is_stream
from ._publish.target import Target

# In each round, one of the simultaneous copies to a folder succeeds.
_MAX_ROUNDS = 16


class Options(NamedTuple):
    filters: Sequence[Filter] = ()
    # Of a source on the Hub.
    revision: str | None = None
    is_dry_run: bool = False
    # If the source names both an object and a prefix.
    prefers_prefix: bool = False
    # Whether a model that one write cannot replace is deleted first.
    replace: bool = False


class _Job(NamedTuple):
    source: str
    target: Target
    is_wanted: Callable[[str], bool]
    options: Options
    has_progress: bool


def copy(client: Client, source: str, target: str, has_progress: bool, options: Options = Options()) -> list[Outcome]:  # noqa: B008
    """For each selected file: whether it was copied or was there already, or why it failed."""
    is_wanted = _filter_for(source, options.filters)
    found, is_one_file = find_files(client, source, target, options.revision, options.prefers_prefix, is_wanted)
    job = _Job(source, Target(client, target), is_wanted, options, has_progress)
    _warn_if_all_excluded(job, found)
    return _copy_file(job, found[0]) if is_one_file else _copy_folder(job, found)


def _filter_for(source: str, filters: Sequence[Filter]) -> Callable[[str], bool]:
    if "://" in source:
        return functools.partial(is_selected, filters)
    folder = source if os.path.isdir(source) else os.path.dirname(source)
    return functools.partial(is_selected, filters, local_root=os.path.abspath(folder))


def _copy_file(job: _Job, file: File) -> list[Outcome]:
    if not job.is_wanted(posixpath.basename(job.source)):
        return []
    refuse_own_sources(job.target, [file])
    require_whole_file(job.target, file)
    return _execute(job, Comparisons(job.target), plan_file([file]))


def _copy_folder(job: _Job, found: list[File]) -> list[Outcome]:
    target = job.target
    if not target.is_bucket and (is_stream(target.root) or os.path.isfile(target.root)):
        raise ValueError(f"target is {target.root!r}, expected a folder, because {job.source} is one")
    aliases = find_aliases(target, found, job.is_wanted)
    selection = select(target, [file for file in found if file not in aliases], job.is_wanted)
    refuse_own_sources(target, selection.files)
    sources = {file.source for file in found} if target.is_bucket else set()
    scope = Scope(target, lambda name: job.is_wanted(name) and not (sources and target.place(name) in sources), job.options.replace)
    for _ in range(_MAX_ROUNDS):
        comparisons = Comparisons(target, selection.files)
        with contextlib.suppress(Overtaken):
            outcomes = _execute(job, comparisons, plan_copy(scope, selection, comparisons))
            return outcomes + [_check_alias(target, file, error) for file, error in aliases.items()]
    raise failed(f"other writers have replaced a model in {target.root} {_MAX_ROUNDS} times during this copy", "SaveConflict")


def _execute(job: _Job, comparisons: Comparisons, plan: CopyPlan) -> list[Outcome]:
    if job.options.is_dry_run:
        return DryRun(job.target, comparisons, plan).copy(job.source, has_progress=False)
    return Copy(job.target, comparisons, plan).copy(job.source, job.has_progress)


def _check_alias(target: Target, file: File, error: Exception) -> Outcome:
    """A file behind a symbolic link is not written. That is no error if its place has the same content."""
    with contextlib.suppress(OSError):
        if Comparisons(target).has_local_copy(file, target.place(str(file.name))):
            return False
    return report(file, error)


def _warn_if_all_excluded(job: _Job, found: list[File]) -> None:
    names = (file.name or posixpath.basename(job.source) for file in found)
    if found and not any(map(job.is_wanted, names)):
        say(f"the filters exclude every file of {job.source}")
