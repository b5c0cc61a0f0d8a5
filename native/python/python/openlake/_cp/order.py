"""Which files of a copy load together, and the order that keeps a folder from looking complete before it is."""

import posixpath
import re
from collections.abc import Collection

from .._errors import failed
from .source import File

# The default `uploadLast` of a link. Such a file tells readers that its folder is complete, and a link can only keep the order of writes.
_LAST_SUFFIXES = (".metadata", "_SUCCESS", ".index.json", "/config.json")
_WEIGHTS_SUFFIXES = (".bin", ".distcp", ".pt", ".pth", ".safetensors")
# Files that load together. Logs, datasets and Lightning's self-contained *.ckpt are not among them, and stay valid during a copy.
_MODEL_FILE = re.compile(
    r".*(\.(distcp|jinja|metadata|model|pt|pth|safetensors)|config\.json|index(\.\w+)?\.json)|.*(model|optimizer|scheduler).*\.bin"
    r"|(added_tokens|special_tokens_map|tokenizer|trainer_state|vocab)\.json|(merges|vocab)\.txt"
)


def is_model_file(file: File) -> bool:
    return bool(_MODEL_FILE.fullmatch(posixpath.basename(file.name or "")))


def folder_of(file: File) -> str:
    return posixpath.dirname(file.name or "")


def _is_last(file: File) -> bool:
    return f"/{file.name}".endswith(_LAST_SUFFIXES)


def _follows_weights(file: File, gates: Collection[str]) -> bool:
    """While its weights may still fail, a local model keeps its other files, and so stays whole."""
    is_gated = any(posixpath.dirname(gate) == folder_of(file) for gate in gates)
    return is_gated and is_model_file(file) and not str(file.name).endswith(_WEIGHTS_SUFFIXES)


def stages(files: list[File], gates: Collection[str]) -> list[list[File]]:
    """All other files, then those that complete a folder, the deepest first. `gates` are those without which a local model cannot load."""
    grouped: dict[tuple[int, int, int], list[File]] = {}
    for file in files:
        name = f"/{file.name}"
        if _is_last(file) or file.name in gates:
            rank = 2 if name.endswith("_SUCCESS") else 1 if file.name in gates or name.endswith("/config.json") else 0
            grouped.setdefault((2, -name.count("/"), rank), []).append(file)
        else:
            grouped.setdefault((int(_follows_weights(file, gates)), 0, 0), []).append(file)
    return [grouped[key] for key in sorted(grouped)]


def require_complete(file: File, missing: list[File], gates: Collection[str]) -> None:
    """Readers and restores take a folder with one of the last files for complete."""
    if missing and (_is_last(file) or _follows_weights(file, gates)):
        is_of_tree = str(file.name).endswith((".metadata", "_SUCCESS"))
        for other in missing:
            is_below = str(other.name).startswith(posixpath.join(folder_of(file), ""))
            if is_below if is_of_tree else is_model_file(other) and folder_of(other) == folder_of(file):
                raise failed(f"it would complete a folder that lacks {other.name}", "IncompleteFolder")
