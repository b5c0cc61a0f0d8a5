"""Lists, commits and deletes the checkpoints of one run in a bucket."""

from ..._client import Client, client_or_default
from ..._errors import not_found
from ..._threads import in_parallel
from .._process import warn, warn_if_cache
from .stored import CLAIM, MARKER, Stored, folder_name, step_of, steps_to_delete

_DELETE_THREADS = 16


class Run:
    def __init__(self, prefix: str, client: Client | None) -> None:
        self._prefix = prefix
        self._client = client

    @property
    def client(self) -> Client:
        return client_or_default(self._client)

    def url(self, step: int, name: str = "") -> str:
        return f"{self._prefix}{folder_name(step)}/{name}"

    def stored(self) -> dict[int, Stored]:
        names = self._names_by_step()
        marked = [step for step in names if MARKER in names[step]]
        listed = self._read_markers(marked)
        return {step: Stored(names[step], listed.get(step, [])) for step in names}

    def _names_by_step(self) -> dict[int, set[str]]:
        names: dict[int, set[str]] = {}
        for info in self.client.list(f"{self._prefix}checkpoint-"):
            folder, _, name = info.url[len(self._prefix) :].partition("/")
            step = step_of(folder)
            if name and step is not None:
                names.setdefault(step, set()).add(name)
        return names

    def _read_markers(self, steps: list[int]) -> dict[int, list[str]]:
        markers = self.client.get_many([self.url(step, MARKER) for step in steps])
        return {step: marker.decode(errors="replace").splitlines() for step, marker in zip(steps, markers, strict=True)}

    def put_empty(self, step: int, name: str) -> None:
        self.client.put_from(self.url(step, name), b"")

    def write_marker(self, step: int, names: set[str]) -> None:
        present = {info.url.removeprefix(self.url(step)) for info in self.client.list(self.url(step))}
        if missing := names - present:
            problem = f"{self.url(step, min(missing))} was deleted during the upload"
            raise not_found(f"the checkpoint is not saved, because {problem}: expected all of its {len(names)} files", "NoSuchKey")
        lines = [f"{name}\n" for name in sorted(names)]
        written = self.client.put_from(self.url(step, MARKER), "".join(lines).encode())
        warn_if_cache(self.url(step), written)

    def rotate(self, newest: int, best: int | None, limit: int) -> None:
        stored = self.stored()
        for step in steps_to_delete(stored, newest, best, limit):
            self.delete(step, stored[step].names)

    def delete(self, step: int, names: set[str]) -> None:
        """The marker and the claim go last, so that the next save finishes an interrupted deletion."""
        for group in (names - {MARKER, CLAIM}, names & {MARKER}, names & {CLAIM}):
            urls = [self.url(step, name) for name in sorted(group)]
            in_parallel(self.client.delete, urls, _DELETE_THREADS)

    def discard(self, step: int, names: set[str]) -> None:
        """For files that the marker does not list. A job without a limit on its checkpoints needs no permission to delete."""
        try:
            self.delete(step, names)
        except PermissionError as error:
            warn(f"{self.url(step)} is saved, but keeps files that it no longer needs: {error}")
