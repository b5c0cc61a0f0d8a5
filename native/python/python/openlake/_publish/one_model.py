"""Decides whether a folder holds one model: which files of a source are no part of it, and which a reader may confuse with new weights.

A *family* is all forms and formats of the same weights: the single file, shards and indexes, as safetensors or pickled.
A *set* is the shards of one save.
"""

import posixpath
import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from typing import NamedTuple

from .._weight_names import (
    BOUND_INDEX,
    CONSOLIDATED,
    INDEX,
    SHARD,
    SINGLE_NAME,
    formats,
    has_save_id,
    is_saved_shard,
    preferred_format,
    whole_name,
)
from .facts import Change, Folder

_MISTRAL_NAME = "consolidated.safetensors"
# Each reader takes another of these for the model of a folder, or applies one to the other.
_LAYOUTS = (SINGLE_NAME, "adapter_model.safetensors", _MISTRAL_NAME)
# Programs filter warnings by their text, so these phrases stay.
_OTHERS = (
    "the folder has older weights in {}: readers may load these in place of the new weights, or with them. "
    "Remove them, or write the whole model to an empty folder. Before you remove any, check that the new weights are complete"
)
_BESIDE_INCOMPLETE = (
    "the folder has older weights in {}: keep them, because the new weights are incomplete. "
    "Readers may fail until you copy the whole model, or delete the new weights"
)
_SEVERAL = "these are several sets of weights, and readers differ in which they load: {}. Remove all but one set"


class Rivals(NamedTuple):
    """Files that make a folder ambiguous."""

    folder: str
    names: list[str]
    # With a placeholder for the names.
    warning: str


def find_stale(names: Collection[str], indexes: Mapping[str, Collection[str]], bound: Collection[str]) -> set[str]:
    """What earlier saves have left beside complete weights. `bound` are the indexes that a configuration names."""
    broken = {index for index, shards in indexes.items() if not all(shard in names for shard in shards)}
    unbound = {index for index in indexes if BOUND_INDEX.fullmatch(posixpath.basename(index)) and index not in bound}
    # By model: the shards that readers are led to.
    current = defaultdict[str | None, set[str]](set)
    for index in indexes.keys() - broken - unbound:
        current[whole_name(index)].update(indexes[index])

    def has_complete_weights(index: str) -> bool:
        whole = whole_name(index) or index
        _, pickled = formats(whole) or (whole, whole)
        return any(model in names or current[model] for model in (whole, pickled))

    def names_other_shards(index: str) -> bool:
        shards = current[whole_name(index)]
        return bool(shards) and shards != set(indexes[index])

    shards_with_id = {name for name in names if has_save_id(name) and current[whole_name(name)]}
    stale_shards = shards_with_id.difference(*current.values())
    return stale_shards.union(filter(has_complete_weights, broken), filter(names_other_shards, unbound - broken))


def models_to_observe(names: Collection[str]) -> set[str]:
    """Those that `find_rivals` must see at the target of these files."""
    models = set[str]()
    for name in filter(whole_name, names):
        family = _family(name)
        if SHARD.fullmatch(name) or INDEX.fullmatch(name) or formats(name):
            models.add(family)
        models.update(_layouts(family))
    return models


def find_rivals(folder: Folder, change: Change, removed: Collection[str] = ()) -> Iterator[Rivals]:
    """Checks the folders as they will be."""
    result = _Result(folder, change, removed)
    for family in sorted(result.families):
        if result.is_written_model(family):
            directory = posixpath.dirname(family)
            older = result.older_weights(family) | result.older_layouts(family)
            is_whole = result.families[family].isdisjoint(change.incomplete)
            yield Rivals(directory, sorted(older), _OTHERS if is_whole else _BESIDE_INCOMPLETE)
            for names in result.competing_sets(family):
                yield Rivals(directory, names, _SEVERAL)


class _Result:
    """The weights of a folder after a change."""

    def __init__(self, folder: Folder, change: Change, removed: Collection[str]) -> None:
        self._change = change
        self._indexes = {**folder.indexes, **change.indexes}
        # A family also has the files that its indexes name or have named.
        self.families = defaultdict[str, set[str]](set)
        remaining = set(folder.names).difference(removed).union(change.files)
        for name in filter(whole_name, {*folder.names, *change.files}):
            members = {name, *folder.indexes.get(name, ()), *change.indexes.get(name, ())}
            self.families[_family(name)] |= members & remaining

    def is_written_model(self, family: str) -> bool:
        """Other files with the suffix of weights, such as samples, compete with nothing."""
        has_usual_name = bool(formats(family) or _layouts(family))
        has_index = any(name in self._indexes for name in self.families[family])
        is_model = has_usual_name or has_index or family in self._change.models
        return is_model and bool(self._written(family))

    def older_weights(self, family: str) -> set[str]:
        """The files of the family that are neither part of the new weights, nor an index of them."""
        ours = self._part_of_new_weights(family)
        return {name for name in self.families[family] - ours if ours.isdisjoint(self._named_by(name))}

    def older_layouts(self, family: str) -> set[str]:
        """Such as an old adapter beside a new model."""
        if not self._new_weights(family):
            return set()
        untouched = [layout for layout in _layouts(family) if not self._new_weights(layout)]
        return {name for layout in untouched for name in self.families.get(layout, ()) if name not in self._change.files}

    def competing_sets(self, family: str) -> Iterator[list[str]]:
        """New files that are the same model more than once, unless one index names them all."""
        new_weights = self._new_weights(family)
        for whole in sorted({whole_name(name) or name for name in new_weights}):
            alike = {name for name in new_weights if whole_name(name) == whole}
            has_several_sets = len(set(map(_set_of, alike))) > 1
            if has_several_sets and not any(alike.issubset(self._named_by(name)) for name in self.families[family]):
                yield sorted(alike)

    def _part_of_new_weights(self, family: str) -> set[str]:
        """The other shards of a set may have come with an earlier copy, unless this one replaces some."""
        written = self._written(family)
        new_weights = self._new_weights(family)
        named = {shard for name in written for shard in self._named_by(name)}
        overwritten = [name for name in new_weights if self._change.files[name] == "changed"]
        if any(is_saved_shard(name) or name in named for name in overwritten):
            return written
        new_sets = set(map(_set_of, new_weights))
        in_new_sets = {name for name in self.families[family] if _set_of(name) in new_sets}
        return written | named | in_new_sets

    def _written(self, family: str) -> set[str]:
        return {name for name in self.families.get(family, ()) if name in self._change.files}

    def _new_weights(self, family: str) -> set[str]:
        return {name for name in self._written(family) if not INDEX.fullmatch(name)}

    def _named_by(self, name: str) -> Collection[str]:
        return self._indexes.get(name, ())


def _family(name: str) -> str:
    whole = whole_name(name) or name
    directory, base = posixpath.split(whole)
    if CONSOLIDATED.fullmatch(base):
        return posixpath.join(directory, _MISTRAL_NAME)
    return preferred_format(whole)


def _layouts(family: str) -> list[str]:
    """The families that compete for the folder of this one, including itself."""
    directory, base = posixpath.split(family)
    if base not in _LAYOUTS:
        return []
    return [posixpath.join(directory, layout) for layout in _LAYOUTS]


def _set_of(name: str) -> str:
    """The name without the number of the shard."""
    return re.sub(r"-\d+(-of-\d+\.\w+)$", r"\1", name)
