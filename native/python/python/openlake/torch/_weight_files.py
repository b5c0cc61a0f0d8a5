"""The names of shards and their indexes. A name has its save's ID, so no order of uploads gives an index the shards of another save."""

import json
import posixpath
import uuid
from collections.abc import Iterator, Mapping

import torch

from .._model_files import files_in_index
from .._weight_names import INDEX, SHARD
from ._shards import SAVE_ID_KEY
from ._transfer import size_of

# What is concatenated to an object.
Parts = list[bytes | torch.Tensor]


def new_save_id() -> str:
    return uuid.uuid4().hex[-16:]


def shard_name(save_id: str, number: int, count: int) -> str:
    return f"model-{save_id}-{number:05}-of-{count:05}.safetensors"


def possible_names(name: str) -> Iterator[str]:
    """The name of a shard, and then the same with ever new IDs."""
    while True:
        yield name
        name = SHARD.sub(rf"\g<stem>-{new_save_id()}\g<numbers>\g<format>", name)


def total_bytes(files: Mapping[str, Parts]) -> int:
    return sum(size_of(part) for parts in files.values() for part in parts)


def content(parts: Parts) -> bytes:
    """Without the elements of tensors."""
    return b"".join(part for part in parts if isinstance(part, bytes))


def encode_json(document: object) -> bytes:
    """As transformers writes it."""
    return (json.dumps(document, indent=2, sort_keys=True) + "\n").encode()


def encode_index(weight_map: Mapping[str, str], size: int, save_id: str) -> bytes:
    return json.dumps({"metadata": {"total_size": size, SAVE_ID_KEY: save_id}, "weight_map": weight_map}, indent=2).encode()


def index_of_file(name: str, parts: Parts, save_id: str) -> bytes:
    """For the result of `serialize`."""
    tensors = [each for each in json.loads(content(parts)[8:]) if each != "__metadata__"]
    return encode_index(dict.fromkeys(tensors, name), sum(map(size_of, parts[1:])), save_id)


def rename_in_index(index: bytes, renamed: Mapping[str, str]) -> bytes:
    document = json.loads(index)
    document["weight_map"] = {name: renamed.get(file, file) for name, file in document["weight_map"].items()}
    return encode_json(document)


def with_save_id(files: Mapping[str, Parts], save_id: str) -> dict[str, Parts]:
    """Renames the shards in a folder that a framework has saved. Those that no index lists are found by name, and keep it."""
    result = dict(files)
    for index in filter(INDEX.fullmatch, files):
        folder, text = posixpath.dirname(index), content(files[index])
        shards = [shard for file in files_in_index(text) if (shard := SHARD.fullmatch(file)) and posixpath.join(folder, file) in result]
        renamed = {shard[0]: f"{shard['stem']}-{save_id}{shard['numbers']}{shard['format']}" for shard in shards}
        for old, new in renamed.items():
            result[posixpath.join(folder, new)] = result.pop(posixpath.join(folder, old))
        if renamed:
            document = json.loads(rename_in_index(text, renamed))
            document["metadata"] = {**(document.get("metadata") or {}), SAVE_ID_KEY: save_id}
            result[index] = [encode_json(document)]
    return result
