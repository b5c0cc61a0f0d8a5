"""Keeps a local folder from loading while it has files of two models."""

import os
import posixpath
import threading
from collections.abc import Collection, Mapping

from .._invalidation import invalid_content
from .._weight_names import INDEX, SHARD
from .order import folder_of, is_model_file
from .source import File
from .target import CONFIGS, Target


class Gates:
    """A gate is a file of the copy without which its folder fails to load. It is invalid from the first change there until it is copied."""

    def __init__(self, target: Target, files: list[File], compared: Mapping[str, bool | None], superseded: Collection[str]) -> None:
        self._target, self._compared, self._lock = target, compared, threading.Lock()
        self._open: dict[str, list[str]] = {}
        self._closed = set[str]()
        folders: dict[str, dict[str, bool | None]] = {}
        for file in files:
            if not target.is_bucket and file.source in compared:
                folders.setdefault(folder_of(file), {})[str(file.name)] = compared[file.source]
        for folder, has_copies in folders.items():
            changes: list[bool | None] = [has_copy for has_copy in has_copies.values() if not has_copy]
            changes += [False for name in superseded if posixpath.dirname(name) == folder][:1]
            if False in changes and len(changes) > 1:
                present = [name for name, has_copy in has_copies.items() if has_copy is not None and os.path.isfile(target.place(name))]
                configs = [name for name in present if posixpath.basename(name) in CONFIGS]
                self._open[folder] = configs or [name for name in present if INDEX.fullmatch(name) or name.endswith(".metadata")]
        self.names = {name for names in self._open.values() for name in names}

    def before_writing(self, file: File) -> None:
        """For a file that is downloaded and verified, so that a source which fails earlier costs no model."""
        # A reader opens a new shard only through its index.
        is_new_shard = self._compared.get(file.source) is None and SHARD.fullmatch(str(file.name))
        if is_model_file(file) and not is_new_shard and file.name not in self.names:
            self.close(folder_of(file))

    def close(self, folder: str) -> None:
        with self._lock:
            while self._open.get(folder):
                name = self._open[folder][-1]
                self._target.write(name, invalid_content(name))
                self._closed.add(self._open[folder].pop())

    def begin_copy(self, file: File) -> bool:
        """Whether this is a gate that must be written again. From now on it is not closed any more."""
        with self._lock:
            if file.name in (names := self._open.get(folder_of(file), [])):
                names.remove(str(file.name))
            return file.name in self._closed
