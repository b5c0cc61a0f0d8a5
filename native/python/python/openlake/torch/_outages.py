"""Writes and deletes the data objects of checkpoints while an erasure set is unavailable. An object's name decides on its set."""

import contextlib
import re
import time
from collections.abc import Callable, Collection, Sequence
from xml.etree import ElementTree

import torch

from .. import Client, OpenLakeError
from .._engine import Engine
from .._requests import send
from .._threads import in_parallel
from ._checkpoint_format import Leftover
from ._process import Progress, error_code
from ._transfer import write_object

# With half of the sets unavailable, one object in 16 million finds no name.
_MAX_NAMES = 24
_MAX_SEARCH_SECONDS = 60
_MAX_UNANSWERED = 3
_MAX_UPLOADS = 3
_THREADS = 16
_NAMES_SET = re.compile(r"\bset \d+: ")
_OPEN_UPLOAD = re.compile(r"multipart upload (\S+) could not be aborted")


def _is_set_down(error: OSError) -> bool:
    return error_code(error) == "ServiceUnavailable" and _NAMES_SET.search(str(error)) is not None


def _accepts_writes(engine: Engine, url: str) -> bool | None:
    """None if the response does not tell. An empty upload is the one write that changes no object, and needs only a save's permissions."""
    try:
        created = send(engine, "POST", url, {"uploads": ""}, max_attempts=1)
    except OSError as error:
        return False if _is_set_down(error) else None
    with contextlib.suppress(OSError, ElementTree.ParseError):
        if upload_id := ElementTree.fromstring(created.body).findtext("{*}UploadId"):
            send(engine, "DELETE", url, {"uploadId": upload_id})
    return True


def _choose_name(engine: Engine, prefix: str, new_name: Callable[[], str]) -> tuple[str, bool]:
    """Also returns whether its set accepts writes. An upload would tell only after all its retries, and might leave data there."""
    deadline, unanswered = time.monotonic() + _MAX_SEARCH_SECONDS, 0
    for _ in range(_MAX_NAMES):
        if engine.native.stats()["server"] == "s3" or unanswered == _MAX_UNANSWERED or time.monotonic() > deadline:
            break
        if accepts := _accepts_writes(engine, prefix + (name := new_name())):
            return name, True
        unanswered += accepts is None
    return new_name(), False


def write_under_any_name(
    client: Client,
    prefix: str,
    new_name: Callable[[], str],
    parts: Sequence[bytes | torch.Tensor],
    progress: Progress | None,
    leftovers: list[Leftover],
) -> str:
    """Returns the name. Adds each upload that has failed to `leftovers`, because it may have taken effect, or may do so later."""
    engine, uploads = client._engine(), 0
    while True:
        (name, was_writable), uploads = _choose_name(engine, prefix, new_name), uploads + 1
        try:
            write_object(client, prefix + name, parts, progress)
            return name
        except OSError as error:
            leftovers.append(Leftover(name, True, upload[1] if (upload := _OPEN_UPLOAD.search(str(error))) else ""))
            # The last attempt may have gone to a node that is down, which names no set.
            if not (was_writable and uploads < _MAX_UPLOADS and (_is_set_down(error) or _accepts_writes(engine, prefix + name) is False)):
                raise


def delete_available(client: Client, prefix: str, objects: Collection[Leftover], if_present: bool = False) -> list[Leftover]:
    """Deletes objects and aborts their uploads. Returns those whose erasure set is unavailable.

    `if_present` looks first for an object that was stored, so that a versioned bucket gets no second delete marker.
    """
    engine = client._engine()

    def request(method: str, url: str, query: dict[str, str] | None = None, headers: dict[str, str] | None = None) -> bool:
        """Returns whether the object or upload exists. The second attempt goes to another node."""
        for attempts in (min(2, engine.settings.max_attempts), None):
            try:
                send(engine, method, url, query, headers=headers, max_attempts=attempts)
                return True
            except OSError as error:
                if error_code(error) in ("NoSuchKey", "NoSuchUpload"):
                    return False
                if attempts is None or _is_set_down(error) or not isinstance(error, OpenLakeError):
                    raise
        return False

    def exists(url: str) -> bool:
        try:
            # The response to a HEAD would not name the set.
            return request("GET", url, headers={"range": "bytes=0-0"})
        except PermissionError:
            # Without the permission to list, S3 reports a missing key as denied.
            return False

    def remains(each: Leftover) -> bool:
        url = prefix + each.name
        try:
            if each.upload_id:
                request("DELETE", url, {"uploadId": each.upload_id})
            if each.has_failed or not if_present or exists(url):
                request("DELETE", url)
        except OSError as error:
            if not _is_set_down(error):
                raise
            return True
        return False

    ordered = sorted(objects)
    return [each for each, is_left in zip(ordered, in_parallel(remains, ordered, _THREADS), strict=True) if is_left]
