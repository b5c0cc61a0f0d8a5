"""What a plan is made from. All names are below the target."""

from collections.abc import Callable, Collection, Mapping
from typing import Literal, NamedTuple

# An equivalent file has other bytes, and describes the same model.
State = Literal["same", "equivalent", "changed", "added"]


class Folder(NamedTuple):
    """The files of models that are there. Without the permission to list, only those that readers would open."""

    names: Collection[str] = frozenset()
    # The files that each readable index names.
    indexes: Mapping[str, Collection[str]] = {}
    # The index that a config.json names, by the name of the latter.
    bound_indexes: Mapping[str, str] = {}
    # The shards of a save that has not written its index.
    unfinished: Collection[str] = frozenset()
    is_listed: bool = True


class Change(NamedTuple):
    """What is new. A copy omits the files that belong to no model and need no order."""

    files: Mapping[str, State]
    indexes: Mapping[str, Collection[str]] = {}
    # A save owns the shards in its folder. A copy deletes only those that it knows to be replaced.
    is_copy: bool = False
    # False for a file that must stay, such as one that a filter excludes.
    may_remove: Callable[[str], bool] = lambda name: True

    def writes(self, name: str) -> bool:
        """Whether readers get something else under this name."""
        return self.files.get(name) in ("changed", "added")


class Remote(NamedTuple):
    """The remote of the target's link. The default stands for a target that uploads nothing."""

    # The files that it has and the bucket does not show.
    names: Collection[str] = frozenset()
    # Whether it may have an earlier save in this folder, known or not.
    may_hold_save: bool = False
    is_down: bool = False
