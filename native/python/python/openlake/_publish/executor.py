"""Carries out the steps of a plan. A subclass knows where the files come from."""

import contextlib
import os
import posixpath
import threading
from collections.abc import Iterable, Sequence

from .._errors import denied, failed
from .._invalidation import await_uploads, invalid_content, invalidate, is_invalidated
from .._model_files import WEIGHTS_FIELD, encode_index, encode_json, parse_config
from .._weight_names import is_model_file
from .._write_quorum import require_writable
from .plan import Step
from .target import Target

MAY_MIX = "until a link has uploaded them, its remote can have old and new ones that load together"


class _Gate:
    def __init__(self, names: Sequence[str]) -> None:
        self.open = list(names)
        # The previous content of the files that are invalid, and the ETags of the objects that were about to change.
        self.closed: dict[str, bytes | None] = {}
        self.etags: dict[str, str | None] = {}


class Executor:
    def __init__(self, target: Target) -> None:
        self.target = target
        # For afterwards, because a warning may be raised as an error.
        self.warnings: list[str] = []
        # The files that `write` has given up without raising.
        self.missing: list[str] = []
        # By each file that is a gate or closes one.
        self.gates: dict[str, _Gate] = {}
        self.set_aside = set[str]()
        self._is_late, self._lock = False, threading.Lock()

    def write(self, names: Sequence[str]) -> None:
        """For a name in `gates`, it must call `begin`, and then `before_commit` as late as it can."""
        raise NotImplementedError

    def require_sources(self, names: Sequence[str]) -> None:
        """Raises unless the new files can be read."""

    def is_pending(self, name: str) -> bool:
        """False if another writer has made the planned change of this file meanwhile."""
        return True

    def delete(self, name: str) -> None:
        # Another copy to the same folder may have been faster.
        with contextlib.suppress(FileNotFoundError):
            (self.target.client.delete if self.target.is_bucket else os.unlink)(self.target.place(name))

    def discard(self, names: Sequence[str]) -> None:
        for name in names:
            self.delete(name)

    def begin(self, name: str) -> bool:
        """Whether this is a gate that must be written again. From now on it is not closed any more."""
        if (gate := self.gates.get(name)) is None:
            return False
        with self._lock:
            gate.open = [each for each in gate.open if each != name]
            return name in gate.closed

    def before_commit(self, name: str) -> None:
        """Closes the gates only now, so that a transfer which fails earlier costs no model."""
        if gate := self.gates.get(name):
            with self._lock:
                is_needed = bool(gate.open) and self.is_pending(name)
                while is_needed and gate.open:
                    content = self.target.read(closing := gate.open[-1])
                    self.target.write(closing, invalid_content(closing))
                    gate.closed[gate.open.pop()] = content
            if self.target.is_bucket:
                gate.etags[name] = self._etag(name)

    def _etag(self, name: str) -> str | None:
        with contextlib.suppress(FileNotFoundError, PermissionError):
            return self.target.client.stat(self.target.place(name)).etag
        return None

    def _reopen_gates(self) -> None:
        """Of the folders in which no write has taken effect."""
        for gate in set(self.gates.values()):
            with contextlib.suppress(OSError):
                if gate.etags and all(self._etag(name) == etag for name, etag in gate.etags.items()):
                    for name, content in gate.closed.items():
                        if content is not None:
                            self.target.write(name, content)

    def run(self, steps: Iterable[Step]) -> None:
        is_complete = False
        try:
            for step in steps:
                if step.folder is None or step.folder not in {posixpath.dirname(name) for name in self.missing if is_model_file(name)}:
                    self.apply(step)
            is_complete = not self.missing
        finally:
            if not is_complete:
                self._reopen_gates()

    def apply(self, step: Step) -> None:
        target, names = self.target, step.names
        match step.action:
            case "require_writable" if target.is_bucket:
                require_writable(target.client, map(target.place, names))
            case "require_sources":
                self.require_sources(names)
            case "guard":
                target.write(names[0], encode_index({"unfinished": step.related[0]}, 0, "unfinished"))
            case "gate":
                self.gates |= dict.fromkeys([*names, *step.related], _Gate(names))
            case "invalidate" | "invalidate_unseen" | "await":
                self._reach_remote(step)
            case "write":
                self.write(names)
            case "unbind":
                if (config := parse_config(target.read(names[0]))).pop(WEIGHTS_FIELD, None):
                    target.write(names[0], encode_json(config))
                    self.warnings.append(f"removed {WEIGHTS_FIELD} from {target.place(names[0])}, because it named the older weights")
            case "set_aside" | "delete":
                for name in names:
                    self._remove(step, name)
            case "discard":
                self.discard(names)
            case "warn":
                self.warnings.append(f"{target.root}: {step.warning.format(', '.join(names))}")

    def _reach_remote(self, step: Step) -> None:
        client, urls = self.target.client, list(map(self.target.place, step.names))
        try:
            if step.action != "await":
                invalidate(client, urls, is_brief=step.action == "invalidate_unseen" or self._is_late)
            elif not self._is_late:
                await_uploads(client, urls)
        except OSError as error:
            # The local save matters more, and reports any fault that affects its own writes.
            if not self._is_late and (step.action == "invalidate" or step.related):
                self._is_late, link = True, self.target.link_of(client._engine(), urls[0])
                kept = step.related if step.action == "invalidate" and not (link and link.sends_deletes) else ()
                remedy = f". If the link ignores deletes, delete these at the remote: {', '.join(map(self.target.place, kept))}"
                self.warnings.append(f"the files are stored, but {MAY_MIX}: {error}{remedy if kept else ''}")

    def _remove(self, step: Step, name: str) -> None:
        client, place = self.target.client, self.target.place(name)
        try:
            if step.action == "delete":
                if not (self._is_late and name in step.related and is_invalidated(client, client.stat(place))):
                    self.before_commit(name)
                    self.delete(name)
                return
            if not self.target.is_bucket:
                self.before_commit(name)
            with contextlib.suppress(FileNotFoundError):
                if aside := self.target.set_aside(name):
                    self.set_aside.add(name)
                    self.warnings.append(f"renamed {place} to {aside}, because readers would load it with or instead of the new weights")
        except OSError as error:
            problem = f"the older {place} cannot be {'deleted' if step.action == 'delete' else 'renamed'}, and readers would load it"
            kind = denied if isinstance(error, PermissionError) else failed
            raise kind(f"{problem}. Remove it and try again, or use another folder: {error}", getattr(error, "code", "")) from error
