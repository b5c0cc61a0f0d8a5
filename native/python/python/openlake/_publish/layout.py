"""Names the shards and indexes of a save, so that one write switches readers to it.

Shards have their usual names, unless an earlier save may be in the way. They then have a random ID in their names, so the previous model
stays whole until the index is replaced, and no order of uploads gives an index the shards of another save.
"""

import json
import posixpath
import uuid
from collections.abc import Mapping
from typing import Any

from .._model_files import CONFIG_NAME, WEIGHTS_FIELD, bound_index, encode_index, encode_json, parse_config, shards_of
from .._weight_names import INDEX, INDEX_NAME, SAVE_ID_KEY, SHARD, formats, index_name, preferred_format, whole_name
from .facts import Folder

# What is concatenated to an object: bytes, and after the header of a safetensors file also tensors.
Parts = list[Any]
Files = dict[str, Parts]


def new_save_id() -> str:
    return uuid.uuid4().hex[-16:]


def with_id(shard: str, save_id: str) -> str:
    return SHARD.sub(rf"\g<stem>-{save_id}\g<numbers>\g<format>", shard)


def rename_in_index(index: str, text: bytes, renamed: Mapping[str, str], save_id: str | None = None) -> bytes:
    """`renamed` has names below the target, and the index has names below its own folder."""
    document = json.loads(text)
    folder = posixpath.join(posixpath.dirname(index), "")

    def new_name(file: str) -> str:
        return renamed.get(folder + file, folder + file).removeprefix(folder)

    document["weight_map"] = {tensor: new_name(file) for tensor, file in document["weight_map"].items()}
    if save_id is not None:
        document["metadata"] = {**(document.get("metadata") or {}), SAVE_ID_KEY: save_id}
    return encode_json(document)


def in_stored_form(saved: Mapping[str, Parts], folder: Folder) -> Files:
    """Weights that fit one file take the form that the folder has, because no single write turns a file into shards, or shards into one."""
    files = dict(saved)
    sharded = {whole_name(name) for name in folder.names if SHARD.fullmatch(name)}
    pickled = {preferred_format(whole_name(name) or name) for name in folder.names if name.endswith(".bin")}
    for name in saved:
        whole = whole_name(name) or ""
        if not (whole.endswith(".safetensors") and formats(whole)):
            continue
        if name == whole and whole in sharded and whole not in folder.names:
            shard = whole.removesuffix(".safetensors") + "-00001-of-00001.safetensors"
            files[shard] = files.pop(whole)
            files[index_name(whole)] = [_index_of_file(shard, files[shard][0])]
        elif INDEX.fullmatch(name) and (whole in folder.names or whole in pickled and name not in folder.names):
            shards = shards_of(name, saved[name][0])
            if len(shards) == 1 and shards <= saved.keys():
                del files[name]
                files[whole] = files.pop(shards.pop())
    return files


def _index_of_file(name: str, start: bytes) -> bytes:
    header_bytes = int.from_bytes(start[:8], "little")
    tensors = json.loads(start[8 : 8 + header_bytes])
    tensors.pop("__metadata__", None)
    data_bytes = max((tensor["data_offsets"][1] for tensor in tensors.values()), default=0)
    return encode_index(dict.fromkeys(tensors, posixpath.basename(name)), data_bytes, "")


def lay_out(saved: Mapping[str, Parts], folder: Folder, may_hold_save: bool, save_id: str) -> Files:
    """`may_hold_save`: the folder or its remote can have files that `folder` does not show."""
    files = dict(saved)
    present = set(map(whole_name, folder.names))
    # Not `save_id`: a save that starts again must not reuse the names that the faster one is deleting.
    name_id = new_save_id()
    for index in filter(INDEX.fullmatch, saved):
        # Shards that no index lists are found by name, and keep it.
        shards = [name for name in shards_of(index, saved[index][0]) if SHARD.fullmatch(name) and name in saved]
        if shards:
            may_be_taken = may_hold_save or not present.isdisjoint(map(whole_name, [index, *shards]))
            renamed = {name: with_id(name, name_id) for name in shards} if may_be_taken else {}
            files = {renamed.get(name, name): parts for name, parts in files.items()}
            files[index] = [rename_in_index(index, saved[index][0], renamed, save_id)]
    _follow_bound_index(files, folder)
    return files


def _follow_bound_index(files: Files, folder: Folder) -> None:
    """In a linked bucket, releases up to 0.6.0 have made config.json name a copy of the index."""
    if CONFIG_NAME in files:
        config = parse_config(files[CONFIG_NAME][0])
        # Releases of transformers that do not know the field save it again.
        if bound_index(config):
            del config[WEIGHTS_FIELD]
            files[CONFIG_NAME] = [encode_json(config)]
    elif INDEX_NAME in files and CONFIG_NAME in folder.bound_indexes:
        files[folder.bound_indexes[CONFIG_NAME]] = files[INDEX_NAME]
