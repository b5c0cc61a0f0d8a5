"""Reads, downloads, copies and moves whole files."""

import contextlib
import functools
import glob
import os
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from fsspec.callbacks import DEFAULT_CALLBACK
from fsspec.implementations.local import LocalFileSystem, make_path_posix
from fsspec.utils import check_contained, isfilelike

from .._errors import OpenLakeError
from .._local_files import steps_of
from .._local_io import open_output, replacing
from .._object_info import ObjectInfo
from .._ranges import SHORT_BYTES, read_short
from .._reader import read_bytes
from .._server_copy import copy_on_server, is_content_header
from .._threads import in_parallel
from .batch_delete import delete_all
from .entries import Head, head
from .folders import THREADS
from .opening import Opening, overlay
from .options import COPY_HEADERS, headers_of, refuse_others, require_choice
from .pairs import Pair, is_paired, pairs_of, reads_first, refuse_collisions
from .survey import Survey

# Up to this size, a read needs no earlier request for the size of its object.
_SMALL_BYTES = 4 << 20


class Transfers(Opening):
    def cat_file(self, path: Any, start: int | None = None, end: int | None = None, version_id: str | None = None, **options: Any) -> bytes:
        """Returns the bytes of a file.

        Args:
            path: The file.
            start: The first offset, as in a slice.
            end: The offset after the last, as in a slice.
            version_id: A version of the file.
            **options: Hints.
        """
        refuse_others("cat_file", options)
        name, version_id = self._locate(path, version_id)
        start = start or 0
        if start == 0 and end is None and version_id is None:
            return self.client.get(f"s3://{name}")
        if version_id is None and end is not None and 0 <= start < end <= min(start + _SMALL_BYTES, 1 << 62):
            count = self.client.get_into(f"s3://{name}", data := bytearray(end - start), start)
            return bytes(memoryview(data)[:count])
        info = head(self.client._engine(), name, version_id).info
        wanted = range(info.size)[start:end]
        return read_bytes(self.client._engine(), info, wanted.start, wanted.stop)

    def cat(self, path: Any, recursive: bool = False, on_error: str = "raise", maxdepth: int | None = None, **options: Any) -> Any:
        """Returns the bytes of a file, or for a list or pattern a dict of them by name.

        Args:
            path: A path or pattern, or a list of them.
            recursive: Whether to include everything below directories.
            on_error: For a file of a dict that cannot be read: "raise", "omit", or "return" for the exception as its value.
            maxdepth: The number of levels.
            **options: Those of `cat_file`.
        """
        refuse_others("cat", options, ("start", "end", "version_id"))
        require_choice("on_error", on_error, "raise", "omit", "return")
        survey = Survey(self)
        names = survey.expand_path(path, recursive, maxdepth)
        if isinstance(path, list | tuple):
            # With `recursive`, fsspec drops a missing file if another one exists.
            names = sorted({*names, *(name for name in map(self._strip_protocol, path) if not glob.has_magic(name))})
        elif names == [self._strip_protocol(path)]:
            return self.cat_file(names[0], **options)
        if recursive:
            names = [name for name in names if not survey.is_known_directory(name)]
        if options or self.version_aware or recursive:
            bodies = self._each(lambda name: self.cat_file(name, **options), names, on_error)
        else:
            bodies = self.client.get_many([f"s3://{self._name(name)}" for name in names], return_exceptions=on_error != "raise")
        return {name: body for name, body in zip(names, bodies, strict=True) if on_error == "return" or isinstance(body, bytes)}

    def _each(self, read: Callable[[Any], bytes], items: list[Any], on_error: str) -> list[Any]:
        def attempt(item: Any) -> bytes | Exception:
            try:
                return read(item)
            except (OSError, ValueError) as error:
                if on_error == "raise":
                    raise
                return error

        return in_parallel(attempt, items, THREADS)

    def cat_ranges(self, paths: list[Any], starts: Any, ends: Any, max_gap: None = None, on_error: str = "return", **options: Any) -> Any:
        """Returns a range of each file, read concurrently. On OpenLake, short ranges share requests.

        Args:
            paths: The files.
            starts: An offset for all, or a list with one for each.
            ends: The same for the ends.
            max_gap: A hint.
            on_error: "raise", or "return" for an exception in the place of its range.
            **options: Those of `cat_file`.
        """
        refuse_others("cat_ranges", options, ("version_id",))
        require_choice("on_error", on_error, "raise", "return")
        if not isinstance(paths, list):
            raise TypeError(f"paths is {paths!r}, expected a list")
        starts, ends = (list(offsets) if isinstance(offsets, Iterable) else [offsets] * len(paths) for offsets in (starts, ends))
        if not len(starts) == len(ends) == len(paths):
            raise ValueError(f"starts and ends have {len(starts)} and {len(ends)} items, expected {len(paths)} as paths has")
        ranges = list(zip(paths, starts, ends, strict=True))
        results = self._in_batches(ranges, on_error) if options.get("version_id") is None else {}
        left = [index for index in range(len(ranges)) if index not in results]
        results.update(zip(left, self._each(lambda index: self.cat_file(*ranges[index], **options), left, on_error), strict=True))
        return [results[index] for index in range(len(ranges))]

    def _in_batches(self, ranges: list[tuple[Any, Any, Any]], on_error: str) -> dict[int, bytes | Exception]:
        """By their indexes, the results of those ranges that batches can read."""

        @functools.cache
        def current_url(path: Any) -> str | None:
            with contextlib.suppress(ValueError):
                name, version_id = self._locate(path)
                return None if version_id else f"s3://{name}"
            return None

        short = {
            index: (url, start or 0, end)
            for index, (path, start, end) in enumerate(ranges)
            if end is not None and 0 <= (start or 0) < end <= min((start or 0) + SHORT_BYTES, 1 << 62) and (url := current_url(path))
        }
        try:
            found = read_short(self.client._engine(), list(short.values())) if len(short) > 1 else []
        except OSError as error:
            if on_error == "raise":
                raise
            return dict.fromkeys(short, error)
        return {index: data for index, data in zip(short, found, strict=False) if data is not None}

    def _pairs(
        self,
        survey: Survey,
        source: Any,
        target: Any,
        is_directory: Callable[[str], bool],
        recursive: bool,
        maxdepth: int | None,
        version_id: str | None,
    ) -> list[Pair]:
        # fsspec would take a path object for a list, and put even a single file below the target.
        source = os.fspath(source) if isinstance(source, os.PathLike) else source
        if isinstance(source, str) and isinstance(target, str) and (found := self._locate(source, version_id))[1] is not None:
            # A version may exist although its file does not.
            is_into = target.endswith("/") or is_directory(target)
            return [(source, os.path.join(target, os.path.basename(found[0])) if is_into else target)]
        return pairs_of(survey, source, target, is_directory, recursive, maxdepth, lambda name: self._locate(name)[0])

    def get(
        self, rpath: Any, lpath: Any, recursive: bool = False, callback: Any = DEFAULT_CALLBACK, maxdepth: int | None = None, **options: Any
    ) -> None:
        """Downloads files.

        Args:
            rpath: A path or pattern, or a list of them.
            lpath: The local file or directory, or a list.
            recursive: Whether to copy everything below directories.
            callback: Receives the progress in files.
            maxdepth: The number of levels.
            **options: Those of `get_file`.
        """
        refuse_others("get", options, ("version_id",))
        target = lpath if isinstance(lpath, list | tuple) else make_path_posix(lpath)
        survey = Survey(self)
        pairs = self._pairs(survey, rpath, target, os.path.isdir, recursive, maxdepth, options.get("version_id"))
        targets = [each for _, each in pairs]
        # A key may contain "..".
        if isinstance(target, str):
            check_contained(target, targets)
        super().get([source for source, _ in pairs], targets, callback=callback, _survey=survey, **options)

    def get_file(
        self,
        rpath: Any,
        lpath: Any = None,
        callback: Any = DEFAULT_CALLBACK,
        outfile: Any = None,
        version_id: str | None = None,
        **options: Any,
    ) -> None:
        """Downloads a file, which gets its name only when it is complete.

        Args:
            rpath: The file.
            lpath: The local path, or an open file.
            callback: Receives the progress in bytes.
            outfile: An open file, instead of `lpath`.
            version_id: A version of the file.
            **options: Hints.
        """
        survey = options.pop("_survey", None) or Survey(self)
        refuse_others("get_file", options)
        name, version_id = self._locate(rpath, version_id)
        if outfile is not None or isfilelike(lpath):
            super().get_file(name, lpath, callback, outfile, version_id=version_id)
            return
        is_directory = survey.is_known_directory(name)
        if is_directory or (entry := version_id is None and survey.file(name) or self.info(name, version_id))["type"] == "directory":
            os.makedirs(lpath, exist_ok=True)
            return
        os.makedirs(os.path.dirname(os.path.abspath(lpath)), exist_ok=True)
        callback.set_size(entry["size"])
        if version_id is None and entry["size"] <= _SMALL_BYTES:
            data = self.client.get(f"s3://{name}")
            with open_output(os.fspath(lpath)) as output:
                output.write(data)
                callback.relative_update(len(data))
            return
        if version_id is None:
            self.client.download_file(f"s3://{name}", lpath, progress=callback.relative_update)
            return
        with self.open(name, version_id=version_id) as source, replacing(os.fspath(lpath)) as write:
            for step in steps_of(source, source.size, callback.relative_update):
                write(step)

    def copy(
        self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, on_error: str | None = None, **options: Any
    ) -> None:
        """Copies files within the store, with their content headers, metadata and tags.

        Args:
            path1: A path or pattern, or a list of them.
            path2: The file or directory to write, or a list.
            recursive: Whether to copy everything below directories.
            maxdepth: The number of levels.
            on_error: "ignore" skips what is not found.
            **options: Those of `cp_file`.
        """
        require_choice("on_error", on_error, None, "raise", "ignore")
        headers_of("copy", {name: value for name, value in options.items() if name != "version_id"}, COPY_HEADERS)
        with self._as_in_the_store(path2):
            survey = Survey(self)
            pairs = self._pairs_within(survey, path1, path2, recursive, maxdepth, options.get("version_id"))
            self._copy_each(pairs if is_paired(path1, path2) else reads_first(pairs), on_error, {**options, "_survey": survey})

    def _pairs_within(
        self, survey: Survey, source: Any, target: Any, recursive: bool, maxdepth: int | None, version_id: str | None
    ) -> list[Pair]:
        target = target if isinstance(target, list | tuple) else os.fspath(target)
        pairs = self._pairs(survey, source, target, self.isdir, recursive, maxdepth, version_id)
        return [(self._name(old), self._name(new)) for old, new in pairs]

    def _copy_each(self, pairs: list[Pair], on_error: str | None, options: dict[str, Any]) -> None:
        # For directories, the default of the base class would also ignore a missing target bucket.
        super().copy([source for source, _ in pairs], [target for _, target in pairs], on_error=on_error or "raise", **options)

    @contextlib.contextmanager
    def _as_in_the_store(self, target: Any) -> Iterator[None]:
        """As with s3fs, an earlier `makedirs` does not turn a copy to a name into a copy below it."""
        name = self._strip_protocol(target).lstrip("/") if isinstance(target, str | os.PathLike) else ""
        hidden = self._empty_below(name) if "/" in name else []
        self._empty_folders.difference_update(hidden)
        try:
            yield
        finally:
            self._empty_folders.update(folder for folder in hidden if folder != name)

    def put(
        self, lpath: Any, rpath: Any, recursive: bool = False, callback: Any = DEFAULT_CALLBACK, maxdepth: int | None = None, **options: Any
    ) -> None:
        """Uploads files.

        Args:
            lpath: A local path or pattern, or a list of them.
            rpath: The file or directory to write, or a list.
            recursive: Whether to copy everything below directories.
            callback: Receives the progress in files.
            maxdepth: The number of levels.
            **options: Those of `put_file`.
        """
        with self._as_in_the_store(rpath):
            source = make_path_posix(lpath) if isinstance(lpath, str) else lpath
            target = rpath if isinstance(rpath, list | tuple) else os.fspath(rpath)
            pairs = pairs_of(LocalFileSystem(), source, target, self.isdir, recursive, maxdepth)
            super().put([each for each, _ in pairs], [self._strip_protocol(each) for _, each in pairs], callback=callback, **options)

    def cp_file(self, path1: Any, path2: Any, copied: dict[str, str] | None = None, version_id: str | None = None, **options: Any) -> None:
        """Copies one file within the store.

        Args:
            path1: The file.
            path2: The file to write.
            copied: Receives the name of the copy under that of its source.
            version_id: A version of the source.
            **options: Parameters of PutObject, as for `open`, which replace those of the source. Also `MetadataDirective` and
                `TaggingDirective`.
        """
        survey = options.pop("_survey", None) or Survey(self)
        given, engine = headers_of("cp_file", options, COPY_HEADERS), self.client._engine()
        (source, version_id), target = self._locate(path1, version_id), self._target(path2)
        if version_id is None and source != target and self._copy_listed(survey, source, target, given):
            if copied is not None:
                copied[source] = target
            return
        survey.forget(target)
        found, is_directory = None, survey.is_known_directory(source)
        if not is_directory:
            with contextlib.suppress(FileNotFoundError, PermissionError):
                found = head(engine, source, version_id) if "/" in source else None
        if found is None and (is_directory or self.info(source, version_id)["type"] == "directory"):
            # A console's folder has an object of its own, which would keep a moved directory in existence.
            if "/" not in target or not survey.markers_of([source]):
                return
            source, target = f"{source}/", f"{target}/"
        found = found or head(engine, source, version_id)
        if "/" not in target:
            raise ValueError(f"path2 is {path2!r}, expected BUCKET/KEY")
        if source != target or given or version_id:
            try:
                self._copy_found(found, version_id, target, given)
            except OpenLakeError as error:
                # The copy of an object in parts has another ETag, so the retry after a lost response is refused.
                is_conditional = not {"if-match", "if-none-match"}.isdisjoint(self._default_headers | given)
                if error.code != "PreconditionFailed" or source != target or version_id or is_conditional:
                    raise
                self._copy_found(head(engine, source), None, target, given)
            self._forget_parents(target)
        if copied is not None:
            copied[source] = target

    def _copy_listed(self, survey: Survey, source: str, target: str, given: dict[str, str]) -> bool:
        """False if no listing has the current version of the source."""
        if "/" not in target or (entry := survey.file(source)) is None:
            return False
        survey.forget(target)
        try:
            self._copy_found(Head(ObjectInfo(f"s3://{source}", entry["size"], entry["ETag"].strip('"')), {}), None, target, given)
        except OpenLakeError as error:
            if error.code != "PreconditionFailed":
                raise
            return False
        self._forget_parents(target)
        return True

    def _copy_found(self, found: Head, version_id: str | None, target: str, given: dict[str, str]) -> None:
        defaults = {name: value for name, value in self._default_headers.items() if not is_content_header(name)}
        defaults.pop("x-amz-tagging", None)
        url = f"s3://{target}"
        headers = overlay(overlay(found.storage_headers, defaults) if found.info.url == url else defaults, given)
        copy_on_server(self.client._engine(), found.info if version_id else found.current, url, headers)

    def mv(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, **options: Any) -> None:
        """Copies files, and then deletes exactly those. The base class would list the source again, which may hold the copies.

        Args:
            path1: A path or pattern, or a list of them.
            path2: The file or directory to write, or a list.
            recursive: Whether to move everything below directories.
            maxdepth: The number of levels.
            **options: Those of `cp_file`, except for a version.

        Raises:
            IsADirectoryError: `path1` is a directory with files, and `recursive` is false.
            ValueError: Two files would get the same name, or replace each other. Nothing has been moved.
        """
        headers_of("mv", options, COPY_HEADERS)
        is_single = isinstance(path1, str | os.PathLike)
        path1 = path1 if is_single or isinstance(path1, tuple) else list(path1)
        sources = [self._target(each) for each in ([path1] if is_single else path1)]
        survey = Survey(self)
        if not recursive and is_single and (os.fspath(path1).endswith("/") or survey.isdir(path1)):
            self._refuse_directory(path1)
        if path1 == path2 and not options:
            return
        if recursive and is_single and isinstance(path2, str | os.PathLike) and sources == [self._name(path2)] and self.isdir(path1):
            # Its content, because the directory itself would go one level down.
            path1 = f"{sources[0]}/"
        copied: dict[str, str] = {}
        with self._as_in_the_store(path2):
            pairs = self._pairs_within(survey, path1, path2, recursive, maxdepth, None)
            refuse_collisions(pairs, survey.isfile)
            self._copy_each(reads_first(pairs), "raise", {**options, "copied": copied, "_survey": survey})
        delete_all(self.client, copied.keys() - set(copied.values()))
        if recursive:
            self._empty_folders.difference_update(folder for source in sources for folder in self._empty_below(source))
