"""Decides which files a new model makes obsolete: those that a reader would load in its place, or together with it."""

import posixpath
from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from .._model_files import CONFIG_NAME, WEIGHTS_FIELD
from .._weight_names import CONSOLIDATED, SHARD, SINGLE_NAME, formats, is_saved_shard, whole_name
from .facts import Change, Folder


class Obsolete(NamedTuple):
    model: str
    # The files that readers open first.
    entries: list[str]
    shards: list[str]
    # Those of both that may be the only copy of something else, and are renamed.
    precious: list[str]
    # A configuration that stays, and names one of the entries.
    unbound: list[str]


def find_obsolete(folder: Folder, change: Change) -> Iterator[Obsolete]:
    by_model, named_by = defaultdict[str | None, set[str]](set), defaultdict[str, set[str]](set)
    for name in folder.names:
        directory, base = posixpath.split(name)
        is_consolidated = change.is_copy and CONSOLIDATED.fullmatch(base.removesuffix(".index.json"))
        by_model[whole_name(name)].add(name)
        by_model[f"{directory}/" if is_consolidated else None].add(name)
    for index, shards in folder.indexes.items():
        for shard in shards:
            named_by[shard].add(index)
    used = set(change.files).union(*change.indexes.values())
    for model in sorted(change.models):
        directory, safe = posixpath.dirname(model), (formats(model) or [model])[0]
        # Readers prefer safetensors to a pickle, and vLLM prefers Mistral's layout to both.
        foreign = set() if safe in change.models else set(by_model[safe])
        if safe == posixpath.join(directory, SINGLE_NAME) and (model == safe or safe not in change.models):
            foreign |= by_model[f"{directory}/"] if by_model[f"{directory}/"].isdisjoint(used) else set()
        old = (by_model[model] | foreign) - used
        entries = sorted(name for name in old if not SHARD.fullmatch(name))
        config = posixpath.join(directory, CONFIG_NAME)
        bound = posixpath.join(directory, folder.bound_configs.get(config, {}).get(WEIGHTS_FIELD, ""))
        unbound, kept = [config] if bound in entries and config not in change.files else [], list[str]()
        # An index and its shards stay or go together.
        if not all(map(change.may_remove, {*entries, *unbound}.union(*(folder.indexes.get(name, ()) for name in entries)))):
            entries, unbound, kept = [], [], entries
        replaced = {*entries, *by_model[model].intersection(change.files)}.intersection(folder.indexes)
        named = {shard for index in replaced for shard in folder.indexes[index] if shard in folder.names} - used
        unneeded = {name for name in named.union(filter(is_saved_shard, old)) if named_by[name] <= replaced}
        shards = sorted(filter(change.may_remove, unneeded.difference(entries, kept)))
        proven = replaced | named.intersection(shards) if change.is_copy else {*entries, *shards}
        precious = [name for name in (*entries, *shards) if name in foreign or named_by[name] & foreign or name not in proven]
        yield Obsolete(model, entries, shards, precious, unbound)
