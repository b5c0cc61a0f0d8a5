"""Decides which changes a reader would notice while they happen, and whether it would notice them all at once."""

import posixpath
import re
from collections.abc import Collection, Iterable

from .._weight_names import BOUND_INDEX, SHARD, has_save_id, preferred_format, whole_name
from .facts import Change
from .obsolete import Obsolete, entries_of

_NUMBERED = re.compile(r"(^|[-_=])\d")


def find_visible(change: Change, obsolete: list[Obsolete]) -> set[str]:
    """The files whose write or removal changes what a reader of the previous save loads."""
    replaced = entries_of(obsolete).union(change.together_in("changed"))
    if not replaced:
        return set()
    added = [name for name in change.together_in("added") if not _is_numbered(name)]
    if change.is_copy:
        # The other folders of a copy may hold unrelated models. All files of a save belong to one.
        added = _in_folders_of(replaced, added)
    return replaced.union(added)


def find_unseen(change: Change, visible: set[str]) -> set[str]:
    """The new files that could load together with an earlier save that only the remote has."""
    added = change.together_in("added")
    # A folder in which all files are numbered holds steps or samples.
    unnumbered = [name for name in added if not _is_numbered(name)]
    in_models = {*_in_folders_of(unnumbered, added), *filter(SHARD.fullmatch, added)}
    # No other save has a name with this save's ID.
    reusable = {name for name in in_models if not has_save_id(name)}
    # A restore takes the newest folder with a .metadata for complete. An older one fails to load with the invalid data.
    unseen = {name for name in reusable if not name.endswith(".metadata")}
    changing_at_remote = unseen.union(_in_folders_of(unseen, visible))
    return set() if is_atomic(changing_at_remote) else unseen


def is_atomic(names: Iterable[str]) -> bool:
    """Whether each reader sees the change of these files through one file, such as an index that names new shards."""
    return len(set(map(_as_readers_count, names))) < 2


def _as_readers_count(name: str) -> str:
    """A reader takes one form and format of a model, so these count as one file. But it takes all of its shards."""
    if SHARD.fullmatch(name):
        return preferred_format(name)
    return preferred_format(whole_name(name) or name)


def _is_numbered(name: str) -> bool:
    """A reader opens a new shard only through its index, a bound index only through config.json, and a new step is another checkpoint."""
    base = posixpath.basename(name)
    return bool(_NUMBERED.search(base) or BOUND_INDEX.fullmatch(base))


def _in_folders_of(neighbors: Collection[str], names: Iterable[str]) -> list[str]:
    folders = set(map(posixpath.dirname, neighbors))
    return [name for name in names if posixpath.dirname(name) in folders]
