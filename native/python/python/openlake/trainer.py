"""Checkpoints of the Trainer of transformers in a bucket. The Trainer itself writes and reads only local folders."""

import re
from pathlib import Path
from typing import Any

from transformers import TrainerCallback, TrainerControl, TrainerState, TrainingArguments

from . import transformers as _patches  # noqa: F401 (without them, `save_model` takes a URL for a local folder)
from ._client import Client
from .torch._process import warn
from .torch._trainer import disk
from .torch._trainer.download import download_with_best, step_to_resume
from .torch._trainer.ranks import on_first_rank, on_ranks, wait_for_ranks
from .torch._trainer.run import Run
from .torch._trainer.stored import STATE, Stored, complete_steps, step_of
from .torch._trainer.upload import upload_changes, upload_checkpoint

__all__ = ["BucketCheckpoints"]


class BucketCheckpoints(TrainerCallback):
    """A callback that uploads each checkpoint of a `Trainer`, and then applies `save_total_limit` to the bucket. Every rank needs it.

    Training waits for the upload, and ends with its exception if it fails. `train` raises FileExistsError if the bucket has a later
    checkpoint than the one that it starts from.

    Args:
        url: The prefix of this run's folders `checkpoint-STEP`.
        client: By default, a client that is configured by the environment.
    """

    def __init__(self, url: str, *, client: Client | None = None) -> None:
        if not (isinstance(url, str) and re.match(r"(s3|openlake)://[^/]", url)):
            raise ValueError(f"url is {url!r}, expected s3://BUCKET/PREFIX")
        bucket_and_prefix = url.partition("://")[2].rstrip("/")
        self._run = Run(f"s3://{bucket_and_prefix}/", client)
        # What earlier runs left on this disk. Another node may now write the file of the same name.
        self._old_files: disk.FileTimes = {}
        # The files of each step that this run has saved, as they were before their upload.
        self._uploaded: dict[int, disk.FileTimes] = {}
        self._has_just_saved = False

    def download(self, args: TrainingArguments) -> str | None:
        """Downloads the newest complete checkpoint, and the best one that it names, once to each disk. Call it on every rank.

        Args:
            args: Those of the Trainer. The checkpoints replace the folders of the same names in `output_dir`.

        Returns:
            The value for `resume_from_checkpoint`: the local folder, or None if no upload has completed yet.

        Raises:
            FileNotFoundError: The bucket does not exist, or each completed checkpoint has lost a file.
        """
        output_dir = disk.output_dir_of(args)
        stored = on_first_rank(args, self._run.stored)
        step = step_to_resume(self._run, stored)
        if step is None:
            return None
        is_first = disk.is_first_on_disk(args, output_dir)
        on_ranks(args, lambda: download_with_best(self._run, output_dir, step, stored) if is_first else None)
        return str(disk.local_folder(args, step))

    def on_init_end(self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **_: Any) -> None:
        disk.output_dir_of(args)

    def on_train_begin(self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **_: Any) -> None:
        output_dir = disk.output_dir_of(args)
        if state.is_hyper_param_search:
            raise ValueError("hyperparameter_search has a folder for each trial, expected one run for each BucketCheckpoints")
        stored = on_first_rank(args, self._run.stored)
        self._refuse_later_checkpoints(stored, state.global_step)
        self._uploaded = {}
        self._old_files = disk.times_of_all_checkpoints(output_dir)

    def on_save(self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **_: Any) -> None:
        self._save(args, state.global_step)
        self._has_just_saved = True

    def on_step_begin(self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **_: Any) -> None:
        if self._has_just_saved:
            self._has_just_saved = False
            self._upload_late_files(args)

    def on_train_end(self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **_: Any) -> None:
        self._upload_late_files(args)
        step = on_first_rank(args, lambda: self._unsaved_step(args))
        if step is not None:
            self._save(args, step)

    def _refuse_later_checkpoints(self, stored: dict[int, Stored], first_step: int) -> None:
        newest = max(complete_steps(stored), default=0)
        if newest > first_step:
            remedy = "pass resume_from_checkpoint=download(args), or use another URL"
            raise FileExistsError(f"{self._run.url(newest)} exists, but training starts at step {first_step}: {remedy}")
        foreign = [step for step, each in stored.items() if step > first_step and not each.is_own]
        if foreign:
            remedy = "copy it to a local folder and resume from that, delete it, or use another URL"
            raise FileExistsError(f"{self._run.url(max(foreign))} is from another program, and this run could overwrite it: {remedy}")

    def _save(self, args: TrainingArguments, step: int) -> None:
        folder = disk.local_folder(args, step)
        # The collectives also wait until each rank has written its files.
        stored = on_first_rank(args, self._run.stored)
        best = on_first_rank(args, lambda: disk.best_of(folder))

        # A run that continues one from another URL or local folder.
        if best.step is not None and best.step != step and best.step not in complete_steps(stored):
            upload_checkpoint(self._run, args, best.step, best.folder, stored.get(best.step), Path.is_file)

        times = disk.file_times(folder)
        upload_checkpoint(self._run, args, step, folder, stored.get(step), self._is_new)
        self._uploaded[step] = times

        limit = args.save_total_limit or 0
        if limit > 0:
            on_first_rank(args, lambda: self._run.rotate(step, best.step, limit))

    def _is_new(self, path: Path) -> bool:
        return self._old_files.get(path) != path.stat().st_mtime_ns

    def _unsaved_step(self, args: TrainingArguments) -> int | None:
        """`enable_jit_checkpoint` saves without calling `on_save`."""
        states = disk.output_dir_of(args).glob(f"checkpoint-*/{STATE}")
        steps = [step_of(path.parent.name) for path in states if self._is_new(path)]
        newest = max((step for step in steps if step is not None), default=None)
        if newest is None:
            return None
        is_saved = any(step >= newest for step in complete_steps(self._run.stored()))
        return None if is_saved else newest

    def _upload_late_files(self, args: TrainingArguments) -> None:
        """Those that other callbacks have written into this run's checkpoints."""
        # Each rank must have left its callbacks before another one reads a shared folder.
        wait_for_ranks(args)
        before = self._uploaded
        now = {step: disk.file_times(disk.local_folder(args, step)) for step in before}
        changed_by_rank = on_ranks(args, lambda: {step for step in now if disk.changed_files(before[step], now[step])})
        changed = set[int]().union(*changed_by_rank)
        for step in sorted(changed):
            upload_changes(self._run, args, step, before.get(step, {}), now.get(step, {}))
        self._uploaded = now
        if now:
            _warn_of_links(disk.local_folder(args, max(now)))


def _warn_of_links(folder: Path) -> None:
    for link in disk.links_to_folders(folder):
        warn(f"{link} is not uploaded, because it is a link to a folder: copy the folder into the checkpoint")
