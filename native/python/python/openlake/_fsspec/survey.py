"""What one transfer or removal has learned from its listings, so that it does not ask about each name again."""

from collections.abc import Iterable
from typing import Any

from .entries import Entry


class Survey:
    """It stands in for the filesystem in `pairs_of`, and lasts for one call."""

    def __init__(self, fs: Any) -> None:
        self._fs, self._strip_protocol = fs, fs._strip_protocol
        self._entries: dict[str, Entry] = {}
        # By directory, whether it has the empty object that consoles create for a folder.
        self._has_marker: dict[str, bool] = {}
        # The directories whose listings it has recorded. An object may have the same name.
        self.roots: set[str] = set()
        self._exists: dict[str, bool] = {}
        self._is_directory: dict[str, bool] = {}

    def record(self, root: str, entries: dict[str, Entry], markers: set[str] | None) -> None:
        """`markers` is None if the listing does not show them."""
        if root in entries and entries[root]["type"] == "directory" and self.file(root) is None:
            self.roots.add(root)
        self._entries |= {name: entry for name, entry in entries.items() if name != root or entry["type"] == "file"}
        if markers is not None:
            self._has_marker |= {name: f"{name}/" in markers for name in entries}

    def forget(self, name: str) -> None:
        self._entries.pop(name, None)

    def file(self, name: str) -> Entry | None:
        entry = self._entries.get(name)
        return entry if entry is not None and entry["type"] == "file" else None

    def is_listed_directory(self, name: str) -> bool:
        return name in self._entries and self._entries[name]["type"] == "directory"

    def is_known_directory(self, name: str) -> bool:
        """False also for a name that no listing has shown. Only for a root does it ask the store."""
        return self.isdir(name) if name in self.roots else self.is_listed_directory(name)

    def markers_of(self, directories: Iterable[str]) -> list[str]:
        """The names of the objects that mark these directories."""
        names = [name for name in directories if "/" in name]
        unknown = [name for name in names if name not in self._has_marker]
        self._has_marker |= zip(unknown, self._fs.client.exists(f"s3://{name}/" for name in unknown), strict=True)
        return [f"{name}/" for name in names if self._has_marker[name]]

    def expand_path(self, path: Any, recursive: bool = False, maxdepth: int | None = None, assume_literal: bool = False) -> list[str]:
        names: list[str] = self._fs.expand_path(path, recursive, maxdepth, assume_literal, _survey=self)
        return names

    def exists(self, path: Any) -> bool:
        if (name := self._strip_protocol(path)) not in self._exists:
            self._exists[name] = name in self._entries or self._fs.exists(path)
        return self._exists[name]

    def isfile(self, path: Any) -> bool:
        name = self._strip_protocol(path)
        return self.file(name) is not None if name in self._entries else bool(self._fs.isfile(path))

    def isdir(self, path: Any) -> bool:
        if (name := self._strip_protocol(path)) in self._entries:
            return self.is_listed_directory(name)
        if name not in self._is_directory:
            self._is_directory[name] = self._fs.isdir(path)
        return self._is_directory[name]
