"""Paths, and what exists under them."""

import glob
import os
from collections.abc import Iterator
from datetime import datetime
from hashlib import sha256
from typing import Any

from fsspec import AbstractFileSystem

from .._client import Client
from .._empty_folders import empty_folders, forget_parents
from .callers import is_from_mapper
from .entries import Entry, directory, head, list_buckets, list_current, list_versions
from .options import refuse_others

VERSION_MARK = "?versionId="


class Listing(AbstractFileSystem):  # type: ignore[misc]
    client: Client
    version_aware: bool
    _endpoint_url: str

    @property
    def _empty_folders(self) -> set[str]:
        return empty_folders(self._endpoint_url)

    def _name(self, path: Any) -> str:
        name: str = self._strip_protocol(path).lstrip("/")
        if not name:
            raise ValueError(f"path is {path!r}, expected openlake://BUCKET/KEY")
        return name

    def _locate(self, path: Any, version_id: str | None = None) -> tuple[str, str | None]:
        """The name without a version, and the version."""
        name = self._name(path)
        name, _, in_path = name.partition(VERSION_MARK) if self.version_aware else (name, "", "")
        if in_path and version_id and in_path != version_id:
            raise ValueError(f"version_id is {version_id!r}, expected {in_path!r} as in the path")
        return name, version_id or in_path or None

    def _target(self, path: Any) -> str:
        name, version_id = self._locate(path)
        if version_id is not None:
            raise ValueError(f"path is {path!r}, expected one without a version, because a version cannot be changed")
        return name

    def split_path(self, path: Any) -> tuple[str, str, str | None]:
        """Returns the bucket, the key and the version ID.

        Args:
            path: A path or URL.
        """
        name, version_id = self._locate(path)
        bucket, _, key = name.partition("/")
        return bucket, key, version_id

    def _forget_parents(self, name: str) -> None:
        forget_parents(self._endpoint_url, name)

    def _has_children(self, name: str) -> bool:
        if is_found := any(objects for objects, _ in self.client._pages(f"s3://{name}/", max_keys=1)):
            self._forget_parents(f"{name}/")
        return is_found

    def _empty_below(self, name: str) -> list[str]:
        return [each for each in self._empty_folders.copy() if f"{each}/".startswith(f"{name}/")]

    def info(self, path: Any, version_id: str | None = None, **options: Any) -> Entry:
        """Describes a file or directory. A file has the keys of s3fs, such as `ETag`, `LastModified` and `VersionId`.

        Args:
            path: The file or directory.
            version_id: A version of the file.
            **options: Hints, such as `refresh`.
        """
        refuse_others("info", options)
        if not self._strip_protocol(path).strip("/"):
            return directory("")
        name, version_id = self._locate(path, version_id)
        if "/" not in name and version_id is None:
            self._has_children(name)
            return directory(name)
        try:
            entry = head(self.client._engine(), name, version_id).entry
        except FileNotFoundError:
            if version_id is None and (self._has_children(name) or self._empty_below(name)):
                return directory(name)
            raise
        if version_id is None:
            self._forget_parents(name)
        return entry

    # The base class would take any error, such as a denied or unreachable store, for a missing path.
    def _type_of(self, path: Any, **options: Any) -> str | None:
        try:
            return str(self.info(path, **options)["type"])
        except FileNotFoundError:
            return None

    def exists(self, path: Any, **options: Any) -> bool:
        """Whether a file or directory exists. It raises an error that leaves this unknown.

        Args:
            path: The file or directory.
            **options: Those of `info`.
        """
        return self._type_of(path, **options) is not None

    lexists = exists

    def isfile(self, path: Any) -> bool:
        """Whether an object has this name.

        Args:
            path: The file.
        """
        return self._type_of(path) == "file"

    def isdir(self, path: Any) -> bool:
        """Whether this is a directory, and no object has its name.

        Args:
            path: The directory.
        """
        return self._type_of(path) == "directory"

    def _below(self, name: str, has_folders: bool, versions: bool, prefix: str = "") -> Iterator[Entry]:
        if versions and not self.version_aware:
            raise ValueError("versions is True, expected a filesystem with version_aware=True")
        start = f"{name}/{prefix}"
        engine, current = self.client._engine(), None
        for entry in (list_versions if self.version_aware else list_current)(engine, start, has_folders):
            if self.version_aware and not versions and entry["type"] == "directory":
                # A listing of versions also has the folders whose files are all deleted.
                current = {each["name"] for each in list_current(engine, start, True)} if current is None else current
                if entry["name"] not in current:
                    continue
            if versions and entry.get("VersionId", "null") != "null" and not entry["name"].endswith("/"):
                yield {**entry, "name": entry["name"] + VERSION_MARK + entry["VersionId"]}
            elif versions or entry.get("IsLatest", True):
                if not versions:
                    self._forget_parents(entry["name"])
                yield entry
        for folder in self._empty_below(name):
            if f"{folder}/".startswith(start):
                yield directory("/".join(folder.split("/")[: start.count("/") + 1 if has_folders else None]) + "/")

    def _children(self, name: str, versions: bool, prefix: str = "") -> list[Entry] | None:
        """None if the name is no directory."""
        found, entries = list(self._below(name, True, versions, prefix)), dict[tuple[str, str], Entry]()
        for entry in found:
            if not entry["name"].endswith("/"):
                entries[entry["name"], "file"] = entry
            elif entry["name"] != f"{name}/" and not entry["name"].endswith("//"):
                entries[entry["name"][:-1], "folder"] = directory(entry["name"][:-1])
        return [entries[key] for key in sorted(entries)] if found or "/" not in name else None

    def ls(self, path: Any, detail: bool = True, refresh: bool = False, versions: bool = False, **options: Any) -> list[Any]:
        """Lists a directory, a file, or with an empty path the buckets.

        Args:
            path: What to list.
            detail: Whether to return dicts instead of names.
            refresh: A hint. Listings are never cached.
            versions: Whether to list each version, as `NAME?versionId=ID`. It needs `version_aware`.
            **options: Hints.
        """
        refuse_others("ls", options)
        if not self._strip_protocol(path).strip("/"):
            entries = list_buckets(self.client._engine())
        elif (children := self._children(name := self._name(path), versions)) is not None:
            entries = children
        else:
            parent, _, base = name.rpartition("/")
            siblings = self._children(parent, True, base) if versions else None
            entries = [entry for entry in siblings or () if entry["Key"] == name] or [self.info(name)]
        return entries if detail else [entry["name"] for entry in entries]

    def _down_to(self, name: str, depth: int, versions: bool, prefix: str = "") -> Iterator[Entry]:
        try:
            children = self._children(name, versions, prefix)
        except FileNotFoundError:
            return
        if children is not None:
            yield directory(f"{name}/")
        for entry in children or ():
            yield entry if entry["type"] == "file" else directory(f"{entry['name']}/")
            if entry["type"] == "directory" and depth > 1:
                yield from self._down_to(entry["name"], depth - 1, versions)

    def find(
        self,
        path: Any,
        maxdepth: int | None = None,
        withdirs: bool = False,
        detail: bool = False,
        prefix: str = "",
        versions: bool = False,
        **options: Any,
    ) -> Any:
        """Lists all files below a path.

        Args:
            path: A directory or file.
            maxdepth: The number of levels to list.
            withdirs: Whether to include directories.
            detail: Whether to return a dict of descriptions by name.
            prefix: What the names below `path` must start with.
            versions: As for `ls`.
            **options: Hints.
        """
        refuse_others("find", options)
        if maxdepth is not None and maxdepth < 1:
            raise ValueError(f"maxdepth is {maxdepth}, expected at least 1")
        root, entries = self._name(path), dict[str, Entry]()
        for entry in self._below(root, False, versions, prefix) if maxdepth is None else self._down_to(root, maxdepth, versions, prefix):
            parent = name = entry["name"]
            if not name.endswith("/"):
                entries[name] = entry
            while withdirs and len(parent := parent.rpartition("/")[0]) >= len(root):
                entries.setdefault(parent, directory(parent))
        if not entries and not prefix and self.isfile(root):
            entries = {entry["name"]: entry for entry in self.ls(root, True, versions=True)} if versions else {root: self.info(root)}
        return {name: entries[name] for name in sorted(entries)} if detail else sorted(entries)

    def walk(self, path: Any, maxdepth: int | None = None, topdown: bool = True, on_error: Any = "omit", **options: Any) -> Iterator[Any]:
        """Yields each directory with the names of its directories and files.

        Args:
            path: The top directory.
            maxdepth: The number of levels.
            topdown: Whether a directory comes before its children, which the caller can then remove from the list.
            on_error: For a directory that cannot be listed, at any depth: "omit", "raise", or a function that takes the error.
            **options: `detail`, and those of `ls`.
        """
        if maxdepth is not None and maxdepth < 1:
            raise ValueError(f"maxdepth is {maxdepth}, expected at least 1")
        for level in super().walk(path, 1, True, on_error, **options):
            if topdown:
                yield level
            for child in level[1] if maxdepth != 1 else ():
                yield from self.walk(f"{level[0]}/{child}", maxdepth and maxdepth - 1, topdown, on_error, **options)
            if not topdown:
                yield level

    def du(self, path: Any, total: bool = True, maxdepth: int | None = None, withdirs: bool = False, **options: Any) -> Any:
        """Returns the size of the files below a path.

        Args:
            path: A directory or file.
            total: Whether to return the sum instead of a dict by name.
            maxdepth: As for `find`.
            withdirs: As for `find`.
            **options: Those of `find`.
        """
        sizes = {name: entry["size"] for name, entry in self.find(path, maxdepth, withdirs, True, **options).items()}
        return sum(sizes.values()) if total else sizes

    def expand_path(
        self, path: Any, recursive: bool = False, maxdepth: int | None = None, assume_literal: bool = False, **options: Any
    ) -> list[str]:
        """Returns the paths that patterns stand for. A path that exists is not a pattern: removing `run[1]` must not remove `run1`.

        Args:
            path: A path or pattern, or a list of them.
            recursive: Whether to include everything below them.
            maxdepth: As for `find`.
            assume_literal: Whether no path is a pattern.
            **options: Hints.
        """
        refuse_others("expand_path", options)
        paths = [path] if isinstance(path, str | os.PathLike) else list(path)
        literal = {each for each in paths if assume_literal or glob.has_magic(os.fspath(each)) and self._is_literal(each)}
        found = super().expand_path(list(literal), recursive, maxdepth, assume_literal=True) if literal else []
        if (others := [each for each in paths if each not in literal]) or not literal:
            found += super().expand_path(others, recursive, maxdepth)
        return sorted(set(found))

    def _is_literal(self, path: Any) -> bool:
        return is_from_mapper() or self._locate(path)[1] is not None or self.exists(path)

    def modified(self, path: Any, version_id: str | None = None, refresh: bool = False) -> datetime:
        """Returns when a file was written, in UTC.

        Args:
            path: The file.
            version_id: A version of it.
            refresh: A hint.

        Raises:
            IsADirectoryError: A directory has no time.
        """
        if (entry := self.info(path, version_id))["type"] != "file":
            raise IsADirectoryError(f"{path} is a directory, which has no modification time")
        moment: datetime = entry["LastModified"]
        return moment

    def ukey(self, path: Any) -> str:
        """Returns a token that changes when the content of a file does.

        Args:
            path: The file.
        """
        entry = self.info(path)
        return sha256(str({key: entry[key] for key in ("name", "size", "type", "ETag") if key in entry}).encode()).hexdigest()

    def checksum(self, path: Any, refresh: bool = False) -> int:
        """Returns the ETag of a file as a number, as s3fs does.

        Args:
            path: The file.
            refresh: A hint.
        """
        try:
            return int(self.info(path).get("ETag", "").strip('"').partition("-")[0], 16)
        except ValueError:
            return int(self.ukey(path), 16)
