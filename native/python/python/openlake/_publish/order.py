"""Decides the order of the writes: a file that leads readers to others is written after them."""

import enum
import posixpath
from collections.abc import Collection, Iterable
from typing import NamedTuple

from .._model_files import CONFIG_NAME
from .._weight_names import INDEX, SHARD, formats
from .steps import Step

# These tell readers that all below their folder is complete.
MARKERS = (".metadata", "_SUCCESS")
# The default `uploadLast` of a link, which can only keep the order of writes.
_LAST_SUFFIXES = (*MARKERS, ".index.json", "/" + CONFIG_NAME)


class _Stage(enum.IntEnum):
    # What readers do not see yet comes first, because a failure there costs no model.
    INVISIBLE = enum.auto()
    WEIGHTS = enum.auto()
    SETTINGS = enum.auto()
    INDEXES = enum.auto()
    CONFIGS_AND_GATES = enum.auto()
    MARKERS = enum.auto()


class _Turn(NamedTuple):
    """Files with the same turn are written together."""

    stage: _Stage
    # The negated depth, so that a subfolder is complete before its parent says so.
    height: int = 0
    kind: str = ""


class Writes(NamedTuple):
    # Up to the indexes. The first step is there even if it has no names.
    data: list[Step]
    # These tell readers that a folder is complete.
    completing: list[Step]


def is_written_last(name: str) -> bool:
    return f"/{name}".endswith(_LAST_SUFFIXES)


def order_writes(names: Iterable[str], visible: Collection[str], gates: Collection[str]) -> Writes:
    by_turn: dict[_Turn, list[str]] = {_Turn(_Stage.INVISIBLE): []}
    for name in names:
        by_turn.setdefault(_turn_of(name, visible, gates), []).append(name)
    turns = sorted(by_turn)
    return Writes(
        data=[Step("write", by_turn[turn]) for turn in turns if turn.stage <= _Stage.INDEXES],
        completing=[Step("write", by_turn[turn]) for turn in turns if turn.stage > _Stage.INDEXES],
    )


def _turn_of(name: str, visible: Collection[str], gates: Collection[str]) -> _Turn:
    base = posixpath.basename(name)
    height = -name.count("/")
    for marker in MARKERS:
        if name.endswith(marker):
            return _Turn(_Stage.MARKERS, height, marker)
    if name.endswith(".index.json") or INDEX.fullmatch(name):
        return _Turn(_Stage.INDEXES, height, base)
    if base == CONFIG_NAME or name in gates:
        return _Turn(_Stage.CONFIGS_AND_GATES, height, base)
    if name not in visible:
        return _Turn(_Stage.INVISIBLE)
    if SHARD.fullmatch(name) or formats(name) or name.endswith(".distcp"):
        return _Turn(_Stage.WEIGHTS)
    return _Turn(_Stage.SETTINGS)
