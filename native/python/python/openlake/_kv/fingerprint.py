"""Digests of the settings that determine the bytes of a KV cache."""

import dataclasses
import enum
import hashlib
import json
import re
from collections.abc import Iterable, Mapping


def fingerprint(settings: object) -> str:
    """128 bits in hexadecimal, equal in every process that has equal settings."""
    return hashlib.sha256(json.dumps(_plain(settings)).encode()).hexdigest()[:32]


def fields_of(settings: object, names: Iterable[str]) -> dict[str, object]:
    """None stands for a field that this release of the engine lacks."""
    return {name: getattr(settings, name, None) for name in names}


def _plain(value: object) -> object:
    """JSON values without what differs between processes: the order of sets and mappings, and addresses."""
    if isinstance(value, enum.Enum):
        return value.name
    if value is None or isinstance(value, str | int | float):
        return value
    if isinstance(value, Mapping):
        return {str(key): _plain(value[key]) for key in sorted(value, key=str)}
    if isinstance(value, set | frozenset):
        return sorted(map(_plain, value), key=json.dumps)
    if isinstance(value, list | tuple):
        return [_plain(each) for each in value]
    if dataclasses.is_dataclass(value):
        return _plain(fields_of(value, (field.name for field in dataclasses.fields(value))))
    return re.sub(r" at 0x[0-9a-f]+", "", str(value))
