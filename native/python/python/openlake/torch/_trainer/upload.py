"""Uploads the files of one checkpoint, which may be spread over the disks of several ranks. Every rank calls these functions.

A file that the marker lists is never overwritten. To replace such files, the marker first switches to copies in a staging folder. It
switches back once the usual names, which other programs read, have the new content too.
"""

import functools
import uuid
from collections.abc import Callable
from pathlib import Path

from transformers import TrainingArguments

from ..._threads import in_parallel
from ..._weight_names import SHARD
from .disk import FileTimes, changed_files, file_times, local_folder, names_below
from .ranks import on_first_rank, on_ranks
from .run import Run
from .stored import ADOPTION, CLAIM, MARKER, STATE, Stored, staging_folder, superseded_weights, upload_order

_NOTHING = Stored(set(), [])


def upload_checkpoint(
    run: Run, args: TrainingArguments, step: int, folder: Path, before: Stored | None, is_wanted: Callable[[Path], bool]
) -> None:
    """`before` is what the bucket has for this step."""
    seen = on_ranks(args, lambda: names_below(folder, filter(is_wanted, file_times(folder))))
    upload = _Upload(run, args, step, folder, seen)
    if STATE not in upload.names:
        raise FileNotFoundError(f"{folder / STATE} is missing, expected a checkpoint of this run")
    on_first_rank(args, lambda: _claim(run, step, before, upload.names))
    upload.publish(before if before is not None and before.is_complete else _NOTHING, kept=set())


def _claim(run: Run, step: int, before: Stored | None, names: set[str]) -> None:
    """Prepares the folder for the upload of `names`."""
    if before is not None and not before.is_own:
        run.put_empty(step, ADOPTION)
    run.put_empty(step, CLAIM)
    if before is not None and not before.is_complete:
        # An earlier marker would take a mixture of two attempts for complete.
        leftovers = before.names - names - {CLAIM} if before.may_be_deleted else before.names & {MARKER}
        run.delete(step, leftovers)


def upload_changes(run: Run, args: TrainingArguments, step: int, before: FileTimes, now: FileTimes) -> None:
    """Adds to a checkpoint in the bucket, unless it has been deleted since its upload.

    Files that are gone from the disks stay, unless new weights supersede them.
    """
    folder = local_folder(args, step)
    stored = on_first_rank(args, lambda: run.stored().get(step, _NOTHING))
    if not stored.is_complete:
        return
    changed = on_ranks(args, lambda: names_below(folder, changed_files(before, now)))
    present = on_ranks(args, lambda: names_below(folder, now))
    upload = _Upload(run, args, step, folder, changed)
    superseded = superseded_weights(stored.files.keys() - _of_any_rank(present), upload.names)
    upload.publish(stored, kept=stored.files.keys() - upload.names - superseded)


def _of_any_rank(names_by_rank: list[set[str]]) -> set[str]:
    return set[str]().union(*names_by_rank)


class _Upload:
    """Each file is uploaded by one of the ranks that have `seen` it, and the first rank does all else."""

    def __init__(self, run: Run, args: TrainingArguments, step: int, folder: Path, seen: list[set[str]]) -> None:
        self._run = run
        self._args = args
        self._step = step
        self._folder = folder
        self._seen = seen
        self.names = _of_any_rank(seen) - {MARKER, CLAIM, ADOPTION}

    def publish(self, old: Stored, kept: set[str]) -> None:
        """`kept` are the files of the old checkpoint that remain part of the new one."""
        kept_keys = {old.files[name] for name in kept}
        unused = old.staged - kept_keys
        if not self.names.isdisjoint(old.files):
            staging = on_first_rank(self._args, lambda: staging_folder(uuid.uuid4()))
            unused |= self._commit(staging, kept_keys)
            # A reader of the model ignores the marker, and could otherwise load old and new shards together.
            shards = set(filter(SHARD.fullmatch, self.names & old.names))
            on_first_rank(self._args, lambda: self._run.discard(self._step, shards))
        self._commit("", kept_keys)
        own = old.names if old.may_be_deleted else set(old.files)
        superseded = superseded_weights(own - kept - self.names, self.names)
        on_first_rank(self._args, lambda: self._run.delete(self._step, superseded))
        on_first_rank(self._args, lambda: self._run.discard(self._step, unused))

    def _commit(self, subfolder: str, kept_keys: set[str]) -> set[str]:
        """Uploads all files and then the marker. Returns their names in the bucket."""
        for names in upload_order(self.names):
            on_ranks(self._args, functools.partial(self._upload_share, subfolder, names))
        keys = {subfolder + name for name in self.names}
        on_first_rank(self._args, lambda: self._run.write_marker(self._step, keys | kept_keys))
        return keys

    def _upload_share(self, subfolder: str, names: list[str]) -> None:
        own = [name for position, name in enumerate(names) if self._uploading_rank(name, position) == self._args.process_index]
        in_parallel(lambda name: self._run.client.upload_file(self._folder / name, self._run.url(self._step, subfolder + name)), own)

    def _uploading_rank(self, name: str, position: int) -> int:
        ranks = [rank for rank, names in enumerate(self._seen) if name in names]
        return ranks[position % len(ranks)]
