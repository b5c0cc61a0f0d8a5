"""What a copy must know about its target beyond the plan: what stays there, and which writes would replace a source or each other."""

import contextlib
import os
import posixpath
from collections.abc import Callable, Mapping

from .._client import Client
from .._errors import failed
from .._model_files import CONFIG_NAME
from .._object_info import is_url
from .._publish.facts import Change
from .._publish.one_model import find_rivals, models_to_observe
from .._publish.target import Target
from .._threads import in_parallel
from .selection import folder_of
from .source import File, say

# If a folder has the key, transformers also applies these files, which only some versions of a model have.
_OPTIONAL_SETTINGS = {
    CONFIG_NAME: ("adapter_config.json", "generation_config.json"),
    "tokenizer_config.json": ("added_tokens.json", "chat_template.jinja", "special_tokens_map.json", "tokenizer.json"),
}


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


def may_overwrite_sources(target: Target, sources: Mapping[str, str]) -> bool:
    """Whether an upload of these names may replace the only bytes of a source, as in a restore through a ReadOnly link to the backup."""
    source = next(iter(sources.values()), "")
    if not (target.is_bucket and is_url(source)) or source.split("/")[2] == target.root.split("/")[2]:
        return False
    ours, theirs = (target.link_of(target.client._engine(), each) for each in (target.root, source))
    if ours is not None and not ours.uploads or theirs is not None and theirs.mode == "Backup":
        return False
    if ours is None or theirs is None:
        return theirs is None or bool(theirs.mode)
    return not {ours.at_remote(target.place(name)) for name in sources}.isdisjoint(map(theirs.at_remote, sources.values()))


def warn_of_older_settings(target: Target, copied: set[str], found: set[str]) -> None:
    """They stay, because they may be the user's own. `found`: all names of the source."""

    def older_beside(name: str) -> list[str]:
        folder, base = posixpath.split(name)
        absent = {posixpath.join(folder, optional) for optional in _OPTIONAL_SETTINGS[base]} - found
        with contextlib.suppress(OSError):
            return sorted(absent & target.names_with(posixpath.join(folder, ""))) if absent else []
        return []

    for older in in_parallel(older_beside, sorted(name for name in copied if name.rpartition("/")[2] in _OPTIONAL_SETTINGS)):
        if older:
            say(f"the source lacks these, and readers apply them to the copied model: {', '.join(map(target.place, older))}")


def warn_of_older_weights(client: Client, place: str) -> None:
    """For the copy of one file, which may be one of several that make up a save."""
    folder, name = posixpath.split(place)
    if models := models_to_observe([name]):
        with contextlib.suppress(OSError):
            for _, others, warning in find_rivals(Target(client, folder or ".").observe(models), Change({name: "added"})):
                if others:
                    say(f"{place}: {warning.format(', '.join(others))}")
