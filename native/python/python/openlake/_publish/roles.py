"""What each file of a folder is to a reader, and which folders form one model.

An *entry* is the file through which a reader finds weights: a single file, or an index of shards. An *anchor* is the file through which it
finds the other settings of a model, an adapter or a tokenizer. A *family* is the same weights in all their forms, formats and variants.
"""

import posixpath
import re
from collections import defaultdict
from collections.abc import Collection, Iterable

from .._model_files import ADAPTER_CONFIG_NAME, CONFIG_NAME
from .._weight_names import CONSOLIDATED, INDEX, SHARD, TENSOR_SUFFIXES, formats, preferred_format, whole_name

# By anchor: the files that readers apply if they exist, and that only some versions of a model have.
OPTIONAL_SETTINGS = {
    CONFIG_NAME: ("generation_config.json",),
    ADAPTER_CONFIG_NAME: (),
    "tokenizer_config.json": ("added_tokens.json", "chat_template.jinja", "special_tokens_map.json", "tokenizer.json"),
    "model_index.json": (),
    "modules.json": (),
}
MAIN_FAMILY = "model"
ADAPTER_FAMILY = "adapter_model"
# The subfolders beside these are the components of one model.
_PIPELINES = ("model_index.json", "modules.json")
# The parts of a model or checkpoint of PyTorch, Meta, DeepSpeed, ONNX and GGUF. A reader needs all of them.
_PART = re.compile(r".*\.distcp|consolidated\.\d+\.pth|.*rank_\d+.*_states\.pt|.*\.onnx[._]data|.*-\d{5}-of-\d{5}\.gguf")


def base_of(name: str) -> str:
    return posixpath.basename(name)


def beside(name: str, base: str) -> str:
    return posixpath.join(posixpath.dirname(name), base)


def is_anchor(name: str) -> bool:
    return base_of(name) in OPTIONAL_SETTINGS


def is_pipeline(name: str) -> bool:
    return base_of(name) in _PIPELINES


def optional_settings(anchor: str) -> list[str]:
    return [beside(anchor, base) for base in OPTIONAL_SETTINGS.get(base_of(anchor), ())]


def is_consolidated(name: str) -> bool:
    return bool(CONSOLIDATED.fullmatch(base_of(whole_name(name) or "")))


def is_part(name: str) -> bool:
    return bool(_PART.fullmatch(base_of(name)))


def is_other_tensors(name: str) -> bool:
    """A file that no library finds by its name, such as a head, an optimizer's state or a sample."""
    return name.endswith(TENSOR_SUFFIXES) and family_of(name) is None and not is_part(name)


def is_entry(name: str) -> bool:
    return family_of(name) is not None and not SHARD.fullmatch(name)


def family_of(name: str) -> str | None:
    """None for a file that is neither an index, a shard, nor weights with a name that a library looks for."""
    whole = whole_name(name)
    if whole is None:
        return None
    if is_consolidated(name):
        return beside(name, MAIN_FAMILY)
    if formats(whole) or INDEX.fullmatch(name) or SHARD.fullmatch(name):
        return beside(name, base_of(preferred_format(whole)).partition(".")[0])
    return None


def group_by_model(names: Iterable[str], all_names: Collection[str]) -> dict[str, set[str]]:
    """By the prefix of its folder. A model is a folder, or a pipeline with all its subfolders. `all_names` shows which are pipelines."""
    pipelines = {prefix_of(name) for name in all_names if is_pipeline(name)}
    groups = defaultdict[str, set[str]](set)
    for name in names:
        parents = (name[: match.end()] for match in re.finditer("^|/", name))
        outermost_pipeline = next((parent for parent in parents if parent in pipelines), None)
        groups[prefix_of(name) if outermost_pipeline is None else outermost_pipeline].add(name)
    return groups


def prefix_of(name: str) -> str:
    return name.removesuffix(base_of(name))
