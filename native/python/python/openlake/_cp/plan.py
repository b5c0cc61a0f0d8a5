"""Gathers the facts of a copy for the planner. Only the files of models, and those that are written last, become part of the plan."""

import functools
from collections.abc import Callable, Mapping
from typing import NamedTuple

from .._model_files import shards_of
from .._publish.conflicts import find_conflicts
from .._publish.equivalence import are_equivalent
from .._publish.facts import Change, Folder, State
from .._publish.layout import rename_in_index
from .._publish.order import is_written_last
from .._publish.plan import Plan, Request, plan_publish
from .._publish.roles import optional_settings
from .._publish.target import Target
from .._weight_names import is_model_file, whole_name
from .comparison import Comparisons
from .outcome import concerns_one_file
from .renaming import rename_shards
from .selection import Selection
from .source import File, for_each, read, say


class Scope(NamedTuple):
    """Where a copy writes, and what it may delete there."""

    target: Target
    may_remove: Callable[[str], bool]
    # Whether a model that one write cannot replace is deleted first.
    replace: bool


class CopyPlan(NamedTuple):
    steps: Plan
    # The files that the steps name, by their names at the target.
    ordered: Mapping[str, File]
    # The others, which are part of the first write, and are compared then.
    unordered: list[File]
    # The shards of each index.
    indexes: Mapping[str, set[str]] = {}
    # The content of the indexes whose shards are renamed.
    rewritten: Mapping[str, bytes] = {}
    # The version that each replaced index had.
    versions: Mapping[str, object] = {}


def plan_file(files: list[File]) -> CopyPlan:
    """One file is one write."""
    return CopyPlan(Plan([], {}, [[]], []), {}, files)


def plan_copy(scope: Scope, selection: Selection, comparisons: Comparisons) -> CopyPlan:
    target = scope.target
    indexes = {name: shards_of(name, text) for name, text in selection.indexes.items()}
    shards = set[str]().union(*indexes.values())
    files = {str(file.name): file for file in selection.files}
    ordered = {name: file for name, file in files.items() if name in shards or _needs_order(name)}
    unordered = [file for name, file in files.items() if name not in ordered]

    local_versions = {} if target.is_bucket else {name: target.version_of(name) for name in indexes}
    folder, states = _observe(target, ordered, comparisons)
    change = Change(states, indexes, is_copy=True, may_remove=scope.may_remove)
    renamed = rename_shards(folder, change, lambda shard, name: comparisons.compare(ordered[shard]._replace(name=name)) == "same")
    if renamed:
        # Other names are of no use to a model that conflicts with the target in any case.
        conflicts = find_conflicts(folder, _with_names(target, folder, change, selection, renamed)[0], scope.replace)
        renamed = {shard: name for shard, name in renamed.items() if not any(name in conflict.new for conflict in conflicts)}
    change, rewritten = _with_names(target, folder, change, selection, renamed)

    root = target.root.removesuffix("/") + "/"
    steps = plan_publish(folder, change, Request(root, scope.replace, "--replace", functools.partial(target.uploads, folder.names)))
    _warn_of_older_settings(scope, folder, change, steps)
    known_versions = target.etags if target.is_bucket else local_versions
    return CopyPlan(
        steps,
        ordered={renamed.get(name, name): file._replace(name=renamed.get(name, name)) for name, file in ordered.items()},
        unordered=unordered,
        indexes={name: set(each) for name, each in change.indexes.items()},
        rewritten=rewritten,
        versions={name: known_versions[name] for name in indexes if steps.states[name] == "changed" and name in known_versions},
    )


def _needs_order(name: str) -> bool:
    return is_model_file(name) or is_written_last(name)


def _observe(target: Target, files: Mapping[str, File], comparisons: Comparisons) -> tuple[Folder, dict[str, State]]:
    folder = target.observe(files)
    link = target.link_of(target.client._engine(), target.root) if target.is_bucket and files else None
    # With WriteBack, a HEAD also finds what only the remote has.
    is_complete = folder.is_listed and (link is None or link.mode != "WriteBack")

    def state_of(file: File) -> State:
        name = str(file.name)
        if is_complete and name not in folder.names:
            return "added"
        try:
            state = comparisons.compare(file)
            is_json = state == "changed" and name.endswith(".json") and is_model_file(name) and not whole_name(name)
            return "equivalent" if is_json and are_equivalent(name, target.read(name), read(target.client, file)) else state
        except (OSError, ValueError) as error:
            # The copy of the file meets this error again, and reports it.
            if not concerns_one_file(error):
                raise
            return "changed" if name in folder.names else "added"

    states = dict(for_each(lambda file: (str(file.name), state_of(file)), list(files.values())))
    if unlisted := [name for name, state in states.items() if state != "added" and name not in folder.names]:
        folder = target.observe(files, also=unlisted)
    return folder, states


def _with_names(
    target: Target, folder: Folder, change: Change, selection: Selection, renamed: Mapping[str, str]
) -> tuple[Change, dict[str, bytes]]:
    """Also returns the indexes that name a renamed shard."""
    affected = [index for index, shards in change.indexes.items() if not renamed.keys().isdisjoint(shards)]
    rewritten = {index: rename_in_index(index, selection.indexes[index], renamed) for index in affected}
    states: dict[str, State] = {name: state for name, state in change.files.items() if name not in renamed}
    states.update({name: "same" if name in folder.names else "added" for name in renamed.values()})
    states.update(
        {index: "same" if target.read(index) == text else "changed" for index, text in rewritten.items() if index in folder.names}
    )
    indexes = {index: {renamed.get(name, name) for name in shards} for index, shards in change.indexes.items()}
    return change._replace(files=states, indexes=indexes), rewritten


def _warn_of_older_settings(scope: Scope, folder: Folder, change: Change, steps: Plan) -> None:
    """They stay beside an unchanged configuration, because they may be the user's own."""
    settings = {name for anchor in change.files for name in optional_settings(anchor) if name in folder.names}
    if older := sorted(filter(scope.may_remove, settings.difference(change.files, steps.deleted_first))):
        say(f"the source lacks these, and readers apply them to the copied model: {', '.join(map(scope.target.place, older))}")
