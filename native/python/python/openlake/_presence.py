"""Whether an object exists, for a writer that may lack the permission to read it or to list its folder."""

import contextlib

from ._client import Client


def exists(client: Client, url: str) -> bool:
    """True if in doubt. It lists, because the HEAD of a stub or a missing key asks the remote, and a save must work while that is down."""
    with contextlib.suppress(PermissionError):
        objects, _ = client.list_folder(url)
        return any(info.url == url for info in objects)
    try:
        client.stat(url)
    except OSError as error:
        # Without the permission to list, S3 reports a missing key as denied.
        return getattr(error, "code", None) not in ("NoSuchKey", "AccessDenied")
    return True
