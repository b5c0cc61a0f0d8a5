"""Deletes a distributed checkpoint, or the data that no checkpoint refers to."""

import contextlib
import logging
import re
import time
from collections.abc import Mapping

from .. import Client, OpenLakeError
from .._errors import failed, not_found
from .._write_quorum import refuses_writes
from ._checkpoint_format import DATA_NAME, METADATA_NAME, Leftover, data_names, leftovers_of, prefix_of
from ._late_requests import delete_once
from ._outages import delete_available
from ._process import client_or_default, error_code

_log = logging.getLogger("openlake")

# Of FileSystemWriter and its subclasses. Without collectives, each of their ranks has its own metadata.
_OTHER_DATA_NAME = re.compile(r"__\d+_\d+\.distcp")
_ANY_METADATA_NAME = re.compile(r"(__\d+)?\.metadata")


def delete_incomplete(url: str, *, min_age_seconds: float = 86400, client: Client | None = None) -> list[str]:
    """Deletes the data that interrupted saves left at a checkpoint's URL, and returns its URLs.

    Args:
        url: The checkpoint's prefix.
        min_age_seconds: Newer data stays, because its save may still be running. A save that loses data fails.
        client: By default, a client that is configured by the environment.

    Raises:
        OpenLakeError: The erasure set of its metadata is unavailable, so a failed commit may yet take effect.
        ValueError: Its metadata is not from `StorageWriter`, so any data may be in use.
    """
    if not min_age_seconds >= 0:
        raise ValueError(f"min_age_seconds is {min_age_seconds!r}: expected 0 or more")
    client, prefix = client_or_default(client), prefix_of(url)
    ages = _ages_of_data(client, prefix)
    metadata = _read_metadata(client, prefix)
    referenced = set() if metadata is None else data_names(metadata)
    if referenced is None and ages:
        problem = "has no list of data objects, so any of them may be in use"
        raise ValueError(f"{prefix}{METADATA_NAME} {problem}: expected metadata as StorageWriter wrote it. Nothing was deleted")
    unreferenced = {name: age for name, age in ages.items() if name not in (referenced or ())}
    if unreferenced and refuses_writes(client, prefix + METADATA_NAME):
        problem = "is in an unavailable erasure set, where the commit of a failed save may yet take effect"
        raise failed(f"{prefix}{METADATA_NAME} {problem}. Nothing was deleted; try again later", "ServiceUnavailable")
    abandoned = _abandoned(unreferenced, leftovers_of(metadata or b""), min_age_seconds)
    if spared := len(unreferenced) - len(abandoned):
        _log.warning("%d objects at %s stay, because they are newer than min_age_seconds, so their save may be running", spared, prefix)
    return _delete_data(client, prefix, abandoned, metadata)


def _abandoned(ages: Mapping[str, float], leftovers: set[Leftover], min_age_seconds: float) -> set[str]:
    """The leftovers of a commit belong to no running save, whatever their age."""
    known = {each.name for each in leftovers}
    return {name for name, age in ages.items() if age >= min_age_seconds or name in known}


def _ages_of_data(client: Client, prefix: str) -> dict[str, float]:
    """In seconds. An object without a time counts as new."""
    engine, now, token = client._engine(), time.time(), None
    ages = {}
    while True:
        objects, _, token = engine.native.list_page(engine.start(), prefix, token, True, None)
        for url, _, modified_ms, _ in objects:
            if DATA_NAME.fullmatch(name := url.removeprefix(prefix)):
                ages[name] = 0 if modified_ms is None else max(0, now - modified_ms / 1000)
        if token is None:
            return ages


def delete_checkpoint(url: str, *, missing_ok: bool = False, client: Client | None = None) -> list[str]:
    """Deletes a distributed checkpoint and the data of all other saves to its URL, and returns the URLs. Other objects stay.

    Args:
        url: The checkpoint's prefix.
        missing_ok: Whether to return an empty list if there is nothing to delete.
        client: By default, a client that is configured by the environment.

    Raises:
        FileNotFoundError: The prefix has no part of a distributed checkpoint. It may be empty, or hold a model or another checkpoint.
        OpenLakeError: All that is left of it is in unavailable erasure sets.
    """
    client, prefix = client_or_default(client), prefix_of(url)
    metadata = None
    # It only adds to the listing, so a damaged one does not prevent the deletion.
    with contextlib.suppress(OSError):
        metadata = _read_metadata(client, prefix)
    names = _names_in_folder(client, prefix, metadata)
    deleted = [prefix + name for name in sorted(filter(_ANY_METADATA_NAME.fullmatch, names))]
    data = {name for name in names if DATA_NAME.fullmatch(name) or _OTHER_DATA_NAME.fullmatch(name)}
    if not (deleted or data):
        if missing_ok:
            return []
        raise not_found(f"{prefix} {_describe_other(names)}", "NoSuchKey")

    # First, so that no reader finds a checkpoint that lacks data.
    for each in deleted:
        delete_once(client, each)
    deleted += _delete_data(client, prefix, data, metadata)
    if not deleted:
        raise failed(f"the data at {prefix} is in unavailable erasure sets. Nothing was deleted; try again later", "ServiceUnavailable")
    if _has_committed_meanwhile(client, prefix, data):
        deleted += delete_checkpoint(prefix, missing_ok=True, client=client)
    return deleted


def _names_in_folder(client: Client, prefix: str, metadata: bytes | None) -> set[str]:
    try:
        objects, folders = client.list_folder(prefix)
    except OpenLakeError as error:
        # A listing needs every erasure set.
        if (used := data_names(metadata or b"")) is None:
            raise
        _log.warning("Cannot list %s, so only the data of its checkpoint is deleted. Repeat the deletion later: %s", prefix, error)
        return {METADATA_NAME, *used}
    return {url.removeprefix(prefix) for url in (*folders, *(info.url for info in objects))} - {""}


def _describe_other(names: set[str]) -> str:
    if not names:
        return "has no objects: expected a distributed checkpoint. If it may be gone already, pass missing_ok=True"
    shown = ", ".join(sorted(names)[:3]) + (", ..." if len(names) > 3 else "")
    return f"has {shown}: expected a distributed checkpoint. Nothing was deleted. To delete a whole folder, use aws s3 rm --recursive"


def _has_committed_meanwhile(client: Client, prefix: str, deleted: set[str]) -> bool:
    """Whether a concurrent save has found its data just before the deletion, so that its checkpoint now lacks some."""
    try:
        return not deleted.isdisjoint(data_names(_read_metadata(client, prefix) or b"") or ())
    except (OSError, ValueError):
        return False


def _read_metadata(client: Client, prefix: str) -> bytes | None:
    try:
        return client.get(prefix + METADATA_NAME)
    except FileNotFoundError as error:
        if error_code(error) != "NoSuchKey":
            raise
        return None


def _delete_data(client: Client, prefix: str, names: set[str], metadata: bytes | None) -> list[str]:
    """Also removes the failed uploads that the metadata names, which a listing may not show. Returns the URLs of the deleted names."""
    objects = {name: Leftover(name) for name in names} | {each.name: each for each in leftovers_of(metadata or b"") if each.has_failed}
    left = {each.name for each in delete_available(client, prefix, objects.values())}
    if left:
        _log.warning("Up to %d unused objects at %s are in unavailable erasure sets. Repeat the deletion later", len(left), prefix)
    return [prefix + name for name in sorted(names - left)]
