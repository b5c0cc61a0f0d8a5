"""Content that no reader accepts, and the wait until the remote of a linked bucket has it.

A delete would not do, because a link may ignore it. Nor would a flush, which needs a permission of its own and waits for every stuck key.
"""

import contextlib
import time

from ._client import Client, ObjectInfo
from ._requests import replication_status
from ._threads import check_cancellation, in_parallel

# Far below the 10 minutes that other ranks wait at an NCCL collective.
_WAIT_SECONDS = 120
# A save to a new prefix must not stall with the remote.
_UNSEEN_WAIT_SECONDS = 5
_PAUSE_SECONDS = 0.1
_THREADS = 16
_NOTICE = b'"OpenLake: a save is replacing this file, or was interrupted"\n'


def invalid_content(url: str) -> bytes:
    """transformers ignores a generation_config.json that is not JSON, and takes any UTF-8 for a chat template or a vocabulary."""
    return _NOTICE if url.endswith(".json") else b"\xff" + _NOTICE


def is_invalidated(client: Client, info: ObjectInfo) -> bool:
    content = invalid_content(info.url)
    return info.size == len(content) and client.get(info.url) == content


def find_listed(client: Client, url: str) -> ObjectInfo | None:
    """The object as its folder's listing shows it. That needs no permission to read it."""
    objects, _ = client.list_folder(url)
    return next((info for info in objects if info.url == url), None)


def exists(client: Client, url: str) -> bool:
    """True if in doubt. It lists, because the HEAD of a stub or a missing key asks the remote, and a save must work while that is down."""
    with contextlib.suppress(PermissionError):
        return find_listed(client, url) is not None
    try:
        client.stat(url)
    except OSError as error:
        # Without the permission to list, S3 reports a missing key as denied.
        return getattr(error, "code", None) not in ("NoSuchKey", "AccessDenied")
    return True


def _wait_for_upload(client: Client, url: str, deadline: float) -> None:
    reason = f"the remote did not receive {url} within {_WAIT_SECONDS} s"
    while True:
        check_cancellation()
        try:
            if replication_status(client._engine(), url) != "PENDING":
                return
        except OSError as error:
            reason = str(error)
        if time.monotonic() >= deadline:
            raise TimeoutError(reason)
        time.sleep(_PAUSE_SECONDS)


def _overwrite(client: Client, urls: list[str], deadline: float) -> None:
    in_parallel(lambda url: client.put_from(url, invalid_content(url)), urls, _THREADS)
    for url in urls:
        _wait_for_upload(client, url, deadline)


def invalidate(client: Client, urls: list[str], is_brief: bool) -> None:
    _overwrite(client, urls, time.monotonic() + (_UNSEEN_WAIT_SECONDS if is_brief else _WAIT_SECONDS))


def await_uploads(client: Client, urls: list[str]) -> None:
    deadline = time.monotonic() + _WAIT_SECONDS
    for url in urls:
        _wait_for_upload(client, url, deadline)
