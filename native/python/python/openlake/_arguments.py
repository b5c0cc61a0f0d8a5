"""Checks the arguments of the client's methods."""

import inspect
import operator
from collections.abc import Iterable

from ._engine import Progress
from ._object_info import ObjectInfo


def byte_count(name: str, value: int) -> int:
    count = operator.index(value)
    if not 0 <= count < 2**63:
        # Python refuses to print an integer with thousands of digits.
        shown = count if count.bit_length() <= 128 else f"an integer of {count.bit_length()} bits"
        raise ValueError(f"{name} is {shown}, expected 0 or more and less than 2^63")
    return count


def checked_progress(progress: Progress | None) -> Progress | None:
    # Nothing would await a coroutine.
    if progress is not None and (not callable(progress) or inspect.iscoroutinefunction(progress)):
        raise ValueError(f"progress is {progress!r}, expected a function that is not async")
    return progress


def url_list(urls: Iterable[str]) -> list[str]:
    if isinstance(urls, str):
        raise ValueError(f"urls is the string {urls!r}, expected a list of URLs")
    return list(urls)


def url_and_version(obj: str | ObjectInfo) -> tuple[str, tuple[int, str, str | None] | None]:
    return (obj.url, (byte_count("size", obj.size), obj.etag, obj.version_id)) if isinstance(obj, ObjectInfo) else (obj, None)
