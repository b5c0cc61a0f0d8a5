"""Names the shards and indexes of a save. They have the usual names, unless an earlier save may be in the way.

Shards then have the save's ID in their names, so the previous model stays whole until the index is replaced, and no order of uploads gives
an index the shards of another save. In a linked bucket, config.json also names an index that only saves with that configuration write.
"""

import hashlib
import json
import posixpath
import uuid
from collections.abc import Mapping
from typing import Any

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
    document, start = json.loads(text), posixpath.join(posixpath.dirname(index), "")
    document["weight_map"] = {name: renamed.get(start + file, file).removeprefix(start) for name, file in document["weight_map"].items()}
    document["metadata"] = {**(document.get("metadata") or {}), SAVE_ID_KEY: save_id}
    return encode_json(document)


def _index_of_file(name: str, start: bytes, save_id: str) -> bytes:
    header = json.loads(start[8 : 8 + int.from_bytes(start[:8], "little")])
    header.pop("__metadata__", None)
    return encode_index(dict.fromkeys(header, name), max((each["data_offsets"][1] for each in header.values()), default=0), save_id)


def _unbound(config: dict[str, Any]) -> dict[str, Any]:
    """Releases of transformers that do not know the field save it again."""
    return {name: value for name, value in config.items() if name != WEIGHTS_FIELD or not bound_index(config)}


def _add_indexes(files: dict[str, Parts], states: dict[str, State], folder: Folder, remote: Remote, save_id: str) -> None:
    """For the main model of a folder."""
    saved = parse_config(files[CONFIG_NAME][0]) if CONFIG_NAME in files else {}
    config, stored = _unbound(saved), folder.bound_configs.get(CONFIG_NAME)
    if config != saved:
        files[CONFIG_NAME] = [encode_json(config)]
    if config and stored and _unbound(stored) == config:
        states[CONFIG_NAME] = "same"
    has_model = any(whole_name(name) == SINGLE_NAME for name in folder.names)
    is_protected, is_new_config = remote.uploads and (has_model or remote.may_hold_save), states.get(CONFIG_NAME) != "same"
    earlier = [index for name in folder.names if (index := BOUND_INDEX.fullmatch(name))]
    # A stored configuration must lead to the new weights.
    indexes = [] if CONFIG_NAME in files else [index[0] for index in earlier]
    # transformers would ignore the argument `variant`, and other libraries may refuse the field.
    can_bind = "transformers_version" in config and WEIGHTS_FIELD not in config and not any(map(VARIANT.fullmatch, folder.names))
    if is_protected and can_bind and (earlier or is_new_config or not remote.sends_deletes):
        revision = max((int(index[1]) for index in earlier), default=1) + (has_model and is_new_config)
        indexes = [f"model-r{revision}-{hashlib.sha256(encode_json(config)).hexdigest()[:16]}.safetensors.index.json"]
        files[CONFIG_NAME] = [encode_json({**config, WEIGHTS_FIELD: indexes[0]})]
        if revision > 1 and INDEX_NAME not in files:
            # The remote may still have an earlier configuration, which leads to model.safetensors.
            files[shard := f"model-{save_id}-00001-of-00001.safetensors"] = files.pop(SINGLE_NAME)
            files[INDEX_NAME] = [_index_of_file(shard, files[shard][0], save_id)]
    # A remote without an index would leave vLLM a single file together with the shards of another save.
    for name in [*indexes, *([INDEX_NAME] if is_protected else [])]:
        files[name] = files.get(INDEX_NAME) or [_index_of_file(SINGLE_NAME, files[SINGLE_NAME][0], save_id)]


def lay_out(
    saved: Mapping[str, Parts], compared: Mapping[str, State], folder: Folder, remote: Remote, save_id: str
) -> tuple[dict[str, Parts], Change]:
    """`compared` has the states of the files other than shards and indexes."""
    files, states, present = dict(saved), dict(compared), set(map(whole_name, folder.names))
    for index in filter(INDEX.fullmatch, saved):
        # Shards that no index lists are found by name, and keep it.
        if shards := [name for name in shards_of(index, saved[index][0]) if SHARD.fullmatch(name) and name in files]:
            is_taken = remote.may_hold_save or not folder.is_listed or not present.isdisjoint(map(whole_name, (index, *shards)))
            renamed = {name: with_id(name, save_id) for name in shards if is_taken}
            files = {renamed.get(name, name): parts for name, parts in files.items()}
            states.pop(index, None)
            files[index] = [rename_in_index(index, saved[index][0], renamed, save_id)]
    if SINGLE_NAME in files or INDEX_NAME in files:
        _add_indexes(files, states, folder, remote, save_id)
    states = {name: states.get(name, "changed" if name in folder.names else "added") for name in files}
    indexes = {name: shards_of(name, files[name][0]) for name in filter(INDEX.fullmatch, files)}
    return files, Change(states, states.keys(), set(filter(None, map(whole_name, files))), indexes)
