"""Keeps files with fixed names from two saves apart at the remote of a linked bucket.

A save first overwrites all files that it will change with content that no reader accepts, and waits until the remote has that. Each file
there is then old or invalid, and later invalid or new, in any order of uploads. A delete would not do, because a link may ignore it. Nor
would a flush, which needs a permission of its own and waits for every stuck key of the bucket.
"""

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


def _invalid_content(url: str) -> bytes:
    """transformers ignores a generation_config.json that is not JSON, and takes any UTF-8 for a chat template or a vocabulary."""
    return _NOTICE if url.endswith(".json") else b"\xff" + _NOTICE


def is_invalidated(client: Client, info: ObjectInfo) -> bool:
    content = _invalid_content(info.url)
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


def invalidate(client: Client, replaced: Collection[str], added: Collection[str] = ()) -> str | None:
    """Takes the URLs that a save is about to write. Returns a warning for after the save if the remote may still get a mixture."""
    urls = sorted({*replaced, *added})
    if not replaced or len(urls) < 2:
        return None
    try:
        if replication_status(client._engine(), min(replaced)) is None:
            return None
        in_parallel(lambda url: client.put_from(url, _invalid_content(url)), urls, _THREADS)
        deadline = time.monotonic() + _WAIT_SECONDS
        for url in urls:
            _wait_for_upload(client, url, deadline)
    except OSError as error:
        # The local save matters more, and reports any fault that affects its own writes.
        return f"the files are stored, but until a link has uploaded them, its remote can have old and new ones that load together: {error}"
    return None
