"""The prefix or local folder that is published: what it holds, what its remote may hold, and the changes other than writing new files."""

import contextlib
import dataclasses
import itertools
import os
import posixpath
import threading
from collections.abc import Collection, Iterable, Sequence

from .._client import Client
from .._engine import Engine
from .._invalidation import exists, invalid_content
from .._local_io import path_below, replacing
from .._model_files import CONFIG_NAME, WEIGHTS_FIELD, bound_index, parse_config, shards_of
from .._requests import Link, find_link, is_replicated, send
from .._threads import in_parallel
from .._weight_names import BOUND_INDEX, INDEX, SHARD, SINGLE_NAME, formats, index_name, whole_name
from .facts import Folder, Remote

_MAX_ASKED = 8


class Target:
    """Names are below it."""

    def __init__(self, client: Client, root: str) -> None:
        self.client, self.root, self.is_bucket = client, root, root.startswith("s3://")
        self._links: dict[str, Link | None] = {}
        self._lock = threading.Lock()

    def link_of(self, engine: Engine, url: str) -> Link | None:
        """As `find_link`, but asks once for each bucket."""
        with self._lock:
            if (bucket := url.split("/")[2]) not in self._links:
                self._links[bucket] = find_link(engine, url)
            return self._links[bucket]

    def place(self, name: str) -> str:
        return f"{self.root.removesuffix('/')}/{name}" if self.is_bucket else path_below(self.root, name)

    def names_with(self, start: str) -> set[str]:
        """The files in one folder whose names begin with `start`."""
        if self.is_bucket:
            return {info.url[len(self.place("")) :] for info in self.client.list_folder(self.place(start))[0]}
        # The copy into a folder that cannot be listed reports it.
        with contextlib.suppress(OSError, ValueError), os.scandir(os.path.dirname(self.place(start + "-"))) as entries:
            names = (posixpath.join(posixpath.dirname(start), entry.name) for entry in entries if not entry.is_dir())
            return {name for name in names if name.startswith(start)}
        return set()

    def _find(self, names: Iterable[str]) -> set[str]:
        """Listing only their stems skips the checkpoints and datasets that may lie in the same folders."""
        stems = {posixpath.join(posixpath.dirname(name), posixpath.basename(whole_name(name) or name).partition(".")[0]) for name in names}
        return set(filter(whole_name, set[str]().union(*in_parallel(self.names_with, sorted(stems)))))

    def observe(self, models: Collection[str]) -> Folder:
        """The files of these weights, in any form and format."""
        wholes = {whole for model in models for whole in formats(model) or [model]}
        main = {posixpath.dirname(whole) for whole in wholes if posixpath.basename(whole) == SINGLE_NAME}
        try:
            names, is_listed = self._find([*wholes, *(posixpath.join(folder, "consolidated") for folder in main)]), True
            main &= {posixpath.dirname(name) for name in names if BOUND_INDEX.fullmatch(posixpath.basename(name))}
        except PermissionError:
            names = {name for whole in wholes for name in (whole, index_name(whole)) if exists(self.client, self.place(name))}
            is_listed = False
        configs = {(name := posixpath.join(folder, CONFIG_NAME)): parse_config(self.read(name)) for folder in main}
        configs = {name: config for name, config in configs.items() if bound_index(config)}
        names |= {posixpath.join(posixpath.dirname(name), config[WEIGHTS_FIELD]) for name, config in configs.items() if not is_listed}
        found = sorted(filter(INDEX.fullmatch, names))
        indexes = {name: shards_of(name, text) for name, text in zip(found, in_parallel(self.read, found), strict=True) if text is not None}
        others = set(filter(whole_name, set[str]().union(*indexes.values()))) - names
        with contextlib.suppress(PermissionError):
            others &= self._find(others)
        return Folder(names | others, indexes, configs, is_listed)

    def observe_remote(self, present: Sequence[str], added: Sequence[str]) -> Remote:
        """`present` are files that the bucket has, and `added` those that it lacks."""
        if not self.is_bucket or not (present or added):
            return Remote()
        engine = self.client._engine()
        if (link := self.link_of(engine, self.root)) is None:
            return Remote(bool(present) and is_replicated(engine, self.place(present[0])))
        remote = Remote(link.uploads, link.sends_deletes)
        if not (link.uploads and added):
            return remote
        try:
            # A node does not tell what a remote has kept of deleted keys.
            return remote._replace(may_hold_save=not link.sends_deletes or self._remote_has(link, added) or link.has_pending_deletes)
        except PermissionError:
            return remote._replace(may_hold_save=link.mode == "Backup" or link.has_pending_deletes)
        except OSError:
            return remote._replace(may_hold_save=True, is_down=True)

    def _remote_has(self, link: Link, names: Sequence[str]) -> bool:
        """It asks once, because a save must not stall with the remote."""
        engine = self.client._engine()

        def is_there(name: str) -> bool:
            with contextlib.suppress(FileNotFoundError):
                return bool(send(engine, "HEAD", self.place(name), max_attempts=1))
            return False

        if link.mode == "WriteBack":
            return any(in_parallel(is_there, sorted(names, key=lambda name: bool(SHARD.fullmatch(name)))[:_MAX_ASKED], _MAX_ASKED))
        _, _, bucket, prefix = self.place(os.path.commonprefix(list(names))).split("/", 3)
        result = send(engine, "POST", f"s3://{bucket}", {"remote-verify": "", "prefix": prefix}, max_attempts=1).body
        return b"<Kind>RemoteOnly</Kind>" in result or b"<IsTruncated>false</IsTruncated>" not in result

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
        place, invalid = self.place(name), invalid_content(name)
        info = dataclasses.replace(self.client.stat(place), version_id=None) if self.is_bucket else None
        if (info.size if info else os.lstat(place).st_size) == len(invalid) and self.read(name) == invalid:
            return None
        for number in itertools.count(1):
            aside = f"{place}{f'.{number}' if number > 1 else ''}.superseded"
            if not (exists(self.client, aside) if info else os.path.lexists(aside)):
                break
        if info:
            from .._server_copy import copy_on_server

            copy_on_server(self.client._engine(), info, aside, {"x-amz-tagging-directive": "REPLACE"}, int, asks_for_crc=True)
        else:
            os.rename(place, aside)
        return aside
