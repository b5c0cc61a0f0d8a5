"""Keeps files with fixed names from two saves apart at the remote of a linked bucket.

A save first overwrites all files that it will change with content that no reader accepts, and waits until the remote has that. Each file
there is then old or invalid, and later invalid or new, in any order of uploads. A delete would not do, because a link may ignore it. Nor
would a flush, which needs a permission of its own and waits for every stuck key of the bucket.

A Backup link imports nothing, so a file that is new in its bucket may still replace one at the remote. Such files are called unseen.
"""

import contextlib
import time
from collections.abc import Collection

from ._client import Client, ObjectInfo
from ._local_files import LinkFinder
from ._requests import Link, find_link, is_replicated, may_ignore_deletes, replication_status
from ._threads import check_cancellation, in_parallel
from ._weight_names import has_save_id

# Far below the 10 minutes that other ranks wait at an NCCL collective.
_WAIT_SECONDS = 120
# Most unseen files replace nothing, and a save to a new prefix must not stall with the remote.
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


def exists(client: Client, url: str) -> bool:
    """True if in doubt. It lists, because the HEAD of a stub or a missing key asks the remote, and a save must work while that is down."""
    with contextlib.suppress(PermissionError):
        return any(info.url == url for info in client.list_folder(url)[0])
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


def _warning(client: Client, error: OSError, superseded: Collection[str]) -> str:
    warning = f"the files are stored, but until a link has uploaded them, its remote can have old and new ones that load together: {error}"
    if superseded and may_ignore_deletes(client._engine(), min(superseded)):
        return f"{warning}. If the link ignores deletes, delete these at the remote: {', '.join(superseded)}"
    return warning


def _hides_remote(link: Link | None) -> bool:
    return link is not None and link.mode == "Backup"


def invalidate_unseen(client: Client, link: Link | None, urls: Collection[str]) -> None:
    """For a save that replaces nothing in the bucket. It waits briefly, and reports nothing."""
    if _hides_remote(link):
        with contextlib.suppress(OSError):
            _overwrite(client, sorted(urls), time.monotonic() + _UNSEEN_WAIT_SECONDS)


def invalidate(
    client: Client,
    replaced: Collection[str],
    added: Collection[str] = (),
    superseded: Collection[str] = (),
    unseen: Collection[str] = (),
    *,
    link_of: LinkFinder = find_link,
    planned: set[str] | None = None,
) -> str | None:
    """Takes the URLs that a save is about to write and to delete. Returns a warning for after the save if the remote may get a mixture.

    `added` are new files that load together with the replaced ones. `unseen` are those that matter if the remote has their names.
    With `planned`, it writes nothing, and adds to that set what it would invalidate.
    """
    engine, urls = client._engine(), {*replaced, *added, *superseded}
    unseen = {url for url in unseen if not has_save_id(url)}
    if not superseded and (not replaced or len(urls) < 2):
        link = link_of(engine, min(unseen)) if len(unseen) > 1 else None
        if planned is None:
            invalidate_unseen(client, link, unseen)
        elif _hides_remote(link):
            planned |= unseen
        return None
    if not is_replicated(engine, min(replaced or superseded)):
        return None
    if unseen - urls and _hides_remote(link_of(engine, min(unseen))):
        urls |= unseen
    if planned is not None:
        planned |= urls
        return None
    try:
        _overwrite(client, sorted(urls), time.monotonic() + _WAIT_SECONDS)
    except OSError as error:
        # The local save matters more, and reports any fault that affects its own writes.
        return _warning(client, error, superseded)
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
        return _warning(client, error, superseded)
    return None
