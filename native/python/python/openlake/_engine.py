"""The part of a client that belongs to one process: its connections and its credentials."""

import os
import threading
from collections.abc import Callable
from concurrent.futures import CancelledError
from contextvars import ContextVar
from dataclasses import dataclass
from typing import TYPE_CHECKING

from . import _native
from ._aws_session import Credentials
from ._errors import denied
from ._settings import Options, open_session, resolve
from ._transports import prepare_environment, prepare_environment_late

if TYPE_CHECKING:
    from botocore.credentials import ReadOnlyCredentials

Progress = Callable[[int], object]

# Signals reach only the main thread. A thread that works for it names the event that cancels its operations.
cancellation: ContextVar[threading.Event | None] = ContextVar("cancellation", default=None)


@dataclass(frozen=True)
class KnownNodes:
    """The names and URLs of the nodes that a client has found behind an endpoint, and the cluster that they must belong to."""

    endpoint_url: str
    nodes: list[tuple[str, str]]
    cluster_id: str | None = None


class Engine:
    def __init__(self, options: Options, known: KnownNodes | None = None) -> None:
        self.pid = os.getpid()
        self._session = open_session(options)
        self.settings = resolve(options, self._session)
        self.native = _native.Client(self.settings)
        # The environment of this process may name another store.
        if known is not None and known.endpoint_url == self.settings.endpoint_url:
            self.native.inherit_nodes(known.nodes, known.cluster_id)
        if self.settings.transport not in ("http", "direct"):
            import multiprocessing.util

            if self.settings.transport == "auto" and self.settings.endpoint_url.startswith("https:"):
                # The variables affect other users of libfabric, and most HTTPS endpoints never get RDMA.
                self.native.before_loading_libfabric(prepare_environment_late)
            else:
                prepare_environment()
            # An open endpoint would leave its file in /dev/shm. Unlike atexit, this also runs in a worker process, and only for its own.
            multiprocessing.util.Finalize(self, self.native.close, exitpriority=0)
        self._anonymous = options.anonymous
        self._applied: Credentials | None = None
        # Reentrant, because a signal handler may use the client.
        self._lock = threading.RLock()

    def known_nodes(self) -> KnownNodes:
        """The only method that a forked child may call on its parent's engine."""
        return KnownNodes(self.settings.endpoint_url, *self.native.known_nodes())

    def start(self, progress: Progress | None = None) -> Progress:
        """Prepares an operation, and returns the function that the extension module calls periodically while it runs."""
        self._refresh_credentials()

        def watch(completed_bytes: int) -> None:
            if (cancelled := cancellation.get()) is not None and cancelled.is_set():
                raise CancelledError
            if completed_bytes and progress is not None:
                progress(completed_bytes)
            self._refresh_credentials()

        return watch

    def credentials(self) -> "ReadOnlyCredentials | None":
        """For the signers of botocore. None for an anonymous client."""
        from botocore.credentials import ReadOnlyCredentials

        self._refresh_credentials()
        return None if self._applied is None else ReadOnlyCredentials(*self._applied)

    def _refresh_credentials(self) -> None:
        if self._anonymous:
            return
        with self._lock:
            if (frozen := self._session.credentials()) is None:
                raise denied("no AWS credentials were found; configure them, or pass anonymous=True", "NoCredentials")
            if frozen != self._applied:
                self.native.set_credentials(frozen.access_key, frozen.secret_key, frozen.token or None)
                self._applied = frozen
