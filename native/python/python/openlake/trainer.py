"""Checkpoints of the Trainer of transformers in a bucket. The Trainer itself writes and reads only local folders."""

import contextlib
import json
import os
import re
import uuid
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple, TypeVar

import torch.distributed as dist
from transformers import TrainerCallback, TrainerControl, TrainerState, TrainingArguments

from . import transformers as _patches  # noqa: F401 (without them, `save_model` takes a URL for a local folder)
from ._client import Client, client_or_default
from ._errors import OpenLakeError
from ._local_io import local_path
from ._publish.checkpoints import plan_listed_upload
from ._publish.executor import Executor
from ._publish.steps import Step
from ._publish.target import Target
from ._threads import in_parallel
from .torch._process import warn, warn_if_cache

__all__ = ["BucketCheckpoints"]

T = TypeVar("T")

# A link uploads this name after the ordinary files, but not after config.json or an index. So it lists the files that it completes.
_MARKER = "_SUCCESS"
# Written first, and kept. It tells an interrupted upload from a checkpoint that another program has stored.
_CLAIM = ".openlake-upload"
# Written before the claim into a folder that another program has begun. That may have the only copy of something, so it is never deleted.
_ADOPTION = ".openlake-adopted"
_STATE = "trainer_state.json"
_FOLDER = re.compile(r"checkpoint-([1-9]\d*|0)")


class _Stored(NamedTuple):
    """A checkpoint's folder in the bucket: the names of its objects, and those that its marker lists."""

    names: set[str]
    listed: list[str]

    @property
    def is_complete(self) -> bool:
        return _STATE in self.listed and self.names.issuperset(self.listed)

    @property
    def is_own(self) -> bool:
        return _CLAIM in self.names or _STATE in self.listed

    @property
    def may_be_deleted(self) -> bool:
        return self.is_own and _ADOPTION not in self.names


def _steps_to_delete(stored: Mapping[int, _Stored], newest: int, best: int | None, limit: int) -> list[int]:
    """As the Trainer rotates them on the disk. A folder that is not our own may be the only copy of something else."""
    if newest not in stored or not stored[newest].is_complete:
        return []
    older = [step for step, each in stored.items() if step < newest and step != best and each.may_be_deleted]
    room, deleted = limit - len({newest, best} - {None}), []
    for step in sorted(older, reverse=True):
        # Without a marker, another job may still be uploading it. So it stays as long as it would if it were complete.
        has_lost_files = _STATE in stored[step].listed and not stored[step].is_complete
        if room <= 0 or has_lost_files:
            deleted.append(step)
        elif stored[step].is_complete:
            room -= 1
    return sorted(deleted)


def _on_ranks(args: TrainingArguments, function: Callable[[], T]) -> list[T]:
    """The results of all ranks. A failure is raised on all of them, because the others would wait for the rank that has left."""
    if args.world_size == 1:
        return [function()]
    result, failure = None, None
    try:
        result = function()
    except Exception as error:
        failure = error
    outcomes: list[Any] = [None] * args.world_size
    dist.all_gather_object(outcomes, (result, failure and repr(failure)))
    if failure is not None:
        raise failure
    for rank, (_, problem) in enumerate(outcomes):
        if problem:
            raise OpenLakeError(f"rank {rank} failed with {problem}", "RankFailed")
    return [each for each, _ in outcomes]


def _on_first_rank(args: TrainingArguments, function: Callable[[], T]) -> T:
    results: list[Any] = _on_ranks(args, lambda: function() if args.process_index == 0 else None)
    first: T = results[0]
    return first


def _output_dir(args: TrainingArguments) -> Path:
    # A Path has only one of the two slashes.
    if re.match(r"[a-z][a-z0-9]+:/", os.fspath(args.output_dir)):
        raise ValueError(f"output_dir is {args.output_dir!r}, expected a local folder: give the URL only to BucketCheckpoints")
    return Path(args.output_dir)


def _file_times(folder: Path) -> dict[Path, int]:
    times = {}
    for path in (Path(parent, name) for parent, _, names in os.walk(folder) for name in names):
        # Another rank or a callback may be deleting it.
        with contextlib.suppress(FileNotFoundError):
            times[path] = path.stat().st_mtime_ns
    return times


def _best_of(folder: Path) -> tuple[int | None, Path]:
    """The step and the folder of the best checkpoint up to this one."""
    best = Path(json.loads((folder / _STATE).read_text()).get("best_model_checkpoint") or "")
    return int(match[1]) if (match := _FOLDER.fullmatch(best.name)) else None, best


def _is_first_on_disk(args: TrainingArguments, folder: Path) -> bool:
    """Whether no lower rank shares `folder`. Nodes may or may not share a file system."""
    stem = _on_first_rank(args, lambda: f".openlake-{uuid.uuid4().hex}")
    own = folder / f"{stem}-{args.process_index}"
    try:
        _on_ranks(args, lambda: folder.mkdir(parents=True, exist_ok=True))
        _on_ranks(args, own.touch)
        are_first = _on_ranks(args, lambda: not any((folder / f"{stem}-{rank}").exists() for rank in range(args.process_index)))
        return bool(are_first[args.process_index])
    finally:
        own.unlink(missing_ok=True)


class _Upload(Executor):
    """Every rank runs the plan. Each file is uploaded by one of the ranks that have `seen` it, and the first rank does all else."""

    def __init__(self, target: Target, args: TrainingArguments, folder: Path, seen: list[set[str]]) -> None:
        super().__init__(target)
        self._args, self._folder, self._seen, self._marker = args, folder, seen, b""

    def publish(self, listed: list[str], on_disks: set[str]) -> None:
        """`listed` are in the bucket already. Those that are gone from the disks stay, unless new weights supersede them."""
        names = sorted(set[str]().union(*self._seen) - {_MARKER, _CLAIM})
        steps = plan_listed_upload(names, _MARKER, listed, kept=on_disks)
        removed = {name for step in steps if step.action in ("delete", "discard") for name in step.names}
        self._marker = "".join(f"{name}\n" for name in sorted({*names, *listed} - removed)).encode()
        self.run(steps)
        for warning in self.warnings:
            warn(warning)

    def apply(self, step: Step) -> None:
        apply = super().apply
        _on_ranks(self._args, lambda: apply(step) if step.action == "write" or self._args.process_index == 0 else None)

    def write(self, names: Sequence[str]) -> None:
        client, place, own = self.target.client, self.target.place, []
        for number, name in enumerate(names):
            ranks = [0] if name == _MARKER else [rank for rank, of_rank in enumerate(self._seen) if name in of_rank]
            if ranks[number % len(ranks)] == self._args.process_index:
                own.append(name)
        in_parallel(lambda name: client.upload_file(self._folder / name, place(name)), [name for name in own if name != _MARKER])
        if _MARKER in own:
            warn_if_cache(client, self.target.root, client.put_from(place(_MARKER), self._marker))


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
        self._prefix, self._client = f"s3://{url.partition('://')[2].rstrip('/')}/", client
        # What earlier runs left on this disk. Another node may now write the file of the same name.
        self._old_files: dict[Path, int] = {}
        # The files of each step that this run has saved, as they were before their upload.
        self._uploaded: dict[int, dict[Path, int]] = {}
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
        output_dir, stored = _output_dir(args), _on_first_rank(args, self._stored)
        newest = max((step for step, each in stored.items() if each.is_complete), default=-1)
        for step in sorted(step for step in stored if step > newest):
            missing = min(set(stored[step].listed) - stored[step].names, default=_MARKER)
            if newest < 0 and _MARKER in stored[step].names:
                raise FileNotFoundError(f"{self._url(step, missing)} is missing or invalid: restore it, or delete its folder to start over")
            warn(f"{self._url(step)} is not resumed from, because {missing} is missing or invalid")
        if newest < 0:
            return None
        is_first = _is_first_on_disk(args, output_dir)
        _on_ranks(args, lambda: self._download_with_best(output_dir, newest, stored) if is_first else None)
        return str(output_dir / f"checkpoint-{newest}")

    def on_init_end(self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **_: Any) -> None:
        _output_dir(args)

    def on_train_begin(self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **_: Any) -> None:
        output_dir = _output_dir(args)
        if state.is_hyper_param_search:
            raise ValueError("hyperparameter_search has a folder for each trial, expected one run for each BucketCheckpoints")
        stored = _on_first_rank(args, self._stored)
        if (newest := max((step for step, each in stored.items() if each.is_complete), default=0)) > state.global_step:
            remedy = "pass resume_from_checkpoint=download(args), or use another URL"
            raise FileExistsError(f"{self._url(newest)} exists, but training starts at step {state.global_step}: {remedy}")
        if foreign := [step for step, each in stored.items() if step > state.global_step and not each.is_own]:
            remedy = "copy it to a local folder and resume from that, delete it, or use another URL"
            raise FileExistsError(f"{self._url(max(foreign))} is from another program, and this run could overwrite it: {remedy}")
        self._uploaded = {}
        self._old_files = {path: time for folder in output_dir.glob("checkpoint-*") for path, time in _file_times(folder).items()}

    def on_save(self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **_: Any) -> None:
        self._save(args, state.global_step)
        self._has_just_saved = True

    def on_step_begin(self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **_: Any) -> None:
        if self._has_just_saved:
            self._has_just_saved = False
            self._upload_late_files(args)

    def on_train_end(self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **_: Any) -> None:
        def unsaved_step() -> int | None:
            """`enable_jit_checkpoint` saves without calling `on_save`."""
            states = [path for path in _output_dir(args).glob(f"checkpoint-*/{_STATE}") if self._is_new(path)]
            step = max((int(match[1]) for path in states if (match := _FOLDER.fullmatch(path.parent.name))), default=None)
            return None if step is None or any(each.is_complete and other >= step for other, each in self._stored().items()) else step

        self._upload_late_files(args)
        if (step := _on_first_rank(args, unsaved_step)) is not None:
            self._save(args, step)

    def _upload_late_files(self, args: TrainingArguments) -> None:
        """Those that other callbacks have written into this run's checkpoints."""
        # Each rank must have left its callbacks before another one reads a shared folder.
        _on_ranks(args, lambda: None)
        before = self._uploaded
        now = {step: _file_times(_output_dir(args) / f"checkpoint-{step}") for step in before}
        changed = _on_ranks(args, lambda: {step for step in now if now[step].items() - before[step].items()})
        for step in sorted(set[int]().union(*changed)):
            self._update(args, step, before.get(step, {}), now.get(step, {}))
        self._uploaded = now
        for parent, folders, _ in os.walk(_output_dir(args) / f"checkpoint-{max(now)}") if now else ():
            for link in filter(Path.is_symlink, (Path(parent, name) for name in folders)):
                warn(f"{link} is not uploaded, because it is a link to a folder: copy the folder into the checkpoint")

    def _update(self, args: TrainingArguments, step: int, before: dict[Path, int], now: dict[Path, int]) -> None:
        folder = _output_dir(args) / f"checkpoint-{step}"
        listed = _on_first_rank(args, lambda: self._stored().get(step, _Stored(set(), [])).listed)
        if _STATE not in listed:
            return
        late = _on_ranks(args, lambda: {str(path.relative_to(folder)) for path, _ in now.items() - before.items()})
        present = _on_ranks(args, lambda: {str(path.relative_to(folder)) for path in now})
        _Upload(Target(client_or_default(self._client), self._url(step)), args, folder, late).publish(listed, set[str]().union(*present))

    def _url(self, step: int, name: str = "") -> str:
        return f"{self._prefix}checkpoint-{step}/{name}"

    def _is_new(self, path: Path) -> bool:
        return self._old_files.get(path) != path.stat().st_mtime_ns

    def _stored(self) -> dict[int, _Stored]:
        client, stored = client_or_default(self._client), dict[int, _Stored]()
        for info in client.list(f"{self._prefix}checkpoint-"):
            folder, _, name = info.url[len(self._prefix) :].partition("/")
            if name and (match := _FOLDER.fullmatch(folder)):
                stored.setdefault(int(match[1]), _Stored(set(), [])).names.add(name)
        marked = [step for step, each in stored.items() if _MARKER in each.names]
        for step, marker in zip(marked, client.get_many([self._url(step, _MARKER) for step in marked]), strict=True):
            stored[step].listed.extend(marker.decode(errors="replace").splitlines())
        return stored

    def _download_with_best(self, output_dir: Path, step: int, stored: dict[int, _Stored]) -> None:
        client = client_or_default(self._client)

        def download(step: int) -> Path:
            folder = output_dir / f"checkpoint-{step}"
            paths = {name: local_path(str(folder), name) for name in stored[step].listed}
            in_parallel(lambda name: client.download_file(self._url(step, name), paths[name]), list(paths))
            # The Trainer would prefer a leftover model.safetensors to the shards of this checkpoint.
            for leftover in _file_times(folder).keys() - set(map(Path, paths.values())):
                leftover.unlink()
            return folder

        folder = download(step)
        if (best := _best_of(folder)[0]) is None:
            return
        state = json.loads((folder / _STATE).read_text())
        if best in stored and stored[best].is_complete:
            # The state has the path of the machine that saved it.
            state["best_model_checkpoint"] = str(folder if best == step else download(best))
        else:
            warn(f"the best checkpoint, {self._url(best)}, is missing or incomplete, so load_best_model_at_end cannot load it")
            state["best_model_checkpoint"] = None
        (folder / _STATE).write_text(json.dumps(state, indent=2))

    def _save(self, args: TrainingArguments, step: int) -> None:
        folder = _output_dir(args) / f"checkpoint-{step}"
        # The collectives also wait until each rank has written its files.
        stored = _on_first_rank(args, self._stored)
        best, best_folder = _on_first_rank(args, lambda: _best_of(folder))
        # A run that continues one from another URL or local folder.
        if best is not None and best != step and not (best in stored and stored[best].is_complete):
            self._upload(args, best, best_folder, stored.get(best), Path.is_file)
        times = _file_times(folder)
        self._upload(args, step, folder, stored.get(step), self._is_new)
        self._uploaded[step] = times
        if (args.save_total_limit or 0) > 0:
            _on_first_rank(args, lambda: self._delete_old(step, best, args.save_total_limit))

    def _upload(self, args: TrainingArguments, step: int, folder: Path, before: _Stored | None, is_wanted: Callable[[Path], bool]) -> None:
        client = client_or_default(self._client)
        seen = _on_ranks(args, lambda: {str(path.relative_to(folder)) for path in _file_times(folder) if is_wanted(path)})
        names = sorted(set[str]().union(*seen) - {_MARKER, _CLAIM, _ADOPTION})
        if _STATE not in names:
            raise FileNotFoundError(f"{folder / _STATE} is missing, expected a checkpoint of this run")
        # The Trainer can save one step twice. Any mixture of those two is valid, but none with the files of an earlier attempt.
        if before is not None and before.may_be_deleted and not before.is_complete:
            _on_first_rank(args, lambda: self._delete(step, before.names - {*names, _CLAIM}))
        if before is not None and not before.is_own:
            _on_first_rank(args, lambda: client.put_from(self._url(step, _ADOPTION), b"").url)
        _on_first_rank(args, lambda: client.put_from(self._url(step, _CLAIM), b"").url)
        _Upload(Target(client, self._url(step)), args, folder, seen).publish([], set())

    def _delete_old(self, step: int, best: int | None, limit: int) -> None:
        stored = self._stored()
        for other in _steps_to_delete(stored, step, best, limit):
            self._delete(other, stored[other].names)

    def _delete(self, step: int, names: set[str]) -> None:
        """The marker and the claim go last, so that the next save finishes an interrupted deletion."""
        for group in (names - {_MARKER, _CLAIM}, names & {_MARKER}, names & {_CLAIM}):
            in_parallel(client_or_default(self._client).delete, [self._url(step, name) for name in sorted(group)], 16)
