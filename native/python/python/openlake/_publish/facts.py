"""What a plan is made from. All names are below the target."""

from collections.abc import Callable, Collection, Mapping
from typing import Any, Literal, NamedTuple

State = Literal["same", "changed", "added"]


class Folder(NamedTuple):
    """The weights and indexes that are there. Without the permission to list, only those that readers would open."""

    names: Collection[str] = ()
    # The files that each readable index names.
    indexes: Mapping[str, Collection[str]] = {}
    # Each config.json that names an index.
    bound_configs: Mapping[str, dict[str, Any]] = {}
    is_listed: bool = True


class Change(NamedTuple):
    """What is new. A copy omits the files that need no order."""

    files: Mapping[str, State]
    # Those that readers load together.
    together: Collection[str] = ()
    # The names of the models that they hold completely, as single files.
    models: Collection[str] = ()
    indexes: Mapping[str, Collection[str]] = {}
    # A save owns the model in its folder. A copy deletes only what an index proves to be replaced.
    is_copy: bool = False
    # False for a file that must stay, such as one that a filter excludes.
    may_remove: Callable[[str], bool] = lambda name: True
    # False if an invalidation could reach the only copy of a source.
    may_invalidate: bool = True
    # The data of the checkpoint that it replaces.
    unused: Collection[str] = ()
    # Weights without their whole content, and indexes that lack a shard.
    incomplete: Collection[str] = ()

    def together_in(self, *states: State) -> list[str]:
        return [name for name in self.together if self.files[name] in states]

    def indexed_shards(self) -> set[str]:
        return set[str]().union(*self.indexes.values())


class Remote(NamedTuple):
    """The remote of the target's link. The default stands for a target that uploads nothing."""

    uploads: bool = False
    sends_deletes: bool = False
    # Whether it may have an earlier save under the names that are added here.
    may_hold_save: bool = False
    is_down: bool = False
