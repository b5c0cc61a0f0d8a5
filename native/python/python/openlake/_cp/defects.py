"""Finds the files of a copy's source that must not pass for weights: those of an interrupted save or download."""

import contextlib
import json
from collections.abc import Callable, Mapping
from typing import NamedTuple

from .._invalidation import invalid_content
from .._model_files import files_in_index, shards_of
from .._threads import in_parallel
from .._weight_names import INDEX, MAX_HEADER_BYTES, formats, saved_models, whole_name
from .source import File, is_url

_POINTER = b"version https://git-lfs.github.com/spec/"
_POINTER_SIZES = range(120, 150)


class Defects(NamedTuple):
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


def find_defects(sizes: Mapping[str, int], read: Callable[[str], bytes]) -> Defects:
    """`sizes`: of the source's model files, by name."""
    invalid, foreign, shards, unread = set[str](), set[str](), dict[str, set[str]](), dict[str, OSError]()

    def inspect(name: str) -> None:
        try:
            content = read(name)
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

    in_parallel(inspect, [name for name, size in sizes.items() if INDEX.fullmatch(name) or size == len(invalid_content(name))])
    valid = sizes.keys() - invalid
    incomplete = foreign | {name for name, files in shards.items() if not files or not files <= valid}
    models = saved_models(valid - incomplete)
    leftovers = {name for name in invalid if whole_name(name) in models}
    return Defects(incomplete, leftovers, invalid - leftovers, shards, unread)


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


def lacks_weights(file: File, read: Callable[[File], bytes]) -> bool:
    """Whether it is empty, a pointer of Git LFS, or a local file that ends early. Objects and the Hub's files are stored as a whole."""
    name = str(file.name)
    if not name.endswith((".safetensors", ".bin")) or not formats(whole_name(name) or name):
        return False
    with contextlib.suppress(OSError, ValueError, LookupError, TypeError):
        if file.size == 0 or file.size in _POINTER_SIZES and read(file).startswith(_POINTER):
            return True
        return file.hub is None and not is_url(file.source) and _is_cut_off(file.source, file.size)
    return False
