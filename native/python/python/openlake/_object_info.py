"""What the client knows of an object."""

from collections.abc import Sequence
from dataclasses import dataclass, field, fields


@dataclass(frozen=True, slots=True)
class ObjectInfo:
    """One version of an object.

    Attributes:
        url: `s3://BUCKET/KEY`.
        size: In bytes.
        etag: Without quotes.
        version_id: None in a listing, and in a bucket without versioning.
        in_cache: Only `put_from` sets it, if it has written to a cache bucket.
    """

    url: str
    size: int
    etag: str
    version_id: str | None = None
    in_cache: bool = field(default=False, compare=False, repr=False)


def _restore_info(info: ObjectInfo, state: Sequence[object]) -> None:
    # A pickle of release 0.2.0 lacks `in_cache`.
    for each, value in zip(fields(info), (*state, False), strict=False):
        object.__setattr__(info, each.name, value)


# Before Python 3.11.4, `dataclass` replaces a method of this name.
ObjectInfo.__setstate__ = _restore_info  # type: ignore[attr-defined]


def is_url(place: object) -> bool:
    return isinstance(place, str) and place.startswith("s3://")
