"""How `Client.put_from` writes for this package. It is no argument, because subclasses override that method.

replace      an ordinary write
exclusive    fails if the key has an object
movable      does not wait for an unavailable erasure set, because the caller can take another name
once         cannot take effect a second time, when a later save has deleted the objects that it refers to
"""

import contextlib
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import Literal

PutMode = Literal["replace", "exclusive", "movable", "once"]

# With a function that runs when the bytes are uploaded, before readers can see them.
put_mode: ContextVar[tuple[PutMode, Callable[[], object] | None]] = ContextVar("put_mode", default=("replace", None))


@contextlib.contextmanager
def putting(mode: PutMode, before_commit: Callable[[], object] | None = None) -> Iterator[None]:
    token = put_mode.set((mode, before_commit))
    try:
        yield
    finally:
        put_mode.reset(token)
