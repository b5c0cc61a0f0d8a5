"""The prefix or local folder that is published: what it holds, and the changes other than writing new files."""

import contextlib
import dataclasses
import itertools
import os
import posixpath
import threading
from collections.abc import Collection, Iterable
from typing import Any

from .._client import Client
from .._engine import Engine
from .._invalidation import exists, invalid_content
from .._local_io import path_below, replacing
from .._model_files import CONFIG_NAME, WEIGHTS_FIELD, bound_index, parse_config, shards_of
from .._requests import Link, find_link
from .._threads import in_parallel
from .._weight_names import BOUND_INDEX, INDEX, SINGLE_NAME, formats, index_name, whole_name
from .facts import Folder


class Target:
    """Names are below it."""

    def __init__(self, client: Client, root: str) -> None:
        self.client = client
        self.root = root
        self.is_bucket = root.startswith("s3://")
        self._links: dict[str, Link | None] = {}
        self._lock = threading.Lock()

    def link_of(self, engine: Engine, url: str) -> Link | None:
        """As `find_link`, but asks once for each bucket."""
        bucket = url.split("/")[2]
        with self._lock:
            if bucket not in self._links:
                self._links[bucket] = find_link(engine, url)
            return self._links[bucket]

    def place(self, name: str) -> str:
        return f"{self.root.removesuffix('/')}/{name}" if self.is_bucket else path_below(self.root, name)

    def has(self, name: str) -> bool:
        return self._is_taken(self.place(name))

    def _is_taken(self, place: str) -> bool:
        return exists(self.client, place) if self.is_bucket else os.path.lexists(place)

    def names_with(self, start: str) -> set[str]:
        """The files in one folder whose names begin with `start`."""
        if self.is_bucket:
            objects, _ = self.client.list_folder(self.place(start))
            root_length = len(self.place(""))
            return {info.url[root_length:] for info in objects}
        # The copy into a folder that cannot be listed reports it.
        with contextlib.suppress(OSError, ValueError):
            # `start` may end with a slash, and `place` takes only the name of a file.
            folder_path = os.path.dirname(self.place(start + "-"))
            with os.scandir(folder_path) as entries:
                names = [posixpath.join(posixpath.dirname(start), entry.name) for entry in entries if not entry.is_dir()]
            return {name for name in names if name.startswith(start)}
        return set()

    def observe(self, models: Collection[str]) -> Folder:
        """The files of these weights, in any form and format."""
        wholes = {whole for model in models for whole in formats(model) or [model]}
        main_folders = {posixpath.dirname(whole) for whole in wholes if posixpath.basename(whole) == SINGLE_NAME}
        try:
            folder = self._list(wholes, main_folders)
        except PermissionError:
            folder = self._probe(wholes, main_folders)
        indexes = self._read_indexes(folder.names)
        names = self._other_shards(indexes, folder.names).union(folder.names)
        return folder._replace(names=names, indexes=indexes)

    def _list(self, wholes: set[str], main_folders: set[str]) -> Folder:
        consolidated = [posixpath.join(folder, "consolidated") for folder in main_folders]
        names = self._weights_like([*wholes, *consolidated])
        with_bound_index = {posixpath.dirname(name) for name in names if BOUND_INDEX.fullmatch(posixpath.basename(name))}
        return Folder(names, bound_configs=self._read_bound_configs(main_folders & with_bound_index))

    def _probe(self, wholes: set[str], main_folders: set[str]) -> Folder:
        """Without the permission to list, it asks for the names that readers would open."""
        usual_names = [name for whole in wholes for name in (whole, index_name(whole))]
        names = {name for name in usual_names if exists(self.client, self.place(name))}
        configs = self._read_bound_configs(main_folders)
        bound_indexes = {posixpath.join(posixpath.dirname(name), config[WEIGHTS_FIELD]) for name, config in configs.items()}
        return Folder(names | bound_indexes, bound_configs=configs, is_listed=False)

    def _weights_like(self, names: Iterable[str]) -> set[str]:
        """Listing only their stems skips the checkpoints and datasets that may lie in the same folders."""
        stems = sorted(set(map(_stem, names)))
        listings = in_parallel(self.names_with, stems)
        return {name for listing in listings for name in listing if whole_name(name)}

    def _read_bound_configs(self, folders: set[str]) -> dict[str, dict[str, Any]]:
        names = [posixpath.join(folder, CONFIG_NAME) for folder in folders]
        configs = {name: parse_config(self.read(name)) for name in names}
        return {name: config for name, config in configs.items() if bound_index(config)}

    def _read_indexes(self, names: Iterable[str]) -> dict[str, set[str]]:
        indexes = sorted(filter(INDEX.fullmatch, names))
        texts = in_parallel(self.read, indexes)
        return {index: shards_of(index, text) for index, text in zip(indexes, texts, strict=True) if text is not None}

    def _other_shards(self, indexes: dict[str, set[str]], known: Collection[str]) -> set[str]:
        """An index may name files with any stem. Without the permission to list, they are taken to be there."""
        named = {shard for shards in indexes.values() for shard in shards if whole_name(shard)}
        others = named.difference(known)
        with contextlib.suppress(PermissionError):
            return others & self._weights_like(others)
        return others

    def version_of(self, name: str) -> object:
        """A value that changes when the file is replaced. None if there is no file, or it cannot be examined."""
        with contextlib.suppress(OSError, ValueError):
            if self.is_bucket:
                return self.client.stat(self.place(name)).etag
            status = os.lstat(self.place(name))
            return status.st_ino, status.st_size, status.st_ctime_ns
        return None

    def read(self, name: str) -> bytes | None:
        """None for any failure, because a file may have been evicted to a remote that is down."""
        with contextlib.suppress(OSError):
            if self.is_bucket:
                return self.client.get(self.place(name))
            with open(self.place(name), "rb") as file:
                return file.read()
        return None

    def write(self, name: str, data: bytes) -> None:
        if self.is_bucket:
            self.client.put_from(self.place(name), data)
        else:
            with replacing(self.place(name)) as write:
                write(data)

    def set_aside(self, name: str) -> str | None:
        """Returns a name that no reader loads and no file had, or None if there is nothing to keep. An object is only copied there."""
        return self._copy_object_aside(name) if self.is_bucket else self._rename_file_aside(name)

    def _copy_object_aside(self, name: str) -> str | None:
        from .._server_copy import copy_on_server

        place = self.place(name)
        info = dataclasses.replace(self.client.stat(place), version_id=None)
        if self._is_invalidated(name, info.size):
            return None
        aside = self._free_place_beside(place)
        copy_on_server(self.client._engine(), info, aside, {"x-amz-tagging-directive": "REPLACE"}, int, asks_for_crc=True)
        return aside

    def _rename_file_aside(self, name: str) -> str | None:
        place = self.place(name)
        if self._is_invalidated(name, os.lstat(place).st_size):
            return None
        aside = self._free_place_beside(place)
        os.rename(place, aside)
        return aside

    def _is_invalidated(self, name: str, size: int) -> bool:
        invalid = invalid_content(name)
        return size == len(invalid) and self.read(name) == invalid

    def _free_place_beside(self, place: str) -> str:
        aside = f"{place}.superseded"
        numbers = itertools.count(2)
        while self._is_taken(aside):
            aside = f"{place}.{next(numbers)}.superseded"
        return aside


def _stem(name: str) -> str:
    """How the names of all forms of these weights begin, in one format."""
    base = posixpath.basename(whole_name(name) or name)
    return posixpath.join(posixpath.dirname(name), base.partition(".")[0])
