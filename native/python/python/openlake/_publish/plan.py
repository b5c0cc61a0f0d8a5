"""Plans the steps that publish a folder. After each of them, a reader loads the previous save, the new one, or nothing.

A change is atomic if each reader sees it through one file, such as an index that names new shards. Any other change needs a gate: a file
without which the folder fails to load, and which is invalid from the first change until the last. A link uploads in any order and skips
overwritten versions, so for its remote every file that changes is invalidated, and must arrive before the first one is written.
"""

import posixpath
import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Literal, NamedTuple

from .._model_files import CONFIG_NAME
from .._weight_names import BOUND_INDEX, INDEX, SHARD, SINGLE_NAME, UNFINISHED_NAME, formats, has_save_id, index_name, whole_name
from .facts import Change, Folder, Remote
from .obsolete import Obsolete, find_obsolete
from .one_model import find_rivals

# These tell readers that all below their folder is complete.
MARKERS = (".metadata", "_SUCCESS")
# The default `uploadLast` of a link, which can only keep the order of writes.
LAST_SUFFIXES = (*MARKERS, ".index.json", "/" + CONFIG_NAME)
_CONFIGS = (CONFIG_NAME, "adapter_config.json", "model_index.json")
# The subfolders beside these are the components of one model.
_PIPELINES = ("model_index.json", "modules.json")
# A reader opens a new shard only through its index, and a new step is another checkpoint.
_NUMBERED = re.compile(r"(^|[-_=])\d")

Action = Literal[
    "require_writable",  # Refuses the change if one of the names is in an unavailable erasure set.
    "require_sources",
    "guard",  # Writes an index that names only `related`, because vLLM loads every file of a folder that has none.
    "gate",  # Invalidates the names just before the first of `related` changes.
    "invalidate",  # Also waits for the remote. `related` are those that will be deleted.
    "invalidate_unseen",  # Most such files replace nothing, so it waits only briefly.
    "await",  # Waits for the remote. Without `related`, it does not warn if that takes too long.
    "write",
    "unbind",
    "set_aside",
    "delete",  # `related` may stay while their invalidation is pending, which a delete would cancel.
    "discard",  # A delete whose failure is a warning.
    "warn",
]


class Step(NamedTuple):
    action: Action
    names: Sequence[str]
    related: Sequence[str] = ()
    # The step is skipped if a file of the model in this folder has failed.
    folder: str | None = None
    warning: str = ""


def _is_atomic(names: Iterable[str]) -> bool:
    """A reader takes one form and format of a model, so these count as one file."""
    wholes = (not SHARD.fullmatch(name) and whole_name(name) or name for name in names)
    return len({(formats(whole) or [whole])[0] for whole in wholes}) < 2


def _is_numbered(name: str) -> bool:
    return bool(_NUMBERED.search(base := posixpath.basename(name)) or BOUND_INDEX.fullmatch(base))


def _unseen(added: list[str], visible: set[str]) -> set[str]:
    """The new files that could load together with an earlier save that only the remote has."""
    # A folder in which all files are numbered holds steps or samples.
    folders = {posixpath.dirname(name) for name in added if not _is_numbered(name)}
    unseen = {name for name in added if posixpath.dirname(name) in folders or SHARD.fullmatch(name)}
    # A restore takes the newest folder with a .metadata for complete. An older one fails to load with the invalid data.
    unseen = {name for name in unseen if not has_save_id(name) and not name.endswith(".metadata")}
    folders = set(map(posixpath.dirname, unseen))
    return set() if _is_atomic(unseen.union(name for name in visible if posixpath.dirname(name) in folders)) else unseen


def _gates(change: Change, visible: set[str]) -> Iterator[Step]:
    roots = sorted(name.removesuffix(base) for name in change.together if (base := posixpath.basename(name)) in _PIPELINES)
    groups = defaultdict[str, set[str]](set)
    for name in visible.union(change.together) if visible else ():
        groups[next((root for root in roots if name.startswith(root)), posixpath.join(posixpath.dirname(name), ""))].add(name)
    for _, names in sorted(groups.items()):
        present = sorted(name for name in names if change.files.get(name) in ("same", "changed"))
        changed = visible.intersection(present)
        overwritten = set(filter(SHARD.fullmatch, changed))
        gates = [name for name in present if posixpath.basename(name) in _CONFIGS or name.endswith(".metadata")]
        gates += [name for name in present if not overwritten.isdisjoint(change.indexes.get(name, ()))]
        gates = gates or sorted(name for name in changed if name.endswith(".json"))[:1]
        if gates and not _is_atomic(names & visible):
            yield Step("gate", gates, sorted(names & visible))


def _stages(names: Iterable[str], visible: set[str], gates: Collection[str]) -> tuple[list[Step], list[Step]]:
    """The writes up to the indexes, and those that complete a folder. What readers do not see yet comes first, as it costs no model."""

    def rank(name: str) -> tuple[int, int, str]:
        base, depth = posixpath.basename(name), name.count("/")
        if name.endswith(MARKERS):
            return 5, -depth, max(filter(name.endswith, MARKERS))
        if name.endswith(".index.json") or INDEX.fullmatch(name):
            return 3, -depth, base
        if base == CONFIG_NAME or name in gates:
            return 4, -depth, base
        is_weights = name in visible and (SHARD.fullmatch(name) or formats(name) or name.endswith(".distcp"))
        return 1 if is_weights else 2 if name in visible else 0, 0, ""

    stages: dict[tuple[int, int, str], list[str]] = {(0, 0, ""): []}
    for name in names:
        stages.setdefault(rank(name), []).append(name)
    steps = [Step("write", stages[key]) for key in sorted(stages)]
    count = sum(key[0] < 4 for key in stages)
    return steps[:count], steps[count:]


def _doomed(old: Obsolete, change: Change, remote: Remote) -> list[str]:
    """The obsolete files that a remote would load if it ignores their deletes, or gets that of the index first."""
    if remote.sends_deletes:
        return [] if index_name(old.model) in change.files and old.model.endswith(".safetensors") else old.shards
    return old.entries


def _removal(old: Obsolete, change: Change, invalid: Collection[str], doomed: list[str], guards: Collection[str]) -> list[Step]:
    """`invalid` were set aside and invalidated at the start, and `doomed` are invalidated now."""
    directory, index = posixpath.dirname(old.model), index_name(old.model)
    # Without its index, vLLM would load the old shards together with a new single file.
    names = sorted([*old.entries, *old.shards], key=lambda name: 2 if INDEX.fullmatch(name) else name not in old.entries)
    names += [index] if index in guards and index not in change.files else []
    is_optional = not change.is_copy and index in change.files
    optional = [name for name in names if is_optional and name != old.model and name not in old.precious]
    written = [name for name in change.files if doomed and posixpath.dirname(name) == directory]
    is_bound = any(BOUND_INDEX.fullmatch(name) for name in change.files) if is_optional else False
    steps = [
        Step("unbind", old.unbound),
        Step("set_aside", [name for name in names if name in old.precious and name not in invalid]),
        Step("await", written + old.unbound if doomed else []),
        Step("invalidate", doomed, doomed),
        Step("delete", [name for name in names if name not in optional], [old.model] if is_bound else []),
        Step("discard", optional),
    ]
    return [step._replace(folder=directory) for step in steps]


def plan_publish(folder: Folder, change: Change, remote: Remote) -> list[Step]:
    """The first write is there even if it has no names, for the files that a copy has omitted."""
    files, obsolete = change.files, list(find_obsolete(folder, change))
    entries = {name for old in obsolete for name in old.entries}
    added = [name for name in change.together if files[name] == "added"]
    visible = entries.union(name for name in change.together if files[name] == "changed")
    folders = set(map(posixpath.dirname, visible))
    visible |= {name for name in added if folders and not _is_numbered(name) and (posixpath.dirname(name) in folders or not change.is_copy)}
    is_linked, is_atomic = remote.uploads and change.may_invalidate, _is_atomic(visible)

    doomed = {old.model: _doomed(old, change, remote) if is_linked else [] for old in obsolete}
    unseen = _unseen(added, visible) if is_linked and remote.may_hold_save and not remote.is_down else set()
    invalid = visible.union(unseen, *doomed.values()) if is_linked and not is_atomic else set()
    growing = {whole_name(name) for name in added if name.endswith(".safetensors")}
    guards = {
        index: SINGLE_NAME if old.model in old.entries and (change.is_copy or remote.uploads) else UNFINISHED_NAME
        for old in obsolete
        if posixpath.basename(old.model) == SINGLE_NAME and old.model in growing and (old.model in old.entries or old.shards)
        if (index := index_name(old.model)) not in folder.names and index not in invalid and change.may_invalidate
    }
    known = {*guards, *folder.names}
    # Without an index, vLLM loads the new shards as soon as it has the last one.
    visible |= {max(shards) for name, shards in change.indexes.items() if shards and name in visible and name not in known}
    gates = list(_gates(change, visible)) if change.may_invalidate and not is_linked else []

    # A save can move its new shards to another erasure set, and writes the unchanged files too.
    movable = set[str]().union(*change.indexes.values()) if not change.is_copy else set()
    fixed = [name for name, state in files.items() if (state != "same" if change.is_copy else state != "added" or name not in movable)]
    fixed += [*entries, *(name for old in obsolete if index_name(old.model) not in files for name in old.shards)]
    is_replacing = bool(entries) or "changed" in files.values()
    changing = [name for name in change.together if files[name] != "same"]
    steps = [
        Step("require_writable", fixed if is_replacing and len(fixed) > 1 else []),
        Step("require_sources", changing if entries or invalid or unseen or gates or guards else []),
        Step("set_aside", [name for old in obsolete for name in old.precious if name in invalid]),
        Step("invalidate", sorted(invalid), sorted(entries)) if invalid else Step("invalidate_unseen", sorted(unseen)),
        *(Step("guard", [index], [name]) for index, name in guards.items()),
        Step("await", list(guards) if is_linked else [], list(guards)),
        *gates,
    ]
    data, completing = _stages(files, visible, {name for gate in gates for name in gate.names})
    removal = [step for old in obsolete for step in _removal(old, change, invalid, [] if invalid else doomed[old.model], guards)]
    # A new configuration must not lead to the old weights.
    steps += data + (completing + removal if is_atomic else removal + completing) + [Step("discard", sorted(change.unused))]
    rivals = find_rivals(folder, change, entries.union(*(old.shards for old in obsolete)))
    steps += [Step("warn", names, folder=directory, warning=warning) for directory, names, warning in rivals]
    return [step for step in steps if step.names or step.action == "write"]
