"""Compare-and-swap for a small object, such as an index."""

import contextlib

from ._client import Client, ObjectInfo
from ._errors import OpenLakeError
from ._requests import send
from ._writer import ObjectWriter

# Amazon S3 answers the second to one of two simultaneous writes, and the third if the object is gone.
_CODES_OF_CONFLICTS = ("PreconditionFailed", "ConditionalRequestConflict", "NoSuchKey")


def read_with_etag(client: Client, url: str) -> tuple[bytes, str]:
    response = send(client._engine(), "GET", url)
    if "etag" not in response.headers:
        raise OpenLakeError(f"the response for {url} has no ETag: expected the answer of an S3 server", "InvalidResponse")
    return response.body, response.headers["etag"].strip('"')


def swap(client: Client, url: str, etag: str | None, content: bytes) -> ObjectInfo | None:
    """Replaces the object with this ETag, or for None creates it. Returns None if another writer was faster."""
    headers = {"content-type": "application/json"} | ({} if etag is None else {"if-match": f'"{etag}"'})
    try:
        with ObjectWriter(client._engine, url, is_exclusive=etag is None, headers=headers) as writer:
            writer.write(content)
        return writer.info
    except OSError as error:
        if not isinstance(error, FileExistsError) and getattr(error, "code", None) not in _CODES_OF_CONFLICTS:
            raise
    # The other writer can be an earlier attempt of this request, whose response was lost.
    with contextlib.suppress(FileNotFoundError):
        found, found_etag = read_with_etag(client, url)
        if found == content:
            return ObjectInfo(url, len(content), found_etag)
    return None
