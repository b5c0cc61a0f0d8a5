"""The objects of a distributed checkpoint. PyTorch's FileSystemReader and its subclasses can read them too.

    PREFIX/.metadata         PyTorch's pickled Metadata, then a JSON list of the data objects. Written last: it commits the checkpoint.
    PREFIX/ID-N.tensors      The items of one rank, concatenated. ID is random, so a save never replaces the data of another.

The list lets a writer delete the checkpoint that it replaces without unpickling it, which could run code. Pickle ignores trailing bytes.
A list of leftovers may precede it: the objects that the checkpoint does not use, and that its save may have been unable to delete.
"""

import functools
import io
import json
import os
import pickle
import re
from collections.abc import Collection
from typing import NamedTuple

import torch
from torch.distributed.checkpoint.filesystem import _StorageInfo
from torch.distributed.checkpoint.metadata import Metadata

METADATA_NAME = ".metadata"
DATA_NAME = re.compile(r"[0-9a-f]{32}-\d+\.tensors")
_LIST_MARKER = b"\nopenlake-objects-1\n"
_LEFTOVERS_MARKER = b"\nopenlake-leftovers-1\n"
_LAYOUT = "openlake_layout"


class Location(NamedTuple):
    """Where an item is stored."""

    name: str
    offset: int
    length: int
    # Of a tensor whose elements lie in row-major order at a known offset of the object. Other tensors need torch.load.
    dtype: torch.dtype | None = None
    shape: tuple[int, ...] = ()
    elements_offset: int = 0


class Leftover(NamedTuple):
    """A data object that may exist, and that no checkpoint will use."""

    name: str
    # An upload that has failed can take effect later, unless a delete follows it.
    has_failed: bool = False
    # Of a multipart upload that could not be aborted.
    upload_id: str = ""


def is_checkpoint_url(url: object) -> bool:
    return isinstance(url, str) and re.match(r"s3://[^/]", url) is not None


def prefix_of(url: str | os.PathLike[str] | None) -> str:
    if not is_checkpoint_url(url):
        raise ValueError(f"the checkpoint's URL is {url!r}: expected a string s3://BUCKET/PREFIX, as url or checkpoint_id")
    return str(url).rstrip("/") + "/"


def encode_metadata(metadata: Metadata, names: set[str], leftovers: Collection[Leftover]) -> bytes:
    unused = _LEFTOVERS_MARKER + json.dumps(sorted(leftovers)).encode()
    return pickle.dumps(metadata) + unused + _LIST_MARKER + json.dumps(sorted(names)).encode()


def leftovers_of(encoded: bytes) -> set[Leftover]:
    """Empty for metadata of another program or of release 0.3.0."""
    _, marker, text = encoded.rpartition(_LIST_MARKER)[0].rpartition(_LEFTOVERS_MARKER)
    try:
        found = {Leftover(name, bool(has_failed), str(upload)) for name, has_failed, upload in json.loads(text if marker else b"[]")}
        return {each for each in found if DATA_NAME.fullmatch(each.name)}
    except (TypeError, ValueError):
        return set()


def data_names(encoded: bytes) -> set[str] | None:
    """The data objects that metadata refers to. None if another program wrote or rewrote it, so that they are unknown."""
    _, marker, text = encoded.rpartition(_LIST_MARKER)
    if not marker:
        return None
    names = json.loads(text)
    if not isinstance(names, list) or not all(isinstance(name, str) and DATA_NAME.fullmatch(name) for name in names):
        raise ValueError(f"{METADATA_NAME} ends in {text[:80]!r}: expected a list of data objects")
    return set(names)


def entry_of(location: Location) -> object:
    """The class is private, but cannot change: every checkpoint of FileSystemWriter pickles it. Other readers ignore the layout."""
    entry = _StorageInfo(location.name, location.offset, location.length)
    if location.dtype is not None:
        setattr(entry, _LAYOUT, (location.dtype, location.shape, location.elements_offset))
    return entry


def location_of(entry: object) -> Location:
    """Also accepts the entries of PyTorch's FileSystemWriter and its subclasses, such as the writer of s3torchconnector."""
    name, offset, length = (getattr(entry, field, None) for field in ("relative_path", "offset", "length"))
    if not (isinstance(name, str) and isinstance(offset, int) and isinstance(length, int)):
        raise ValueError(f"the checkpoint has the entry {entry!r}: expected one of openlake.torch.StorageWriter or FileSystemWriter")
    if transforms := getattr(entry, "transform_descriptors", None):
        raise ValueError(f"{name} was written with the extensions {transforms}: expected none")
    return Location(name, offset, length, *getattr(entry, _LAYOUT, ()))


class _Recorder(io.BytesIO):
    """Records the position and size of each gap instead of storing it."""

    def __init__(self) -> None:
        super().__init__()
        self.gaps: list[tuple[int, int]] = []

    def seek(self, offset: int, whence: int = os.SEEK_SET, /) -> int:
        self.gaps.append((self.tell(), offset if whence == os.SEEK_CUR else -1))
        return self.tell()


@functools.lru_cache(maxsize=4096)
def envelope(dtype: torch.dtype, shape: tuple[int, ...]) -> tuple[bytes, bytes] | None:
    """What torch.save writes around the elements in row-major order, so that these can be uploaded from their own memory.

    None if this PyTorch does not leave exactly one gap for them.
    The ZIP entry of the elements has no valid CRC-32, as with `set_crc32_options(False)`. torch.load does not check it.
    """
    if not hasattr(torch.serialization, "skip_data"):
        return None
    # Its pages are never touched.
    tensor, stream = torch.empty(shape, dtype=dtype, device="cpu"), _Recorder()
    with torch.serialization.skip_data():
        torch.save(tensor, stream)
    if [size for _, size in stream.gaps] != [tensor.nbytes]:
        return None
    written, (position, _) = stream.getvalue(), stream.gaps[0]
    return written[:position], written[position:]
