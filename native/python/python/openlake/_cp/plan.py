"""Gathers the facts of a copy for the planner. Only the files whose order or availability matters become part of the plan."""

import posixpath
from collections.abc import Callable
from typing import NamedTuple

from .._publish.executor import MAY_MIX
from .._publish.facts import Change, Folder, Remote, State
from .._publish.one_model import models_to_observe
from .._publish.order import is_written_last
from .._publish.plan import plan_publish
from .._publish.remote import observe_remote
from .._publish.steps import Step
from .._publish.target import Target
from .._weight_names import BOUND_INDEX, SINGLE_NAME, is_model_file, saved_models
from .comparison import Comparisons
from .outcome import concerns_one_file
from .selection import Selection
from .source import File, for_each
from .target import may_overwrite_sources, place_of

# So many names almost certainly reach every erasure set.
_MAX_TESTED_OTHERS = 1000


class Scope(NamedTuple):
    """Where a copy writes, and what it must leave alone there."""

    target: Target
    # The paths or URLs of all files of the source, which may lie below the target.
    sources: set[str]
    is_wanted: Callable[[str], bool]

    def may_remove(self, name: str) -> bool:
        if not self.is_wanted(name):
            return False
        is_source = self.target.is_bucket and self.target.place(name) in self.sources
        return not is_source


class CopyPlan(NamedTuple):
    steps: list[Step]
    # The files that the steps name.
    ordered: dict[str, File]
    # The others, which are part of the first write.
    unordered: list[File]
    warnings: list[str]


def plan_copy(scope: Scope, selection: Selection, comparisons: Comparisons) -> CopyPlan:
    together = _compare_model_files(scope, selection.files, comparisons)
    models = saved_models(selection.weights)
    folder = scope.target.observe(models | models_to_observe(together))
    tested = _others_to_test(scope, selection.files, together, folder, comparisons)
    ordered = together | _by_name(tested) | _by_name(_weights_and_last_files(selection))

    # A file that is not compared yet is planned only for its turn.
    states: dict[str, State] = {name: comparisons.known_state(file) or "same" for name, file in ordered.items()}
    changing_sources = {name: file.source for name, file in together.items() if states[name] != "same"}
    remote = _observe_link(scope.target, folder, {name: states[name] for name in together})
    change = Change(
        files=states,
        together=together.keys(),
        models=models,
        indexes={name: shards for name, shards in selection.indexes.items() if name in states},
        is_copy=True,
        incomplete=selection.incomplete,
        may_remove=scope.may_remove,
        may_invalidate=not may_overwrite_sources(scope.target, changing_sources),
    )

    steps = plan_publish(folder, change, remote)
    unordered = [file for file in selection.files if file.name not in ordered]
    warnings = _unprotected_remote(change, remote) + _undeleted_at_remote(scope.target, folder, change, remote, steps)
    return CopyPlan(steps, ordered, unordered, warnings)


def _by_name(files: list[File]) -> dict[str, File]:
    return {str(file.name): file for file in files}


def _compare_model_files(scope: Scope, files: list[File], comparisons: Comparisons) -> dict[str, File]:
    """Returns the files that load together, without those that could not be compared."""
    model_files = [file for file in files if is_model_file(file.name or "")]
    _compare_all(scope, model_files, comparisons)
    return _by_name([file for file in model_files if comparisons.known_state(file)])


def _compare_all(scope: Scope, files: list[File], comparisons: Comparisons) -> None:
    def compare(file: File) -> None:
        if comparisons.known_state(file):
            return
        try:
            # A target that is also a source must stay readable. Without a comparison, it is not invalidated.
            if place_of(scope.target, file) not in scope.sources:
                comparisons.remember(file)
        except (OSError, ValueError) as error:
            # The copy of the file meets an error of its own again, and reports it.
            if not concerns_one_file(error):
                raise

    for_each(compare, files)


def _others_to_test(scope: Scope, files: list[File], together: dict[str, File], folder: Folder, comparisons: Comparisons) -> list[File]:
    """The other files whose erasure sets must be available before the first write.

    An unavailable set ends the copy at any file, and old and new files of any name may then load together.
    But the copy of a large dataset starts without waiting for all comparisons.
    """
    replaces_model = bool(folder.names) or any(comparisons.known_state(file) == "changed" for file in together.values())
    is_small_folder = 1 < len(files) <= _MAX_TESTED_OTHERS
    if not (scope.target.is_bucket and (replaces_model or is_small_folder)):
        return []
    _compare_all(scope, files, comparisons)
    others = [file for file in files if file.name not in together]
    changed = [file for file in others if comparisons.known_state(file) == "changed"]
    added = [file for file in others if comparisons.known_state(file) == "added"]
    return (changed + added)[:_MAX_TESTED_OTHERS]


def _weights_and_last_files(selection: Selection) -> list[File]:
    """They need their turn even if they were not compared."""
    return [file for file in selection.files if file.name in selection.weights or is_written_last(str(file.name))]


def _observe_link(target: Target, folder: Folder, states: dict[str, State]) -> Remote:
    changed = [name for name, state in states.items() if state == "changed"]
    added = [name for name, state in states.items() if state == "added"]
    return observe_remote(target, present=[*changed, *sorted(folder.names)], added=added)


def _unprotected_remote(change: Change, remote: Remote) -> list[str]:
    """Warns if old and new files may meet at a remote, because the plan may not invalidate them."""
    replaces_files = bool(change.together_in("changed"))
    changes_several = len(change.together_in("changed", "added")) > 1
    if remote.uploads and not change.may_invalidate and replaces_files and changes_several:
        return [f"the files are not invalidated, because the source may be the same objects at the remote. So {MAY_MIX}"]
    return []


def _undeleted_at_remote(target: Target, folder: Folder, change: Change, remote: Remote, steps: list[Step]) -> list[str]:
    """Warns of the obsolete files that readers would still open at a remote that gets no deletes."""
    if not remote.uploads or remote.sends_deletes:
        return []
    kept = {name for step in steps if step.action == "invalidate" for name in step.related}
    if change.models:
        # An earlier save may have deleted a single file, which only its configuration hid at the remote.
        single_files = {posixpath.join(posixpath.dirname(config), SINGLE_NAME) for config in folder.bound_configs}
        kept |= single_files.difference(change.files)
    # No reader opens a bound index that no configuration names.
    places = [target.place(name) for name in sorted(kept) if not BOUND_INDEX.fullmatch(posixpath.basename(name))]
    if not places:
        return []
    return [f"if the link ignores deletes, its remote may fail to load until you delete these there: {', '.join(places)}"]
