"""The local folders in which the Trainer writes and reads its checkpoints."""

import contextlib
import json
import os
import re
import uuid
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from transformers import TrainingArguments

from .ranks import on_first_rank, on_ranks
from .stored import STATE, folder_name, step_of

# When each file was last modified, in nanoseconds.
FileTimes = dict[Path, int]

BEST_FIELD = "best_model_checkpoint"


class Best(NamedTuple):
    # None if the Trainer has chosen none.
    step: int | None
    folder: Path


def output_dir_of(args: TrainingArguments) -> Path:
    # A Path has only one of the two slashes.
    if re.match(r"[a-z][a-z0-9]+:/", os.fspath(args.output_dir)):
        raise ValueError(f"output_dir is {args.output_dir!r}, expected a local folder: give the URL only to BucketCheckpoints")
    return Path(args.output_dir)


def local_folder(args: TrainingArguments, step: int) -> Path:
    return output_dir_of(args) / folder_name(step)


def file_times(folder: Path) -> FileTimes:
    times = {}
    for parent, _, names in os.walk(folder):
        for name in names:
            path = Path(parent, name)
            # Another rank or a callback may be deleting it.
            with contextlib.suppress(FileNotFoundError):
                times[path] = path.stat().st_mtime_ns
    return times


def times_of_all_checkpoints(output_dir: Path) -> FileTimes:
    times: FileTimes = {}
    for folder in output_dir.glob("checkpoint-*"):
        times |= file_times(folder)
    return times


def changed_files(before: FileTimes, now: FileTimes) -> list[Path]:
    return [path for path, time in now.items() if before.get(path) != time]


def names_below(folder: Path, paths: Iterable[Path]) -> set[str]:
    return {str(path.relative_to(folder)) for path in paths}


def links_to_folders(folder: Path) -> Iterator[Path]:
    for parent, subfolders, _ in os.walk(folder):
        paths = (Path(parent, name) for name in subfolders)
        yield from filter(Path.is_symlink, paths)


def read_state(folder: Path) -> dict[str, Any]:
    state: dict[str, Any] = json.loads((folder / STATE).read_text())
    return state


def best_of(folder: Path) -> Best:
    """The best checkpoint up to this one."""
    best_folder = Path(read_state(folder).get(BEST_FIELD) or "")
    return Best(step_of(best_folder.name), best_folder)


def is_first_on_disk(args: TrainingArguments, folder: Path) -> bool:
    """Whether no lower rank shares `folder`. Nodes may or may not share a file system."""
    stem = on_first_rank(args, lambda: f".openlake-{uuid.uuid4().hex}")
    own_probe = folder / f"{stem}-{args.process_index}"
    lower_probes = [folder / f"{stem}-{rank}" for rank in range(args.process_index)]
    try:
        on_ranks(args, lambda: folder.mkdir(parents=True, exist_ok=True))
        on_ranks(args, own_probe.touch)
        are_first = on_ranks(args, lambda: not any(map(Path.exists, lower_probes)))
        return bool(are_first[args.process_index])
    finally:
        own_probe.unlink(missing_ok=True)
