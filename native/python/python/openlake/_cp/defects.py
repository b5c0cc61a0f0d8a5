"""Finds the files of a copy's source that must not pass for weights: those of an interrupted save or download."""

import contextlib
import posixpath
from collections.abc import Callable, Mapping
from typing import NamedTuple

from .._invalidation import invalid_content
from .._model_files import files_in_index
from .._threads import in_parallel
from .._weight_names import INDEX, saved_models, whole_name


class Defects(NamedTuple):
    # Indexes that name a file which the source lacks.
    incomplete: set[str]
    # Invalidated files that other weights of the source have superseded, as at a remote that keeps deleted files.
    leftovers: set[str]
    # Invalidated files of a save that has not ended.
    unfinished: set[str]
    # The files that each index names.
    shards: dict[str, set[str]]


def find_defects(sizes: Mapping[str, int], read: Callable[[str], bytes]) -> Defects:
    """`sizes`: of the source's model files, by name."""
    invalid, shards = set[str](), dict[str, set[str]]()

    def inspect(name: str) -> None:
        # The copy of a file that cannot be read reports that.
        content = b""
        with contextlib.suppress(OSError):
            content = read(name)
        if content == invalid_content(name):
            invalid.add(name)
        elif INDEX.fullmatch(name):
            shards[name] = {posixpath.join(posixpath.dirname(name), file) for file in files_in_index(content)}

    in_parallel(inspect, [name for name, size in sizes.items() if INDEX.fullmatch(name) or size == len(invalid_content(name))])
    valid = sizes.keys() - invalid
    incomplete = {name for name, files in shards.items() if not files or not files <= valid}
    models = saved_models(valid - incomplete)
    leftovers = {name for name in invalid if whole_name(name) in models}
    return Defects(incomplete, leftovers, invalid - leftovers, shards)
