"""Names the shards and indexes of a save. They have the usual names, unless an earlier save may be in the way.

Shards then have the save's ID in their names, so the previous model stays whole until the index is replaced, and no order of uploads gives
an index the shards of another save. In a linked bucket, config.json also names an index that only saves with that configuration write.
"""

import hashlib
import json
import posixpath
import uuid
from collections.abc import Mapping
from typing import Any, NamedTuple

from .._model_files import CONFIG_NAME, WEIGHTS_FIELD, bound_index, encode_index, encode_json, parse_config, shards_of
from .._weight_names import BOUND_INDEX, INDEX, INDEX_NAME, SAVE_ID_KEY, SHARD, SINGLE_NAME, VARIANT, whole_name
from .facts import Change, Folder, Remote, State

# What is concatenated to an object: bytes, and after the header of a safetensors file also tensors.
Parts = list[Any]


def new_save_id() -> str:
    return uuid.uuid4().hex[-16:]


def with_id(shard: str, save_id: str) -> str:
    return SHARD.sub(rf"\g<stem>-{save_id}\g<numbers>\g<format>", shard)


def rename_in_index(index: str, text: bytes, renamed: Mapping[str, str], save_id: str) -> bytes:
    """`renamed` has names below the target, and the index has names below its own folder."""
    document = json.loads(text)
    folder = posixpath.join(posixpath.dirname(index), "")

    def new_name(file: str) -> str:
        return renamed.get(folder + file, file).removeprefix(folder)

    document["weight_map"] = {tensor: new_name(file) for tensor, file in document["weight_map"].items()}
    metadata = document.get("metadata") or {}
    document["metadata"] = {**metadata, SAVE_ID_KEY: save_id}
    return encode_json(document)


class _Draft(NamedTuple):
    """The files of a save and their known states. Each stage of `lay_out` edits them in place."""

    files: dict[str, Parts]
    states: dict[str, State]
    save_id: str


def lay_out(
    saved: Mapping[str, Parts], compared: Mapping[str, State], folder: Folder, remote: Remote, save_id: str
) -> tuple[dict[str, Parts], Change]:
    """`compared` has the states of the files other than shards and indexes."""
    draft = _Draft(dict(saved), dict(compared), save_id)
    for index in filter(INDEX.fullmatch, saved):
        _name_shards(draft, index, folder, remote)
    if SINGLE_NAME in draft.files or INDEX_NAME in draft.files:
        _lay_out_main_model(draft, folder, remote)
    return draft.files, _change_of(draft, folder)


def _name_shards(draft: _Draft, index: str, folder: Folder, remote: Remote) -> None:
    """Shards that no index lists are found by name, and keep it."""
    text = draft.files[index][0]
    shards = [name for name in shards_of(index, text) if SHARD.fullmatch(name) and name in draft.files]
    if not shards:
        return
    renamed = {}
    if _may_be_taken([index, *shards], folder, remote):
        renamed = {name: with_id(name, draft.save_id) for name in shards}
    _rename_in_order(draft.files, renamed)
    draft.files[index] = [rename_in_index(index, text, renamed, draft.save_id)]
    # It now has the save's ID, so its comparison is void.
    draft.states.pop(index, None)


def _may_be_taken(names: list[str], folder: Folder, remote: Remote) -> bool:
    if remote.may_hold_save or not folder.is_listed:
        return True
    present_models = set(map(whole_name, folder.names))
    return any(whole_name(name) in present_models for name in names)


def _rename_in_order(files: dict[str, Parts], renamed: Mapping[str, str]) -> None:
    """Files are written in the order of the dictionary."""
    result = {renamed.get(name, name): parts for name, parts in files.items()}
    files.clear()
    files.update(result)


def _lay_out_main_model(draft: _Draft, folder: Folder, remote: Remote) -> None:
    """Adds the indexes that lead readers to the new weights, whatever else the folder or its remote holds."""
    config = _unbind_config(draft, folder)
    has_model = any(whole_name(name) == SINGLE_NAME for name in folder.names)
    remote_may_mix = remote.uploads and (has_model or remote.may_hold_save)
    is_new_config = draft.states.get(CONFIG_NAME) != "same"
    earlier_indexes = list(filter(BOUND_INDEX.fullmatch, folder.names))
    needs_binding = bool(earlier_indexes) or is_new_config or not remote.sends_deletes

    if remote_may_mix and needs_binding and _can_bind(config, folder):
        revision = _last_revision(earlier_indexes)
        if has_model and is_new_config:
            revision += 1
        _bind_config(draft, config, revision)
    elif CONFIG_NAME not in draft.files:
        # The stored configuration stays, and must lead to the new weights.
        for index in earlier_indexes:
            _add_index(draft, index)
    if remote_may_mix:
        # A remote without an index would leave vLLM a single file together with the shards of another save.
        _add_index(draft, INDEX_NAME)


def _unbind_config(draft: _Draft, folder: Folder) -> dict[str, Any]:
    """Returns the new configuration without the index of an earlier save, and compares it with the stored one in that form."""
    if CONFIG_NAME not in draft.files:
        return {}
    saved = parse_config(draft.files[CONFIG_NAME][0])
    # Releases of transformers that do not know the field save it again.
    config = _without_bound_index(saved)
    if config != saved:
        draft.files[CONFIG_NAME] = [encode_json(config)]
    stored = folder.bound_configs.get(CONFIG_NAME)
    if config and stored and _without_bound_index(stored) == config:
        draft.states[CONFIG_NAME] = "same"
    return config


def _without_bound_index(config: dict[str, Any]) -> dict[str, Any]:
    if not bound_index(config):
        return config
    return {name: value for name, value in config.items() if name != WEIGHTS_FIELD}


def _can_bind(config: dict[str, Any], folder: Folder) -> bool:
    # Other libraries may refuse the field.
    is_of_transformers = "transformers_version" in config
    # transformers would ignore the argument `variant`.
    has_variants = any(map(VARIANT.fullmatch, folder.names))
    return is_of_transformers and WEIGHTS_FIELD not in config and not has_variants


def _last_revision(bound_indexes: list[str]) -> int:
    matches = filter(None, map(BOUND_INDEX.fullmatch, bound_indexes))
    return max((int(match[1]) for match in matches), default=1)


def _bind_config(draft: _Draft, config: dict[str, Any], revision: int) -> None:
    """Makes config.json name an index that only saves with this configuration write."""
    digest = hashlib.sha256(encode_json(config)).hexdigest()[:16]
    index = f"model-r{revision}-{digest}.safetensors.index.json"
    draft.files[CONFIG_NAME] = [encode_json({**config, WEIGHTS_FIELD: index})]
    if revision > 1 and INDEX_NAME not in draft.files:
        # The remote may still have an earlier configuration, which leads to model.safetensors.
        _turn_into_shard(draft)
    _add_index(draft, index)


def _turn_into_shard(draft: _Draft) -> None:
    shard = f"model-{draft.save_id}-00001-of-00001.safetensors"
    draft.files[shard] = draft.files.pop(SINGLE_NAME)
    draft.files[INDEX_NAME] = [_index_of_file(draft, shard)]


def _add_index(draft: _Draft, name: str) -> None:
    """A copy of the model's index, or one that names its single file."""
    draft.files[name] = draft.files.get(INDEX_NAME) or [_index_of_file(draft, SINGLE_NAME)]


def _index_of_file(draft: _Draft, name: str) -> bytes:
    start = draft.files[name][0]
    header_bytes = int.from_bytes(start[:8], "little")
    tensors = json.loads(start[8 : 8 + header_bytes])
    tensors.pop("__metadata__", None)
    data_bytes = max((tensor["data_offsets"][1] for tensor in tensors.values()), default=0)
    return encode_index(dict.fromkeys(tensors, name), data_bytes, draft.save_id)


def _change_of(draft: _Draft, folder: Folder) -> Change:
    def state_of(name: str) -> State:
        if name in draft.states:
            return draft.states[name]
        return "changed" if name in folder.names else "added"

    states = {name: state_of(name) for name in draft.files}
    models = set(filter(None, map(whole_name, draft.files)))
    indexes = {name: shards_of(name, draft.files[name][0]) for name in filter(INDEX.fullmatch, draft.files)}
    return Change(states, together=states.keys(), models=models, indexes=indexes)
