"""Plans the steps that publish a folder. After each of them, a reader loads the previous save, the new one, or nothing."""

from .facts import Change, Folder, Remote
from .obsolete import Obsolete, entries_of, files_of, find_obsolete
from .one_model import find_rivals
from .order import order_writes
from .protection import Protection, choose_protection, protective_steps
from .removal import removal_steps
from .steps import Step


def plan_publish(folder: Folder, change: Change, remote: Remote) -> list[Step]:
    obsolete = find_obsolete(folder, change)
    protection = choose_protection(folder, change, remote, obsolete)
    steps = [
        *_preconditions(change, obsolete, protection),
        *protective_steps(protection, obsolete),
        *_writes_and_removals(change, obsolete, protection),
        # The data of the previous checkpoint, which nothing names any more.
        Step("discard", sorted(change.unused)),
        *_warnings(folder, change, obsolete),
    ]
    # The first write stays even without names, for the files that a copy has omitted.
    return [step for step in steps if step.names or step.action == "write"]


def _preconditions(change: Change, obsolete: list[Obsolete], protection: Protection) -> list[Step]:
    """A change that is certain to fail halfway is refused while the previous model still loads."""
    steps = []
    removes_model = bool(entries_of(obsolete))
    replaces_files = removes_model or "changed" in change.files.values()
    fixed_names = _fixed_names(change, obsolete)
    if replaces_files and len(fixed_names) > 1:
        steps.append(Step("require_writable", fixed_names))
    if removes_model or protection.blocks_readers:
        steps.append(Step("require_sources", change.together_in("changed", "added")))
    return steps


def _fixed_names(change: Change, obsolete: list[Obsolete]) -> list[str]:
    """The files that must be written or deleted under exactly these names, and so in the erasure sets of these names."""
    names = [*_fixed_writes(change), *entries_of(obsolete)]
    for old in obsolete:
        # A new index hides the old shards, so these may stay.
        if old.index_name not in change.files:
            names += old.shards
    return names


def _fixed_writes(change: Change) -> list[str]:
    if change.is_copy:
        return [name for name, state in change.files.items() if state != "same"]
    # A save writes the unchanged files too, but can move its new shards to another erasure set.
    shards = change.indexed_shards()
    return [name for name, state in change.files.items() if state != "added" or name not in shards]


def _writes_and_removals(change: Change, obsolete: list[Obsolete], protection: Protection) -> list[Step]:
    writes = order_writes(change.files, protection.visible, protection.gate_names)
    removals = [step for old in obsolete for step in removal_steps(old, change, protection)]
    if protection.is_atomic:
        return [*writes.data, *writes.completing, *removals]
    # A new configuration must not lead to the old weights.
    return [*writes.data, *removals, *writes.completing]


def _warnings(folder: Folder, change: Change, obsolete: list[Obsolete]) -> list[Step]:
    """For the weights that stay, although a reader may take them for the new ones."""
    rivals = find_rivals(folder, change, removed=files_of(obsolete))
    return [Step("warn", each.names, folder=each.folder, warning=each.warning) for each in rivals]
