"""Digests of what determines the bytes of a KV cache besides the tokens: an engine's settings and a model's files."""

import dataclasses
import enum
import hashlib
import json
import logging
import os
import re
import uuid
from collections.abc import Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, BinaryIO

from .._model_mirror import is_versioned_folder
from .._weight_names import MAX_HEADER_BYTES
from .changes import first_change

_log = logging.getLogger("openlake")

_MODEL_SUFFIXES = (".safetensors", ".bin", ".pt", ".pth", ".gguf", ".json", ".py")
_ADAPTER_CONFIG = "adapter_config.json"
# Larger files are sampled, because reading all weights again would add minutes to the start of each rank.
_MAX_WHOLE_FILE_BYTES = 32 << 20
_SAMPLE_BYTES = 4096
_SAMPLES_PER_FILE = 256
_READ_THREADS = 16


def fingerprint(settings: object) -> str:
    """128 bits in hexadecimal, equal in every process that has equal settings."""
    return hashlib.sha256(json.dumps(_plain(settings)).encode()).hexdigest()[:32]


def fields_of(settings: object, names: Iterable[str]) -> dict[str, object]:
    """None stands for a field that this release of the engine lacks."""
    return {name: getattr(settings, name, None) for name in names}


def describe_model(name: str, hf_config: Any = None, revision: str | None = None, started_ns: int | None = None) -> dict[str, object]:
    """Two fine-tunes can have the same path on different machines, and a branch of a repository can move.

    `started_ns` is a time before the engine began to load. If the model has changed since, the description equals no other.
    """
    config = {} if hf_config is None else hf_config.to_dict()
    config.pop("transformers_version", None)
    commit = getattr(revision, "resolved", None) or _downloaded_commit(name, revision, started_ns=started_ns)
    return {"name": name, "revision": commit or revision, "config": config, "files": _files_unless_on_hub(name, commit, started_ns)}


def describe_files(path: str | None, started_ns: int | None = None) -> dict[str, str]:
    """A digest of each file of a model or an adapter. Empty if `path` is no local file or folder."""
    files = _model_files(path)
    with ThreadPoolExecutor(_READ_THREADS, "openlake-fingerprint") as pool:
        digests = dict(zip((file.name for file in files), pool.map(_file_digest, files), strict=True))
    # Another replica may still be filling a versioned folder, but only with the same content.
    if started_ns is None or not path or "://" in path or is_versioned_folder(path):
        return digests
    changed = first_change([Path(path), *files], started_ns)
    return digests if changed is None else {path: _unique_version(changed)}


def describe_adapter(path: str, started_ns: int | None = None) -> dict[str, object]:
    """A LoRA adapter in a folder or on the hub."""
    commit = _downloaded_commit(path, None, _ADAPTER_CONFIG, started_ns)
    return {"revision": commit, "files": _files_unless_on_hub(os.path.expanduser(path), commit, started_ns)}


def adapter_version(path: str) -> object:
    """Changes whenever `describe_adapter` does, and reads no weights. It means nothing on another machine."""
    stats = {file.name: file.stat() for file in _model_files(os.path.expanduser(path))}
    versions = {name: (stat.st_ino, stat.st_size, stat.st_mtime_ns, stat.st_ctime_ns) for name, stat in stats.items()}
    return versions or _downloaded_commit(path, None, _ADAPTER_CONFIG)


def _files_unless_on_hub(name: str, commit: str | None, started_ns: int | None) -> dict[str, str]:
    """The name of a repository would look like a folder that was deleted."""
    return {} if commit and not os.path.exists(name) else describe_files(name, started_ns)


def _unique_version(changed: Path) -> str:
    _log.warning("%s has changed since the engine started, so this engine shares no KV cache through OpenLake until it restarts", changed)
    return uuid.uuid4().hex


def _model_files(path: str | None) -> list[Path]:
    if not (path and os.path.exists(path)):
        return []
    root = Path(path)
    return [root] if root.is_file() else [each for each in root.iterdir() if each.suffix in _MODEL_SUFFIXES and each.is_file()]


def _downloaded_commit(name: str, revision: str | None, config_name: str = "config.json", started_ns: int | None = None) -> str | None:
    try:
        from huggingface_hub import try_to_load_from_cache

        config = try_to_load_from_cache(name, config_name, revision=revision)
    except (ImportError, ValueError):
        # The name is not that of a repository.
        return None
    if not isinstance(config, str):
        return None
    snapshot, snapshots, repository = Path(config).parents[:3]
    branch = repository / "refs" / (revision or "main")
    # The first download also writes the branch, but there is then no other commit that the engine could have loaded.
    if started_ns is not None and branch.exists() and len(os.listdir(snapshots)) > 1 and branch.stat().st_ctime_ns >= started_ns:
        return _unique_version(branch)
    return snapshot.name


def _file_digest(path: Path) -> str:
    size = path.stat().st_size
    digest = hashlib.sha256(size.to_bytes(8, "little"))
    with path.open("rb") as file:
        if size <= _MAX_WHOLE_FILE_BYTES:
            digest.update(file.read())
            return digest.hexdigest()
        offsets = {size * index // _SAMPLES_PER_FILE for index in range(_SAMPLES_PER_FILE)}
        if path.suffix == ".safetensors":
            offsets.update(_tensor_middles(file))
        for offset in sorted(offsets):
            file.seek(offset)
            digest.update(file.read(_SAMPLE_BYTES))
    return digest.hexdigest()


def _tensor_middles(file: BinaryIO) -> list[int]:
    """A fine-tune may change only a few small tensors, which evenly spaced samples would miss."""
    length = min(int.from_bytes(file.read(8), "little"), MAX_HEADER_BYTES)
    try:
        spans = [entry["data_offsets"] for name, entry in json.loads(file.read(length)).items() if name != "__metadata__"]
        return [8 + length + max(start, (start + end - _SAMPLE_BYTES) // 2) for start, end in spans]
    except (ValueError, KeyError, TypeError, AttributeError):
        # The engine has loaded its model, so it does not use this file.
        return []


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
