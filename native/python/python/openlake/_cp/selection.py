"""Decides which files a copy takes, and refuses a source whose model or checkpoint is incomplete."""

import posixpath
from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

from .._client import Client
from .._errors import failed
from .._invalidated_files import invalid_content
from .._model_files import CONFIG_NAME, bound_index, files_in_index, parse_config, shards_of
from .._publish.roles import base_of, beside, is_consolidated, is_part, prefix_of
from .._publish.target import Target
from .._threads import in_parallel
from .._weight_names import BOUND_INDEX, INDEX, formats, is_model_file, numbered_sets, saved_models, whole_name
from .hollow import find_defect
from .leftovers import find_leftovers
from .source import File, read, say

_THREADS = 16


class Selection(NamedTuple):
    files: list[File]
    # The content of the selected indexes, by name.
    indexes: Mapping[str, bytes] = {}


def select(target: Target, found: list[File], is_wanted: Callable[[str], bool]) -> Selection:
    client = target.client
    files = {str(file.name): file for file in found}
    wanted = {name for name in files if is_wanted(name)}
    texts = _read_descriptions(client, files, wanted)
    invalidated = {name for name, text in texts.items() if text == invalid_content(name)}
    indexes = {name: shards_of(name, text) for name, text in texts.items() if INDEX.fullmatch(name) and name not in invalidated}
    bound = {beside(name, match[0]) for name, text in texts.items() if (match := bound_index(parse_config(text)))}

    leftovers = find_leftovers(files, indexes, bound, invalidated)
    if skipped := ", ".join(files[name].source for name in sorted(leftovers & wanted)):
        say(f"skipped these, which are no part of the model in their folder. To get one, copy it as a single file: {skipped}")
    wanted -= leftovers
    current = {name: shards for name, shards in indexes.items() if name not in leftovers}

    problems = [f"{files[name].source} is of an interrupted save" for name in sorted(invalidated & wanted)]
    problems += _missing_shards(files, wanted, {name: texts[name] for name in current}, is_wanted)
    problems += _hollow_weights(client, files, wanted - invalidated, set[str]().union(*current.values()))
    problems += _excluded_parts(target, files, wanted, current, is_wanted)
    if problems:
        remedy = "Nothing was written. Complete the source, or leave the folder out with --exclude"
        raise failed("\n".join([*problems, remedy]), "IncompleteFolder")
    return Selection([file for name, file in files.items() if name in wanted], {name: texts[name] for name in current if name in wanted})


def _read_descriptions(client: Client, files: Mapping[str, File], wanted: set[str]) -> dict[str, bytes]:
    """The indexes beside selected files of a model, the configurations that may name one, and the files that may be invalidated."""
    folders = {prefix_of(name) for name in wanted if is_model_file(name)}
    nearby = [name for name in files if is_model_file(name) and prefix_of(name) in folders]
    names = {name for name in nearby if INDEX.fullmatch(name) or files[name].size == len(invalid_content(name))}
    names |= files.keys() & {beside(name, CONFIG_NAME) for name in names if BOUND_INDEX.fullmatch(base_of(name))}

    def read_unless_excluded(name: str) -> bytes | None:
        try:
            return read(client, files[name])
        except OSError:
            if name in wanted:
                raise
            return None

    ordered = sorted(names)
    texts = in_parallel(read_unless_excluded, ordered, _THREADS)
    return {name: text for name, text in zip(ordered, texts, strict=True) if text is not None}


def _has_usual_name(name: str) -> bool:
    return bool(formats(whole_name(name) or "")) or is_consolidated(name)


def _missing_shards(
    files: Mapping[str, File], wanted: set[str], indexes: Mapping[str, bytes], is_wanted: Callable[[str], bool]
) -> Iterator[str]:
    for index, text in sorted(indexes.items()):
        shards = shards_of(index, text)
        if index in wanted and _has_usual_name(index) and (not shards or len(shards) < len(files_in_index(text))):
            yield f"{files[index].source} is no valid index of the shards in its folder"
        elif missing := [name for name in sorted(shards - files.keys()) if is_wanted(name)]:
            if index in wanted or not wanted.isdisjoint(shards):
                yield f"{files[index].source} names {', '.join(map(base_of, missing))}, which the source lacks"
    models = saved_models(files)
    unindexed = (name for name in files if name.endswith((".safetensors", ".bin")) and whole_name(name) not in models)
    for (_, total), shards in sorted(numbered_sets(filter(_has_usual_name, unindexed)).items()):
        if len(shards) < total and not wanted.isdisjoint(shards):
            yield f"{files[min(shards)].source} is one of {total} shards, of which the source has {len(shards)}, and no index"


def _hollow_weights(client: Client, files: Mapping[str, File], wanted: set[str], shards: set[str]) -> list[str]:
    candidates = (name for name in wanted if name.endswith((".safetensors", ".bin", ".pt", ".pth")))
    weights = [files[name] for name in sorted(candidates) if name in shards or _has_usual_name(name) or is_part(name)]
    defects = in_parallel(lambda file: find_defect(client, file), weights, _THREADS)
    return [f"{file.source} {defect}" for file, defect in zip(weights, defects, strict=True) if defect]


def _excluded_parts(
    target: Target, files: Mapping[str, File], wanted: set[str], indexes: Mapping[str, set[str]], is_wanted: Callable[[str], bool]
) -> Iterator[str]:
    """A restore would choose a checkpoint without its data, and fail. For other folders, a part can be all that the user needs."""
    excluded = {name for name in files if not is_wanted(name)}
    for name in sorted(wanted) if excluded else ():
        if name.endswith((".metadata", "_SUCCESS")):
            suffixes = (".distcp", ".tensors") if name.endswith(".metadata") else ("",)
            parts = {part for part in excluded if part.startswith(prefix_of(name)) and part.endswith(suffixes)}
        else:
            parts = excluded.intersection(indexes.get(name, ()))
        # An earlier copy with other filters may have brought them.
        absent = next((part for part in sorted(parts) if not target.has(part)), None)
        if absent and name.endswith(".metadata"):
            yield f"{files[name].source} would complete a checkpoint that lacks {posixpath.basename(absent)}, which a filter excludes"
        elif absent:
            say(f"{name} tells readers that its folder is complete, but a filter excludes {absent}")


def require_whole_file(target: Target, file: File) -> None:
    """A file that is copied alone can be anything, unless it would replace weights."""
    place = target.root if file.name is None else target.place(file.name)
    if file.is_stream or not _has_usual_name(base_of(place)) or INDEX.fullmatch(place):
        return
    defect = find_defect(target.client, file)
    if defect and Target(target.client, posixpath.dirname(place) or ".").has(base_of(place)):
        raise failed(
            f"{file.source} {defect}, and would replace {place}. Complete the source, or delete that file first", "IncompleteFolder"
        )
