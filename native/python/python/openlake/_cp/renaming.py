"""Gives the shards of a copy other names where they would overwrite those of the target's model, so that the index switches all at once."""

from collections import defaultdict
from collections.abc import Callable

from .._publish.facts import Change, Folder
from .._publish.layout import new_save_id, with_id
from .._weight_names import SHARD, has_save_id, usual_name


def rename_shards(folder: Folder, change: Change, is_stored_as: Callable[[str, str], bool]) -> dict[str, str]:
    """The new name of each shard that gets one. `is_stored_as` compares a shard of the source with a file of the target."""
    in_use = set[str]().union(*folder.indexes.values())
    with_ids = defaultdict[str, list[str]](list)
    for name in sorted(filter(has_save_id, folder.names), key=lambda name: name not in in_use):
        with_ids[usual_name(name)].append(name)

    renamed: dict[str, str] = {}
    save_id = new_save_id()
    for index, shards in sorted(change.indexes.items()):
        current = folder.indexes.get(index, ())
        has_model = bool(current) and all(name in folder.names for name in current)
        if not (has_model and all(name in change.files and SHARD.fullmatch(name) for name in shards)):
            continue
        for shard in shards:
            # An earlier copy of this source has chosen a name, whether it has finished or not.
            if shard not in renamed and change.files[shard] != "same":
                stored = next((name for name in with_ids[shard] if is_stored_as(shard, name)), None)
                if stored is not None:
                    renamed[shard] = stored
        overwriting = [name for name in shards if name not in renamed and name in current and change.files[name] == "changed"]
        is_one_write = len(overwriting) == 1 and not change.writes(index) and renamed.keys().isdisjoint(shards)
        if not is_one_write:
            renamed.update({name: with_id(name, save_id) for name in overwriting})
    return renamed
