"""Decides whether a folder holds one model: which files of a source are no part of it, and which a reader may confuse with new weights."""

import posixpath
import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping

from .._weight_names import BOUND_INDEX, CONSOLIDATED, INDEX, SHARD, SINGLE_NAME, formats, has_save_id, is_saved_shard, whole_name
from .facts import Change, Folder

_MISTRAL_NAME = "consolidated.safetensors"
# Each reader takes another of these for the model of a folder, or applies one to the other.
_LAYOUTS = (SINGLE_NAME, "adapter_model.safetensors", _MISTRAL_NAME)
# Programs filter warnings by their text, so these two phrases stay.
_OTHERS = (
    "the folder has older weights in {}: readers may load these in place of the new weights, or with them. "
    "Remove them, or write the whole model to an empty folder"
)
_SEVERAL = "these are several sets of weights, and readers differ in which they load: {}. Remove all but one set"


def find_stale(names: Collection[str], indexes: Mapping[str, Collection[str]], bound: Collection[str]) -> set[str]:
    """What earlier saves have left beside complete weights. `bound` are the indexes that a configuration names."""
    broken = {index for index, shards in indexes.items() if not all(shard in names for shard in shards)}
    unbound = {index for index in indexes if BOUND_INDEX.fullmatch(posixpath.basename(index)) and index not in bound}
    current = defaultdict[str | None, set[str]](set)
    for index in indexes.keys() - broken - unbound:
        current[whole_name(index)].update(indexes[index])
    stale = {name for name in names if has_save_id(name) and current[whole_name(name)]}.difference(*current.values())
    for index in broken | unbound:
        whole = whole_name(index) or index
        is_replaced = any(each in names or current[each] for each in (whole, *(formats(whole) or ())[1:]))
        if is_replaced if index in broken else current[whole] and current[whole] != set(indexes[index]):
            stale.add(index)
    return stale


def _family(name: str) -> str:
    """One name for all forms and formats of the same weights."""
    directory, base = posixpath.split(whole := whole_name(name) or name)
    return posixpath.join(directory, _MISTRAL_NAME) if CONSOLIDATED.fullmatch(base) else (formats(whole) or [whole])[0]


def _layouts(family: str) -> list[str]:
    directory, base = posixpath.split(family)
    return [posixpath.join(directory, each) for each in _LAYOUTS if base in _LAYOUTS]


def _set_of(name: str) -> str:
    """The same for all shards of a save."""
    return re.sub(r"-\d+(-of-\d+\.\w+)$", r"\1", name)


def models_to_observe(names: Collection[str]) -> set[str]:
    """Those that `find_rivals` must see at the target of these files."""
    families = {_family(name) for name in filter(whole_name, names) if SHARD.fullmatch(name) or INDEX.fullmatch(name) or formats(name)}
    return families.union(*(_layouts(_family(name)) for name in filter(whole_name, names)))


def find_rivals(folder: Folder, change: Change, removed: Collection[str] = ()) -> Iterator[tuple[str, list[str], str]]:
    """Checks the folders as they will be. Yields a folder, the files that make it ambiguous, and the warning for them."""
    indexes, families = {**folder.indexes, **change.indexes}, defaultdict[str, set[str]](set)
    names = set(folder.names).difference(removed).union(change.files)
    for name in filter(whole_name, {*folder.names, *change.files}):
        families[_family(name)] |= names & {name, *folder.indexes.get(name, ()), *change.indexes.get(name, ())}
    new = {family: {name for name in files if name in change.files and not INDEX.fullmatch(name)} for family, files in families.items()}
    for family, files in sorted(families.items()):
        written = {name for name in files if name in change.files}
        if not written or not (formats(family) or _layouts(family) or family in change.models or any(name in indexes for name in files)):
            continue
        # The other shards of a set may have come with an earlier copy, unless this one replaces some.
        sets, named = set(map(_set_of, new[family])), set[str]().union(*(indexes.get(name, ()) for name in written))
        is_partial = any(change.files[name] == "changed" and (is_saved_shard(name) or name in named) for name in new[family])
        ours = written if is_partial else written | named | {name for name in files if _set_of(name) in sets}
        others = {name for name in files - ours if ours.isdisjoint(indexes.get(name, ()))}
        for layout in _layouts(family) if new[family] else ():
            others |= set() if new.get(layout) else {name for name in families.get(layout, ()) if name not in change.files}
        yield posixpath.dirname(family), sorted(others), _OTHERS
        for whole in sorted({whole_name(name) or name for name in new[family]}):
            alike = {name for name in new[family] if whole_name(name) == whole}
            if len(set(map(_set_of, alike))) > 1 and not any(alike.issubset(indexes.get(name, ())) for name in files):
                yield posixpath.dirname(family), sorted(alike), _SEVERAL
