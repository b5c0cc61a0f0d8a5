"""Decides which files a copy takes: those that its filters select, unless they would pass for a model or checkpoint that they are not."""

import contextlib
import posixpath
from collections.abc import Callable, Mapping
from typing import NamedTuple

from .._client import Client
from .._errors import failed
from .._invalidation import invalid_content
from .._model_files import CONFIG_NAME, bound_index, files_in_index, parse_config, shards_of
from .._publish.one_model import find_stale
from .._publish.target import Target
from .._threads import in_parallel
from .._weight_names import BOUND_INDEX, INDEX, is_model_file, saved_models, whole_name
from .hollow import examine_weights, names_other_weights, would_replace_weights
from .source import File, read, say


class Selection(NamedTuple):
    files: list[File]
    # The names of those that may supersede weights.
    weights: set[str]
    refused: list[tuple[File, Exception]]
    # These fail even if a second read would succeed: weights may be hollow, and older weights would hide an index that superseded nothing.
    unread: dict[str, OSError]
    # The files that each index names.
    indexes: dict[str, set[str]]
    # The names of hollow weights, and of indexes that will lack a shard.
    incomplete: set[str]


class _Defects(NamedTuple):
    # Indexes that name a file which the source lacks.
    incomplete: set[str]
    # Invalidated files that other weights of the source have superseded, as at a remote that keeps deleted files.
    leftovers: set[str]
    # The folders with invalidated files of a save that has not ended.
    unfinished_folders: set[str]
    # The files that each index names.
    shards: dict[str, set[str]]
    # The indexes that could not be read.
    unread: dict[str, OSError]


class _Destruction(NamedTuple):
    hollow: File
    # The name of the target's file that whole weights would be lost with.
    replaced: str


class _Survey(NamedTuple):
    """What is wrong with a source, and what the filters take from it."""

    defects: _Defects
    hollow_folders: set[str]
    # By folder.
    destructive: dict[str, _Destruction]
    excluded: set[str]


def folder_of(file: File) -> str:
    return (file.name or "").rpartition("/")[0]


def select(target: Target, found: list[File], is_wanted: Callable[[str], bool]) -> Selection:
    client = target.client
    wanted = [file for file in found if is_wanted(str(file.name))]
    hollow, unread_weights = examine_weights(target, [file for file in wanted if is_model_file(str(file.name))])
    for file in hollow:
        say(f"{file.source} is empty, cut off or a pointer of Git LFS, so the weights of its folder supersede nothing")
    defects = _find_defects(client, _model_files_beside(wanted, found))
    wanted_indexes = {name: shards for name, shards in defects.shards.items() if is_wanted(name)}
    survey = _Survey(
        defects=defects,
        hollow_folders=set(map(folder_of, hollow)),
        destructive=_find_destructive(target, hollow, wanted_indexes),
        excluded={str(file.name) for file in found} - {str(file.name) for file in wanted},
    )
    stale = _find_stale(client, found, survey)
    if skipped := ", ".join(file.source for file in wanted if file.name in stale):
        say(f"skipped these, which are no part of the model in their folder. To get one, copy it as a single file: {skipped}")

    unread = defects.unread | unread_weights
    incomplete = defects.incomplete.union(str(file.name) for file in hollow) - stale
    selection = Selection(files=[], weights=set(), refused=[], unread=unread, indexes=defects.shards, incomplete=incomplete)
    for file in wanted:
        if file.name not in stale:
            _admit(selection, file, survey, target)
    return selection


def read_single_index(client: Client, file: File) -> dict[str, set[str]]:
    """By its name, the shards of an index that is copied alone. Empty for any other file."""
    if file.name is None or file.is_stream or not INDEX.fullmatch(file.name):
        return {}
    # The copy of the file reports the error.
    with contextlib.suppress(OSError):
        return {file.name: shards_of(file.name, read(client, file))}
    return {}


def _find_destructive(target: Target, hollow: list[File], indexes: Mapping[str, set[str]]) -> dict[str, _Destruction]:
    """By folder. A hollow shard also makes its index worthless, which must not replace the index of whole weights."""
    destructive = {folder_of(file): _Destruction(file, str(file.name)) for file in hollow if would_replace_weights(target, file)}
    for index, shards in indexes.items():
        hollow_shard = next((file for file in hollow if file.name in shards), None)
        if hollow_shard is not None and names_other_weights(target, index, shards):
            destructive.setdefault(folder_of(hollow_shard), _Destruction(hollow_shard, index))
    return destructive


def _admit(selection: Selection, file: File, survey: _Survey, target: Target) -> None:
    """Adds a file to the selection, refuses it or skips it."""
    name = str(file.name)
    if not is_model_file(name) and not name.endswith("_SUCCESS"):
        selection.files.append(file)
        return
    absent = _first_absent(target, _excluded_parts(file, survey))
    if is_model_file(name) and folder_of(file) in survey.defects.unfinished_folders:
        problem = "a save is replacing the model in its folder, or was interrupted"
        selection.refused.append((file, failed(problem, "InvalidatedSource")))
    elif is_model_file(name) and folder_of(file) in survey.destructive:
        # The other files of the model stay too, or they would load together with the old weights.
        hollow, replaced = survey.destructive[folder_of(file)]
        problem = f"{hollow.source} has no whole weights, and would replace {target.place(replaced)}"
        remedy = "Complete the source, or delete the target's file"
        selection.refused.append((file, failed(f"{problem}. {remedy}", "IncompleteFolder")))
    elif name in survey.defects.leftovers:
        say(f"skipped {file.source}, which a later save has invalidated")
    elif absent and name.endswith(".metadata"):
        # A restore would choose this checkpoint, and fail.
        problem = f"it would complete a folder that lacks {absent}, which a filter excludes"
        selection.refused.append((file, failed(problem, "IncompleteFolder")))
    elif absent:
        say(f"{name} tells readers that its folder is complete, but a filter excludes {absent}")
        selection.incomplete.add(name)
        selection.files.append(file)
    else:
        selection.files.append(file)
        if _is_whole(file, survey):
            selection.weights.add(name)


def _is_whole(file: File, survey: _Survey) -> bool:
    is_bad_index = file.name in survey.defects.incomplete or file.name in survey.defects.unread
    return not is_bad_index and folder_of(file) not in survey.hollow_folders


def _excluded_parts(file: File, survey: _Survey) -> list[str]:
    """The files that an index or a marker promises to readers, and that a filter excludes."""
    name = str(file.name)
    folder = posixpath.join(folder_of(file), "")
    if name.endswith("_SUCCESS"):
        return [part for part in survey.excluded if part.startswith(folder)]
    if name.endswith(".metadata"):
        return [part for part in survey.excluded if part.startswith(folder) and part.endswith(".distcp")]
    return list(survey.defects.shards.get(name, set()) & survey.excluded)


def _first_absent(target: Target, names: list[str]) -> str | None:
    """An earlier copy with other filters may have brought them."""
    listed: dict[str, set[str]] = {}
    for name in sorted(names):
        folder = posixpath.dirname(name)
        if folder not in listed:
            listed[folder] = _names_in(target, folder)
        if name not in listed[folder]:
            return name
    return None


def _names_in(target: Target, folder: str) -> set[str]:
    with contextlib.suppress(PermissionError):
        return target.names_with(posixpath.join(folder, ""))
    return set()


def _model_files_beside(wanted: list[File], found: list[File]) -> dict[str, File]:
    """With the excluded ones, which can show that a selected file belongs to an unfinished save."""
    folders = {folder_of(file) for file in wanted if is_model_file(str(file.name))}
    return {str(file.name): file for file in found if is_model_file(str(file.name)) and folder_of(file) in folders}


def _find_defects(client: Client, files: Mapping[str, File]) -> _Defects:
    """Those that an interrupted save or download has left in the source's model files."""
    invalid = set[str]()
    # Indexes that name a file outside of their folder.
    escaping = set[str]()
    shards: dict[str, set[str]] = {}
    unread: dict[str, OSError] = {}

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
                escaping.add(name)

    suspects = [name for name, file in files.items() if INDEX.fullmatch(name) or file.size == len(invalid_content(name))]
    in_parallel(inspect, suspects)
    valid = files.keys() - invalid
    incomplete = escaping | {name for name, named in shards.items() if not named or not named <= valid}
    whole_models = saved_models(valid - incomplete)
    leftovers = {name for name in invalid if whole_name(name) in whole_models}
    unfinished_folders = set(map(posixpath.dirname, invalid - leftovers))
    return _Defects(incomplete, leftovers, unfinished_folders, shards, unread)


def _find_stale(client: Client, found: list[File], survey: _Survey) -> set[str]:
    """What earlier saves have left in the source. Nothing counts in a folder whose current weights are not known to be whole."""
    defects = survey.defects
    if not defects.shards:
        return set()
    files = {str(file.name): file for file in found}
    doubtful = defects.unfinished_folders | survey.hollow_folders | set(map(posixpath.dirname, defects.unread))
    with_bound_index = {posixpath.dirname(name) for name in defects.shards if BOUND_INDEX.fullmatch(posixpath.basename(name))}
    bound = set[str]()
    for folder in with_bound_index:
        try:
            bound |= _index_named_by_config(client, files, folder)
        except OSError:
            doubtful.add(folder)
    stale = find_stale(files.keys() - defects.leftovers, defects.shards, bound)
    return {name for name in stale if posixpath.dirname(name) not in doubtful}


def _index_named_by_config(client: Client, files: Mapping[str, File], folder: str) -> set[str]:
    config = files.get(posixpath.join(folder, CONFIG_NAME))
    if config is None:
        return set()
    index = bound_index(parse_config(read(client, config)))
    return {posixpath.join(folder, index[0])} if index else set()
