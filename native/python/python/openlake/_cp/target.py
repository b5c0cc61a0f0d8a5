"""Which writes of a copy would replace one of its sources, or each other."""

import os
import posixpath
from collections.abc import Callable, Mapping

from .._errors import failed
from .._publish.target import Target
from .source import File


def place_of(target: Target, file: File) -> str:
    return target.root if file.name is None else target.place(file.name)


def find_aliases(target: Target, found: list[File], is_wanted: Callable[[str], bool]) -> dict[File, Exception]:
    """The selected files that a link such as `latest` leads to the place of other files, with their error if they differ from these."""
    if target.is_bucket:
        return {}
    root = os.path.realpath(target.root)
    folders = [folder for folder in {posixpath.dirname(str(file.name)) for file in found} if _is_plain_path(folder)]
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


def refuse_own_sources(target: Target, files: list[File]) -> None:
    """With nested prefixes, a copy would change its source, and its repetition would overwrite other data."""
    sources = {file.source for file in files} if target.is_bucket else set()
    for file in files if sources else ():
        if (place := place_of(target, file)) in sources:
            problem = f"the copy of {file.source} would overwrite {place}, which is one of its sources. Nothing was written"
            raise ValueError(f"{problem}. Use a target outside the source, or leave these sources out with --exclude")
