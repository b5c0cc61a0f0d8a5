"""Closes the gates of a plan as late as possible, so that a transfer which fails earlier costs no model."""

import contextlib
import threading
from collections.abc import Callable, Sequence

from .._invalidation import find_listed, invalid_content
from .target import Target


class _Gate:
    def __init__(self, names: Sequence[str]) -> None:
        self.open = list(names)
        # The previous content of the files that are invalid. None if it could not be read.
        self.closed: dict[str, bytes | None] = {}
        # Of the objects that were about to change.
        self.etags: dict[str, str | None] = {}


class Gates:
    """Contains each file that is a gate or closes one."""

    def __init__(self, target: Target) -> None:
        self._target = target
        self._by_name: dict[str, _Gate] = {}
        self._lock = threading.Lock()

    def __contains__(self, name: object) -> bool:
        return name in self._by_name

    def add(self, names: Sequence[str], protected: Sequence[str]) -> None:
        gate = _Gate(names)
        for name in (*names, *protected):
            self._by_name[name] = gate

    def release(self, name: str) -> bool:
        """Keeps a file from being invalidated from now on. Returns whether it has been already."""
        gate = self._by_name.get(name)
        if gate is None:
            return False
        with self._lock:
            gate.open = [each for each in gate.open if each != name]
            return name in gate.closed

    def close_before(self, name: str, is_pending: Callable[[str], bool]) -> None:
        """Invalidates the gate of a file that is about to change."""
        gate = self._by_name.get(name)
        if gate is None:
            return
        with self._lock:
            if gate.open and is_pending(name):
                self._close(gate)
        if self._target.is_bucket:
            gate.etags[name] = self._etag(name)

    def reopen_unchanged(self) -> None:
        """After a failure, restores the gates of the models in which no write has taken effect."""
        for gate in set(self._by_name.values()):
            with contextlib.suppress(OSError):
                if self._is_unchanged(gate):
                    self._reopen(gate)

    def _close(self, gate: _Gate) -> None:
        while gate.open:
            name = gate.open[-1]
            content = self._target.read(name)
            self._target.write(name, invalid_content(name))
            # Only now, so that the next file tries again if the write has failed.
            gate.open.pop()
            gate.closed[name] = content

    def _is_unchanged(self, gate: _Gate) -> bool:
        """Only ETags prove it, so never in a local folder."""
        return bool(gate.etags) and all(self._etag(name) == etag for name, etag in gate.etags.items())

    def _reopen(self, gate: _Gate) -> None:
        for name, content in gate.closed.items():
            if content is not None:
                self._target.write(name, content)

    def _etag(self, name: str) -> str | None:
        """None if there is no such object."""
        url = self._target.place(name)
        try:
            return self._target.client.stat(url).etag
        except FileNotFoundError:
            return None
        except PermissionError:
            return self._listed_etag(url)

    def _listed_etag(self, url: str) -> str | None:
        """For an object that may be written but not read. Without the permission to list, S3 reports a missing key as denied."""
        with contextlib.suppress(PermissionError):
            listed = find_listed(self._target.client, url)
            return None if listed is None else listed.etag
        return None
