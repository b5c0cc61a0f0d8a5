"""Plans the writes and deletes that publish a folder, or refuses the change."""

from collections.abc import Callable, Iterable
from typing import NamedTuple

from .conflicts import Conflict, find_conflicts
from .facts import Change, Folder, State
from .order import order_writes
from .removal import replaced_shards, whole_model
from .roles import family_of

_MAX_NAMED = 8


class Request(NamedTuple):
    """What the user has asked for."""

    # The URL or path of the target, with a final slash.
    root: str
    may_delete_first: bool
    # How the caller spells that option.
    option: str
    # Whether a link uploads the target. It is asked only after a conflict.
    uploads: Callable[[], bool]


class Plan(NamedTuple):
    """Unless `deleted_first` has names, a reader loads the previous model or the new one after each write and delete."""

    deleted_first: list[str]
    # Of the new files, once those are deleted.
    states: dict[str, State]
    # In this order. The names of one list may be written in parallel.
    writes: list[list[str]]
    # Nothing names these any more.
    deleted_last: list[str]


def plan_publish(folder: Folder, change: Change, request: Request) -> Plan:
    """Raises FileExistsError for a change that would mix two models."""
    conflicts = find_conflicts(folder, change)
    if request.may_delete_first and (exact := find_conflicts(folder, change, is_exact=True)) and (conflicts or not request.uploads()):
        conflicts = exact
    doomed = {conflict.prefix: whole_model(conflict, folder, change) for conflict in conflicts}
    if problems := [problem for conflict in conflicts if (problem := _refusal(conflict, doomed[conflict.prefix], change, request))]:
        raise FileExistsError("\n".join(problems))

    deleted_first = [name for names in doomed.values() for name in names if change.may_remove(name)]
    deleted = set(deleted_first)
    states: dict[str, State] = {name: "added" if name in deleted else state for name, state in change.files.items()}
    deleted_last = [name for name in replaced_shards(folder, change) if name not in deleted]
    return Plan(deleted_first, states, order_writes(states), deleted_last)


def _refusal(conflict: Conflict, doomed: list[str], change: Change, request: Request) -> str | None:
    def listed(names: Iterable[str]) -> str:
        bases = [name.removeprefix(conflict.prefix) for name in names]
        return ", ".join(bases[:_MAX_NAMED]) + (f" and {len(bases) - _MAX_NAMED} more" if len(bases) > _MAX_NAMED else "")

    reasons = []
    if conflict.switches:
        reasons.append(f"{listed(conflict.switches)} would change")
    if conflict.rivals:
        reasons.append(f"the old {listed(conflict.rivals)} would stay in effect")
    problem = f"{request.root}{conflict.prefix} has a model that one write cannot replace: {', and '.join(reasons)}. Nothing was written"
    if request.uploads():
        return f"{problem}. Use a new prefix. {request.option} is refused in a bucket that uploads, whose remote would get a mixture"
    if protected := [name for name in doomed if not change.may_remove(name) and (name in conflict.rivals or family_of(name))]:
        return f"{problem}. Use a new prefix, or {request.option} without a filter that keeps {listed(protected)}"
    if not request.may_delete_first:
        return f"{problem}. Use a new prefix, or {request.option} to delete the old model first"
    return None
