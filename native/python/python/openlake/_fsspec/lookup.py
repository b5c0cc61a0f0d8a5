"""Paths, and whether each names a file, a directory or nothing."""

import contextlib
import errno
import os
from typing import Any

from fsspec import AbstractFileSystem

from .._client import Client
from .._empty_folders import empty_folders, forget_parents
from .._requests import send
from .entries import Entry, directory, head
from .options import refuse_others

VERSION_MARK = "?versionId="


class Lookup(AbstractFileSystem):  # type: ignore[misc]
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
            self._check_bucket(name)
            return directory(name)
        try:
            entry = head(self.client._engine(), name, version_id).entry
        except (FileNotFoundError, PermissionError) as error:
            if version_id is None and self._is_directory_after(name, error):
                return directory(name)
            if version_id is None and isinstance(error, PermissionError):
                raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), name) from error
            raise
        if version_id is None:
            self._forget_parents(name)
        return entry

    def _check_bucket(self, bucket: str) -> None:
        try:
            self._has_children(bucket)
        except PermissionError:
            # All that the grant of a folder allows on its bucket.
            with contextlib.suppress(PermissionError):
                send(self.client._engine(), "GET", f"s3://{bucket}", {"location": ""})
                return
            raise

    def _first_name(self, prefix: str) -> str | None:
        found = (objects[0].url for objects, _ in self.client._pages(f"s3://{prefix}", max_keys=1) if objects)
        return next((url.removeprefix("s3://") for url in found), None)

    def _is_directory_after(self, name: str, error: OSError | None) -> bool:
        """For a name that is no object, or whose lookup was denied. It raises a denial that leaves the answer unknown.

        The grant of `BUCKET/team/*` does not include the key `team`. For its user, that name can only mean the folder.
        """
        if not isinstance(error, PermissionError):
            return self._has_children(name) or bool(self._empty_below(name))
        try:
            is_object = self._first_name(name) == name
        except PermissionError:
            is_object = False
        with contextlib.suppress(PermissionError):
            if not is_object:
                return self._is_directory_after(name, None)
        raise error

    def _is_plain_key(self, path: Any) -> bool:
        return "/" in self._strip_protocol(path).strip("/") and self._locate(path)[1] is None

    # The base class would take any error, such as a denied or unreachable store, for a missing path.
    def _type_of(self, path: Any, sees_directories: bool = True, **options: Any) -> str | None:
        try:
            if options.get("version_id") or not self._is_plain_key(path):
                return str(self.info(path, **options)["type"])
            refuse_others("info", options)
            name = self._name(path)
            try:
                # A HEAD would need a second request to tell a missing key from a missing bucket.
                is_file = self.client.exists([f"s3://{name}"])[0]
            except PermissionError as error:
                return "directory" if self._is_directory_after(name, error) else None
            if is_file:
                self._forget_parents(name)
                return "file"
            return "directory" if sees_directories and self._is_directory_after(name, None) else None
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
        return self._type_of(path, sees_directories=False) == "file"

    def isdir(self, path: Any) -> bool:
        """Whether this is a directory, and no object has its name.

        Args:
            path: The directory.
        """
        if not self._is_plain_key(path):
            return self._type_of(path) == "directory"
        name = self._name(path)
        try:
            first = self._first_name(name)
        except PermissionError:
            return self._type_of(path) == "directory"
        except FileNotFoundError:
            return False
        if first is not None and (first == name or first.startswith(f"{name}/")):
            self._forget_parents(first)
            return first != name
        # Only a sibling such as `NAME.txt` sorts before the files of the directory.
        return first is not None and first < f"{name}/" and self._has_children(name) or bool(self._empty_below(name))
