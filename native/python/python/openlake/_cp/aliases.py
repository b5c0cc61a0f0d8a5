"""Files of one copy that would overwrite each other: through a link in the target folder, or because two prefixes overlap."""

import os
import posixpath
from collections.abc import Callable

from .._errors import failed
from .._publish.target import Target
from .selection import folder_of
from .source import File


def find_aliases(target: Target, found: list[File], is_wanted: Callable[[str], bool]) -> dict[File, Exception]:
    """The selected files that a link such as `latest` leads to the place of other files, with their error if they differ from these."""
    if target.is_bucket:
        return {}
    root = os.path.realpath(target.root)
    real = {folder: os.path.realpath(os.path.join(root, folder)) for folder in set(map(folder_of, found)) if "\0" not in folder}
    # `path_below` refuses the others.
    inside = {folder: path[len(root) :].lstrip("/") for folder, path in real.items() if os.path.commonpath([root, path]) == root}
    inside = {folder: place for folder, place in inside.items() if not folder or {"", ".", ".."}.isdisjoint(folder.split("/"))}
    owners: dict[str, str] = {}
    for folder in sorted(inside, key=lambda folder: (inside[folder] != folder, folder)):
        owners.setdefault(inside[folder], folder)
    aliases: dict[File, Exception] = {}
    for file in found:
        folder, name = posixpath.split(str(file.name))
        if (place := inside.get(folder, folder)) != folder and is_wanted(str(file.name)):
            if owners[place] != folder or not is_wanted(posixpath.join(place, name)):
                problem = f"a symbolic link leads {os.path.join(target.root, folder)} to {real[folder]}, which holds other files"
                aliases[file] = failed(f"{problem}. Remove the link, or exclude this folder", "UnsafeKey")
    return aliases


def rounds(target: Target, files: list[File], source: str) -> list[list[File]]:
    """If one prefix is below the other, a file is copied before the one that replaces it."""
    if not target.is_bucket:
        return [files]
    ours, theirs = source.removesuffix("/") + "/", target.place("")
    if ours == theirs or {file.source for file in files}.isdisjoint(target.place(str(file.name)) for file in files):
        return [files]
    outer, inner = sorted((ours, theirs), key=len)
    step, levels = inner[len(outer) :], dict[int, list[File]]()
    for file in files:
        level = 0
        while str(file.name).startswith(step * (level + 1)):
            level += 1
        levels.setdefault(level, []).append(file)
    return [levels[level] for level in sorted(levels, reverse=inner == theirs)]
