"""How `Client.put_from` writes for this package. It is no argument, because subclasses override that method.

replace      an ordinary write
exclusive    fails if the key has an object
movable      does not wait for an unavailable erasure set, because the caller can take another name
once         cannot take effect a second time, when a later save has deleted the objects that it refers to
"""

import contextlib
from collections.abc import Iterator
from contextvars import ContextVar
from typing import Literal

PutMode = Literal["replace", "exclusive", "movable", "once"]

put_mode: ContextVar[PutMode] = ContextVar("put_mode", default="replace")


@contextlib.contextmanager
def putting(mode: PutMode) -> Iterator[None]:
    token = put_mode.set(mode)
    try:
        yield
    finally:
        put_mode.reset(token)
