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


def place_of(target: Target, file: File) -> str:
    return target.root if file.name is None else target.place(file.name)


def find_aliases(target: Target, found: list[File], is_wanted: Callable[[str], bool]) -> dict[File, Exception]:
    """The selected files that a link such as `latest` leads to the place of other files, with their error if they differ from these."""
    if target.is_bucket:
        return {}
    root = os.path.realpath(target.root)
    folders = [folder for folder in set(map(folder_of, found)) if _is_plain_path(folder)]
    real_paths = {folder: os.path.realpath(os.path.join(root, folder)) for folder in folders}
    # `path_below` refuses the folders that lead out of the target.
    places = {folder: path[len(root) :].lstrip("/") for folder, path in real_paths.items() if os.path.commonpath([root, path]) == root}
    owners = _owners(places)

    aliases: dict[File, Exception] = {}
    for file in found:
        folder, base = posixpath.split(str(file.name))
        place = places.get(folder, folder)
        if place == folder or not is_wanted(str(file.name)):
            continue
        may_write_through_link = owners[place] == folder and is_wanted(posixpath.join(place, base))
        if not may_write_through_link:
            problem = f"a symbolic link leads {os.path.join(target.root, folder)} to {real_paths[folder]}, which holds other files"
            aliases[file] = failed(f"{problem}. Remove the link, or exclude this folder", "UnsafeKey")
    return aliases


def _is_plain_path(folder: str) -> bool:
    """`path_below` refuses any other."""
    if not folder:
        return True
    return "\0" not in folder and {"", ".", ".."}.isdisjoint(folder.split("/"))


def _owners(places: Mapping[str, str]) -> dict[str, str]:
    """For each place, the one folder of the source that is written there: that of the same name, or else the first."""
    owners = {place: folder for folder, place in places.items() if place == folder}
    for folder in sorted(places):
        owners.setdefault(places[folder], folder)
    return owners


def find_replacing(target: Target, files: list[File], others: list[File]) -> list[File]:
    """The files whose copies would overwrite the source of one of `others`."""
    if not target.is_bucket:
        return []
    sources = {other.source for other in others}
    return [file for file in files if place_of(target, file) in sources]


def rounds(target: Target, files: list[File], source: str) -> list[list[File]]:
    """If one prefix is below the other, a file is copied before the one that replaces it."""
    if not target.is_bucket:
        return [files]
    source_prefix = source.removesuffix("/") + "/"
    target_prefix = target.place("")
    if source_prefix == target_prefix or not find_replacing(target, files, files):
        return [files]

    outer, inner = sorted((source_prefix, target_prefix), key=len)
    nested_folder = inner[len(outer) :]
    by_depth: dict[int, list[File]] = {}
    for file in files:
        depth = _count_repeats(nested_folder, str(file.name))
        by_depth.setdefault(depth, []).append(file)
    # From a/ to a/b/, the file a/x replaces a/b/x, which must have been copied to a/b/b/x before.
    is_deepest_first = inner == target_prefix
    return [by_depth[depth] for depth in sorted(by_depth, reverse=is_deepest_first)]


def _count_repeats(start: str, name: str) -> int:
    count = 0
    while name.startswith(start * (count + 1)):
        count += 1
    return count


def may_overwrite_sources(target: Target, sources: Mapping[str, str]) -> bool:
    """Whether an upload of these names may replace the only bytes of a source, as in a restore through a ReadOnly link to the backup."""
    source = next(iter(sources.values()), "")
    if not (target.is_bucket and is_url(source)) or _bucket_of(source) == _bucket_of(target.root):
        return False
    engine = target.client._engine()
    # None stands for a link that may not be read.
    target_link = target.link_of(engine, target.root)
    source_link = target.link_of(engine, source)
    if target_link is not None and not target_link.uploads:
        return False
    if source_link is None:
        return True
    # Such a bucket keeps its own bytes.
    if source_link.mode == "Backup":
        return False
    if target_link is None:
        return bool(source_link.mode)
    uploaded = {target_link.at_remote(target.place(name)) for name in sources}
    return any(source_link.at_remote(url) in uploaded for url in sources.values())


def _bucket_of(url: str) -> str:
    return url.split("/")[2]


def warn_of_older_settings(target: Target, copied: set[str], found: set[str]) -> None:
    """They stay, because they may be the user's own. `found`: all names of the source."""

    def older_beside(name: str) -> list[str]:
        folder, base = posixpath.split(name)
        absent = {posixpath.join(folder, optional) for optional in _OPTIONAL_SETTINGS[base]} - found
        if not absent:
            return []
        with contextlib.suppress(OSError):
            return sorted(absent & target.names_with(posixpath.join(folder, "")))
        return []

    configs = sorted(name for name in copied if posixpath.basename(name) in _OPTIONAL_SETTINGS)
    for older in in_parallel(older_beside, configs):
        if older:
            say(f"the source lacks these, and readers apply them to the copied model: {', '.join(map(target.place, older))}")


def warn_of_older_weights(client: Client, place: str, incomplete: set[str]) -> None:
    """For the copy of one file, which may be one of several that make up a save."""
    directory, name = posixpath.split(place)
    models = models_to_observe([name])
    if not models:
        return
    with contextlib.suppress(OSError):
        folder = Target(client, directory or ".").observe(models)
        for rivals in find_rivals(folder, Change({name: "added"}, incomplete=incomplete)):
            if rivals.names:
                say(f"{place}: {rivals.warning.format(', '.join(rivals.names))}")
