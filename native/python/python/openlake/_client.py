"""The public client: validates arguments, and passes each operation to the engine of the current process."""

from __future__ import annotations

import builtins
import contextlib
import functools
import io
import os
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Literal, overload

from . import _links
from ._arguments import byte_count, checked_progress, url_and_version, url_list
from ._buffers import Buffer, export, export_all, export_placed, export_ranges
from ._empty_folders import empty_parents, forget_parents
from ._engine import Engine, KnownNodes, Progress
from ._local_files import download_file, upload_file
from ._object_info import ObjectInfo
from ._put_mode import put_mode
from ._ranges import read_many
from ._reader import READ_AHEAD_BYTES, BufferedObjectReader
from ._settings import Options
from ._stats import complete_stats
from ._transports import TRUST_VARIABLE, trusts_rdma_networks
from ._verification import Verification
from ._writer import ObjectWriter

# Pickles of release 0.2.0 name ObjectInfo in this module.
__all__ = ["Client", "ObjectInfo"]


class Client:
    """An S3 client. Threads may share it, forked children may use it, and it can be pickled.

    An argument that is None comes from the AWS environment variables and configuration files. URLs are `s3://bucket/key`. Operations raise
    FileNotFoundError, PermissionError, ValueError or OpenLakeError, and never touch a buffer after they have returned or raised.

    Args:
        transport: "auto", "http", "direct", "verbs", "tcp" or "shm".
        endpoint_url: The URL of the store.
        region: The region that requests are signed for.
        ca_bundle: A PEM file with the certificates to trust.
        profile: A profile of the AWS configuration files.
        aws_access_key_id: With `aws_secret_access_key`, replaces the configured credentials.
        aws_secret_access_key: The secret of that key.
        aws_session_token: The token of temporary credentials.
        anonymous: Whether to send requests unsigned.
        concurrency: The number of parallel requests.
        timeout_seconds: How long a request may make no progress.
        max_attempts: How often a request is tried.
        rdma_devices: The devices that RDMA may use, such as `["mlx5_0"]`.
        trust_rdma_networks: Whether "auto" may use unencrypted RDMA with an HTTPS endpoint, in the networks that the cluster declares
            trusted. By default it may, unless `OPENLAKE_TRUST_RDMA_NETWORKS` is `false`.
        wait_for_rate_limits: Whether to wait for a rate limit of the cluster as long as it takes, whatever `timeout_seconds` and
            `max_attempts` are. Otherwise a request that is refused or stalled raises OpenLakeError with the code `SlowDown`.
    """

    def __init__(
        self,
        transport: str = "auto",
        *,
        endpoint_url: str | None = None,
        region: str | None = None,
        ca_bundle: str | os.PathLike[str] | None = None,
        profile: str | None = None,
        aws_access_key_id: str | None = None,
        aws_secret_access_key: str | None = None,
        aws_session_token: str | None = None,
        anonymous: bool = False,
        concurrency: int | None = None,
        timeout_seconds: float = 30,
        max_attempts: int | None = None,
        rdma_devices: Sequence[str] = (),
        trust_rdma_networks: bool | None = None,
        wait_for_rate_limits: bool = True,
    ) -> None:
        devices = tuple(rdma_devices)
        if isinstance(rdma_devices, str) or not all(isinstance(name, str) for name in devices):
            raise ValueError(f"rdma_devices is {rdma_devices!r}, expected a list of names such as ['mlx5_0']")
        # A refusal by the environment also binds the processes that unpickle this client.
        if trust_rdma_networks is None and not trusts_rdma_networks(None):
            trust_rdma_networks = False
        self._options = Options(
            transport=transport,
            rdma_devices=devices,
            endpoint_url=endpoint_url,
            region=region,
            ca_bundle=None if ca_bundle is None else os.path.abspath(ca_bundle),
            profile=profile,
            aws_access_key_id=aws_access_key_id,
            aws_secret_access_key=aws_secret_access_key,
            aws_session_token=aws_session_token,
            anonymous=anonymous,
            concurrency=concurrency,
            timeout_seconds=timeout_seconds,
            max_attempts=max_attempts,
            trust_rdma_networks=trust_rdma_networks,
            wait_for_rate_limits=wait_for_rate_limits,
        )
        self._last_engine: Engine | None = Engine(self._options)
        self._pickled_nodes: KnownNodes | None = None

    def _known_nodes(self) -> KnownNodes | None:
        return self._pickled_nodes if self._last_engine is None else self._last_engine.known_nodes()

    def _engine(self) -> Engine:
        engine = self._last_engine
        # A forked child shares the parent's sockets, and may have inherited its locks in any state.
        if engine is None or engine.pid != os.getpid():
            engine = self._last_engine = Engine(self._options, self._known_nodes())
        return engine

    def __getstate__(self) -> dict[str, object]:
        return {**self.__dict__, "_last_engine": None, "_pickled_nodes": self._known_nodes()}

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the idle connections and RDMA endpoints, and frees their memory. A later operation opens new ones."""
        if self._last_engine is not None and self._last_engine.pid == os.getpid():
            self._last_engine.native.close()

    def get(self, url: str) -> bytes:
        """Returns the whole object.

        Args:
            url: The object.
        """
        engine = self._engine()
        return engine.native.get(engine.start(), url)

    def get_into(self, url: str, buffer: Buffer, offset: int = 0) -> int:
        """Fills as much of `buffer` as the object has from `offset` on, and returns the number of bytes.

        Args:
            url: The object.
            buffer: Writable and contiguous, in host or GPU memory.
            offset: The position in the object.
        """
        engine = self._engine()
        return engine.native.get_into(engine.start(), url, byte_count("offset", offset), export(buffer))

    def get_ranges_into(
        self, obj: str | ObjectInfo, ranges: Sequence[tuple[int, Buffer]], *, progress: Progress | None = None
    ) -> ObjectInfo | None:
        """Fills each buffer completely from its offset, all from one version: that of an ObjectInfo, or else the current one.

        Returns that version; for a URL without ranges, None. `progress` is called on the calling thread with the number of newly
        completed bytes.

        Args:
            obj: A URL or a version.
            ranges: Pairs of a position in the object and a buffer.
            progress: Called with each number of newly completed bytes.
        """
        url, version = url_and_version(obj)
        exported = export_ranges((byte_count("offset", offset), buffer) for offset, buffer in ranges)
        engine = self._engine()
        read = engine.native.get_ranges_into(engine.start(checked_progress(progress)), url, version, exported)
        return None if read is None else ObjectInfo(url, *read)

    def get_many_into(self, ranges: Iterable[tuple[str | ObjectInfo, int, Buffer]]) -> None:
        """As `get_ranges_into`, for ranges of several objects. Those with the same URL or ObjectInfo come from one version.

        Args:
            ranges: Triples of a URL or a version, a position in that object, and a buffer.
        """
        read_many(self._engine(), export_placed(ranges))

    def put_from(self, url: str, buffer: Buffer | Sequence[Buffer], *, progress: Progress | None = None) -> ObjectInfo:
        """Stores a buffer, or the concatenation of several. They must not change during the call.

        If a cache bucket declines the write, this raises OpenLakeError with the code `WriteDeclined`.

        Args:
            url: The object.
            buffer: A contiguous buffer in host or GPU memory, or a list of them.
            progress: Called with each number of newly completed bytes.
        """
        engine = self._engine()
        version, in_cache = engine.native.put_from(engine.start(checked_progress(progress)), url, export_all(buffer), put_mode.get(), [])
        forget_parents(engine.settings.endpoint_url, url)
        return ObjectInfo(url, *version, in_cache)

    @overload
    def open(self, obj: str | ObjectInfo, mode: Literal["rb"] = "rb", *, read_ahead_bytes: int = ...) -> io.BufferedReader: ...
    @overload
    def open(self, obj: str, mode: Literal["wb", "xb"]) -> ObjectWriter: ...
    def open(
        self, obj: str | ObjectInfo, mode: str = "rb", *, read_ahead_bytes: int = READ_AHEAD_BYTES
    ) -> io.BufferedReader | ObjectWriter:
        """With "rb", a seekable file of one version. With "wb", an upload that `close` commits; "xb" fails then if the key exists.

        Args:
            obj: A URL, or for reading also a version.
            mode: "rb", "wb" or "xb".
            read_ahead_bytes: The most that sequential reads request ahead.
        """
        if mode == "rb":
            info = obj if isinstance(obj, ObjectInfo) else self.stat(obj)
            return BufferedObjectReader(self._engine, info, byte_count("read_ahead_bytes", read_ahead_bytes))
        if mode not in ("wb", "xb"):
            raise ValueError(f"mode is {mode!r}, expected 'rb', 'wb' or 'xb'; for text, wrap the file in io.TextIOWrapper")
        return ObjectWriter(self._engine, obj.url if isinstance(obj, ObjectInfo) else obj, is_exclusive=mode == "xb")

    def upload_file(self, path: str | os.PathLike[str], url: str, *, progress: Progress | None = None) -> ObjectInfo:
        """Stores a local file.

        Args:
            path: The local file.
            url: The object.
            progress: Called with each number of newly completed bytes.
        """
        return upload_file(self._engine, os.fspath(path), url, checked_progress(progress))

    def download_file(self, url: str, path: str | os.PathLike[str], *, progress: Progress | None = None) -> ObjectInfo:
        """Replaces a local file, which gets its name only when it is complete and verified.

        Args:
            url: The object.
            path: The local file.
            progress: Called with each number of newly completed bytes.
        """
        return download_file(self._engine, url, os.fspath(path), checked_progress(progress))

    @overload
    def get_many(self, urls: Iterable[str], *, return_exceptions: Literal[False] = False) -> builtins.list[bytes]: ...
    @overload
    def get_many(self, urls: Iterable[str], *, return_exceptions: bool) -> builtins.list[bytes | OSError]: ...
    def get_many(self, urls: Iterable[str], *, return_exceptions: bool = False) -> builtins.list[Any]:
        """Returns the objects in order. With `return_exceptions`, the exception of an unreadable object takes its place.

        Args:
            urls: The objects.
            return_exceptions: Whether to return errors instead of raising the first.
        """
        engine, checked = self._engine(), url_list(urls)
        return engine.native.get_many(engine.start(), checked, bool(return_exceptions)) if checked else []

    def exists(self, urls: Iterable[str]) -> builtins.list[bool]:
        """Returns for each URL whether its object exists. A missing bucket raises FileNotFoundError.

        Args:
            urls: The objects.
        """
        return [bool(presence) for presence in self._look_up(urls)]

    def _look_up(self, urls: Iterable[str]) -> builtins.list[bool | None]:
        """As `exists`, but None for a key of a cache bucket whose drive is unreachable."""
        engine, checked = self._engine(), url_list(urls)
        return engine.native.exists(engine.start(), checked) if checked else []

    def stat(self, url: str) -> ObjectInfo:
        """Describes the current version of an object.

        Args:
            url: The object.
        """
        engine = self._engine()
        return ObjectInfo(url, *engine.native.stat(engine.start(), url))

    def is_cache(self, url: str) -> bool | None:
        """Whether the bucket of `url` is a cache bucket, which may evict any object. None if the caller may not list the bucket.

        Args:
            url: The bucket, or any URL in it.
        """
        engine = self._engine()
        return engine.native.is_cache(engine.start(), url)

    def list(self, url_prefix: str) -> Iterator[ObjectInfo]:
        """Yields every object whose URL starts with `url_prefix`, in key order and without version IDs.

        Args:
            url_prefix: `s3://BUCKET/`, and the start of the keys.
        """
        for objects, _ in self._pages(url_prefix):
            yield from objects

    def list_folder(self, url_prefix: str) -> tuple[builtins.list[ObjectInfo], builtins.list[str]]:
        """The objects directly below a prefix, and the URLs of the folders there, which end in `/`.

        Args:
            url_prefix: `s3://BUCKET/`, and the start of the keys.
        """
        pages = [*self._pages(url_prefix, has_folders=True)]
        return [info for objects, _ in pages for info in objects], [url for _, folders in pages for url in folders]

    def _pages(
        self, url_prefix: str, has_folders: bool = False, max_keys: int | None = None
    ) -> Iterator[tuple[builtins.list[ObjectInfo], builtins.list[str]]]:
        token: str | None = None
        while True:
            engine = self._engine()
            objects, folders, token = engine.native.list_page(engine.start(), url_prefix, token, has_folders, max_keys)
            yield [ObjectInfo(url, *version) for url, version, *_ in objects], folders
            if token is None:
                return

    def delete(self, url: str) -> None:
        """Deletes an object. It is not an error if there is none.

        Args:
            url: The object.
        """
        engine = self._engine()
        # Another process may have written it. A key that never existed leaves its directory as it is.
        with contextlib.suppress(OSError):
            if empty_parents(engine.settings.endpoint_url, url) and self.stat(url):
                forget_parents(engine.settings.endpoint_url, url)
        engine.native.delete(engine.start(), url)

    def flush(self, url: str, timeout: float | None = None, progress: Progress | None = None) -> None:
        """Waits until all earlier writes and deletes in the linked bucket of `url` have reached its remote, whatever their keys.

        Raises TimeoutError after `timeout` seconds, and OpenLakeError if the link stays stuck, denied or suspended. Uploads continue in
        both cases. `progress` is called with each decrease of the pending bytes.

        Args:
            url: The bucket, or any URL in it.
            timeout: In seconds. None waits without a limit.
            progress: Called with numbers of bytes.
        """
        _links.flush(self._engine, url, timeout, checked_progress(progress))

    def warm(self, url: str, progress: Progress | None = None) -> None:
        """Fetches the objects of a linked bucket whose URLs start with `url` from its remote. `progress` is called with byte increments.

        Args:
            url: A bucket or prefix.
            progress: Called with numbers of bytes.
        """
        _links.warm(self._engine, url, checked_progress(progress))

    def sync(self, url: str, *, force: bool = False) -> None:
        """Imports the remote's listing of the keys of a linked bucket whose URLs start with `url`.

        An import that would delete or replace many guarded objects raises OpenLakeError instead, unless `force` is true.

        Args:
            url: A bucket or prefix.
            force: Whether to accept many deletions and replacements.
        """
        _links.sync(self._engine, url, force)

    def verify(
        self, url: str, *, repair: bool = False, force: bool = False, download: bool = False, progress: Progress | None = None
    ) -> Verification:
        """Compares the objects of a linked bucket whose URLs start with `url` with its remote. Differences are returned, not raised.

        `repair` uploads the guarded objects again that the remote lacks, has damaged or has rolled back, and waits for them.
        `download` also compares the bytes. `progress` is called with increments of the compared bytes.

        Args:
            url: A bucket or prefix.
            repair: Whether to correct the remote.
            force: Whether a repair also replaces objects that another writer has changed.
            download: Whether to read the remote's objects.
            progress: Called with numbers of bytes.
        """
        return _links.verify(self._engine, url, repair, force, download, checked_progress(progress))

    def stats(self) -> dict[str, Any]:
        """The counters of this process: bytes by transport and path, why they took no faster one, and requests by node."""
        engine = self._engine()
        return complete_stats(engine.native.stats(), engine.settings)


@functools.lru_cache(maxsize=1)
def _default_client(_environment: tuple[tuple[str, str], ...]) -> Client:
    return Client()


def client_or_default(client: Client | None) -> Client:
    """The default client is shared until its variables change, so that each call does not discover the nodes and register memory."""
    if client is not None:
        return client
    return _default_client(tuple((name, os.environ[name]) for name in os.environ if name.startswith(("AWS_", TRUST_VARIABLE))))
