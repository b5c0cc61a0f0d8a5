"""Recognizes files that have the name of weights but not their content, as an interrupted download or clone leaves them."""

import json
import os

from .._client import Client
from .._object_info import is_url
from .._weight_names import MAX_HEADER_BYTES
from .source import File, read

_POINTER = b"version https://git-lfs.github.com/spec/"
_POINTER_SIZES = range(120, 150)
_ZIP_START, _ZIP_END = b"PK\3\4", b"PK\5\6"
# A safetensors file begins with the length of its JSON header.
_LENGTH_BYTES = 8
# It holds most headers, and the end record of any ZIP file.
_READ_BYTES = 66 << 10


def find_defect(client: Client, file: File) -> str | None:
    """What is wrong with these weights. None also for a format that does not state its length, such as a plain pickle."""
    if file.size == 0:
        return "is empty"
    if file.size in _POINTER_SIZES and read(client, file).startswith(_POINTER):
        return "is a pointer of Git LFS"
    # The Hub stores a file as a whole.
    return "is truncated" if file.hub is None and _is_truncated(client, file) else None


def _is_truncated(client: Client, file: File) -> bool:
    if file.size <= _LENGTH_BYTES:
        return True
    start = _read_range(client, file, 0, _READ_BYTES)
    if start.startswith(_ZIP_START) and not file.source.endswith(".safetensors"):
        return _ZIP_END not in _read_range(client, file, max(file.size - _READ_BYTES, 0), _READ_BYTES)
    data_start = _LENGTH_BYTES + int.from_bytes(start[:_LENGTH_BYTES], "little")
    if start[_LENGTH_BYTES] != ord("{") or data_start > _LENGTH_BYTES + MAX_HEADER_BYTES:
        return False
    if file.size < data_start:
        return True
    if data_start > len(start):
        start = _read_range(client, file, 0, data_start)
    try:
        header = json.loads(start[_LENGTH_BYTES:data_start])
        return any(file.size < data_start + tensor["data_offsets"][1] for name, tensor in header.items() if name != "__metadata__")
    except (ValueError, LookupError, TypeError):
        # It is of another format.
        return False


def _read_range(client: Client, file: File, offset: int, length: int) -> bytes:
    if is_url(file.source):
        buffer = bytearray(min(length, file.size - offset))
        return bytes(buffer[: client.get_into(file.source, buffer, offset)])
    with open(file.source, "rb", buffering=0) as opened:
        return os.pread(opened.fileno(), length, offset)
