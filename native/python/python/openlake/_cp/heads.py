"""All that a copy must know about an object, from one HEAD."""

from typing import NamedTuple

from .._client import Client
from .._local_files import Checked
from .._object_info import ObjectInfo


class Head(NamedTuple):
    info: ObjectInfo
    crc64: int | None
    headers: tuple[tuple[str, str], ...]

    @property
    def checked(self) -> Checked:
        return self.info, self.crc64


def head_of(client: Client, url: str) -> Head | None:
    """None if the key or its bucket is missing. The write or the listing that follows tells which."""
    engine = client._engine()
    if (found := engine.native.head(engine.start(), url)) is None:
        return None
    version, crc64, headers = found
    return Head(ObjectInfo(url, *version), crc64, tuple(headers))
