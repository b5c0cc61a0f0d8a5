"""Carries out the plan of a copy, or prints it. A file that fails is reported, and the others go on."""

import os
from collections.abc import Sequence

from .._engine import Progress
from .._errors import failed
from .._local_io import local_path, open_output
from .._model_files import shards_of
from .._object_info import is_url
from .._partial_files import remove_leftovers
from .._progress import progress_bar
from .._publish.order import is_marker, is_written_last
from .._publish.roles import is_pipeline, prefix_of
from .._publish.target import Target
from .._upload import PartBuffers
from .._weight_names import is_model_file
from .._write_quorum import require_writable
from . import transfer
from .batches import Batches
from .comparison import Comparisons
from .outcome import Outcome, concerns_one_file, report
from .plan import CopyPlan
from .source import SMALL_BYTES, File, for_each, say
from .target import place_of


class Overtaken(Exception):
    """Another writer has replaced an index since the plan was made, and may have deleted the new shards."""


class Copy:
    def __init__(self, target: Target, comparisons: Comparisons, plan: CopyPlan) -> None:
        self.target = target
        self._client = target.client
        self._comparisons = comparisons
        self._plan = plan
        self._states = plan.steps.states
        # The files that have failed in earlier turns.
        self._missing: list[str] = []
        # Those of the current turn. They count as missing only after it, so that the order within a turn does not matter.
        self._failed: list[str] = []
        self._buffers = PartBuffers(self._client._engine().settings.concurrency)
        self._advance: Progress = int

    def copy(self, label: str, has_progress: bool) -> list[Outcome]:
        plan = self._plan
        files = [*plan.unordered, *plan.ordered.values()]
        total_bytes = None if any(file.is_stream for file in files) else sum(file.size for file in files)
        if plan.steps.deleted_first:
            self._delete_old_model(plan.steps.deleted_first)
        outcomes: list[Outcome] = []
        with progress_bar("Copying", label, total_bytes, has_progress) as bar:
            self._advance = bar or int
            for turn, names in enumerate(plan.steps.writes):
                outcomes += self._write([*(() if turn else plan.unordered), *(plan.ordered[name] for name in names)])
        self._delete_replaced(plan.steps.deleted_last)
        return outcomes

    def _delete_old_model(self, names: Sequence[str]) -> None:
        """A copy that is certain to fail is refused while the old model still loads."""
        new = [file for name, file in self._plan.ordered.items() if self._states[name] != "same"]
        link_of = self.target.link_of if self.target.is_bucket else None
        for_each(lambda file: transfer.require_source(self._client, file, link_of), new)
        if self.target.is_bucket:
            require_writable(self._client, map(self.target.place, [*names, *(str(file.name) for file in new)]))
        for name in names:
            self._delete(name)

    def _delete_replaced(self, names: Sequence[str]) -> None:
        """The new indexes hide these, so the copy has succeeded even if they stay."""
        incomplete = {prefix_of(name) for name in self._missing if is_model_file(name)}
        for name in names:
            if not name.startswith(tuple(incomplete)):
                try:
                    self._delete(name)
                except OSError as error:
                    say(f"the older {self.target.place(name)} cannot be deleted, and readers that ignore the index load it too: {error}")

    def _delete(self, name: str) -> None:
        self.target.delete(name)
        if self.target.is_bucket:
            self._comparisons.listing.note_deletion(self.target.place(name))

    def _write(self, files: list[File]) -> list[Outcome]:
        batched = self._copy_in_batches(files)
        self._failed = [str(file.name) for file, outcome in batched.items() if isinstance(outcome, Exception)]
        others = for_each(self._copy_or_report, [file for file in files if file not in batched])
        self._missing += self._failed
        return [*batched.values(), *others]

    def _copy_in_batches(self, files: list[File]) -> dict[File, Outcome]:
        """After a failure, each file needs the check of `_require_complete`."""
        plain = [] if self._missing else list(filter(self._is_plain, files))
        return Batches(self.target, self._comparisons.listing, self._states, self._advance).copy(plain) if len(plain) > 1 else {}

    def _is_plain(self, file: File) -> bool:
        """Whether it is small, moves between a local folder and a bucket, and needs nothing but its comparison and its write."""
        if file.size > SMALL_BYTES or file.hub is not None or is_url(file.source) == self.target.is_bucket:
            return False
        name = str(file.name)
        return self._states.get(name) != "same" and name not in self._plan.versions and name not in self._plan.rewritten

    def _copy_or_report(self, file: File) -> Outcome:
        try:
            return self._copy_one(file)
        except (OSError, ValueError) as error:
            if not concerns_one_file(error):
                raise
            self._failed.append(str(file.name))
            return report(file, error)
        finally:
            self._comparisons.forget(file)

    def _copy_one(self, file: File) -> bool:
        """Returns whether the target lacked the file."""
        name = str(file.name)
        is_there = self._is_there(file)
        # In a bucket, a file that is there already fails too if it tells readers that an incomplete folder is complete.
        if self._missing and (not is_there or self.target.is_bucket and is_written_last(name)):
            self._require_complete(name)
        if is_there:
            self._skip(file)
        else:
            self._transfer(file)
        return not is_there

    def _is_there(self, file: File) -> bool:
        """Between prefixes, the headers count too."""
        state = self._states.get(str(file.name))
        if state is None and self.target.is_bucket and self._comparisons.listing.lacks(place_of(self.target, file)):
            return False
        if (state or self._comparisons.compare(file)) != "same":
            return False
        is_between_prefixes = self.target.is_bucket and is_url(file.source) and file.name not in self._plan.rewritten
        return not is_between_prefixes or self._comparisons.has_same_headers(file)

    def _require_complete(self, name: str) -> None:
        for missing in self._missing:
            if self._depends_on(name, missing):
                raise failed(f"it would complete a folder that lacks {missing}", "IncompleteFolder")

    def _depends_on(self, name: str, other: str) -> bool:
        if is_marker(name) or is_pipeline(name) and is_model_file(other):
            return other.startswith(prefix_of(name))
        is_of_same_model = is_model_file(name) and is_model_file(other) and prefix_of(other) == prefix_of(name)
        return is_of_same_model or other in self._plan.indexes.get(name, ())

    def _skip(self, file: File) -> None:
        self._advance(file.size)
        if not self.target.is_bucket:
            remove_leftovers(os.path.dirname(place_of(self.target, file)))

    def _transfer(self, file: File) -> None:
        name = str(file.name)
        if name in self._plan.versions and self.target.version_of(name) != self._plan.versions[name]:
            self._withdraw_shards(name)
            raise Overtaken
        if name in self._plan.rewritten:
            self.target.write(name, self._plan.rewritten[name])
            self._advance(file.size)
        elif self.target.is_bucket:
            transfer.to_bucket(self._client, file, place_of(self.target, file), self._advance, self._buffers)
        else:
            self._to_local(file)

    def _withdraw_shards(self, index: str) -> None:
        """The next attempt must not rely on shards that the other writer is about to delete."""
        if (text := self.target.read(index)) is not None:
            for shard in self._plan.indexes[index] - shards_of(index, text):
                if self._states.get(shard) == "added":
                    self.target.delete(shard)

    def _to_local(self, file: File) -> None:
        if file.name is None:
            path = self.target.root
            _make_parent(path)
        else:
            path = local_path(self.target.root, file.name)
        head = self._comparisons.known_head(file)
        transfer.to_local(self._client, file, open_output(path, file.name is None), self._advance, self.target.link_of, head)


class DryRun(Copy):
    """Compares as a copy does, and prints each change instead of making it."""

    def copy(self, label: str, has_progress: bool) -> list[Outcome]:
        if self.target.is_bucket:
            # It raises for a missing bucket, which otherwise only the write of a single file shows.
            self._client.is_cache(self.target.root)
        return super().copy(label, has_progress)

    def _delete_old_model(self, names: Sequence[str]) -> None:
        for name in names:
            self._delete(name)

    def _delete(self, name: str) -> None:
        print(f"(dryrun) delete: {self.target.place(name)}")

    def _copy_in_batches(self, files: list[File]) -> dict[File, Outcome]:
        return {}

    def _skip(self, file: File) -> None:
        pass

    def _transfer(self, file: File) -> None:
        # One write with the line break, because several threads print.
        print(f"(dryrun) copy: {file.source} to {place_of(self.target, file)}\n", end="")


def _make_parent(path: str) -> None:
    folder = os.path.dirname(path) or "."
    if not os.path.lexists(folder):
        os.makedirs(folder, exist_ok=True)
