"""The prefix or local folder that is published, and what it holds."""

import contextlib
import itertools
import os
import threading
from collections import defaultdict
from collections.abc import Collection, Iterable

from .._client import Client
from .._conditional import read_with_etag
from .._engine import Engine
from .._local_io import path_below, replacing
from .._model_files import CONFIG_NAME, bound_index, parse_config, shards_of
from .._presence import exists
from .._requests import Link, find_link, is_replicated, send
from .._threads import in_parallel
from .._weight_names import BOUND_INDEX, INDEX, INDEX_NAME, SINGLE_NAME, formats, index_name, whole_name
from .facts import Folder
from .roles import OPTIONAL_SETTINGS, base_of, beside, family_of, prefix_of

_SETTINGS = {*OPTIONAL_SETTINGS, *itertools.chain(*OPTIONAL_SETTINGS.values())}
# How the names of all files begin that can conflict with new ones of another name.
_STEMS = {"model", "pytorch_model", "adapter_model", "diffusion_pytorch_model", "consolidated", *_SETTINGS}
# With more stems, one listing of the whole folder is likely to be cheaper.
_MAX_STEMS = 64
_THREADS = 16


class Target:
    """Names are below it."""

    def __init__(self, client: Client, root: str) -> None:
        self.client = client
        self.root = root
        self.is_bucket = root.startswith("s3://")
        # Of the objects that `observe` has listed, and of the indexes as it has read them.
        self.etags: dict[str, str] = {}
        self._links: dict[str, Link | None] = {}
        self._lock = threading.Lock()

    def link_of(self, engine: Engine, url: str) -> Link | None:
        """As `find_link`, but asks once for each bucket."""
        bucket = url.split("/")[2]
        with self._lock:
            if bucket not in self._links:
                self._links[bucket] = find_link(engine, url)
            return self._links[bucket]

    def uploads(self, present: Collection[str]) -> bool:
        """Whether a link uploads it. If the link cannot be read, one of the files that are `present` shows that."""
        if not self.is_bucket:
            return False
        engine = self.client._engine()
        link = self.link_of(engine, self.root)
        return is_replicated(engine, self.place(min(present))) if link is None else link.uploads

    def place(self, name: str) -> str:
        return f"{self.root.removesuffix('/')}/{name}" if self.is_bucket else path_below(self.root, name)

    def has(self, name: str) -> bool:
        return exists(self.client, self.place(name)) if self.is_bucket else os.path.lexists(self.place(name))

    def can_be_read(self, name: str) -> bool:
        """With WriteBack, the HEAD of a missing key asks the remote. It is not retried, because a save must not stall with the remote."""
        with contextlib.suppress(FileNotFoundError):
            return bool(send(self.client._engine(), "HEAD", self.place(name), max_attempts=1))
        return False

    def _has_shard(self, name: str) -> bool:
        """True if in doubt. Until an import, a linked bucket can list an index without its shards."""
        link = self.link_of(self.client._engine(), self.root) if self.is_bucket else None
        if link is None or link.mode != "WriteBack":
            return self.has(name)
        with contextlib.suppress(OSError):
            return self.can_be_read(name)
        return True

    def observe(self, new: Iterable[str], also: Collection[str] = ()) -> Folder:
        """The folders of the new files. `also` are files that exist although no listing shows them, as at the remote of a link."""
        by_prefix = defaultdict[str, set[str]](set)
        for name in new:
            by_prefix[prefix_of(name)].add(base_of(name))
        found = in_parallel(lambda prefix: self._names_in(prefix, by_prefix[prefix]), sorted(by_prefix), _THREADS)
        names = set(also).union(*(each for each, _ in found))
        is_listed = all(is_listed for _, is_listed in found)

        bound = self._read_bound_indexes(names, is_listed)
        names.update(() if is_listed else bound.values())
        indexes = self._read_indexes(names)
        unseen = sorted(set[str]().union(*indexes.values()) - names)
        # An index may name files in other folders. Without the permission to list, they are taken to be there.
        names.update(itertools.compress(unseen, in_parallel(self._has_shard, unseen, _THREADS)) if is_listed else unseen)
        return Folder(names, indexes, bound, is_listed=is_listed)

    def _names_in(self, prefix: str, new: set[str]) -> tuple[set[str], bool]:
        """Also whether they come from a listing."""
        if not self.is_bucket:
            return self._local_names(prefix), True
        try:
            return self._listed_names(prefix, new), True
        except PermissionError:
            wholes = {whole for name in new if family_of(name) for whole in formats(whole_name(name) or "") or [whole_name(name) or ""]}
            usual = {*wholes, *map(index_name, wholes), SINGLE_NAME, INDEX_NAME, *_SETTINGS, *new}
            names = sorted(prefix + base for base in usual)
            return set(itertools.compress(names, in_parallel(self.version_of, names, _THREADS))), False

    def _local_names(self, prefix: str) -> set[str]:
        # The copy into a folder that cannot be listed reports it.
        with contextlib.suppress(OSError, ValueError), os.scandir(os.path.dirname(self.place(prefix + "-"))) as entries:
            return {prefix + entry.name for entry in entries if not entry.is_dir()}
        return set()

    def _listed_names(self, prefix: str, new: set[str]) -> set[str]:
        """A model can share its folder with a large dataset, so beyond one page only the names that matter are listed."""
        pages = self.client._pages(self.place(prefix), has_folders=True)
        first, *more = itertools.islice(pages, 2)
        stems = _STEMS.union(base_of(whole_name(name) or name).partition(".")[0] or name for name in new)
        if more and len(stems) <= _MAX_STEMS:
            listed = in_parallel(lambda stem: self.client.list_folder(self.place(prefix + stem)), sorted(stems), _THREADS)
        else:
            listed = [first, *more, *pages]
        etags = {info.url.removeprefix(self.place("")): info.etag for objects, _ in listed for info in objects}
        self.etags.update(etags)
        return set(etags)

    def _read_bound_indexes(self, names: set[str], is_listed: bool) -> dict[str, str]:
        with_copy = {beside(name, CONFIG_NAME) for name in names if BOUND_INDEX.fullmatch(base_of(name))}
        configs = [name for name in names if base_of(name) == CONFIG_NAME and (name in with_copy or not is_listed)]
        named = {name: bound_index(parse_config(self.read(name))) for name in configs}
        return {name: beside(name, match[0]) for name, match in named.items() if match}

    def _read_indexes(self, names: Iterable[str]) -> dict[str, set[str]]:
        def read(index: str) -> bytes | None:
            if not self.is_bucket:
                return self.read(index)
            self.etags.pop(index, None)
            with contextlib.suppress(OSError):
                text, self.etags[index] = read_with_etag(self.client, self.place(index))
                return text
            return None

        indexes = sorted(filter(INDEX.fullmatch, names))
        texts = in_parallel(read, indexes, _THREADS)
        return {index: shards_of(index, text) for index, text in zip(indexes, texts, strict=True) if text is not None}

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

    def delete(self, name: str) -> None:
        # Another writer to the same folder may have been faster.
        with contextlib.suppress(FileNotFoundError):
            if self.is_bucket:
                self.client.delete(self.place(name))
            else:
                os.unlink(self.place(name))
