"""Tests whether the erasure set of an object accepts writes, without changing the object."""

import contextlib
from collections.abc import Iterable
from xml.etree import ElementTree

from ._client import Client
from ._engine import Engine
from ._errors import OpenLakeError, failed
from ._requests import send
from ._threads import in_parallel

MAX_UNANSWERED = 3


def is_set_down(error: OSError) -> bool:
    return isinstance(error, OpenLakeError) and error.unavailable_set is not None


def accepts_writes(engine: Engine, url: str, attempts: int | None = 1) -> bool | None:
    """None if the response does not tell. An empty upload is the one write that changes no object, and needs only a save's permissions."""
    if engine.native.stats()["server"] == "s3":
        return None
    try:
        created = send(engine, "POST", url, {"uploads": ""}, max_attempts=attempts)
    except OSError as error:
        return False if is_set_down(error) else None
    with contextlib.suppress(OSError, ElementTree.ParseError):
        if upload_id := ElementTree.fromstring(created.body).findtext("{*}UploadId"):
            send(engine, "DELETE", url, {"uploadId": upload_id})
    return True


def refuses_writes(client: Client, url: str) -> bool:
    """Whether the erasure set of an object is known to lack its write quorum. A test may go to a node that is down."""
    answers = (accepts_writes(client._engine(), url) for _ in range(MAX_UNANSWERED))
    return next((answer for answer in answers if answer is not None), None) is False


def require_writable(client: Client, objects: Iterable[str]) -> None:
    """For files that keep their names and change together. Waits for an erasure set as long as a write would."""

    def is_refused(url: str) -> bool:
        return refuses_writes(client, url) and accepts_writes(client._engine(), url, None) is False

    urls = sorted(set(objects))
    for url, is_unavailable in zip(urls, in_parallel(is_refused, urls), strict=True):
        if is_unavailable:
            raise failed(f"{url} is in an unavailable erasure set: try again later, or use another prefix", "ServiceUnavailable")
