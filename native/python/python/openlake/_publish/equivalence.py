"""Decides whether two versions of a JSON file describe the same model, so that either can be loaded with the same weights."""

import posixpath
from typing import Any

from .._model_files import WEIGHTS_FIELD, bound_index, parse_config

# These record which process has saved the file, and how it last used the model.
_INCIDENTAL = {
    "config.json": ("transformers_version", "_name_or_path", "use_cache"),
    "generation_config.json": ("transformers_version", "_from_model_config", "use_cache"),
    "adapter_config.json": ("peft_version", "inference_mode"),
    "tokenizer_config.json": ("name_or_path", "is_local", "local_files_only"),
    "tokenizer.json": ("padding", "truncation"),
}
# PEFT keeps these as sets, whose order differs between processes.
_SETS = ("target_modules", "exclude_modules", "target_parameters", "modules_to_save")


def are_equivalent(name: str, first: bytes | None, second: bytes | None) -> bool:
    base = posixpath.basename(name)
    documents = parse_config(first), parse_config(second)
    return all(documents) and _essence(base, documents[0]) == _essence(base, documents[1])


def _essence(base: str, document: dict[str, Any]) -> dict[str, Any]:
    essence = {field: value for field, value in document.items() if field not in _INCIDENTAL.get(base, ())}
    if bound_index(essence):
        del essence[WEIGHTS_FIELD]
    if base == "adapter_config.json":
        essence.update({field: sorted(essence[field], key=str) for field in _SETS if isinstance(essence.get(field), list)})
    return essence
