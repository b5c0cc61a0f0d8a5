"""Finds the files that an engine has loaded, which is quick, and describes their content, which reads all of them."""

import hashlib
import os
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from .._client import Client
from .._model_listing import UNRELATED_FOLDER
from .._model_mirror import is_current, is_versioned_folder
from .changes import first_change
from .file_digests import FileVersion, file_digests, file_version

_WEIGHT_SUFFIXES = (".safetensors", ".bin", ".pt", ".pth", ".gguf")
_MODEL_SUFFIXES = (*_WEIGHT_SUFFIXES, ".json", ".py")
# Some of Mistral's repositories have only the second.
_MODEL_CONFIGS = ("config.json", "params.json")
# The Hub stores larger files in Git LFS.
_MAX_GIT_BLOB_BYTES = 50 << 20


class UnidentifiedWeights(Exception):
    """Nothing proves which weights the engine has. The message is the cause."""


class WeightFile(NamedTuple):
    name: str
    path: Path
    # None in the folder that stands for a bucket's model. Another replica may still be filling it, but only with the same content.
    version: FileVersion | None


class WeightFiles(NamedTuple):
    files: list[WeightFile]
    # Of a repository on the Hugging Face Hub.
    commit: str | None = None

    def size_bytes(self) -> int:
        return sum(file.path.stat().st_size for file in self.files)


def find_model(
    name: str, started_ns: int | None, *, revision: str | None = None, download_dir: str | None = None, is_random: bool = False
) -> WeightFiles:
    """`started_ns` is a time before the engine began to load. A model with random weights needs only its configuration."""
    if not os.path.exists(name):
        return _find_on_hub(name, _MODEL_CONFIGS, started_ns, revision, download_dir)
    found = find_files(name, started_ns)
    return found if is_random else _with_weights(name, found)


def find_adapter(name: str, started_ns: int | None = None) -> WeightFiles:
    path = os.path.expanduser(name)
    if not os.path.exists(path):
        return _find_on_hub(name, ("adapter_config.json",), started_ns)
    return _with_weights(name, _unchanged(Path(path), _top_files(Path(path)), started_ns))


def find_files(path: str, started_ns: int | None) -> WeightFiles:
    """A local file, or the files of a model's folder."""
    paths = _model_files(Path(path))
    if is_versioned_folder(path):
        return WeightFiles([WeightFile(str(each.relative_to(path)), each, None) for each in paths])
    return _unchanged(Path(path), paths, started_ns)


def check_bucket(prefix: str, folder: str) -> None:
    """The name of the folder has the ETags from before the load. Those are the loaded ones only if the bucket still has them."""
    with Client("http") as client:
        if not is_current(client, prefix, folder):
            raise _changed(prefix)


def describe(found: WeightFiles, started_ns: int | None = None, *, shares_reads: bool = False) -> dict[str, object]:
    """Equal on all machines that have the same bytes."""
    digests = file_digests([file.path for file in found.files], started_ns if shares_reads else None)
    described = []
    for file, digest in zip(found.files, digests, strict=True):
        # The commit covers what is as the Hub sent it. Machines may have downloaded different parts of a repository.
        is_covered = found.commit is not None and _is_as_downloaded(file.path, digest)
        if file.version is not None and file_version(file.path) != file.version:
            raise _changed(file.path)
        if is_covered:
            continue
        if found.commit is not None and file.path.is_symlink() and started_ns is not None and file.path.stat().st_ctime_ns >= started_ns:
            raise _changed(file.path)
        described.append((file.name, digest))
    return {"commit": found.commit, "files": sorted(described)}


def _changed(place: object) -> UnidentifiedWeights:
    return UnidentifiedWeights(f"{place} has changed since the engine started")


def _with_weights(name: str, found: WeightFiles) -> WeightFiles:
    if not any(file.path.suffix in _WEIGHT_SUFFIXES for file in found.files):
        raise UnidentifiedWeights(f"{name} has no weight files on this machine")
    return found


def _unchanged(root: Path, paths: list[Path], started_ns: int | None) -> WeightFiles:
    files = [WeightFile(str(path.relative_to(root)), path, file_version(path)) for path in paths]
    if started_ns is not None and (changed := first_change([root, *paths], started_ns)) is not None:
        raise _changed(changed)
    return WeightFiles(files)


def _top_files(root: Path) -> list[Path]:
    return [root] if root.is_file() else sorted(each for each in root.iterdir() if each.suffix in _MODEL_SUFFIXES and each.is_file())


def _model_files(root: Path) -> list[Path]:
    return _top_files(root) if root.is_file() else [*_top_files(root), *_nested_weights(root, {root.resolve()})]


def _nested_weights(parent: Path, visited: set[Path]) -> Iterator[Path]:
    """An index may name shards in a subfolder, and some models keep an encoder in one. Adapters there are identified by themselves."""
    for folder in sorted(parent.iterdir()):
        if UNRELATED_FOLDER.fullmatch(folder.name) or not folder.is_dir() or folder.resolve() in visited:
            continue
        # The engine cannot have loaded from a folder such as lost+found.
        if not os.access(folder, os.R_OK | os.X_OK):
            continue
        visited.add(folder.resolve())
        yield from (each for each in _top_files(folder) if each.suffix in _WEIGHT_SUFFIXES and not each.name.startswith("adapter_"))
        yield from _nested_weights(folder, visited)


def _find_on_hub(
    name: str, config_names: Sequence[str], started_ns: int | None, revision: str | None = None, download_dir: str | None = None
) -> WeightFiles:
    """An engine's first start downloads the files, so their times prove nothing. With `download_dir`, the weights have their own cache."""
    pinned = getattr(revision, "resolved", None)
    snapshot = _snapshot(name, config_names, pinned or revision)
    if snapshot is None:
        raise UnidentifiedWeights(f"{name} is neither on this machine nor in its cache of the Hugging Face Hub")
    repository = snapshot.parents[1]
    branch = repository / "refs" / (pinned or revision or "main")
    # The first download also writes the branch, but there is then no other commit that the engine could have loaded.
    if started_ns is not None and branch.exists() and len(os.listdir(snapshot.parent)) > 1 and branch.stat().st_ctime_ns >= started_ns:
        raise _changed(branch)
    roots = [snapshot] if download_dir is None else [snapshot, Path(download_dir, repository.name, "snapshots", snapshot.name)]
    files = [file for root in roots if root.is_dir() for file in _unchanged(root, _model_files(root), None).files]
    return WeightFiles(files, snapshot.name)


def _snapshot(name: str, config_names: Sequence[str], revision: str | None) -> Path | None:
    try:
        from huggingface_hub import try_to_load_from_cache

        configs = [try_to_load_from_cache(name, each, revision=revision) for each in config_names]
    except (ImportError, ValueError):
        # The name is not that of a repository.
        return None
    return next((Path(each).parent for each in configs if isinstance(each, str)), None)


def _is_as_downloaded(path: Path, digest: str) -> bool:
    """A snapshot links to blobs that are named after their content: by its SHA-256 in Git LFS, and otherwise by its ID in Git."""
    if not path.is_symlink():
        return False
    blob_name = path.readlink().name
    if blob_name == digest or path.stat().st_size > _MAX_GIT_BLOB_BYTES:
        return blob_name == digest
    content = path.read_bytes()
    git_object = b"blob %d\0" % len(content) + content
    return blob_name in (hashlib.sha1(git_object, usedforsecurity=False).hexdigest(), hashlib.sha256(git_object).hexdigest())
