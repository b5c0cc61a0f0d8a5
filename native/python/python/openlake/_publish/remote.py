"""Observes whether the remote of a target's link holds a save that the bucket does not show."""

import itertools
from collections.abc import Sequence
from xml.etree import ElementTree

from .._requests import Link, send
from .._threads import in_parallel
from .facts import Remote
from .target import Target

_THREADS = 16


def observe_remote(target: Target, missing: Sequence[str]) -> Remote:
    """`missing` are files that the bucket lacks. No request is retried, because a save must not stall with the remote."""
    link = target.link_of(target.client._engine(), target.root) if missing else None
    if link is None or not link.uploads:
        return Remote()
    # A node does not tell what a remote has kept of deleted keys.
    if not link.sends_deletes:
        return Remote(may_hold_save=True)
    try:
        return _read_through(target, link, missing) if link.mode == "WriteBack" else _compare(target, link)
    except PermissionError:
        return Remote(may_hold_save=link.mode == "Backup" or link.has_pending_deletes)
    except OSError:
        return Remote(may_hold_save=True, is_down=True)


def _read_through(target: Target, link: Link, missing: Sequence[str]) -> Remote:
    names = set(itertools.compress(missing, in_parallel(target.can_be_read, missing, _THREADS)))
    return Remote(names, may_hold_save=bool(names) or link.has_pending_deletes)


def _compare(target: Target, link: Link) -> Remote:
    """With Backup, only a comparison shows the remote's keys. Its first page is enough for a folder."""
    _, _, bucket, prefix = target.place("").split("/", 3)
    body = send(target.client._engine(), "POST", f"s3://{bucket}", {"remote-verify": "", "prefix": prefix}, max_attempts=1).body
    page = ElementTree.fromstring(body)
    keys = [each.findtext("{*}Key") or "" for each in page.iterfind("{*}Difference") if each.findtext("{*}Kind") == "RemoteOnly"]
    is_complete = page.findtext("{*}IsTruncated") == "false"
    return Remote({key.removeprefix(prefix) for key in keys}, may_hold_save=bool(keys) or not is_complete or link.has_pending_deletes)
