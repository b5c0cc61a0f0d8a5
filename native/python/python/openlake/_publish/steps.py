"""What a plan consists of. All names are below the target."""

from collections.abc import Sequence
from typing import Literal, NamedTuple

Action = Literal[
    "require_writable",  # Refuses the change if one of the names is in an unavailable erasure set.
    "require_sources",  # Refuses the change if one of the new files cannot be read.
    "guard",  # Writes an index that names only `related`, because vLLM loads every file of a folder that has none.
    "gate",  # Invalidates the names just before the first of `related` changes.
    "invalidate",  # Also waits for the remote. `related` are those that will be deleted.
    "invalidate_unseen",  # Most such files replace nothing, so it waits only briefly.
    "await",  # Waits for the remote. Without `related`, it does not warn if that takes too long.
    "write",  # The names of one step may be written in parallel.
    "unbind",  # Removes the name of an obsolete index from a config.json.
    "set_aside",  # Keeps the content under a name that no reader loads.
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
