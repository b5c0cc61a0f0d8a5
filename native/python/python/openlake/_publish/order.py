"""Decides the order of the writes: a file that leads readers to others is written after them."""

import enum
from collections.abc import Mapping
from typing import NamedTuple

from .._model_files import CONFIG_NAME, VERSIONS_NAME
from .._weight_names import INDEX, is_model_file
from .facts import State
from .roles import base_of, family_of, is_anchor, is_entry

# These tell readers that all below their folder is complete.
_MARKERS = (".metadata", "_SUCCESS", VERSIONS_NAME)


class _Stage(enum.IntEnum):
    # Beside a model, these are the whole change or are equivalent. In any other folder, new weights must not meet their old versions.
    OVERWRITTEN = enum.auto()
    # What readers do not see yet, such as new shards.
    DATA = enum.auto()
    WEIGHTS = enum.auto()
    INDEXES = enum.auto()
    SETTINGS = enum.auto()
    ANCHORS = enum.auto()
    CONFIGS = enum.auto()
    MARKERS = enum.auto()


class _Turn(NamedTuple):
    """Files with the same turn are written together."""

    stage: _Stage
    # The negated depth, so that a subfolder is complete before its parent says so.
    height: int = 0
    kind: int = 0


def is_marker(name: str) -> bool:
    return name.endswith(_MARKERS)


def is_written_last(name: str) -> bool:
    """As with the default `uploadLast` of a link, which can only keep the order of writes."""
    return is_marker(name) or name.endswith(".index.json") or base_of(name) == CONFIG_NAME


def order_writes(files: Mapping[str, State]) -> list[list[str]]:
    """The names of one list may be written in parallel. The first list, even if empty, is the turn of all files that need no order."""
    by_turn: dict[_Turn, list[str]] = {_Turn(_Stage.OVERWRITTEN): []}
    has_overwritten = any(_turn_of(*file).stage == _Stage.OVERWRITTEN for file in files.items())
    for name, state in files.items():
        turn = _turn_of(name, state)
        by_turn.setdefault(_Turn(_Stage.OVERWRITTEN) if turn.stage == _Stage.DATA and not has_overwritten else turn, []).append(name)
    return [by_turn[turn] for turn in sorted(by_turn)]


def _turn_of(name: str, state: State) -> _Turn:
    height = -name.count("/")
    if is_marker(name):
        return _Turn(_Stage.MARKERS, height, next(position for position, marker in enumerate(_MARKERS) if name.endswith(marker)))
    if name.endswith(".index.json") or INDEX.fullmatch(name):
        return _Turn(_Stage.INDEXES, height)
    if is_entry(name):
        return _Turn(_Stage.WEIGHTS)
    is_setting = is_model_file(name) and name.endswith((".json", ".jinja", ".model", ".txt"))
    if state in ("changed", "equivalent") and (is_setting or family_of(name)):
        return _Turn(_Stage.OVERWRITTEN)
    if is_anchor(name):
        return _Turn(_Stage.CONFIGS if base_of(name) == CONFIG_NAME else _Stage.ANCHORS, height)
    return _Turn(_Stage.SETTINGS if is_setting else _Stage.DATA)
