"""Carries out the plan of a copy, or prints it. A file that fails is reported, and the others go on."""

import contextlib
import os
import posixpath
import sys
from collections.abc import Sequence

from .._engine import Progress
from .._errors import failed
from .._local_io import local_path, open_output
from .._object_info import is_url
from .._partial_files import remove_leftovers
from .._progress import progress_bar
from .._publish.executor import Executor
from .._publish.order import MARKERS, is_written_last
from .._publish.steps import Step
from .._publish.target import Target
from .._weight_names import is_model_file
from . import transfer
from .comparison import Comparisons
from .outcome import Outcome, concerns_one_file, report
from .plan import CopyPlan
from .selection import Selection
from .source import SMALL_BYTES, File, for_each, say
from .target import place_of

_DRY_RUN_VERBS = {
    "guard": "write temporary index",
    "gate": "invalidate",
    "invalidate": "invalidate",
    "invalidate_unseen": "invalidate",
    "set_aside": "rename",
    "delete": "delete",
    "unbind": "remove transformers_weights",
}


class Copy(Executor):
    def __init__(self, target: Target, selection: Selection, comparisons: Comparisons, plan: CopyPlan) -> None:
        super().__init__(target)
        self.missing = [str(file.name) for file, _ in selection.refused]
        self.warnings = list(plan.warnings)
        self._client = target.client
        self._selection = selection
        self._comparisons = comparisons
        self._steps = plan.steps
        self._ordered = plan.ordered
        self._unordered = plan.unordered
        self._gate_names = {name for step in plan.steps if step.action == "gate" for name in step.names}
        self._outcomes: list[Outcome] = []
        # Of the current write. They count as missing only after it, so that the order within a step does not matter.
        self._failed: list[str] = []
        # By source: the small objects that were read ahead.
        self._fetched: dict[str, bytes | OSError] = {}
        self._advance: Progress = int

    def copy(self, label: str, has_progress: bool) -> list[Outcome]:
        files = self._selection.files
        total_bytes = None if any(file.is_stream for file in files) else sum(file.size for file in files)
        try:
            with progress_bar("Copying", label, total_bytes, has_progress) as bar:
                self._advance = bar or int
                self.run(self._steps)
        except OSError as error:
            if getattr(error, "code", None) != "SupersededWeights":
                raise
            self._fail_remaining(error)
        finally:
            for warning in self.warnings:
                say(warning)
        return self._outcomes

    def _fail_remaining(self, error: OSError) -> None:
        print(f"error: {error}", file=sys.stderr)
        remaining = len(self._selection.files) - len(self._outcomes)
        # If no file is left that could fail, the removal counts as one.
        self._outcomes += [error] * max(remaining, 1)

    def apply(self, step: Step) -> None:
        if self._is_overtaken(step):
            return
        try:
            super().apply(step)
        except OSError as error:
            if step.action not in ("set_aside", "delete"):
                raise
            raise failed(str(error), "SupersededWeights") from error

    def _is_overtaken(self, step: Step) -> bool:
        """These steps make the folder unloadable at once. Comparing takes long, and another copy may have finished it meanwhile."""
        if step.action not in ("guard", "invalidate", "invalidate_unseen"):
            return False
        copied = [name for name in step.names if name in self._ordered]
        return bool(copied) and not any(map(self.is_pending, copied))

    def is_pending(self, name: str) -> bool:
        file = self._ordered.get(name)
        if file is None:
            # It is to be removed.
            return self.target.has(name)
        if self._comparisons.known_state(file) is None:
            return True
        with contextlib.suppress(OSError, ValueError):
            return self._comparisons.refresh(file) != "same"
        return True

    def require_sources(self, names: Sequence[str]) -> None:
        link_of = self.target.link_of if self.target.is_bucket else None
        files = [self._ordered[name] for name in names]
        for_each(lambda file: transfer.require_source(self._client, file, link_of), files)

    def delete(self, name: str) -> None:
        super().delete(name)
        if name not in self.set_aside:
            self.warnings.append(f"deleted {self.target.place(name)}, which the copied weights supersede")

    def write(self, names: Sequence[str]) -> None:
        files = self._unordered + [self._ordered[name] for name in names]
        self._unordered = []
        self._failed = []
        self._outcomes += for_each(self._copy_or_report, files, prepare=self._read_ahead)
        self.missing += self._failed

    def _read_ahead(self, files: list[File]) -> None:
        """Reads in batches the small objects that no local file can equal."""
        if len(files) < 2 or self.target.is_bucket or not is_url(files[0].source):
            return
        urls = [file.source for file in files if self._needs_download(file)]
        contents = self._client.get_many(urls, return_exceptions=True)
        self._fetched.update(zip(urls, contents, strict=True))

    def _needs_download(self, file: File) -> bool:
        if self._comparisons.known_state(file) == "changed":
            return True
        with contextlib.suppress(OSError, ValueError):
            return not os.path.exists(place_of(self.target, file))
        return False

    def _copy_or_report(self, file: File) -> Outcome:
        try:
            return self._copy_one(file)
        except (OSError, ValueError) as error:
            if not concerns_one_file(error):
                raise
            self._failed.append(str(file.name))
            return report(file, error)

    def _copy_one(self, file: File) -> bool:
        """Returns whether the target lacked the file."""
        name = str(file.name)
        if file.name in self._selection.unread:
            raise self._selection.unread[name]
        is_closed_gate = self.begin(name)
        is_there = self._is_there(file)
        needs_write = is_closed_gate or not is_there
        # In a bucket, a file that is there already fails too, because it tells readers that an incomplete folder is complete.
        if self.missing and (needs_write or self.target.is_bucket):
            self._require_complete(name)
        if needs_write:
            self._transfer(file)
        else:
            self._skip(file)
        return not is_there

    def _is_there(self, file: File) -> bool:
        """Between prefixes, the headers count too."""
        if not self._has_same_content(file):
            return False
        is_between_prefixes = self.target.is_bucket and is_url(file.source)
        return not is_between_prefixes or transfer.has_same_headers(self._client, file.source, place_of(self.target, file))

    def _has_same_content(self, file: File) -> bool:
        state = self._comparisons.known_state(file)
        # Another copy may have invalidated a gate since, and then have ended. To check a local file costs no request.
        is_worth_checking = file.name in self._gate_names or not self.target.is_bucket
        if state is None:
            state = self._comparisons.compare(file)
        elif is_worth_checking:
            state = self._comparisons.refresh(file)
        return state == "same"

    def _require_complete(self, name: str) -> None:
        """Readers and restores take a folder with one of the last files for complete. A model behind a gate stays whole while it can."""
        if name not in self.gates and not is_written_last(name):
            return
        for missing in self.missing:
            if self._depends_on(name, missing):
                raise failed(f"it would complete a folder that lacks {missing}", "IncompleteFolder")

    def _depends_on(self, name: str, other: str) -> bool:
        folder = posixpath.dirname(name)
        if name.endswith(MARKERS):
            return other.startswith(posixpath.join(folder, ""))
        is_of_same_model = is_model_file(other) and posixpath.dirname(other) == folder
        return is_of_same_model or other in self._selection.indexes.get(name, ())

    def _skip(self, file: File) -> None:
        self._advance(file.size)
        if not self.target.is_bucket:
            remove_leftovers(os.path.dirname(place_of(self.target, file)))

    def _transfer(self, file: File) -> None:
        if self.target.is_bucket:
            self._to_bucket(file)
        else:
            self._to_local(file)

    def _to_bucket(self, file: File) -> None:
        url = place_of(self.target, file)
        advance = self._advance
        if file.name in self.gates:
            # An upload reports its last byte before it commits. A copy within the store has no such moment.
            is_long_upload = not is_url(file.source) and file.size > SMALL_BYTES
            if is_long_upload:
                advance = self._closing_gate_at_last_byte(file)
            else:
                self.before_commit(str(file.name))
        transfer.to_bucket(self._client, file, url, advance)

    def _closing_gate_at_last_byte(self, file: File) -> Progress:
        sent_bytes = 0

        def advance(count: int) -> None:
            nonlocal sent_bytes
            was_incomplete = sent_bytes < file.size
            sent_bytes += count
            if was_incomplete and sent_bytes >= file.size:
                self.before_commit(str(file.name))
            self._advance(count)

        return advance

    def _to_local(self, file: File) -> None:
        if file.name is None:
            path = self.target.root
            _make_parent(path)
        else:
            path = local_path(self.target.root, file.name)
        output = open_output(path, file.name is None, lambda: self.before_commit(str(file.name)))
        fetched = self._fetched.pop(file.source, None)
        transfer.to_local(self._client, file, output, self._advance, self.target.link_of, fetched)


class DryRun(Copy):
    """Compares as a copy does, and prints each change instead of making it."""

    def apply(self, step: Step) -> None:
        if step.action in ("write", "warn"):
            super().apply(step)
        elif step.action in _DRY_RUN_VERBS:
            self._print(step)

    def _print(self, step: Step) -> None:
        for name in step.names:
            is_renamed = step.action == "delete" and name in self.set_aside
            if not is_renamed:
                print(f"(dryrun) {_DRY_RUN_VERBS[step.action]}: {self.target.place(name)}")
        if step.action == "set_aside":
            self.set_aside.update(step.names)

    def _read_ahead(self, files: list[File]) -> None:
        pass

    def _skip(self, file: File) -> None:
        pass

    def _transfer(self, file: File) -> None:
        # One write with the line break, because several threads print.
        print(f"(dryrun) copy: {file.source} to {place_of(self.target, file)}\n", end="")


def _make_parent(path: str) -> None:
    folder = os.path.dirname(path) or "."
    if not os.path.lexists(folder):
        os.makedirs(folder, exist_ok=True)
