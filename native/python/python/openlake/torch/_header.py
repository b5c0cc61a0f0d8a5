"""The header of a safetensors file: 8 bytes with its length, then JSON that names the dtype, shape and byte range of each tensor."""

import json
import math
import reprlib
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

import torch

from .. import Client, ObjectInfo
from ._process import without_collections
from ._transfer import Stored, size_of

# The limit of the safetensors library.
MAX_JSON_BYTES = 100_000_000
METADATA_KEY = "__metadata__"
_MAX_DIMENSIONS = 64
_FIRST_READ_BYTES = 256 << 10

# Bits per element and the name in torch. Files store tensors in the reverse of this order, which aligns every element.
_DTYPES = {
    "BOOL": (8, "bool"),
    "F4": (4, "float4_e2m1fn_x2"),
    "F6_E2M3": (6, ""),
    "F6_E3M2": (6, ""),
    "U8": (8, "uint8"),
    "I8": (8, "int8"),
    "F8_E5M2": (8, "float8_e5m2"),
    "F8_E4M3": (8, "float8_e4m3fn"),
    "F8_E8M0": (8, "float8_e8m0fnu"),
    "F8_E4M3FNUZ": (8, "float8_e4m3fnuz"),
    "F8_E5M2FNUZ": (8, "float8_e5m2fnuz"),
    "I16": (16, "int16"),
    "U16": (16, "uint16"),
    "F16": (16, "float16"),
    "BF16": (16, "bfloat16"),
    "I32": (32, "int32"),
    "U32": (32, "uint32"),
    "F32": (32, "float32"),
    "C64": (64, "complex64"),
    "F64": (64, "float64"),
    "I64": (64, "int64"),
    "U64": (64, "uint64"),
}
_TORCH_DTYPES: dict[str, torch.dtype] = {code: getattr(torch, name) for code, (_, name) in _DTYPES.items() if hasattr(torch, name)}
_CODES = {dtype: code for code, dtype in _TORCH_DTYPES.items()}
_POSITIONS = {code: position for position, code in enumerate(_DTYPES)}


class SafetensorsError(ValueError):
    """An object is not a valid safetensors file or index, or the files of a model do not belong together."""


def invalid(url: str, field: str, value: object, expected: str) -> SafetensorsError:
    return SafetensorsError(f"{url}: {field} is {reprlib.repr(value)}: expected {expected}")


class _Entry(NamedTuple):
    code: str
    shape: tuple[int, ...]
    begin: int
    end: int


@dataclass(frozen=True)
class Header:
    """Of one version of an object. The entries are in the order of their bytes."""

    source: ObjectInfo
    data_offset: int
    entries: dict[str, _Entry]
    metadata: dict[str, str]

    def stored(self, name: str) -> Stored:
        entry = self.entries[name]
        dtype, shape = _TORCH_DTYPES.get(entry.code), entry.shape
        if dtype is None:
            raise invalid(self.source.url, f"the dtype of {name!r}", entry.code, f"one that PyTorch {torch.__version__} supports")
        if entry.code == "F4":
            # The file counts 4-bit values, and PyTorch counts pairs of them.
            if shape[-1] % 2 == 1:
                raise invalid(self.source.url, f"the shape of {name!r}", shape, "an even last dimension for F4")
            shape = (*shape[:-1], shape[-1] // 2)
        return Stored(self.source, self.data_offset + entry.begin, dtype, shape)


@without_collections()
def parse_json(url: str, field: str, text: bytes | bytearray) -> dict[str, object]:
    def without_duplicates(pairs: list[tuple[str, object]]) -> dict[str, object]:
        if len(members := dict(pairs)) < len(pairs):
            raise ValueError(f"duplicate key {reprlib.repr(Counter(key for key, _ in pairs).most_common(1)[0][0])}")
        return members

    try:
        document = json.loads(text.decode(), object_pairs_hook=without_duplicates)
    except (ValueError, RecursionError) as error:
        raise invalid(url, field, bytes(text[:24]), f"JSON in UTF-8 ({error})") from None
    if not isinstance(document, dict):
        raise invalid(url, field, document, "a JSON object")
    return document


def _sizes(value: object) -> tuple[int, ...] | None:
    if isinstance(value, list) and len(value) <= _MAX_DIMENSIONS and all(type(size) is int and 0 <= size < 1 << 63 for size in value):
        return tuple(value)
    return None


def _parse_entry(url: str, name: str, fields: object) -> _Entry:
    tensor = reprlib.repr(name) if len(name) > 200 else repr(name)
    if not isinstance(fields, dict):
        raise invalid(url, f"the entry of {tensor}", fields, "an object with dtype, shape and data_offsets")
    code, shape, offsets = fields.get("dtype"), _sizes(fields.get("shape")), _sizes(fields.get("data_offsets"))
    if not isinstance(code, str) or code not in _DTYPES:
        raise invalid(url, f"the dtype of {tensor}", code, f"one of {', '.join(_DTYPES)}")
    # Even an empty tensor needs strides that fit 63 bits.
    if shape is None or math.prod(max(size, 1) for size in shape) >= 1 << 60:
        expected = f"at most {_MAX_DIMENSIONS} non-negative integers with a product below 2^60"
        raise invalid(url, f"the shape of {tensor}", fields.get("shape"), expected)
    bits = math.prod(shape) * _DTYPES[code][0]
    if offsets is None or len(offsets) != 2 or (offsets[1] - offsets[0]) * 8 != bits:
        expected = f"[begin, end] of {bits / 8:.15g} bytes, for {code} {list(shape)}"
        raise invalid(url, f"data_offsets of {tensor}", fields.get("data_offsets"), expected)
    return _Entry(code, shape, offsets[0], offsets[1])


@without_collections()
def _parse_entries(url: str, document: Mapping[str, Any]) -> dict[str, _Entry]:
    """In the order of their bytes. A model can have a hundred thousand tensors, but few kinds, and each kind is validated once."""
    kinds: dict[str, _Entry] = {}
    parsed: list[tuple[int, int, int, str, _Entry]] = []
    for name, fields in document.items():
        try:
            # Unlike a tuple, the text tells 1 from 1.0 and from true.
            kind, (begin, end) = f"{fields['dtype']!r}{fields['shape']!r}", fields["data_offsets"]
            code, shape, first, last = kinds[kind]
            if type(begin) is type(end) is int and 0 <= begin <= end < 1 << 63 and end - begin == last - first:
                parsed.append((begin, end, len(parsed), name, _Entry(code, shape, begin, end)))
                continue
        except (KeyError, TypeError, ValueError):
            pass
        entry = _parse_entry(url, name, fields)
        kinds[kind] = entry
        parsed.append((entry.begin, entry.end, len(parsed), name, entry))
    return {name: entry for *_, name, entry in sorted(parsed)}


def read_header(client: Client, obj: str | ObjectInfo) -> Header:
    """Validates the header against the size of the object, so that no tensor is allocated for bytes that do not exist."""
    source = client.stat(obj) if isinstance(obj, str) else obj
    url = source.url
    if source.size < 8:
        raise invalid(url, "the size of the object", source.size, "a safetensors file of at least 8 bytes")
    head = bytearray(min(source.size, _FIRST_READ_BYTES))
    client.get_ranges_into(source, [(0, head)])
    length, limit = int.from_bytes(head[:8], "little"), min(MAX_JSON_BYTES, source.size - 8)
    if length > limit:
        raise invalid(url, "the header length", length, f"a safetensors file with a header of at most {limit} bytes")
    rest = bytearray(max(0, 8 + length - len(head)))
    if rest:
        client.get_ranges_into(source, [(len(head), rest)])
    document = parse_json(url, "the header", head[8 : 8 + length] + rest)
    metadata = document.pop(METADATA_KEY, None)
    if metadata is None:
        metadata = {}
    if not isinstance(metadata, dict) or not all(isinstance(value, str) for value in metadata.values()):
        raise invalid(url, METADATA_KEY, metadata, "an object whose values are strings")
    entries, end = _parse_entries(url, document), 0
    for name, entry in entries.items():
        if entry.begin != end:
            raise invalid(url, f"the offset of {reprlib.repr(name)}", entry.begin, f"{end}, because tensors have no gaps or overlaps")
        end = entry.end
    if 8 + length + end != source.size:
        raise invalid(url, "the size of the object", source.size, f"{8 + length + end} bytes, as its header declares")
    return Header(source, 8 + length, entries, metadata)


def check_dtype(name: str, tensor: torch.Tensor) -> None:
    if tensor.dtype not in _CODES:
        raise ValueError(f"the dtype of {name!r} is {tensor.dtype}: expected one of {', '.join(str(dtype) for dtype in _CODES)}")
    if _CODES[tensor.dtype] == "F4" and tensor.dim() == 0:
        raise ValueError(f"the shape of {name!r} is []: expected at least one dimension for {tensor.dtype}")


def serialize(tensors: Mapping[str, torch.Tensor], metadata: Mapping[str, str] | None) -> list[bytes | torch.Tensor]:
    """The header and the tensors, in the order in which the safetensors library writes them."""
    names = sorted(tensors, key=lambda name: (-_POSITIONS[_CODES[tensors[name].dtype]], name))
    document: dict[str, object] = {} if metadata is None else {METADATA_KEY: dict(metadata)}
    end = 0
    for name in names:
        tensor = tensors[name]
        code, shape = _CODES[tensor.dtype], list(tensor.shape)
        if code == "F4":
            shape[-1] *= 2
        document[name] = {"dtype": code, "shape": shape, "data_offsets": [end, end + size_of(tensor)]}
        end += size_of(tensor)
    text = json.dumps(document, ensure_ascii=False, separators=(",", ":")).encode()
    text += b" " * (-len(text) % 8)
    if len(text) > MAX_JSON_BYTES:
        raise ValueError(f"the header is {len(text)} bytes: expected at most {MAX_JSON_BYTES}, with less metadata or fewer tensors")
    return [len(text).to_bytes(8, "little") + text, *(tensors[name] for name in names)]
