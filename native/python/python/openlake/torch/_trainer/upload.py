"""Uploads the files of one checkpoint, which may be spread over the disks of several ranks. Every rank calls these functions."""

import functools
from collections.abc import Callable
from pathlib import Path

from transformers import TrainingArguments

from ..._threads import in_parallel
from .._process import warn_if_cache
from .disk import FileTimes, changed_files, file_times, local_folder, names_below
from .ranks import on_first_rank, on_ranks
from .run import Run
from .stored import ADOPTION, CLAIM, MARKER, STATE, Stored, superseded_weights, upload_order


def upload_checkpoint(
    run: Run, args: TrainingArguments, step: int, folder: Path, before: Stored | None, is_wanted: Callable[[Path], bool]
) -> None:
    """`before` is what the bucket has for this step."""
    seen = on_ranks(args, lambda: names_below(folder, filter(is_wanted, file_times(folder))))
    names = _of_any_rank(seen) - {MARKER, CLAIM, ADOPTION}
    if STATE not in names:
        raise FileNotFoundError(f"{folder / STATE} is missing, expected a checkpoint of this run")
    if before is not None:
        _take_over(run, args, step, before, names)
    on_first_rank(args, lambda: run.put_empty(step, CLAIM))
    _upload_files(run, args, step, folder, seen)
    on_first_rank(args, lambda: _write_marker(run, step, names))


def _take_over(run: Run, args: TrainingArguments, step: int, before: Stored, names: set[str]) -> None:
    """Prepares a folder that has objects already for the upload of `names`."""
    # The Trainer can save one step twice. Any mixture of those two is valid, but none with the files of an earlier attempt.
    if before.may_be_deleted and not before.is_complete:
        leftovers = before.names - names - {CLAIM}
        on_first_rank(args, lambda: run.delete(step, leftovers))
    if not before.is_own:
        on_first_rank(args, lambda: run.put_empty(step, ADOPTION))


def upload_changes(run: Run, args: TrainingArguments, step: int, before: FileTimes, now: FileTimes) -> None:
    """Adds to a checkpoint in the bucket, unless it has been deleted since its upload."""
    folder = local_folder(args, step)
    listed = on_first_rank(args, lambda: _listed(run, step))
    if STATE not in listed:
        return
    changed = on_ranks(args, lambda: names_below(folder, changed_files(before, now)))
    present = on_ranks(args, lambda: names_below(folder, now))
    names = _of_any_rank(changed) - {MARKER, CLAIM, ADOPTION}
    superseded = superseded_weights(set(listed) - _of_any_rank(present), names)
    _upload_files(run, args, step, folder, changed)
    on_first_rank(args, lambda: _write_marker(run, step, names.union(listed) - superseded))
    on_first_rank(args, lambda: run.delete(step, superseded))


def _listed(run: Run, step: int) -> list[str]:
    checkpoint = run.stored().get(step)
    return [] if checkpoint is None else checkpoint.listed


def _of_any_rank(names_by_rank: list[set[str]]) -> set[str]:
    return set[str]().union(*names_by_rank)


def _upload_files(run: Run, args: TrainingArguments, step: int, folder: Path, seen: list[set[str]]) -> None:
    """The ranks that have `seen` a file take turns."""

    def upload_share(names: list[str]) -> None:
        own = [name for position, name in enumerate(names) if _uploading_rank(name, position, seen) == args.process_index]
        in_parallel(lambda name: run.client.upload_file(folder / name, run.url(step, name)), own)

    for names in upload_order(_of_any_rank(seen) - {MARKER, CLAIM, ADOPTION}):
        on_ranks(args, functools.partial(upload_share, names))


def _uploading_rank(name: str, position: int, seen: list[set[str]]) -> int:
    ranks = [rank for rank, names in enumerate(seen) if name in names]
    return ranks[position % len(ranks)]


def _write_marker(run: Run, step: int, names: set[str]) -> None:
    lines = [f"{name}\n" for name in sorted(names)]
    written = run.client.put_from(run.url(step, MARKER), "".join(lines).encode())
    warn_if_cache(run.client, run.url(step), written)
