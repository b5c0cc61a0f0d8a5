"""Carries out the steps of a plan. A subclass knows where the files come from."""

import contextlib
import os
import posixpath
from collections.abc import Iterable, Iterator, Sequence

from .._errors import denied, failed
from .._invalidation import await_uploads, invalidate, is_invalidated
from .._model_files import WEIGHTS_FIELD, encode_index, encode_json, parse_config
from .._weight_names import is_model_file
from .._write_quorum import require_writable
from .gates import Gates
from .steps import Step
from .target import Target

MAY_MIX = "until a link has uploaded them, its remote can have old and new ones that load together"


class Executor:
    def __init__(self, target: Target) -> None:
        self.target = target
        # For afterwards, because a warning may be raised as an error.
        self.warnings: list[str] = []
        # The files that `write` has given up without raising.
        self.missing: list[str] = []
        self.gates = Gates(target)
        self.set_aside = set[str]()
        # After one wait has failed, the later steps do not stall with the remote again.
        self._is_remote_late = False

    def write(self, names: Sequence[str]) -> None:
        """For a name in `gates`, it must call `begin`, and then `before_commit` as late as it can."""
        raise NotImplementedError

    def require_sources(self, names: Sequence[str]) -> None:
        """Raises unless the new files can be read."""

    def is_pending(self, name: str) -> bool:
        """False if another writer has made the planned change of this file meanwhile."""
        return True

    def delete(self, name: str) -> None:
        remove = self.target.client.delete if self.target.is_bucket else os.unlink
        # Another copy to the same folder may have been faster.
        with contextlib.suppress(FileNotFoundError):
            remove(self.target.place(name))

    def discard(self, names: Sequence[str]) -> None:
        for name in names:
            self.delete(name)

    def begin(self, name: str) -> bool:
        """Whether this is a closed gate, which must be written even if it was up to date. From now on it is not closed any more."""
        return self.gates.release(name)

    def before_commit(self, name: str) -> None:
        self.gates.close_before(name, self.is_pending)

    def run(self, steps: Iterable[Step]) -> None:
        is_complete = False
        try:
            for step in steps:
                if step.folder is None or not self._lacks_model_file(step.folder):
                    self.apply(step)
            is_complete = not self.missing
        finally:
            if not is_complete:
                self.gates.reopen_unchanged()

    def apply(self, step: Step) -> None:
        target = self.target
        match step.action:
            case "require_writable" if target.is_bucket:
                require_writable(target.client, map(target.place, step.names))
            case "require_sources":
                self.require_sources(step.names)
            case "guard":
                self._guard(step.names[0], named=step.related[0])
            case "gate":
                self.gates.add(step.names, protected=step.related)
            case "invalidate" | "invalidate_unseen" | "await":
                self._reach_remote(step)
            case "write":
                self.write(step.names)
            case "unbind":
                self._unbind(step.names[0])
            case "set_aside":
                for name in step.names:
                    self._set_aside(name)
            case "delete":
                for name in step.names:
                    self._delete_obsolete(name, may_stay=name in step.related)
            case "discard":
                self.discard(step.names)
            case "warn":
                warning = step.warning.format(", ".join(step.names))
                self.warnings.append(f"{target.root}: {warning}")

    def _lacks_model_file(self, folder: str) -> bool:
        return any(is_model_file(name) and posixpath.dirname(name) == folder for name in self.missing)

    def _guard(self, index: str, named: str) -> None:
        self.target.write(index, encode_index({"unfinished": named}, 0, "unfinished"))

    def _unbind(self, name: str) -> None:
        config = parse_config(self.target.read(name))
        bound_index = config.pop(WEIGHTS_FIELD, None)
        if bound_index:
            self.target.write(name, encode_json(config))
            self.warnings.append(f"removed {WEIGHTS_FIELD} from {self.target.place(name)}, because it named the older weights")

    def _reach_remote(self, step: Step) -> None:
        """A failure is only a warning: the local save matters more, and reports any fault that affects its own writes."""
        client = self.target.client
        urls = list(map(self.target.place, step.names))
        try:
            if step.action != "await":
                invalidate(client, urls, is_brief=step.action == "invalidate_unseen" or self._is_remote_late)
            elif not self._is_remote_late:
                await_uploads(client, urls)
        except OSError as error:
            protects_remote = step.action == "invalidate" or bool(step.related)
            if protects_remote and not self._is_remote_late:
                self._is_remote_late = True
                self.warnings.append(f"the files are stored, but {MAY_MIX}: {error}{self._remedy_at_remote(step)}")

    def _remedy_at_remote(self, step: Step) -> str:
        """For the obsolete files whose invalidation has not arrived."""
        link = self.target.link_of(self.target.client._engine(), self.target.place(step.names[0]))
        sends_deletes = link is not None and link.sends_deletes
        if step.action != "invalidate" or not step.related or sends_deletes:
            return ""
        places = ", ".join(map(self.target.place, step.related))
        return f". If the link ignores deletes, delete these at the remote: {places}"

    def _set_aside(self, name: str) -> None:
        place = self.target.place(name)
        with _explaining_failure(place, "renamed"):
            # An object is only copied, which readers do not notice.
            if not self.target.is_bucket:
                self.before_commit(name)
            with contextlib.suppress(FileNotFoundError):
                if aside := self.target.set_aside(name):
                    self.set_aside.add(name)
                    self.warnings.append(f"renamed {place} to {aside}, because readers would load it with or instead of the new weights")

    def _delete_obsolete(self, name: str, may_stay: bool) -> None:
        place = self.target.place(name)
        with _explaining_failure(place, "deleted"):
            # A delete would cancel the upload of the invalid content.
            if may_stay and self._is_remote_late and self._is_invalid_or_gone(place):
                return
            self.before_commit(name)
            self.delete(name)

    def _is_invalid_or_gone(self, url: str) -> bool:
        client = self.target.client
        try:
            return is_invalidated(client, client.stat(url))
        except FileNotFoundError:
            # Another writer has deleted it during the wait for the remote.
            return True


@contextlib.contextmanager
def _explaining_failure(place: str, participle: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        problem = f"the older {place} cannot be {participle}, and readers would load it"
        kind = denied if isinstance(error, PermissionError) else failed
        raise kind(f"{problem}. Remove it and try again, or use another folder: {error}", getattr(error, "code", "")) from error
