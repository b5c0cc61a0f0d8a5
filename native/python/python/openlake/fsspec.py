"""The filesystem behind `openlake://BUCKET/KEY`, for pandas, Hugging Face datasets and other users of fsspec."""

from __future__ import annotations

import contextlib
import errno
import glob
import io
import os
import warnings
from collections.abc import Callable
from typing import Any

from fsspec import AbstractFileSystem
from fsspec.callbacks import DEFAULT_CALLBACK
from fsspec.utils import isfilelike

from ._client import Client, ObjectInfo
from ._invalidation import exists
from ._local_files import copy_object, steps_of
from ._reader import READ_AHEAD_BYTES, ObjectReader
from ._requests import is_replicated, replication_status
from ._threads import in_parallel
from ._writer import ObjectWriter

# The names that s3fs has for arguments of the client.
_ALIASES = {
    "anon": "anonymous",
    "key": "aws_access_key_id",
    "region_name": "region",
    "secret": "aws_secret_access_key",
    "token": "aws_session_token",
}
_OWN_OPTIONS = ("asynchronous", "listings_expiry_time", "loop", "max_paths", "skip_instance_cache", "use_listings_cache")
_THREADS = 16

Entry = dict[str, Any]


def _file(info: ObjectInfo) -> Entry:
    return {"name": info.url.removeprefix("s3://"), "size": info.size, "type": "file", "ETag": f'"{info.etag}"'}


def _directory(name: str) -> Entry:
    return {"name": name, "size": 0, "type": "directory"}


class _Reader(io.BufferedReader):
    def __init__(self, fs: OpenLakeFileSystem, info: ObjectInfo) -> None:
        super().__init__(ObjectReader(fs.client._engine, info, READ_AHEAD_BYTES), 64 << 10)
        self.fs, self.details, self.size, self.path = fs, _file(info), info.size, info.url.removeprefix("s3://")


class _Writer(ObjectWriter):
    def __init__(self, fs: OpenLakeFileSystem, path: str, is_exclusive: bool, autocommit: bool) -> None:
        super().__init__(fs.client._engine, f"s3://{path}", is_exclusive)
        self.fs, self.path, self.autocommit = fs, path, autocommit

    def _report_abort(self, handled: BaseException) -> None:
        """`open_files` would not close its other files after an exception, and a transaction could then commit them."""

    def discard(self) -> None:
        self.abort()


class OpenLakeFileSystem(AbstractFileSystem):
    """Takes the arguments of `openlake.Client`. It caches no listings, and a directory exists as long as it has objects."""

    protocol = ("openlake", "s3", "s3a")

    def __init__(self, client_kwargs: dict[str, Any] | None = None, **options: Any) -> None:
        super().__init__(**options)
        given = {**(client_kwargs or {}), **options}
        self.client = Client(**{_ALIASES.get(name, name): value for name, value in given.items() if name not in _OWN_OPTIONS})

    def _name(self, path: Any) -> str:
        name: str = self._strip_protocol(path).lstrip("/")
        if not name:
            raise ValueError(f"path is {path!r}, expected openlake://BUCKET/KEY")
        return name

    def _has_children(self, name: str) -> bool:
        return any(objects for objects, _ in self.client._pages(f"s3://{name}/", max_keys=1))

    def info(self, path: Any, **_: Any) -> Entry:
        name = self._name(path)
        if "/" not in name:
            self._has_children(name)
            return _directory(name)
        try:
            return _file(self.client.stat(f"s3://{name}"))
        except FileNotFoundError:
            if self._has_children(name):
                return _directory(name)
            raise

    # The base class would take any error, such as a denied or unreachable store, for a missing path.
    def _type_of(self, path: Any) -> str | None:
        try:
            return str(self.info(path)["type"])
        except FileNotFoundError:
            return None

    def exists(self, path: Any, **_: Any) -> bool:
        return self._type_of(path) is not None

    def isfile(self, path: Any) -> bool:
        return self._type_of(path) == "file"

    def isdir(self, path: Any) -> bool:
        return self._type_of(path) == "directory"

    def ls(self, path: Any, detail: bool = True, **_: Any) -> list[Any]:
        name = self._name(path)
        objects, folders = self.client.list_folder(f"s3://{name}/")
        entries = [_file(info) for info in objects if not info.url.endswith("/")]
        entries += [_directory(url[len("s3://") : -1]) for url in folders if not url.endswith("//")]
        if not objects and not folders and "/" in name:
            entries = [self.info(name)]
        entries.sort(key=lambda entry: entry["name"])
        return entries if detail else [entry["name"] for entry in entries]

    def find(self, path: Any, maxdepth: int | None = None, withdirs: bool = False, detail: bool = False, **options: Any) -> Any:
        if maxdepth is not None:
            return super().find(path, maxdepth, withdirs, detail, **options)
        root, entries = self._name(path), dict[str, Entry]()
        for info in self.client.list(f"s3://{root}/"):
            parent = name = info.url.removeprefix("s3://")
            if not name.endswith("/"):
                entries[name] = _file(info)
            while withdirs and len(parent := parent.rpartition("/")[0]) >= len(root):
                entries.setdefault(parent, _directory(parent))
        if not entries and self.isfile(root):
            entries[root] = self.info(root)
        return {name: entries[name] for name in sorted(entries)} if detail else sorted(entries)

    def expand_path(self, path: Any, recursive: bool = False, maxdepth: int | None = None, **options: Any) -> list[str]:
        """A path that exists is not a pattern: removing `run[1]` must not remove `run1`."""
        paths = [path] if isinstance(path, str | os.PathLike) else list(path)
        literal = {each for each in paths if not options.get("assume_literal") and glob.has_magic(os.fspath(each)) and self.exists(each)}
        found = super().expand_path(list(literal), recursive, maxdepth, **options | {"assume_literal": True}) if literal else []
        if (others := [each for each in paths if each not in literal]) or not literal:
            found += super().expand_path(others, recursive, maxdepth, **options)
        return sorted(set(found))

    def _with_literal_source(self, source: Any, target: Any, is_directory: Callable[[Any], bool]) -> tuple[Any, Any]:
        """The base class takes the target for a directory if the source looks like a pattern, but not if both are lists."""
        if not (isinstance(source, str) and glob.has_magic(source) and isinstance(target, str | os.PathLike) and self.isfile(source)):
            return source, target
        is_into = os.fspath(target).endswith("/") or is_directory(target)
        return [source], [os.path.join(target, os.path.basename(source)) if is_into else os.fspath(target)]

    def copy(self, path1: Any, path2: Any, *arguments: Any, **options: Any) -> None:
        super().copy(*self._with_literal_source(path1, path2, self.isdir), *arguments, **options)

    def get(self, rpath: Any, lpath: Any, *arguments: Any, **options: Any) -> None:
        super().get(*self._with_literal_source(rpath, lpath, os.path.isdir), *arguments, **options)

    def _open(self, path: Any, mode: str = "rb", autocommit: bool = True, **_: Any) -> io.BufferedIOBase:
        name = self._name(path)
        if mode == "rb":
            return _Reader(self, self.client.stat(f"s3://{name}"))
        if mode not in ("wb", "xb"):
            raise ValueError(f"mode is {mode!r}, expected 'rb', 'wb' or 'xb': an object cannot be changed in place")
        if mode == "xb" and self.isfile(name):
            raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), name)
        if name.endswith(".distcp"):
            self._warn_if_replicated(f"s3://{name}")
        return _Writer(self, name, mode == "xb", autocommit)

    def _warn_if_replicated(self, url: str) -> None:
        """Invalidating .metadata would destroy a checkpoint whose writer, unlike dcp.save, has stored that file first."""
        engine, is_replaced = self.client._engine(), False
        try:
            is_replaced = replication_status(engine, url) is not None
        except OSError:
            with contextlib.suppress(OSError):
                is_replaced = exists(self.client, url) and is_replicated(engine, url)
        if is_replaced:
            problem = "the remote of this linked bucket can have old and new files that load together"
            warnings.warn(f"{url} is being replaced, so {problem}: use openlake.torch.StorageWriter", RuntimeWarning, stacklevel=2)

    def cat_file(self, path: Any, start: int | None = None, end: int | None = None, **_: Any) -> bytes:
        url = f"s3://{self._name(path)}"
        if start is None and end is None:
            return self.client.get(url)
        info = self.client.stat(url)
        wanted = range(info.size)[start:end]
        data = bytearray(len(wanted))
        if data:
            self.client.get_ranges_into(info, [(wanted.start, data)])
        return bytes(data)

    def cat(self, path: Any, recursive: bool = False, on_error: str = "raise", **options: Any) -> Any:
        if not isinstance(path, list) or recursive or options:
            return super().cat(path, recursive, on_error, **options)
        names = self.expand_path(path)
        bodies = self.client.get_many([f"s3://{name}" for name in names], return_exceptions=on_error != "raise")
        return {name: body for name, body in zip(names, bodies, strict=True) if on_error == "return" or isinstance(body, bytes)}

    def pipe_file(self, path: Any, value: Any, mode: str = "overwrite", **_: Any) -> None:
        with self.open(path, "xb" if mode == "create" else "wb") as file:
            file.write(value)

    def get_file(self, rpath: Any, lpath: Any = None, callback: Any = DEFAULT_CALLBACK, outfile: Any = None, **options: Any) -> None:
        if outfile is not None or isfilelike(lpath) or (entry := self.info(rpath))["type"] == "directory":
            super().get_file(rpath, lpath, callback, outfile, **options)
            return
        os.makedirs(os.path.dirname(os.path.abspath(lpath)), exist_ok=True)
        callback.set_size(entry["size"])
        self.client.download_file(f"s3://{entry['name']}", lpath, progress=callback.relative_update)

    def put_file(self, lpath: Any, rpath: Any, callback: Any = DEFAULT_CALLBACK, mode: str = "overwrite", **_: Any) -> None:
        if os.path.isdir(lpath):
            return
        callback.set_size(size := os.path.getsize(lpath))
        with open(lpath, "rb") as source, self.open(rpath, "xb" if mode == "create" else "wb") as target:
            for step in steps_of(source, size, callback.relative_update):
                target.write(step)

    def cp_file(self, path1: Any, path2: Any, copied: dict[str, str] | None = None, **_: Any) -> None:
        if (entry := self.info(path1))["type"] == "file":
            source, target = entry["name"], self._name(path2)
            if source != target:
                copy_object(self.client._engine, f"s3://{source}", f"s3://{target}")
            if copied is not None:
                copied[source] = target

    def mv(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, **_: Any) -> None:
        """Deletes only what it has copied. The base class would list the source again, which may hold the copies."""
        copied: dict[str, str] = {}
        self.copy(path1, path2, recursive=recursive, maxdepth=maxdepth, on_error="raise", copied=copied)
        in_parallel(self.rm_file, sorted(copied.keys() - set(copied.values())), _THREADS)

    def rm_file(self, path: Any) -> None:
        self.client.delete(f"s3://{self._name(path)}")

    def rm(self, path: Any, recursive: bool = False, maxdepth: int | None = None) -> None:
        names = self.expand_path(path, recursive=recursive, maxdepth=maxdepth)
        urls = [f"s3://{name}" for name in map(self._name, names) if "/" in name]
        if recursive and maxdepth is None:
            # Consoles create an empty object for each folder.
            markers = [f"{url}/" for url in urls]
            urls += [url for url, is_there in zip(markers, self.client.exists(markers), strict=True) if is_there]
        in_parallel(self.client.delete, urls, _THREADS)
