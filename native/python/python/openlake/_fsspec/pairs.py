"""Which file a transfer of several gives which name, and in which order."""

import glob
import graphlib
import os
from collections.abc import Callable, Sequence
from typing import Any

from fsspec.utils import check_contained, other_paths

Pair = tuple[str, str]


def is_paired(source: Any, target: Any) -> bool:
    return isinstance(source, list | tuple) and isinstance(target, list | tuple)


def pairs_of(
    fs: Any,
    source: Any,
    target: Any,
    is_directory: Callable[[str], bool],
    recursive: bool,
    maxdepth: int | None,
    plain: Callable[[str], str] = str,
) -> list[Pair]:
    """The rules of fsspec, except that a source that exists in `fs` is no pattern. `plain` removes the version from a name."""
    if is_paired(source, target):
        return _of_lists(fs, source, target, recursive, maxdepth)
    is_single, paths = isinstance(source, str), [source] if isinstance(source, str | os.PathLike) else list(source)
    patterns = {each for each in paths if glob.has_magic(os.fspath(each)) and not fs.exists(each)}
    literal = [each for each in paths if each not in patterns]
    names = fs.expand_path(literal, recursive, maxdepth, assume_literal=True) if literal else []
    if not is_single:
        # With `recursive`, fsspec drops a missing source if another one exists.
        names = sorted({*names, *map(fs._strip_protocol, literal)})
    if patterns or not literal:
        names = sorted({*names, *fs.expand_path(list(patterns), recursive, maxdepth)})
    # Names are relative to what all have in common, which must be the source even if its only file lies deeper.
    root = names[:1] if is_single and not patterns else []
    if is_single and (not recursive or maxdepth is not None):
        names = [name for name in names if not (name.endswith("/") or fs.isdir(name))]
    if isinstance(target, list | tuple):
        return _of_lists(fs, names, target, False, None) if names else []
    if patterns or not is_single:
        is_into = len(names) == 1
    else:
        is_into = bool(names) and not source.endswith("/") and (target.endswith("/") or is_directory(target))
    root = [] if names[:1] == root else root
    targets = other_paths(list(map(plain, root + names)), target, exists=is_into, flatten=not is_single)[len(root) :] if names else []
    pairs = list(zip(names, targets, strict=True))
    refuse_collisions(pairs, fs.isfile)
    return pairs


def _of_lists(fs: Any, sources: Sequence[Any], targets: Sequence[Any], recursive: bool, maxdepth: int | None) -> list[Pair]:
    if len(sources) != len(targets):
        raise ValueError(f"there are {len(targets)} targets, expected {len(sources)}, one for each source")
    pairs: list[Pair] = []
    for source, target in zip(sources, targets, strict=True):
        if recursive and fs.isdir(source):
            names = fs.expand_path([source], True, maxdepth, assume_literal=True)
            check_contained(os.fspath(target), below := other_paths(names, os.fspath(target)))
            pairs += zip(names, below, strict=True)
        else:
            pairs.append((source, target))
    return pairs


def reads_first(pairs: list[Pair]) -> list[Pair]:
    """Where sources and targets overlap, each file is copied before it is replaced."""
    readers: dict[str, list[Pair]] = {}
    for pair in pairs:
        if pair[0] != pair[1]:
            readers.setdefault(pair[0], []).append(pair)
    try:
        return list(graphlib.TopologicalSorter({pair: readers.get(pair[1], ()) for pair in pairs}).static_order())
    except graphlib.CycleError as error:
        raise ValueError(f"{error.args[1][0][0]} and other files would replace each other: move one to a new name first") from None


def refuse_collisions(pairs: list[Pair], is_file: Callable[[str], bool]) -> None:
    sources: dict[str, set[str]] = {}
    for source, target in pairs:
        sources.setdefault(target, set()).add(source)
    for target, names in sources.items():
        if len(names) > 1 and len(files := sorted(filter(is_file, names))) > 1:
            raise ValueError(f"{files[0]} and {files[1]} would both become {target}, expected a target of its own for each")
