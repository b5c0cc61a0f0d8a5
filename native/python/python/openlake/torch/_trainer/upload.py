"""Uploads the files of one checkpoint, which may be spread over the disks of several ranks. Every rank calls these functions."""

from collections.abc import Callable, Sequence
from pathlib import Path

from transformers import TrainingArguments

from ..._publish.checkpoints import plan_listed_upload
from ..._publish.executor import Executor
from ..._publish.steps import Step
from ..._publish.target import Target
from ..._threads import in_parallel
from .._process import warn, warn_if_cache
from .disk import FileTimes, changed_files, file_times, local_folder, names_below
from .ranks import on_first_rank, on_ranks
from .run import Run
from .stored import ADOPTION, CLAIM, MARKER, STATE, Stored


def upload_checkpoint(
    run: Run, args: TrainingArguments, step: int, folder: Path, before: Stored | None, is_wanted: Callable[[Path], bool]
) -> None:
    """`before` is what the bucket has for this step."""
    target = Target(run.client, run.url(step))
    seen = on_ranks(args, lambda: names_below(folder, filter(is_wanted, file_times(folder))))
    names = _of_any_rank(seen) - {MARKER, CLAIM, ADOPTION}
    if STATE not in names:
        raise FileNotFoundError(f"{folder / STATE} is missing, expected a checkpoint of this run")
    if before is not None:
        _take_over(run, args, step, before, names)
    on_first_rank(args, lambda: run.put_empty(step, CLAIM))
    _Upload(target, args, folder, seen).publish(listed=[], on_disks=set())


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
    target = Target(run.client, run.url(step))
    _Upload(target, args, folder, changed).publish(listed, on_disks=_of_any_rank(present))


def _listed(run: Run, step: int) -> list[str]:
    checkpoint = run.stored().get(step)
    return [] if checkpoint is None else checkpoint.listed


def _of_any_rank(names_by_rank: list[set[str]]) -> set[str]:
    return set[str]().union(*names_by_rank)


def _encode_marker(names: set[str], steps: list[Step]) -> bytes:
    """It lists the names that the steps do not remove."""
    removed = {name for step in steps if step.action in ("delete", "discard") for name in step.names}
    lines = [f"{name}\n" for name in sorted(names - removed)]
    return "".join(lines).encode()


def _uploading_rank(name: str, position: int, seen: list[set[str]]) -> int:
    """The ranks that have a file take turns, by its `position` in a step."""
    if name == MARKER:
        return 0
    ranks = [rank for rank, names in enumerate(seen) if name in names]
    return ranks[position % len(ranks)]


class _Upload(Executor):
    """Every rank runs the plan. Each file is uploaded by one of the ranks that have `seen` it, and the first rank does all else."""

    def __init__(self, target: Target, args: TrainingArguments, folder: Path, seen: list[set[str]]) -> None:
        super().__init__(target)
        self._args = args
        self._folder = folder
        self._seen = seen
        self._marker = b""

    def publish(self, listed: list[str], on_disks: set[str]) -> None:
        """`listed` are in the bucket already. Those that are gone from the disks stay, unless new weights supersede them."""
        names = sorted(_of_any_rank(self._seen) - {MARKER, CLAIM})
        steps = plan_listed_upload(names, MARKER, listed, kept=on_disks)
        self._marker = _encode_marker({*names, *listed}, steps)
        self.run(steps)
        for warning in self.warnings:
            warn(warning)

    def apply(self, step: Step) -> None:
        apply = super().apply
        takes_part = step.action == "write" or self._args.process_index == 0
        on_ranks(self._args, lambda: apply(step) if takes_part else None)

    def write(self, names: Sequence[str]) -> None:
        rank = self._args.process_index
        own = [name for position, name in enumerate(names) if _uploading_rank(name, position, self._seen) == rank]
        files = [name for name in own if name != MARKER]
        in_parallel(self._upload_file, files)
        if MARKER in own:
            self._write_marker()

    def _upload_file(self, name: str) -> None:
        self.target.client.upload_file(self._folder / name, self.target.place(name))

    def _write_marker(self) -> None:
        client = self.target.client
        written = client.put_from(self.target.place(MARKER), self._marker)
        warn_if_cache(client, self.target.root, written)
