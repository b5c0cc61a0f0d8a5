"""Decides which files a new model makes obsolete: those that a reader would load in its place, or together with it."""

import posixpath
from collections import defaultdict
from collections.abc import Iterable
from typing import NamedTuple

from .._model_files import CONFIG_NAME, WEIGHTS_FIELD
from .._weight_names import CONSOLIDATED, SHARD, SINGLE_NAME, index_name, is_saved_shard, preferred_format, whole_name
from .facts import Change, Folder


class Obsolete(NamedTuple):
    # The name that the new model has as a single file.
    model: str
    # The files that readers open first: single files and indexes.
    entries: list[str]
    shards: list[str]
    # Those of both that may be the only copy of something else, and are renamed.
    precious: list[str]
    # A configuration that stays, and names one of the entries.
    unbound: list[str]

    @property
    def folder(self) -> str:
        return posixpath.dirname(self.model)

    @property
    def index_name(self) -> str:
        return index_name(self.model)

    @property
    def is_single_file(self) -> bool:
        return self.model in self.entries


def entries_of(obsolete: Iterable[Obsolete]) -> set[str]:
    return {name for old in obsolete for name in old.entries}


def files_of(obsolete: Iterable[Obsolete]) -> set[str]:
    return {name for old in obsolete for name in (*old.entries, *old.shards)}


class _Inventory:
    """Finds the files of a folder without a pass over all of them, because a copy may bring thousands of models."""

    def __init__(self, folder: Folder, change: Change) -> None:
        # What the change writes, or its indexes name, is never obsolete.
        self.in_use = change.indexed_shards().union(change.files)
        self.by_model = defaultdict[str | None, set[str]](set)
        self.consolidated_by_folder = defaultdict[str, set[str]](set)
        self.indexes_by_shard = defaultdict[str, set[str]](set)
        for name in folder.names:
            self.by_model[whole_name(name)].add(name)
            directory, base = posixpath.split(name)
            if CONSOLIDATED.fullmatch(base.removesuffix(".index.json")):
                self.consolidated_by_folder[directory].add(name)
        for index, shards in folder.indexes.items():
            for shard in shards:
                self.indexes_by_shard[shard].add(index)


def find_obsolete(folder: Folder, change: Change) -> list[Obsolete]:
    """One for each new model, even if it replaces nothing."""
    inventory = _Inventory(folder, change)
    return [_obsolete_by(model, folder, change, inventory) for model in sorted(change.models)]


class _Removable(NamedTuple):
    entries: list[str]
    shards: list[str]
    # The indexes that go or are overwritten, and those of the shards that they name. These are known to be an earlier save.
    proven: set[str]


def _obsolete_by(model: str, folder: Folder, change: Change, inventory: _Inventory) -> Obsolete:
    foreign = _in_preferred_format(model, change, inventory) | _in_preferred_layout(model, change, inventory)
    superseded = (inventory.by_model[model] | foreign) - inventory.in_use
    removable = _removable(model, superseded, folder, change, inventory)
    return Obsolete(
        model=model,
        entries=removable.entries,
        shards=removable.shards,
        precious=_precious(removable, foreign, change, inventory),
        unbound=_configs_to_unbind(model, removable.entries, folder, change),
    )


def _removable(model: str, superseded: set[str], folder: Folder, change: Change, inventory: _Inventory) -> _Removable:
    """Adds the shards that the old indexes name, and omits what a filter or another index keeps."""
    old_entries = sorted(name for name in superseded if not SHARD.fullmatch(name))
    entries = old_entries if _may_remove_whole(model, old_entries, folder, change) else []

    overwritten = inventory.by_model[model].intersection(change.files)
    replaced_indexes = overwritten.union(entries).intersection(folder.indexes)
    named_shards = _present_shards(replaced_indexes, folder) - inventory.in_use
    old_shards = named_shards.union(filter(is_saved_shard, superseded)).difference(old_entries)
    # A shard stays as long as an index that names it does.
    unneeded = [name for name in old_shards if inventory.indexes_by_shard[name] <= replaced_indexes]
    shards = sorted(filter(change.may_remove, unneeded))
    return _Removable(entries, shards, proven=replaced_indexes | named_shards.intersection(shards))


def _precious(removable: _Removable, foreign: set[str], change: Change, inventory: _Inventory) -> list[str]:
    """Weights in another format or layout may be another model. And a copy, unlike a save, does not own the folder."""
    precious = []
    for name in (*removable.entries, *removable.shards):
        is_foreign = name in foreign or not foreign.isdisjoint(inventory.indexes_by_shard[name])
        is_guess = change.is_copy and name not in removable.proven
        if is_foreign or is_guess:
            precious.append(name)
    return precious


def _in_preferred_format(model: str, change: Change, inventory: _Inventory) -> set[str]:
    """Readers prefer old safetensors to a new pickle."""
    as_safetensors = preferred_format(model)
    return set() if as_safetensors in change.models else inventory.by_model[as_safetensors]


def _in_preferred_layout(model: str, change: Change, inventory: _Inventory) -> set[str]:
    """vLLM prefers Mistral's layout to the main model of a folder. A save refuses such a folder instead."""
    directory = posixpath.dirname(model)
    main_model = posixpath.join(directory, SINGLE_NAME)
    # If the change has both formats, only one of them removes these files.
    is_main_model = model == main_model or (preferred_format(model) == main_model and main_model not in change.models)
    consolidated = inventory.consolidated_by_folder[directory]
    if change.is_copy and is_main_model and consolidated.isdisjoint(inventory.in_use):
        return consolidated
    return set()


def _may_remove_whole(model: str, entries: list[str], folder: Folder, change: Change) -> bool:
    """An index, its shards and the configuration that names it stay or change together."""
    affected = {*entries, *_configs_to_unbind(model, entries, folder, change)}
    for entry in entries:
        affected.update(folder.indexes.get(entry, ()))
    return all(map(change.may_remove, affected))


def _configs_to_unbind(model: str, entries: list[str], folder: Folder, change: Change) -> list[str]:
    directory = posixpath.dirname(model)
    config = posixpath.join(directory, CONFIG_NAME)
    if config in change.files or config not in folder.bound_configs:
        return []
    bound_index = posixpath.join(directory, folder.bound_configs[config][WEIGHTS_FIELD])
    return [config] if bound_index in entries else []


def _present_shards(indexes: Iterable[str], folder: Folder) -> set[str]:
    return {shard for index in indexes for shard in folder.indexes[index] if shard in folder.names}
