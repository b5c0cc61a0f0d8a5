"""Finds the `with` statement that is closing a file after an exception, which wrappers such as io.TextIOWrapper do not pass on.

A handler that calls `close` has dealt with its exception. A `with` statement has not, and its frame shows that: it executes the instruction
WITH_EXCEPT_START, which calls `__exit__`.
"""

import opcode
import sys
from collections.abc import Collection
from types import FrameType
from typing import NamedTuple

from ._internals import check

check("python")
_WITH_EXCEPT_START = opcode.opmap.get("WITH_EXCEPT_START")
# What lies between a `with` statement and the file. Any other function has decided for itself to close it.
_RELAYS = ("close", "_close", "__exit__", "_exit_wrapper", "<listcomp>")

# The identity of a frame, and its instruction. A reference would keep the frame's variables alive.
Exit = tuple[int, int]


class Failure(NamedTuple):
    error: BaseException
    # Those whose `__exit__` and `close` methods lie between the `with` statement and the file.
    packages: frozenset[str] = frozenset()


def _is_failing(frame: FrameType) -> bool:
    return frame.f_lasti >= 0 and frame.f_code.co_code[frame.f_lasti] == _WITH_EXCEPT_START


def _is_exit_stack(frame: FrameType) -> bool:
    return frame.f_globals.get("__name__") == "contextlib" and "suppressed_exc" in frame.f_code.co_varnames


def exits_in_progress() -> list[Exit]:
    """The `with` statements that have already failed. A file that is opened now is no part of their blocks."""
    exits = []
    frame = sys._getframe(1) if sys.exc_info()[1] is not None else None
    while frame is not None:
        if _is_failing(frame) or _is_exit_stack(frame):
            exits.append((id(frame), frame.f_lasti))
        frame = frame.f_back
    return exits


def failure_of_block(frame: FrameType | None, earlier: Collection[Exit]) -> Failure | None:
    """That of the `with` statement on whose behalf `frame` closes a file."""
    error, packages = None, set[str]()
    while frame is not None and (id(frame), frame.f_lasti) not in earlier:
        if _is_failing(frame):
            error = sys.exc_info()[1]
        elif _is_exit_stack(frame):
            # Its own record, because an inner context manager may have suppressed the exception, or raised one.
            names = frame.f_locals
            error = names["exc"] if "exc" in names else names["exc_details"][1]
        elif frame.f_code.co_name in _RELAYS:
            packages.add(str(frame.f_globals.get("__name__")).partition(".")[0])
            frame = frame.f_back
            continue
        break
    return Failure(error, frozenset(packages)) if isinstance(error, BaseException) else None


def ends_silently(error: BaseException) -> bool:
    """Whether nothing tells the user of this exception: neither a traceback nor an exit status."""
    return isinstance(error, GeneratorExit) or isinstance(error, SystemExit) and error.code in (None, 0)
