"""Keeps files with fixed names from two saves apart at the remote of a linked bucket.

A save first overwrites all files that it will change with content that no reader accepts, and waits until the remote has that. Each file
there is then old or invalid, and later invalid or new, in any order of uploads. A delete would not do, because a link may ignore it. Nor
would a flush, which needs a permission of its own and waits for every stuck key of the bucket.
"""

import contextlib
import time
from collections.abc import Collection

from ._client import Client, ObjectInfo
from ._requests import replication_status
from ._threads import check_cancellation, in_parallel

# Far below the 10 minutes that other ranks wait at an NCCL collective.
_WAIT_SECONDS = 120
_PAUSE_SECONDS = 0.1
_THREADS = 16
_NOTICE = b'"OpenLake: a save is replacing this file, or was interrupted"\n'


def invalid_content(url: str) -> bytes:
    """transformers ignores a generation_config.json that is not JSON, and takes any UTF-8 for a chat template or a vocabulary."""
    return _NOTICE if url.endswith(".json") else b"\xff" + _NOTICE


def is_invalidated(client: Client, info: ObjectInfo) -> bool:
    content = invalid_content(info.url)
    return info.size == len(content) and client.get(info.url) == content


def _wait_for_upload(client: Client, url: str, deadline: float) -> None:
    reason = f"the remote did not receive {url} within {_WAIT_SECONDS} s"
    while True:
        check_cancellation()
        try:
            if replication_status(client._engine(), url) == "COMPLETED":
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


def _warning(error: OSError, superseded: Collection[str]) -> str:
    warning = f"the files are stored, but until a link has uploaded them, its remote can have old and new ones that load together: {error}"
    return f"{warning}. If the link ignores deletes, delete these at the remote: {', '.join(superseded)}" if superseded else warning


def invalidate(client: Client, replaced: Collection[str], added: Collection[str] = (), superseded: Collection[str] = ()) -> str | None:
    """Takes the URLs that a save is about to write and to delete. Returns a warning for after the save if the remote may get a mixture."""
    urls = sorted({*replaced, *added, *superseded})
    if not superseded and (not replaced or len(urls) < 2):
        return None
    try:
        if replication_status(client._engine(), min(replaced or superseded)) is not None:
            _overwrite(client, urls, time.monotonic() + _WAIT_SECONDS)
    except OSError as error:
        # The local save matters more, and reports any fault that affects its own writes.
        return _warning(error, superseded)
    return None


def invalidate_after(client: Client, written: Collection[str], superseded: Collection[str]) -> str | None:
    """For a linked bucket whose remote can load the superseded files until those that a save has written arrive."""
    began = time.monotonic()
    with contextlib.suppress(TimeoutError):
        for url in written:
            _wait_for_upload(client, url, began + _WAIT_SECONDS / 2)
    try:
        _overwrite(client, sorted(superseded), began + _WAIT_SECONDS)
    except OSError as error:
        return _warning(error, superseded)
    return None
