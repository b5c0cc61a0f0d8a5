"""Decides whether two versions of a JSON file describe the same model, so that either can be loaded with the same weights."""

import posixpath
from typing import Any

from .._model_files import WEIGHTS_FIELD, bound_index, parse_config

# These record which process has saved the file, and how it last used the model.
_INCIDENTAL = {
    "config.json": ("transformers_version", "_name_or_path", "use_cache"),
    "generation_config.json": ("transformers_version", "_from_model_config", "use_cache"),
    "adapter_config.json": ("peft_version", "inference_mode"),
    "tokenizer_config.json": ("name_or_path", "is_local", "local_files_only", "max_length", "stride", "pad_to_multiple_of"),
    "tokenizer.json": ("padding", "truncation"),
}
# A tokenizer takes these from the padding and truncation in its tokenizer.json when it is loaded.
_OF_LAST_CALL = ("padding_side", "pad_token_type_id", "truncation_side", "truncation_strategy")
# The Trainer takes these from the tokenizer before its first step, so the previous weights have run with them too.
_ALIGNED = ("bos_token_id", "eos_token_id", "pad_token_id")
# PEFT keeps these as sets, whose order differs between processes.
_SETS = ("target_modules", "exclude_modules", "target_parameters", "modules_to_save")


def are_equivalent(name: str, stored: bytes | None, new: bytes | None, has_same_tokenizer: bool = False) -> bool:
    """`has_same_tokenizer`: the new file is saved together with the tokenizer that the folder has."""
    base = posixpath.basename(name)
    before, after = parse_config(stored), parse_config(new)
    if not (before and after):
        return False
    ignored = {*_INCIDENTAL.get(base, ()), *(_ALIGNED if has_same_tokenizer else ())}
    if base == "tokenizer_config.json":
        ignored.update(field for field in _OF_LAST_CALL if field not in before)
    if bound_index(before) and WEIGHTS_FIELD not in after:
        ignored.add(WEIGHTS_FIELD)
    return _essence(before, ignored) == _essence(after, ignored)


def _essence(document: dict[str, Any], ignored: set[str]) -> dict[str, Any]:
    """The configuration of a multimodal model has those of its parts within it."""
    essence = {field: value for field, value in document.items() if field not in ignored}
    for field, value in essence.items():
        if field in _SETS and isinstance(value, list):
            essence[field] = sorted(value, key=str)
        elif field.endswith("_config") and isinstance(value, dict):
            essence[field] = _essence(value, ignored)
    return essence
