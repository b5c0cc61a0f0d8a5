"""Recognizes files that have the name of weights but not their content, as an interrupted download or clone leaves them."""

import contextlib
import json
import os
from typing import BinaryIO

from .._client import Client
from .._object_info import is_url
from .._publish.target import Target
from .._weight_names import MAX_HEADER_BYTES, formats, whole_name
from .source import File, read

_POINTER = b"version https://git-lfs.github.com/spec/"
_POINTER_SIZES = range(120, 150)
_ZIP_START = b"PK\3\4"
# A safetensors file begins with the length of its JSON header.
_LENGTH_BYTES = 8


def is_hollow(client: Client, file: File) -> bool:
    """Whether it is empty, a pointer of Git LFS, or a local file that ends early. Objects and the Hub's files are stored as a whole."""
    name = str(file.name)
    if not name.endswith((".safetensors", ".bin")) or not formats(whole_name(name) or name):
        return False
    with contextlib.suppress(OSError, ValueError, LookupError, TypeError):
        if file.size == 0 or _is_pointer(client, file):
            return True
        is_local = file.hub is None and not is_url(file.source)
        return is_local and _is_cut_off(file.source, file.size)
    return False


def would_replace_weights(target: Target, hollow: File) -> bool:
    """Whether the target has real weights under the name of this file. False if that cannot be found out."""
    with contextlib.suppress(OSError, ValueError):
        place = target.place(str(hollow.name))
        size = target.client.stat(place).size if target.is_bucket else os.path.getsize(place)
        # An object does not show that it is cut off, but the copy of this very file has its size.
        return size != hollow.size and not is_hollow(target.client, File(place, size, hollow.name))
    return False


def _is_pointer(client: Client, file: File) -> bool:
    return file.size in _POINTER_SIZES and read(client, file).startswith(_POINTER)


def _is_cut_off(path: str, size: int) -> bool:
    # Too short to show its format, and for weights in any.
    if size <= _LENGTH_BYTES:
        return True
    with open(path, "rb") as file:
        start = file.read(_LENGTH_BYTES + 1)
        if start.startswith(_ZIP_START) and path.endswith(".bin"):
            import zipfile

            return not zipfile.is_zipfile(file)
        return _is_cut_off_safetensors(file, start, size)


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
