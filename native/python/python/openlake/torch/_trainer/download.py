"""Chooses the checkpoint to resume from, and downloads it with the best one that it names."""

import json
from collections.abc import Mapping
from pathlib import Path

from ..._local_io import local_path
from ..._threads import in_parallel
from .._process import warn
from .disk import BEST_FIELD, best_of, file_times, read_state
from .run import Run
from .stored import MARKER, STATE, Stored, complete_steps, folder_name


def step_to_resume(run: Run, stored: Mapping[int, Stored]) -> int | None:
    """The newest complete one. It warns of each later one, and refuses to start over if an upload had completed."""
    newest = max(complete_steps(stored), default=None)
    skipped = [step for step in sorted(stored) if newest is None or step > newest]
    for step in skipped:
        missing = stored[step].first_missing
        if newest is None and MARKER in stored[step].names:
            raise FileNotFoundError(f"{run.url(step, missing)} is missing or invalid: restore it, or delete its folder to start over")
        warn(f"{run.url(step)} is not resumed from, because {missing} is missing or invalid")
    return newest


def download_with_best(run: Run, output_dir: Path, step: int, stored: Mapping[int, Stored]) -> None:
    folder = _download(run, output_dir, step, stored[step])
    best = best_of(folder).step
    if best is None:
        return
    state = read_state(folder)
    if best in complete_steps(stored):
        best_folder = folder if best == step else _download(run, output_dir, best, stored[best])
        # The state has the path of the machine that saved it.
        state[BEST_FIELD] = str(best_folder)
    else:
        warn(f"the best checkpoint, {run.url(best)}, is missing or incomplete, so load_best_model_at_end cannot load it")
        state[BEST_FIELD] = None
    (folder / STATE).write_text(json.dumps(state, indent=2))


def _download(run: Run, output_dir: Path, step: int, checkpoint: Stored) -> Path:
    client = run.client
    folder = output_dir / folder_name(step)
    paths = {key: local_path(str(folder), name) for name, key in checkpoint.files.items()}
    in_parallel(lambda key: client.download_file(run.url(step, key), paths[key]), list(paths))

    # The Trainer would prefer a leftover model.safetensors to the shards of this checkpoint.
    downloaded = set(map(Path, paths.values()))
    for leftover in file_times(folder).keys() - downloaded:
        leftover.unlink()
    return folder
