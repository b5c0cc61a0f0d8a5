"""Decides which files a copy takes: those that its filters select, unless they would pass for a model or checkpoint that they are not."""

import contextlib
import posixpath
from collections.abc import Callable
from typing import NamedTuple

from .._errors import failed
from .._publish.target import Target
from .._weight_names import is_model_file
from .defects import find_defects, lacks_weights
from .source import File, read, say


class Selection(NamedTuple):
    files: list[File]
    # The names of those that may supersede weights.
    weights: set[str]
    refused: list[tuple[File, Exception]]
    # These indexes supersede nothing, so they fail even if a second read would succeed: the older weights would hide them.
    unread: dict[str, OSError]
    # The files that each index names.
    indexes: dict[str, set[str]]


def folder_of(file: File) -> str:
    return (file.name or "").rpartition("/")[0]


def _first_absent(target: Target, names: list[str]) -> str | None:
    """An earlier copy with other filters may have brought them."""
    listed: dict[str, set[str]] = {}
    for name in sorted(names):
        if (folder := posixpath.dirname(name)) not in listed:
            listed[folder] = set()
            with contextlib.suppress(PermissionError):
                listed[folder] = target.names_with(posixpath.join(folder, ""))
        if name not in listed[folder]:
            return name
    return None


def select(target: Target, found: list[File], is_wanted: Callable[[str], bool]) -> Selection:
    files = [file for file in found if is_wanted(str(file.name))]
    excluded = {str(file.name) for file in found} - {str(file.name) for file in files}
    # An excluded file can show that a selected one belongs to an unfinished save.
    folders = {folder_of(file) for file in files if is_model_file(str(file.name))}
    models = {str(file.name): file for file in found if is_model_file(str(file.name)) and folder_of(file) in folders}
    defects = find_defects({name: file.size for name, file in models.items()}, lambda name: read(target.client, models[name]))
    unfinished = set(map(posixpath.dirname, defects.unfinished))
    hollow = [file for file in files if file.name in models and lacks_weights(file, lambda each: read(target.client, each))]
    for file in hollow:
        say(f"{file.source} is empty, cut off or a pointer of Git LFS, so the weights of its folder supersede nothing")
    selection, hollow_folders = Selection([], set(), [], defects.unread, defects.shards), set(map(folder_of, hollow))
    for file in files:
        if (name := str(file.name)) not in models and not name.endswith("_SUCCESS"):
            selection.files.append(file)
            continue
        folder = posixpath.join(folder_of(file), "")
        parts = [*defects.shards.get(name, set()) & excluded]
        if name.endswith((".metadata", "_SUCCESS")):
            parts = [part for part in excluded if part.startswith(folder) and (name.endswith("_SUCCESS") or part.endswith(".distcp"))]
        absent = _first_absent(target, parts)
        if name in models and folder_of(file) in unfinished:
            selection.refused.append((file, failed("a save is replacing the model in its folder, or was interrupted", "InvalidatedSource")))
        elif name in defects.leftovers:
            say(f"skipped {file.source}, which a later save has invalidated")
        elif absent and name.endswith(".metadata"):
            # A restore would choose this checkpoint, and fail.
            problem = f"it would complete a folder that lacks {absent}, which a filter excludes"
            selection.refused.append((file, failed(problem, "IncompleteFolder")))
        else:
            if absent:
                say(f"{name} tells readers that its folder is complete, but a filter excludes {absent}")
            selection.files.append(file)
            if not absent and name not in defects.incomplete and name not in defects.unread and folder_of(file) not in hollow_folders:
                selection.weights.add(name)
    return selection
