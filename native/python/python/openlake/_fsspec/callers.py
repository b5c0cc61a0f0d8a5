"""What fsspec does not pass on to a filesystem, and only the frames of a call show."""

import sys
from collections.abc import Iterator
from types import FrameType

from .._internals import check

check("fsspec")
check("pandas")
_TEXT_OPENERS = {("fsspec.core", "__init__"), ("openlake._fsspec.opening", "open"), ("pandas.io.common", "get_handle")}


def _place_of(frame: FrameType) -> tuple[str, str]:
    return str(frame.f_globals.get("__name__")), frame.f_code.co_name


def _callers() -> Iterator[tuple[str, str]]:
    """The module and function of each, as far as they belong to fsspec or to this filesystem."""
    frame: FrameType | None = sys._getframe(1)
    while frame is not None and (place := _place_of(frame))[0].startswith(("fsspec.", "openlake._fsspec.")):
        yield place
        frame = frame.f_back


def is_from_mapper() -> bool:
    """`fsspec.get_mapper` makes its mapper without asking the filesystem, so no subclass could take its place."""
    return any(module == "fsspec.mapping" for module, _ in _callers())


def is_making_text_file(frame: FrameType) -> bool:
    return _place_of(frame) in _TEXT_OPENERS
