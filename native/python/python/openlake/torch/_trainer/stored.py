"""What the folders of a run hold in the bucket, and the decisions that follow from it."""

import re
import uuid
from collections.abc import Mapping
from typing import NamedTuple

from ..._model_files import CONFIG_NAME
from ..._weight_names import INDEX, preferred_format, saved_models, whole_name

# A link uploads this name after the ordinary files, but not after config.json or an index. So it lists the files that it completes.
MARKER = "_SUCCESS"
# Written first, and kept. It tells an interrupted upload from a checkpoint that another program has stored.
CLAIM = ".openlake-upload"
# Written before the claim into a folder that another program has begun. That may have the only copy of something, so it is never deleted.
ADOPTION = ".openlake-adopted"
STATE = "trainer_state.json"
_STAGING = re.compile(r"^\.openlake-staged-[0-9a-f]{32}/")
_FOLDER = re.compile(r"checkpoint-([1-9]\d*|0)")


class Stored(NamedTuple):
    """A checkpoint's folder in the bucket: the names of its objects, and those that its marker lists."""

    names: set[str]
    listed: list[str]

    @property
    def files(self) -> dict[str, str]:
        """For each file of the checkpoint, the name of its object. They differ while the files are being replaced."""
        return {_STAGING.sub("", name): name for name in self.listed}

    @property
    def staged(self) -> set[str]:
        return set(filter(_STAGING.match, self.listed))

    @property
    def was_completed(self) -> bool:
        return STATE in self.files

    @property
    def is_complete(self) -> bool:
        return self.was_completed and self.names.issuperset(self.listed)

    @property
    def is_own(self) -> bool:
        return CLAIM in self.names or self.was_completed

    @property
    def may_be_deleted(self) -> bool:
        return self.is_own and ADOPTION not in self.names

    @property
    def first_missing(self) -> str:
        """Of a checkpoint that is not complete."""
        return min(set(self.listed) - self.names, default=MARKER)


def folder_name(step: int) -> str:
    return f"checkpoint-{step}"


def staging_folder(identifier: uuid.UUID) -> str:
    return f".openlake-staged-{identifier.hex}/"


def step_of(folder: str) -> int | None:
    """None unless this is the name of a checkpoint's folder."""
    match = _FOLDER.fullmatch(folder)
    return int(match[1]) if match else None


def complete_steps(stored: Mapping[int, Stored]) -> set[int]:
    return {step for step, each in stored.items() if each.is_complete}


def steps_to_delete(stored: Mapping[int, Stored], newest: int, best: int | None, limit: int) -> list[int]:
    """As the Trainer rotates them on the disk. A folder that is not our own may be the only copy of something else."""
    if newest not in complete_steps(stored):
        return []
    older = [step for step, each in stored.items() if step < newest and step != best and each.may_be_deleted]
    always_kept = {newest, best} - {None}
    room = limit - len(always_kept)
    deleted = []
    for step in sorted(older, reverse=True):
        checkpoint = stored[step]
        # Without a marker, another job may still be uploading it. So it stays as long as it would if it were complete.
        has_lost_files = checkpoint.was_completed and not checkpoint.is_complete
        if room <= 0 or has_lost_files:
            deleted.append(step)
        elif checkpoint.is_complete:
            room -= 1
    return sorted(deleted)


def upload_order(names: set[str]) -> list[list[str]]:
    """The groups that are uploaded in turn. A reader of the model, who ignores the marker, starts at an index or the configuration."""
    indexes = set(filter(INDEX.fullmatch, names))
    configs = {name for name in names if name.rpartition("/")[2] == CONFIG_NAME}
    return [sorted(group) for group in (names - indexes - configs, indexes, configs) if group]


def superseded_weights(old: set[str], new: set[str]) -> set[str]:
    """Those of `old` that a reader would load instead of the weights in `new`, or together with them."""
    models = saved_models(new)
    models |= set(map(preferred_format, models))
    return {name for name in old if whole_name(name) in models}
