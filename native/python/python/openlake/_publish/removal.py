"""Decides which old files are deleted: the shards that a new index has replaced, or on request a whole model."""

from .._model_files import ADAPTER_CONFIG_NAME, CONFIG_NAME
from .._weight_names import BOUND_INDEX, INDEX, SHARD, has_save_id, index_name, is_saved_shard, usual_name, whole_name
from .conflicts import Conflict
from .facts import Change, Folder
from .order import is_marker
from .roles import ADAPTER_FAMILY, MAIN_FAMILY, base_of, beside, family_of, is_anchor, is_entry, optional_settings


def replaced_shards(folder: Folder, change: Change) -> list[str]:
    """With those of interrupted saves. A save that is still running loses its shards too, and notices that at its commit."""
    written = {index for index in change.indexes if change.writes(index)}
    broken = {index for index in folder.indexes if _is_broken_beside_new_file(index, folder, change)}
    wholes = set(map(whole_name, written | broken))
    obsolete = broken | {index for index in folder.indexes if whole_name(index) in wholes and _is_unbound(index, folder, change)}
    staying = [shards for index, shards in folder.indexes.items() if index not in change.files and index not in obsolete]
    in_use = set(change.files).union(*change.indexes.values(), *staying)

    replaced = {shard for index in written | obsolete for shard in folder.indexes.get(index, ()) if shard in folder.names}
    for name in filter(SHARD.fullmatch, folder.names):
        if whole_name(name) in wholes and (has_save_id(name) or is_saved_shard(name) and not change.is_copy):
            replaced.add(name)
    # An interrupted copy has left these, if it had already switched to their renamed successors.
    renamed = {usual_name(shard) for shards in change.indexes.values() for shard in shards if has_save_id(shard)}
    replaced.update(name for name in renamed if name in folder.names)
    return sorted(filter(change.may_remove, (replaced | obsolete) - in_use))


def _is_broken_beside_new_file(index: str, folder: Folder, change: Change) -> bool:
    """vLLM would go on failing on this index. It sorts after its shards, so it hides them until they are deleted."""
    whole, shards = whole_name(index) or index, folder.indexes[index]
    is_replaced = change.writes(whole) and index == index_name(whole) and index not in change.files
    if change.is_copy and any(whole_name(name) == whole for name in filter(SHARD.fullmatch, folder.names)):
        # A copy leaves the shards of others, so the index must go on hiding them.
        return False
    return is_replaced and not (shards and all(shard in folder.names for shard in shards))


def _is_unbound(index: str, folder: Folder, change: Change) -> bool:
    """Whether it is a copy of an index that no configuration will name."""
    config = beside(index, CONFIG_NAME)
    is_rewritten = change.files.get(config, "same") != "same"
    return bool(BOUND_INDEX.fullmatch(base_of(index))) and (is_rewritten or folder.bound_indexes.get(config) != index)


def whole_model(conflict: Conflict, folder: Folder, change: Change) -> list[str]:
    """In the order of deletion, so that the folder stops loading first.

    These are the old files of the parts that the change has, so a tokenizer costs no weights, and an adapter not its base. What is equal
    to its new version stays, unless readers take it for a sign that the folder is complete.
    """
    families = set(filter(None, map(family_of, conflict.new)))
    names = {*conflict.rivals, *conflict.new, *(name for anchor in conflict.new for name in optional_settings(anchor))}
    for main in [family for family in families if base_of(family) == MAIN_FAMILY]:
        families.add(beside(main, ADAPTER_FAMILY))
        names.add(beside(main, ADAPTER_CONFIG_NAME))
    weights = {name for name in conflict.old if family_of(name) in families}
    names.update(weights, *(folder.indexes.get(name, ()) for name in weights))

    def must_go(name: str) -> bool:
        leads_readers = is_anchor(name) or is_marker(name) or bool(INDEX.fullmatch(name))
        return leads_readers or change.files.get(name, "changed") == "changed"

    doomed = filter(must_go, names & conflict.old)
    return sorted(
        doomed, key=lambda name: (not is_marker(name), base_of(name) != CONFIG_NAME, not is_anchor(name), not is_entry(name), name)
    )
