"""Decides whether one write switches the readers of a folder from its model to the new one.

A *switch* is a write that changes what a reader of the old model loads. Each reader takes only one member of a family, so the entries of
one family count as one switch. A *rival* is an old file that would stay, and that readers would load with the new model or instead of it.
A change conflicts with a folder if it has several switches, or a rival.
"""

from collections.abc import Iterator
from typing import NamedTuple

from .._model_files import ADAPTER_CONFIG_NAME, CONFIG_NAME
from .._weight_names import BOUND_INDEX, INDEX, SHARD, SINGLE_NAME, complete_shards, is_model_file, preferred_format, whole_name
from .facts import Change, Folder
from .roles import (
    base_of,
    beside,
    family_of,
    group_by_model,
    is_anchor,
    is_consolidated,
    is_entry,
    is_other_tensors,
    is_part,
    optional_settings,
)


class Conflict(NamedTuple):
    # The prefix of the model's folder.
    prefix: str
    switches: list[str]
    rivals: list[str]
    # The files of that model, in the folder and in the change.
    old: set[str]
    new: set[str]


def find_conflicts(folder: Folder, change: Change, is_exact: bool = False) -> list[Conflict]:
    """`is_exact`: no optional setting of the old model may stay, even beside an unchanged anchor."""
    all_names = {*folder.names, *change.files}
    named = set[str]().union(*folder.indexes.values(), *change.indexes.values())
    model_files = [name for name in all_names if is_model_file(name) or whole_name(name) and family_of(name) or name in named]
    conflicts = []
    for prefix, names in sorted(group_by_model(model_files, all_names).items()):
        old, new = {name for name in names if name in folder.names}, {name for name in names if name in change.files}
        if not (old and new):
            continue
        model = _Replacement(folder, change, old, new)
        switches = model.switches()
        rivals = model.rivals(bool(switches), is_exact)
        if rivals or len(set(map(model.switch_of, switches))) > 1:
            conflicts.append(Conflict(prefix, sorted(switches), sorted(rivals), old, new))
    return conflicts


class _Replacement:
    """The old and the new files of one model."""

    def __init__(self, folder: Folder, change: Change, old: set[str], new: set[str]) -> None:
        self._folder, self._change, self._old, self._new = folder, change, old, new
        self._entries = {name for name in old if is_entry(name) and self._leads_to_weights(name)}
        indexed = {whole_name(name) for name in old if INDEX.fullmatch(name)}
        without_index = [name for name in old if whole_name(name) not in indexed and name not in folder.unfinished]
        self._unindexed = complete_shards(without_index)
        self._shards = self._unindexed.union(*(folder.indexes.get(name, ()) for name in self._entries)) - self._entries

    def _leads_to_weights(self, entry: str) -> bool:
        """An index that cannot be read counts as complete."""
        if BOUND_INDEX.fullmatch(base_of(entry)) and self._folder.bound_indexes.get(beside(entry, CONFIG_NAME)) != entry:
            return False
        shards = self._folder.indexes.get(entry)
        return shards is None or bool(shards) and all(shard in self._folder.names for shard in shards)

    def _holds_model(self) -> bool:
        """Otherwise there is nothing to lose, as in a dataset or after an interrupted first save."""
        bases = set(map(base_of, self._old))
        is_checkpoint = any(base.endswith(".metadata") or is_part(base) and not base.endswith(".distcp") for base in bases)
        is_custom = CONFIG_NAME in bases and any(map(is_other_tensors, bases))
        return bool(self._entries or self._unindexed) or is_checkpoint or is_custom or "tokenizer_config.json" in bases

    def switch_of(self, name: str) -> str:
        if is_other_tensors(name) and name not in self._shards:
            # Each is complete by itself, like best.pt and last.pt.
            return beside(name, "other tensors")
        return family_of(name) or name if is_entry(name) else name

    def switches(self) -> set[str]:
        if not self._holds_model():
            return set()
        switches = set(filter(self._is_switch, self._new))
        if switches:
            # By themselves, they only complete the model that is there.
            settings = {name for anchor in self._old for name in optional_settings(anchor)}
            switches.update(name for name in settings if self._change.files.get(name) == "added")
        return switches

    def _is_switch(self, name: str) -> bool:
        state = self._change.files[name]
        if state == "added":
            return is_entry(name) and any(self._is_superseded(old, by=name) for old in self._entries | self._unindexed)
        is_unused_shard = bool(SHARD.fullmatch(name)) and name not in self._shards
        return state == "changed" and not is_unused_shard

    def _is_superseded(self, old: str, by: str) -> bool:
        """Another variant stands beside the old weights, and so does another format of weights that the change has too."""
        return _default_variant(old) == _default_variant(by) and self._change.files.get(old) != "same"

    def rivals(self, is_replacement: bool, is_exact: bool) -> set[str]:
        rivals = set(self._other_parts())
        for entry in filter(is_entry, self._new):
            if self._change.writes(entry) or any(map(self._change.writes, self._change.indexes.get(entry, ()))):
                rivals.update(self._other_forms(entry))
                # Copies with different filters may assemble one model.
                rivals.update(name for name in self._preferred_to(entry) if self._change.may_remove(name) or self._overwrites())
        for anchor in filter(is_anchor, self._new):
            state = self._change.files[anchor]
            # An added anchor can be one that an interrupted replacement has deleted.
            if is_replacement and state == "changed" or is_exact and (is_replacement or state == "added"):
                rivals.update(filter(self._change.may_remove, self._old.intersection(optional_settings(anchor))))
        return rivals - self._new

    def _overwrites(self) -> bool:
        return any(self._change.files[name] == "changed" for name in self._new)

    def _other_parts(self) -> Iterator[str]:
        """The old shards that would load together with new ones, and those that an index without its own shards would hide."""
        for shards in (self._unindexed, *(self._folder.indexes.get(entry, ()) for entry in self._entries)):
            if any(self._change.files.get(shard) == "changed" for shard in shards):
                yield from shards
        for index in self._entries & self._new:
            lacks_shard = any(name not in self._new and name not in self._old for name in self._change.indexes.get(index, ()))
            if lacks_shard and self._change.writes(index):
                yield from self._folder.indexes.get(index, ())

    def _other_forms(self, entry: str) -> Iterator[str]:
        """transformers prefers a single file to an index. vLLM prefers the index, and without one loads all safetensors files."""
        whole = whole_name(entry)
        weights = set(self._change.indexes.get(entry, [entry]))
        for old in self._entries:
            is_unbound = BOUND_INDEX.fullmatch(base_of(old)) and beside(old, CONFIG_NAME) in self._new
            if whole_name(old) == whole and not is_unbound and set(self._folder.indexes.get(old, [old])) != weights:
                yield old
        has_index = any(INDEX.fullmatch(name) and whole_name(name) == whole for name in self._old | self._new)
        shards = self._unindexed if has_index else filter(SHARD.fullmatch, self._old)
        yield from (name for name in shards if whole_name(name) == whole and name not in weights)

    def _preferred_to(self, entry: str) -> Iterator[str]:
        """Readers prefer safetensors to pickles, and vLLM Mistral's layout to both. transformers applies an adapter that it finds."""
        whole = whole_name(entry) or entry
        preferred = preferred_format(whole)
        if preferred != whole:
            yield from (name for name in self._entries.union(filter(SHARD.fullmatch, self._old)) if whole_name(name) == preferred)
        elif entry != whole and not any(whole_name(name) == whole for name in self._entries):
            # vLLM leaves the pickles at the first new shard, long before it has the last.
            yield from (name for name in self._entries if preferred_format(whole_name(name) or name) == whole)
        if base_of(preferred) == SINGLE_NAME:
            yield from (name for name in self._entries if is_consolidated(name) and family_of(name) == family_of(entry))
            yield from self._old & {beside(entry, ADAPTER_CONFIG_NAME)}


def _default_variant(name: str) -> str:
    """The same for all forms, formats and layouts of one variant."""
    return beside(name, SINGLE_NAME) if is_consolidated(name) else preferred_format(whole_name(name) or name)
