"""Recognizes files that have the name of weights but not their content, as an interrupted download or clone leaves them."""

import contextlib
import itertools
import json
import os
import posixpath
from typing import BinaryIO, NamedTuple

from .._client import Client
from .._model_files import shards_of
from .._object_info import is_url
from .._publish.target import Target
from .._threads import in_parallel
from .._weight_names import MAX_HEADER_BYTES, formats, whole_name
from . import legacy_torch
from .source import File, read

_POINTER = b"version https://git-lfs.github.com/spec/"
_POINTER_SIZES = range(120, 150)
_ZIP_START = b"PK\3\4"
# A safetensors file begins with the length of its JSON header.
_LENGTH_BYTES = 8


class Examined(NamedTuple):
    # The weights that are empty, pointers of Git LFS, or cut off.
    hollow: list[File]
    # By name: those that could not be read, and so may be hollow too.
    unread: dict[str, OSError]


def examine_weights(target: Target, files: list[File]) -> Examined:
    weights = [file for file in files if _is_weights(str(file.name))]
    endangered = _folders_with_other_weights(target, [file for file in weights if is_url(file.source)])
    unread: dict[str, OSError] = {}

    def is_hollow(file: File) -> bool:
        # To read an object's header may make a linked bucket fetch it. The Hub's files are stored as a whole.
        is_local = file.hub is None and not is_url(file.source)
        try:
            return _is_hollow(target.client, file, reads_header=is_local or posixpath.dirname(str(file.name)) in endangered)
        except OSError as error:
            unread[str(file.name)] = error
            return False

    hollow = list(itertools.compress(weights, in_parallel(is_hollow, weights)))
    return Examined(hollow, unread)


def is_hollow_at(client: Client, file: File, place: str) -> bool:
    """Whether a file that is copied alone is known to make hollow weights at this path or URL."""
    if file.is_stream:
        return False
    directory, name = posixpath.split(place)
    with contextlib.suppress(OSError):
        return bool(examine_weights(Target(client, directory or "."), [file._replace(name=name)]).hollow)
    return False


def would_replace_weights(target: Target, hollow: File) -> bool:
    """Whether the target has a file of this name that is not known to be hollow."""
    name = str(hollow.name)
    size = _size_at(target, name)
    # The copy of this very file has its size.
    return size is not None and size != hollow.size and _may_be_whole(target, name, size)


def names_other_weights(target: Target, index: str, shards: set[str]) -> bool:
    """Whether the target's index of this name leads to weights other than these shards, and they are not known to be hollow."""
    for name in sorted(shards_of(index, target.read(index) or b"") - shards):
        size = _size_at(target, name)
        if size is not None and _may_be_whole(target, name, size):
            return True
    return False


def _may_be_whole(target: Target, name: str, size: int) -> bool:
    with contextlib.suppress(OSError):
        return not _is_hollow(target.client, File(target.place(name), size, name), reads_header=True)
    return True


def _is_weights(name: str) -> bool:
    return name.endswith((".safetensors", ".bin")) and formats(whole_name(name) or name) is not None


def _folders_with_other_weights(target: Target, weights: list[File]) -> set[str]:
    """Where the target has weights of the same models with another name or size. Only there can a file that is cut off cost any."""
    if not weights:
        return set()
    sizes = {str(file.name): file.size for file in weights}
    models = {whole_name(name) or name for name in sizes}
    present = list(filter(_is_weights, target.observe(models).names))
    are_other = in_parallel(lambda name: name not in sizes or _size_at(target, name) != sizes[name], present)
    return set(map(posixpath.dirname, itertools.compress(present, are_other)))


def _size_at(target: Target, name: str) -> int | None:
    with contextlib.suppress(OSError, ValueError):
        place = target.place(name)
        return target.client.stat(place).size if target.is_bucket else os.path.getsize(place)
    return None


def _is_hollow(client: Client, file: File, reads_header: bool) -> bool:
    # A header that cannot be parsed belongs to another format.
    with contextlib.suppress(ValueError, LookupError, TypeError):
        return file.size == 0 or _is_pointer(client, file) or reads_header and _is_cut_off(client, file)
    return False


def _is_pointer(client: Client, file: File) -> bool:
    return file.size in _POINTER_SIZES and read(client, file).startswith(_POINTER)


def _is_cut_off(client: Client, file: File) -> bool:
    is_object = is_url(file.source)
    # Too short to show its format. Released versions let such objects supersede weights, and programs use them as placeholders.
    if file.size <= _LENGTH_BYTES:
        return not is_object
    with client.open(file.source) if is_object else open(file.source, "rb") as opened:
        start = opened.read(_LENGTH_BYTES + 1)
        if start.startswith(_ZIP_START) and file.source.endswith(".bin"):
            import zipfile

            return not zipfile.is_zipfile(opened)
        if legacy_torch.may_begin_with(start):
            return legacy_torch.is_cut_off(opened, file.size)
        return _is_cut_off_safetensors(opened, start, file.size)


def _is_cut_off_safetensors(file: BinaryIO, start: bytes, size: int) -> bool:
    """`start` has been read from the file: the length, and the first byte of the header. False for any other format."""
    header_bytes = int.from_bytes(start[:_LENGTH_BYTES], "little")
    if start[_LENGTH_BYTES:] != b"{" or not 0 < header_bytes <= MAX_HEADER_BYTES:
        return False
    data_start = _LENGTH_BYTES + header_bytes
    if size < data_start:
        return True
    header = json.loads(b"{" + file.read(header_bytes - 1))
    tensors = (tensor for name, tensor in header.items() if name != "__metadata__")
    return any(size < data_start + tensor["data_offsets"][1] for tensor in tensors)
