"""Writes and deletes the objects whose names each save reuses, such as an index.

A node that was paused may carry out an abandoned request long after its retry. That must not undo a later save.
"""

import contextlib
from collections.abc import Callable

from .. import Client, ObjectInfo
from .._put_mode import putting
from .._requests import send
from .._weight_names import has_save_id

# Enough to get past a node that hangs, without waiting for the remote of a linked bucket.
_MAX_ATTEMPTS = 3


def commit_once(write: Callable[[], ObjectInfo]) -> ObjectInfo:
    """`write` calls `Client.put_from`. A policy may allow PutObject but no multipart upload, as one that denies kms:Decrypt does."""
    with contextlib.suppress(PermissionError), putting("once"):
        return write()
    return write()


def delete_once(client: Client, url: str) -> None:
    """Deletes by ETag where it can. That needs s3:GetObject, and in a linked bucket perhaps the remote."""
    engine = client._engine()
    if engine.native.stats()["server"] != "s3" and not has_save_id(url):
        attempts = min(engine.settings.max_attempts, _MAX_ATTEMPTS)
        with contextlib.suppress(OSError):
            if etag := send(engine, "HEAD", url, max_attempts=attempts).headers.get("etag"):
                # An earlier attempt may have deleted it.
                with contextlib.suppress(FileNotFoundError):
                    send(engine, "DELETE", url, headers={"if-match": etag}, max_attempts=attempts)
                return
    client.delete(url)
