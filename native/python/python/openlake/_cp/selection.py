"""Decides which files a copy takes: those that its filters select, unless they would pass for a model or checkpoint that they are not."""

import contextlib
import json
import posixpath
from collections.abc import Callable, Mapping
from typing import NamedTuple

from .._client import Client
from .._errors import failed
from .._invalidation import invalid_content
from .._model_files import CONFIG_NAME, bound_index, files_in_index, parse_config, shards_of
from .._object_info import is_url
from .._publish.one_model import find_stale
from .._publish.target import Target
from .._threads import in_parallel
from .._weight_names import BOUND_INDEX, INDEX, MAX_HEADER_BYTES, formats, is_model_file, saved_models, whole_name
from .source import File, read, say

_POINTER = b"version https://git-lfs.github.com/spec/"
_POINTER_SIZES = range(120, 150)


class _Defects(NamedTuple):
    # Indexes that name a file which the source lacks.
    incomplete: set[str]
    # Invalidated files that other weights of the source have superseded, as at a remote that keeps deleted files.
    leftovers: set[str]
    # Invalidated files of a save that has not ended.
    unfinished: set[str]
    # The files that each index names.
    shards: dict[str, set[str]]
    # The indexes that could not be read.
    unread: dict[str, OSError]


def _find_defects(client: Client, files: Mapping[str, File]) -> _Defects:
    """Those that an interrupted save or download has left in the source's model files."""
    invalid, foreign, shards, unread = set[str](), set[str](), dict[str, set[str]](), dict[str, OSError]()

    def inspect(name: str) -> None:
        try:
            content = read(client, files[name])
        except OSError as error:
            # The copy of this file reports it.
            content = b""
            if INDEX.fullmatch(name):
                unread[name] = error
        if content == invalid_content(name):
            invalid.add(name)
        elif INDEX.fullmatch(name):
            shards[name] = shards_of(name, content)
            if len(shards[name]) < len(files_in_index(content)):
                foreign.add(name)

    in_parallel(inspect, [name for name, file in files.items() if INDEX.fullmatch(name) or file.size == len(invalid_content(name))])
    valid = files.keys() - invalid
    incomplete = foreign | {name for name, named in shards.items() if not named or not named <= valid}
    models = saved_models(valid - incomplete)
    leftovers = {name for name in invalid if whole_name(name) in models}
    return _Defects(incomplete, leftovers, invalid - leftovers, shards, unread)


def _is_cut_off(path: str, size: int) -> bool:
    with open(path, "rb") as file:
        start = file.read(9)
        if start.startswith(b"PK\3\4") and path.endswith(".bin"):
            import zipfile

            return not zipfile.is_zipfile(file)
        length = int.from_bytes(start[:8], "little")
        if start[8:] != b"{" or not 0 < length <= MAX_HEADER_BYTES:
            return False
        if size < 8 + length:
            return True
        header = json.loads(b"{" + file.read(length - 1))
    return any(size < 8 + length + tensor["data_offsets"][1] for name, tensor in header.items() if name != "__metadata__")


def _lacks_weights(client: Client, file: File) -> bool:
    """Whether it is empty, a pointer of Git LFS, or a local file that ends early. Objects and the Hub's files are stored as a whole."""
    name = str(file.name)
    if not name.endswith((".safetensors", ".bin")) or not formats(whole_name(name) or name):
        return False
    with contextlib.suppress(OSError, ValueError, LookupError, TypeError):
        if file.size == 0 or file.size in _POINTER_SIZES and read(client, file).startswith(_POINTER):
            return True
        return file.hub is None and not is_url(file.source) and _is_cut_off(file.source, file.size)
    return False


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


def _find_stale(client: Client, found: Mapping[str, File], defects: _Defects, doubtful: set[str]) -> set[str]:
    """None in the `doubtful` folders, whose current weights are not known to be whole."""
    bound = set[str]()
    for folder in {posixpath.dirname(name) for name in defects.shards if BOUND_INDEX.fullmatch(posixpath.basename(name))}:
        try:
            if (config := found.get(posixpath.join(folder, CONFIG_NAME))) and (index := bound_index(parse_config(read(client, config)))):
                bound.add(posixpath.join(folder, index[0]))
        except OSError:
            doubtful = doubtful | {folder}
    stale = find_stale(found.keys() - defects.leftovers, defects.shards, bound) if defects.shards else ()
    return {name for name in stale if posixpath.dirname(name) not in doubtful}


def select(target: Target, found: list[File], is_wanted: Callable[[str], bool]) -> Selection:
    files = [file for file in found if is_wanted(str(file.name))]
    excluded = {str(file.name) for file in found} - {str(file.name) for file in files}
    # An excluded file can show that a selected one belongs to an unfinished save.
    folders = {folder_of(file) for file in files if is_model_file(str(file.name))}
    models = {str(file.name): file for file in found if is_model_file(str(file.name)) and folder_of(file) in folders}
    defects = _find_defects(target.client, models)
    unfinished = set(map(posixpath.dirname, defects.unfinished))
    hollow = [file for file in files if file.name in models and _lacks_weights(target.client, file)]
    for file in hollow:
        say(f"{file.source} is empty, cut off or a pointer of Git LFS, so the weights of its folder supersede nothing")
    selection, hollow_folders = Selection([], set(), [], defects.unread, defects.shards), set(map(folder_of, hollow))
    doubtful = unfinished | hollow_folders | set(map(posixpath.dirname, defects.unread))
    stale = _find_stale(target.client, {str(file.name): file for file in found}, defects, doubtful)
    if skipped := ", ".join(file.source for file in files if file.name in stale):
        say(f"skipped these, which are no part of the model in their folder. To get one, copy it as a single file: {skipped}")
    for file in (file for file in files if file.name not in stale):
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
