"""Decides how the obsolete files of one model go, and in which order."""

import posixpath

from .._weight_names import BOUND_INDEX, INDEX
from .facts import Change
from .obsolete import Obsolete
from .protection import Protection
from .steps import Step


def removal_steps(old: Obsolete, change: Change, protection: Protection) -> list[Step]:
    """They are skipped if a file of the new model has failed."""
    names = _in_order_of_removal(old) + _leftover_guard(old, change, protection)
    # Those that are invalid since the start were set aside then.
    precious = [name for name in names if name in old.precious and name not in protection.invalidation.at_start]
    steps = [
        Step("unbind", old.unbound),
        Step("set_aside", precious),
        *_invalidation_steps(old, change, protection),
        *_delete_steps(old, change, names),
    ]
    return [step._replace(folder=old.folder) for step in steps]


def _in_order_of_removal(old: Obsolete) -> list[str]:
    """Indexes go last: without its index, vLLM would load the old shards together with a new single file."""
    names = [*old.entries, *old.shards]
    weights = [name for name in names if not INDEX.fullmatch(name)]
    indexes = [name for name in names if INDEX.fullmatch(name)]
    return weights + indexes


def _leftover_guard(old: Obsolete, change: Change, protection: Protection) -> list[str]:
    """A guard that no new index has overwritten."""
    is_left = old.index_name in protection.guards and old.index_name not in change.files
    return [old.index_name] if is_left else []


def _invalidation_steps(old: Obsolete, change: Change, protection: Protection) -> list[Step]:
    """The remote gets the new model before it loses the old one."""
    lingering = protection.invalidation.before_delete.get(old.model)
    if not lingering:
        return []
    written = [name for name in change.files if posixpath.dirname(name) == old.folder]
    return [Step("await", written + old.unbound), Step("invalidate", lingering, related=lingering)]


def _delete_steps(old: Obsolete, change: Change, names: list[str]) -> list[Step]:
    """A save whose index hides the old files has succeeded even if they stay. But readers prefer a single file to an index."""
    is_save_with_index = not change.is_copy and old.index_name in change.files
    if not is_save_with_index:
        return [Step("delete", names)]
    required = [name for name in names if name == old.model or name in old.precious]
    optional = [name for name in names if name not in required]
    # A configuration that names its index hides the single file too.
    is_bound = any(map(BOUND_INDEX.fullmatch, change.files))
    may_stay = [old.model] if is_bound else []
    return [Step("delete", required, related=may_stay), Step("discard", optional)]
