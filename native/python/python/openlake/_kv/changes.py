"""Tells whether a path still leads to what an engine has loaded from it.

An engine creates its adapters after the load, so none can look at the files before. Instead, the filesystem proves that nothing has
happened since the start: it sets the `ctime` of whatever is written, created, linked or renamed, and no program can set that back.
"""

import os
from collections.abc import Iterable, Iterator
from pathlib import Path
from stat import S_ISDIR, S_ISLNK
from typing import NamedTuple

# As in Linux.
_MAX_LINKS = 40


class _Step(NamedTuple):
    path: Path
    parent: os.stat_result
    # None if it is missing.
    entry: os.stat_result | None
    is_last: bool


def first_change(paths: Iterable[Path], since_ns: int) -> Path | None:
    """A file, folder or link on the way to one of `paths` that may have changed. Ask after reading them, to cover that time too."""
    return next((step.path for path in paths for step in _steps(path) if _has_changed(step, since_ns)), None)


def _has_changed(step: _Step, since_ns: int) -> bool:
    has_parent_changed = step.parent.st_ctime_ns >= since_ns
    if step.entry is None:
        return has_parent_changed
    if step.entry.st_ctime_ns < since_ns:
        return False
    # A model's own folder also counts if it has gained or lost a file.
    if step.is_last or not S_ISDIR(step.entry.st_mode):
        return True
    # Folders such as /tmp and ~/.cache get new entries during every start, which sets both times. A rename sets only one.
    return has_parent_changed and step.entry.st_ctime_ns != step.entry.st_mtime_ns


def _steps(path: Path) -> Iterator[_Step]:
    """Resolves a path as the kernel does. `realpath` would hide the links."""
    folder, remaining, links = Path(), list(path.parts), 0
    while remaining and links <= _MAX_LINKS:
        current = folder / remaining.pop(0)
        try:
            entry = current.lstat()
        except (FileNotFoundError, NotADirectoryError):
            yield _Step(current, folder.stat(), None, is_last=True)
            return
        yield _Step(current, current.parent.stat(), entry, is_last=False)
        if S_ISLNK(entry.st_mode):
            remaining[:0] = current.readlink().parts
            links += 1
        else:
            folder = current
    yield _Step(folder, folder.parent.stat(), folder.stat(), is_last=True)
