"""Opens files, and stores those that arrive in one piece."""

import contextlib
import errno
import os
import warnings
import weakref
from collections.abc import Iterator
from typing import Any
from urllib.parse import quote, urlencode

from fsspec.callbacks import DEFAULT_CALLBACK
from fsspec.compression import compr
from fsspec.core import get_compression

from .._local_files import content_type_of, write_file
from .._presence import exists
from .._requests import is_replicated, replication_status
from .._server_copy import is_content_header, read_tags
from .entries import head
from .folders import Folders
from .lookup import VERSION_MARK
from .options import headers_of, refuse_others, require_choice
from .reader import Reader, UncachedReader
from .transaction import CheckedTransaction
from .writer import TextWriter, Writer

_TEXT_OPTIONS = ("encoding", "errors", "newline")


def overlay(lower: dict[str, str], upper: dict[str, str]) -> dict[str, str]:
    """Metadata and encryption each take several headers, which are replaced together."""
    groups = tuple(group for group in ("x-amz-meta-", "x-amz-server-side-encryption") if any(name.startswith(group) for name in upper))
    kept = {name: value for name, value in lower.items() if not name.startswith(groups)}
    # A key alone refines the kind of encryption.
    if (kind := lower.get("x-amz-server-side-encryption")) is not None:
        kept["x-amz-server-side-encryption"] = kind
    return kept | upper


class Opening(Folders):
    transaction_type = CheckedTransaction
    _default_headers: dict[str, str]

    def open(
        self,
        path: Any,
        mode: str = "rb",
        block_size: int | None = None,
        cache_options: dict[str, Any] | None = None,
        compression: str | None = None,
        **options: Any,
    ) -> Any:
        """Opens a file. One for writing is stored when the program closes it without a newer exception in flight, or by its `commit`.

        Args:
            path: The file.
            mode: "r", "w", "x" or "a", with "b" for bytes.
            block_size: A hint.
            cache_options: A hint.
            compression: A codec of fsspec, or "infer".
            **options: For text, `encoding`, `errors` and `newline`. For reading, `version_id`. For writing, parameters of PutObject such
                as `ContentType`, `Metadata`, `Tagging` and `ServerSideEncryption`.

        Raises:
            TypeError: An option that would change the result is not supported.
        """
        if "b" not in mode:
            # Hugging Face datasets passes them to the filesystem instead of the file.
            options = {name: value for name, value in self.storage_options.items() if name in _TEXT_OPTIONS} | options
        if "r" in mode:
            options.pop("size", None)
            return super().open(path, mode, block_size, cache_options, compression, **options)
        codec = get_compression(self._name(path), compression)
        text = {name: options.pop(name) for name in _TEXT_OPTIONS if name in options}
        file: Writer = super().open(path, mode if "b" in mode else mode.replace("t", "") + "b", **options)
        with self._abandoning(file):
            if codec is not None:
                file.compress(compr[codec], "w")
            if "b" in mode:
                return file
            wrapper = TextWriter(file, **text)
            file._text = weakref.ref(wrapper)
            return wrapper

    @contextlib.contextmanager
    def _abandoning(self, file: Writer) -> Iterator[None]:
        """Unlike a `with` block, it logs nothing: the caller never had the file, and gets the exception."""
        try:
            yield
        except BaseException:
            file._abandon()
            raise

    def _open(self, path: Any, mode: str = "rb", autocommit: bool = True, **options: Any) -> Any:
        if mode == "rb":
            refuse_others("open for reading", options, ("version_id",))
            # `open` drops this hint, so it comes from `blockcache::`, which would keep the version as the current one.
            if "size" in options and options.get("version_id") and VERSION_MARK not in path:
                raise ValueError(f"version_id is set, expected {path}{VERSION_MARK}ID, because blockcache keeps files by name")
            name, version_id = self._locate(path, options.get("version_id"))
            found = head(self.client._engine(), name, version_id)
            kind = UncachedReader if options.get("cache_type") == "none" else Reader
            return kind(self, found.info, found.entry, options.get("block_size"), version_id)
        if mode not in ("wb", "xb", "ab"):
            raise ValueError(f"mode is {mode!r}, expected 'rb', 'wb', 'xb' or 'ab': an object cannot be changed in place")
        name, headers = self._target(path), overlay(self._default_headers, headers_of("open for writing", options))
        is_exclusive = headers.pop("if-none-match", None) is not None or mode == "xb"
        if is_exclusive and "if-match" in headers:
            raise ValueError("IfMatch is set, expected none for a file that must not exist")
        is_pending = (is_exclusive or mode == "ab") and self._is_pending(name)
        if is_exclusive and (is_pending or self._is_known_file(name)):
            raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), name)
        if is_pending:
            raise ValueError(f"mode is 'ab', expected 'wb' for {name}, which this transaction has already written")
        if name.endswith(".distcp"):
            self._warn_if_replicated(f"s3://{name}")
        return self._append(name, autocommit, headers) if mode == "ab" else Writer(self, name, is_exclusive, autocommit, headers)

    def _is_known_file(self, name: str) -> bool:
        """Creating a file needs no permission to read or list, and its commit is conditional in any case."""
        try:
            return self.isfile(name)
        except PermissionError:
            return False

    def _is_pending(self, name: str) -> bool:
        return bool(self._intrans) and any(file.path == name and not file.is_abandoned for file in self.transaction.files)

    def _append(self, name: str, autocommit: bool, headers: dict[str, str]) -> Writer:
        """The commit is conditional, so that it cannot undo the write of another."""
        engine = self.client._engine()
        try:
            found = head(engine, name)
        except FileNotFoundError:
            found = None
        if found is None:
            return Writer(self, name, "if-match" not in headers, autocommit, headers)
        kept = {key: value for key, value in found.headers.items() if is_content_header(key)} | found.storage_headers
        if found.headers.get("x-amz-tagging-count", "0") != "0":
            kept["x-amz-tagging"] = urlencode(read_tags(engine, found.info.url), quote_via=quote)
        file = Writer(self, name, False, autocommit, overlay(kept | {"if-match": f'"{found.info.etag}"'}, headers))
        with self._abandoning(file):
            file.start_with(found.current, may_keep=not headers)
        return file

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

    @contextlib.contextmanager
    def _storing(self, method: str, path: Any, mode: str, options: dict[str, Any]) -> Iterator[Writer]:
        require_choice("mode", mode, "overwrite", "create")
        headers_of(method, options)
        file = self.open(path, "xb" if mode == "create" else "wb", **options)
        with self._abandoning(file):
            yield file.__enter__()
        file._close()

    def pipe_file(self, path: Any, value: Any, mode: str = "overwrite", **options: Any) -> None:
        """Stores bytes.

        Args:
            path: The file.
            value: The bytes.
            mode: With "create", it raises FileExistsError if the file exists.
            **options: Parameters of PutObject, as for `open`.
        """
        with self._storing("pipe_file", path, mode, options) as file:
            file.write(value.encode() if isinstance(value, str) else value)

    def put_file(self, lpath: Any, rpath: Any, callback: Any = DEFAULT_CALLBACK, mode: str = "overwrite", **options: Any) -> None:
        """Stores a local file, by default with the content type of its extension.

        Args:
            lpath: The local file.
            rpath: The file to write.
            callback: Receives the progress in bytes.
            mode: As for `pipe_file`.
            **options: Parameters of PutObject, as for `open`.
        """
        if os.path.isdir(lpath):
            return
        if "content-type" not in self._default_headers | headers_of("put_file", options):
            options["ContentType"] = content_type_of(lpath)
        callback.set_size(os.path.getsize(lpath))
        with open(lpath, "rb", buffering=0) as source, self._storing("put_file", rpath, mode, options) as target:
            write_file(source, target.write, callback.relative_update)

    def merge(self, path: Any, filelist: list[Any], **options: Any) -> None:
        """Stores the concatenation of files. The store copies those of at least 5 MiB that no smaller one precedes.

        Args:
            path: The file to write.
            filelist: The files to join, which remain.
            **options: Parameters of PutObject, as for `open`.
        """
        with self._storing("merge", path, "overwrite", options) as file:
            for name, version_id in map(self._locate, filelist):
                found = head(self.client._engine(), name, version_id)
                file.start_with(found.info if version_id else found.current, may_keep=False)
