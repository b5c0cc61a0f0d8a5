"""Decides which objects below a prefix belong to its model, and which of them a framework needs in a local folder."""

import itertools
import json
import posixpath
import re
from collections.abc import Collection
from dataclasses import dataclass

from ._client import Client, ObjectInfo
from ._errors import not_found
from ._model_files import files_in_index
from ._threads import in_parallel
from ._weight_names import INDEX, SHARD

_WEIGHTS = re.compile(r".*\.(bin|ckpt|distcp|gguf|h5|msgpack|onnx|onnx_data|ot|pt|pth|safetensors|superseded|tensors|tflite)", re.DOTALL)
_PICKLED = (".bin", ".pt", ".pth")
# The weights of a whole model, in any variant.
_MAIN = re.compile(r"(model|pytorch_model|diffusion_pytorch_model|openvino_model|consolidated)\..*", re.DOTALL)
_TRAINING_STATE = re.compile(r"(optimizer|scheduler|scaler|rng_state|training_args|pytorch_model_fsdp)\w*\.\w+")
# Those that transformers, sentence-transformers, vLLM and SGLang read by name.
_COMPONENT = re.compile(
    r"additional_chat_templates|custom_generate|speaker_embeddings|adapters|optional|\d+_\w+|\w*(tokenizer|processor|feature_extractor)\w*"
)
UNRELATED_FOLDER = re.compile(r"\..*|checkpoint.*|.*(step|epoch|iter)[-_=]?\d+.*|runs|logs|wandb|original|onnx|openvino|coreml", re.DOTALL)
_SETTINGS = (".json", ".py", ".txt", ".jinja", ".model", ".yaml", ".npy")
# Beyond these, subfolders with unknown names hold datasets or other models.
_MAX_SUBFOLDERS, _MAX_SUBFOLDER_FILES = 32, 256
_MAX_BYTES = 256 << 20
_MAX_HEAD_BYTES = 2 << 30


@dataclass(frozen=True)
class Listing:
    """By name below the prefix. `components` are the subfolders that are known to be part of the model."""

    files: dict[str, ObjectInfo]
    components: frozenset[str]

    def _is_component(self, name: str) -> bool:
        return "/" in name and name.partition("/")[0] in self.components

    def small_files(self) -> list[str]:
        """Configuration, tokenizer and code."""
        return [
            name
            for name, info in self.files.items()
            if not _WEIGHTS.fullmatch(name) and info.size <= _MAX_BYTES
            if "/" not in name or self._is_component(name) or name.endswith(_SETTINGS)
        ]

    def tokenizer_files(self) -> list[str]:
        """The small files, and the pickles that a tokenizer or a processor may read, such as a `vocab.bin`."""
        pickles = [name for name in self.side_weights(()) if name.endswith(_PICKLED) and not name.startswith("adapter")]
        near = [name for name in pickles if "/" not in name or "tokenizer" in name]
        return self.small_files() + [name for name in near if self.files[name].size <= _MAX_BYTES]

    def side_weights(self, indexed: Collection[str]) -> list[str]:
        """Projections, heads and adapters, which the code of a model opens itself. `indexed` are the files that an index names."""
        # Without these, a loader takes all weight files in the folder as the model.
        top = [name for name in self.files if "/" not in name and name.endswith((".safetensors", ".bin"))]
        has_main = bool(indexed) or any(_MAIN.fullmatch(name) or SHARD.fullmatch(name) for name in top)

        def is_side(name: str) -> bool:
            base, size = posixpath.basename(name), self.files[name].size
            if not name.endswith((".safetensors", *_PICKLED)) or name in indexed or _TRAINING_STATE.fullmatch(base):
                return False
            if self._is_component(name):
                # Frameworks prefer safetensors to the same weights in a pickle.
                return base != "pytorch_model.bin" or posixpath.join(posixpath.dirname(name), "model.safetensors") not in self.files
            if _MAIN.fullmatch(base) or SHARD.fullmatch(base):
                return False
            return size <= _MAX_BYTES if "/" in name else size <= _MAX_HEAD_BYTES and (has_main or name.endswith(_PICKLED))

        return list(filter(is_side, self.files))

    def pickled_weights(self) -> list[str]:
        """Those directly below the prefix, and those of subfolders that are no whole model."""
        return [
            name
            for name in self.files
            if name.endswith(_PICKLED) and not _TRAINING_STATE.fullmatch(base := posixpath.basename(name))
            if "/" not in name or not (_MAIN.fullmatch(base) or SHARD.fullmatch(base))
        ]


def _module_folders(text: bytes) -> set[str]:
    """Those of sentence-transformers, from `modules.json`. The framework reports an invalid file."""
    try:
        modules = json.loads(text)
        return {str(each.get("path", "")).partition("/")[0] for each in (modules["modules"] if isinstance(modules, dict) else modules)}
    except (ValueError, KeyError, TypeError, AttributeError):
        return set()


def list_model(client: Client, prefix: str, with_unknown_folders: bool = True) -> Listing:
    """Skips the checkpoints, exports and datasets that may lie below the same prefix."""
    objects, folders = client.list_folder(prefix)
    names, top = [folder[len(prefix) : -1] for folder in folders], {info.url[len(prefix) :] for info in objects}
    components = set(filter(_COMPONENT.fullmatch, names))
    if names and "modules.json" in top:
        components |= _module_folders(client.get(prefix + "modules.json")).intersection(filter(None, names))
    indexes = [client.get(prefix + name) for name in top if INDEX.fullmatch(name)] if names and with_unknown_folders else []
    whole = components | {file.partition("/")[0] for index in indexes for file in files_in_index(index)}.intersection(names)
    unknown = [name for name in names if name and name not in whole and not UNRELATED_FOLDER.fullmatch(name)]

    def list_subfolder(name: str) -> list[ObjectInfo]:
        if name in whole:
            return list(client.list(f"{prefix}{name}/"))
        try:
            found = list(itertools.islice(client.list(f"{prefix}{name}/"), _MAX_SUBFOLDER_FILES + 1))
        except PermissionError:
            return []
        is_plain = all({"", ".", ".."}.isdisjoint(info.url[len(prefix) :].removesuffix("/").split("/")) for info in found)
        has_model_files = any(info.url.endswith((".safetensors", ".py", *_PICKLED)) for info in found)
        return found if is_plain and has_model_files and len(found) <= _MAX_SUBFOLDER_FILES else []

    listed = [*whole, *(unknown if objects and with_unknown_folders and len(unknown) <= _MAX_SUBFOLDERS else ())]
    objects += itertools.chain.from_iterable(in_parallel(list_subfolder, listed))
    if not objects:
        raise not_found(f"{prefix} has no objects", "NoSuchKey")
    return Listing({info.url[len(prefix) :]: info for info in objects if not info.url.endswith("/")}, frozenset(components))
