"""Reads ranges of many objects: the short ones in batches, and all others with the calls for one object."""

from collections.abc import Sequence

from ._arguments import byte_count, url_and_version
from ._engine import Engine
from ._object_info import ObjectInfo
from ._threads import in_parallel

# The longest range that a node reads together with others.
SHORT_BYTES = 256 << 10


def read_many(engine: Engine, ranges: Sequence[tuple[str | ObjectInfo, int, object]]) -> None:
    """The buffers are exported."""
    by_object: dict[str | ObjectInfo, list[tuple[int, object]]] = {}
    for obj, offset, buffer in ranges:
        by_object.setdefault(obj, []).append((byte_count("offset", offset), buffer))
    objects = [(*url_and_version(obj), its_ranges) for obj, its_ranges in by_object.items()]
    if not objects:
        return
    are_read = engine.native.gather(engine.start(), objects)
    left = [each for each, is_read in zip(objects, are_read, strict=True) if not is_read]
    in_parallel(lambda each: engine.native.get_ranges_into(engine.start(), *each), left, engine.settings.concurrency)


def read_short(engine: Engine, ranges: Sequence[tuple[str, int, int]]) -> list[bytes | None]:
    """The bytes for each URL, start and end. None: the range needs a request of its own, as one beyond the end of its object does."""
    buffers = [bytearray(end - start) for _, start, end in ranges]
    objects = [(url, None, [(start, buffer)]) for (url, start, _), buffer in zip(ranges, buffers, strict=True)]
    are_read = engine.native.gather(engine.start(), objects)
    return [bytes(buffer) if is_read else None for buffer, is_read in zip(buffers, are_read, strict=True)]
