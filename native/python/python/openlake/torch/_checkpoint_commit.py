"""Commits a distributed checkpoint whose ranks have stored their data: writes its metadata, then deletes what the previous one named."""

import contextlib
import logging
from typing import NamedTuple, NoReturn

from torch.distributed.checkpoint.metadata import Metadata

from .. import Client
from .._errors import not_found
from .._threads import in_parallel
from ._checkpoint_format import METADATA_NAME, Leftover, data_names, encode_metadata, leftovers_of
from ._late_requests import commit_once, delete_once
from ._outages import delete_available
from ._process import warn_if_cache

_log = logging.getLogger("openlake")


class _Previous(NamedTuple):
    """The metadata of the checkpoint that a save replaces, and what it names."""

    encoded: bytes | None
    data: set[str]
    leftovers: set[Leftover]


def commit(client: Client, prefix: str, metadata: Metadata, failed_uploads: set[Leftover]) -> None:
    names = {entry.relative_path for entry in metadata.storage_data.values()}
    previous = _read_previous(client, prefix)
    # Only these, and not all unreferenced objects: those may belong to a concurrent save that commits later.
    unused = failed_uploads | set(map(Leftover, previous.data - names))
    remaining = _delete_earlier_leftovers(client, prefix, previous.leftovers)
    encoded = encode_metadata(metadata, names, leftovers={*unused, *remaining})

    if missing := _find_missing(client, prefix, names):
        _abandon(client, prefix, names, missing, failed_uploads)
    written = commit_once(lambda: client.put_from(prefix + METADATA_NAME, encoded))
    if missing := _revert_if_incomplete(client, prefix, names, encoded, previous):
        _abandon(client, prefix, names, missing, failed_uploads)
    _delete_unused(client, prefix, unused, len(remaining))
    warn_if_cache(prefix, written)


def _abandon(client: Client, prefix: str, names: set[str], missing: set[str], failed_uploads: set[Leftover]) -> NoReturn:
    with contextlib.suppress(OSError):
        delete_available(client, prefix, failed_uploads | set(map(Leftover, names - missing)))
    problem = f"{prefix}{min(missing)} was deleted during the save, or cannot be read"
    raise not_found(f"the checkpoint is not saved, because {problem}: expected all of its {len(names)} data objects", "NoSuchKey")


def _read_previous(client: Client, prefix: str) -> _Previous:
    encoded = None
    try:
        encoded = client.get(prefix + METADATA_NAME)
        return _Previous(encoded, data_names(encoded) or set(), leftovers_of(encoded))
    except (FileNotFoundError, PermissionError):
        # Without the permission to list, S3 reports a missing key as denied.
        pass
    except (OSError, ValueError) as error:
        _log.warning("Cannot read the previous checkpoint at %s, so its data is not deleted: %s", prefix, error)
    return _Previous(encoded, set(), set())


def _find_missing(client: Client, prefix: str, names: set[str]) -> set[str]:
    """Empty if the job may neither list the folder nor read the metadata there."""
    ordered = sorted(names)
    urls = [prefix + name for name in ordered]
    with contextlib.suppress(PermissionError):
        return {name for name, exists in zip(ordered, client.exists(urls), strict=True) if not exists}
    with contextlib.suppress(PermissionError):
        return names - {info.url.removeprefix(prefix) for info in client.list_folder(prefix)[0]}
    # Without the permission to list, S3 reports a missing key as denied. So a denial tells only if the job may read in this folder.
    if not _is_readable(client, prefix + METADATA_NAME):
        return set()
    are_readable = in_parallel(lambda url: _is_readable(client, url), urls)
    return {name for name, is_readable in zip(ordered, are_readable, strict=True) if not is_readable}


def _is_readable(client: Client, url: str) -> bool:
    try:
        client.stat(url)
    except (FileNotFoundError, PermissionError):
        return False
    return True


def _revert_if_incomplete(client: Client, prefix: str, names: set[str], encoded: bytes, previous: _Previous) -> set[str]:
    """Returns the data that has gone since the check before the commit. The previous data is still there to go back to."""
    url = prefix + METADATA_NAME
    try:
        missing = _find_missing(client, prefix, names)
    except OSError:
        # The first check stands.
        return set()
    if missing:
        with contextlib.suppress(FileNotFoundError, PermissionError):
            if client.get(url) != encoded:
                # A later save has replaced this checkpoint, and has deleted its data.
                return set()
            if (restored := previous.encoded) is not None and not _find_missing(client, prefix, previous.data):
                commit_once(lambda: client.put_from(url, restored))
            else:
                delete_once(client, url)
    return missing


def _delete_earlier_leftovers(client: Client, prefix: str, leftovers: set[Leftover]) -> list[Leftover]:
    """Returns those that the new metadata must list again."""
    try:
        return delete_available(client, prefix, leftovers, if_present=True)
    except OSError as error:
        _log.warning("Cannot delete the data that earlier saves have left at %s: %s", prefix, error)
        # They are not listed again, or the list would grow with each save that may not delete.
        return []


def _delete_unused(client: Client, prefix: str, unused: set[Leftover], remaining: int) -> None:
    """After the commit, so a failure is only logged. `remaining` is the number of earlier leftovers that stay."""
    try:
        remaining += len(delete_available(client, prefix, unused))
    except OSError as error:
        _log.warning("Saved the checkpoint %s, but cannot delete the data of the previous one: %s", prefix, error)
    if remaining:
        message = "Saved the checkpoint %s. Up to %d unused objects in unavailable erasure sets stay until the next save"
        _log.warning(message, prefix, remaining)
