"""Observes the link of a target: whether it uploads, and whether its remote may hold a save that the bucket does not show."""

import contextlib
import os
from collections.abc import Sequence

from .._requests import Link, is_replicated, send
from .._threads import in_parallel
from .._weight_names import SHARD
from .facts import Remote
from .target import Target

_MAX_ASKED = 8


def observe_remote(target: Target, present: Sequence[str], added: Sequence[str]) -> Remote:
    """`present` are files that the bucket has, and `added` those that it lacks."""
    if not target.is_bucket or not (present or added):
        return Remote()
    engine = target.client._engine()
    link = target.link_of(engine, target.root)
    if link is None:
        # The link cannot be read, but an object shows whether it is uploaded.
        return Remote(uploads=bool(present) and is_replicated(engine, target.place(present[0])))
    remote = Remote(link.uploads, link.sends_deletes)
    if not (link.uploads and added):
        return remote
    try:
        return remote._replace(may_hold_save=_may_hold(target, link, added))
    except PermissionError:
        return remote._replace(may_hold_save=link.mode == "Backup" or link.has_pending_deletes)
    except OSError:
        return remote._replace(may_hold_save=True, is_down=True)


def _may_hold(target: Target, link: Link, names: Sequence[str]) -> bool:
    """No request is retried, because a save must not stall with the remote."""
    # A node does not tell what a remote has kept of deleted keys.
    if not link.sends_deletes:
        return True
    remote_has = _reads_through if link.mode == "WriteBack" else _has_remote_only
    return remote_has(target, names) or link.has_pending_deletes


def _reads_through(target: Target, names: Sequence[str]) -> bool:
    """With WriteBack, the HEAD of a missing key asks the remote."""
    engine = target.client._engine()

    def is_there(name: str) -> bool:
        with contextlib.suppress(FileNotFoundError):
            return bool(send(engine, "HEAD", target.place(name), max_attempts=1))
        return False

    shards_last = sorted(names, key=lambda name: bool(SHARD.fullmatch(name)))
    return any(in_parallel(is_there, shards_last[:_MAX_ASKED], _MAX_ASKED))


def _has_remote_only(target: Target, names: Sequence[str]) -> bool:
    """With Backup, only a comparison shows the remote's keys. True if its first page leaves a doubt."""
    common_url = target.place(os.path.commonprefix(list(names)))
    _, _, bucket, prefix = common_url.split("/", 3)
    query = {"remote-verify": "", "prefix": prefix}
    page = send(target.client._engine(), "POST", f"s3://{bucket}", query, max_attempts=1).body
    return b"<Kind>RemoteOnly</Kind>" in page or b"<IsTruncated>false</IsTruncated>" not in page
