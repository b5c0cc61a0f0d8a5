"""What exists below a path."""

import glob
import os
from collections.abc import Iterator
from datetime import datetime
from hashlib import sha256
from typing import Any

from .callers import is_from_mapper
from .entries import Entry, directory, head, list_buckets, list_current, list_versions
from .lookup import VERSION_MARK, Lookup
from .options import refuse_others
from .survey import Survey


class Listing(Lookup):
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
        survey = options.pop("_survey", None)
        refuse_others("find", options)
        if maxdepth is not None and maxdepth < 1:
            raise ValueError(f"maxdepth is {maxdepth}, expected at least 1")
        root, entries, markers = self._name(path), dict[str, Entry](), set[str]()
        for entry in self._below(root, False, versions, prefix) if maxdepth is None else self._down_to(root, maxdepth, versions, prefix):
            parent = name = entry["name"]
            if not name.endswith("/"):
                entries[name] = entry
            elif entry["type"] == "file":
                markers.add(name)
            while withdirs and len(parent := parent.rpartition("/")[0]) >= len(root):
                entries.setdefault(parent, directory(parent))
        if not entries and not prefix:
            entries = self._as_file(root, versions, survey)
        if survey is not None:
            survey.record(root, entries, markers if maxdepth is None and not prefix else None)
        return {name: entries[name] for name in sorted(entries)} if detail else sorted(entries)

    def _as_file(self, name: str, versions: bool, survey: Survey | None) -> dict[str, Entry]:
        if survey is not None and (listed := survey.file(name)) is not None:
            return {name: listed}
        try:
            entry = head(self.client._engine(), name).entry if self._is_plain_key(name) else self.info(name)
        except FileNotFoundError:
            return {}
        except PermissionError:
            # It raises again, unless the name is that of a granted folder.
            self.isfile(name)
            return {}
        if entry["type"] != "file":
            return {}
        return {each["name"]: each for each in self.ls(name, True, versions=True)} if versions else {name: entry}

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
        self,
        path: Any,
        recursive: bool = False,
        maxdepth: int | None = None,
        assume_literal: bool = False,
        withdirs: bool = True,
        **options: Any,
    ) -> list[str]:
        """Returns the paths that patterns stand for. A path that exists is not a pattern: removing `run[1]` must not remove `run1`.

        Args:
            path: A path or pattern, or a list of them.
            recursive: Whether to include everything below them.
            maxdepth: As for `find`.
            assume_literal: Whether no path is a pattern.
            withdirs: Whether to include the directories that listings show.
            **options: Hints.
        """
        # fsspec passes it on to `find`.
        survey = options.pop("_survey", None) or Survey(self)
        refuse_others("expand_path", options)
        paths = [path] if isinstance(path, str | os.PathLike) else list(path)
        literal = {each for each in paths if assume_literal or glob.has_magic(os.fspath(each)) and self._is_literal(each, survey)}
        found = super().expand_path(list(literal), recursive, maxdepth, assume_literal=True, _survey=survey) if literal else []
        if (others := [each for each in paths if each not in literal]) or not literal:
            found += super().expand_path(others, recursive, maxdepth, _survey=survey)
        return sorted({name for name in found if withdirs or not survey.is_known_directory(name)})

    def _is_literal(self, path: Any, survey: Survey) -> bool:
        return is_from_mapper() or self._locate(path)[1] is not None or survey.exists(path)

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
