"""S3 requests without object data, and what they tell about the link of a bucket."""

import contextlib
from collections.abc import Mapping
from typing import NamedTuple
from xml.etree import ElementTree

from ._engine import Engine, Progress


class Response(NamedTuple):
    # With names in lower case.
    headers: dict[str, str]
    body: bytes


class Link(NamedTuple):
    """`mode` is empty for a bucket without a link."""

    mode: str = ""
    sends_deletes: bool = False
    has_pending_deletes: bool = False

    @property
    def uploads(self) -> bool:
        return self.mode in ("Backup", "WriteBack")


def send(
    engine: Engine,
    method: str,
    url: str,
    query: Mapping[str, str] | None = None,
    *,
    headers: Mapping[str, str] | None = None,
    body: str = "",
    extra_seconds: float = 0,
    max_attempts: int | None = None,
    watch: Progress | None = None,
) -> Response:
    """To an object, a bucket, or with `s3://` the service. `extra_seconds`: how long the server may work before it responds."""
    fields = [(name.lower(), value) for name, value in (headers or {}).items()]
    request = (method, [*(query or {}).items()], fields, body)
    received, document = engine.native.request(watch or engine.start(), url, request, int(extra_seconds * 1000), max_attempts)
    return Response(dict(received), document)


def find_link(engine: Engine, url: str) -> Link | None:
    """Of the bucket of `url`. None if unknown, as without s3:GetBucketRemote."""
    if engine.native.stats()["server"] == "s3":
        return Link()
    try:
        body = send(engine, "GET", "/".join(url.split("/")[:3]), {"remote": ""}, max_attempts=min(engine.settings.max_attempts, 2)).body
    except OSError as error:
        return Link() if getattr(error, "code", "") == "NoSuchConfiguration" or engine.native.stats()["server"] == "s3" else None
    with contextlib.suppress(ElementTree.ParseError):
        document = ElementTree.fromstring(body)
        if mode := document.findtext("{*}Mode"):
            sends_deletes = mode == "WriteBack" or document.findtext("{*}Deletes") == "Mirror"
            return Link(mode, sends_deletes, document.findtext("{*}Status/{*}PendingDeletes") != "0")
    return Link() if engine.native.stats()["server"] == "s3" else None


def replication_status(engine: Engine, url: str) -> str | None:
    """PENDING or COMPLETED if a link uploads this object to a remote. It needs only s3:GetObject."""
    if engine.native.stats()["server"] == "s3":
        return None
    try:
        return send(engine, "HEAD", url, max_attempts=min(engine.settings.max_attempts, 3)).headers.get("x-amz-replication-status")
    except FileNotFoundError:
        return None


def is_replicated(engine: Engine, url: str) -> bool:
    """For an object that exists. True if in doubt, because the HEAD of a stub fails when the remote does."""
    try:
        return replication_status(engine, url) is not None
    except OSError as error:
        link = find_link(engine, url)
        return not isinstance(error, PermissionError) if link is None else link.uploads
