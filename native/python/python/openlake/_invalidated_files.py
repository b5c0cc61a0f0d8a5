"""Recognizes the notice with which releases up to 0.6.0 overwrote the files of a model that they were replacing.

An interrupted save of such a release has left it in its folder, and the remote of a link that ignores deletes keeps it beside later saves.
"""

from ._client import Client, ObjectInfo

_NOTICE = b'"OpenLake: a save is replacing this file, or was interrupted"\n'


def invalid_content(url: str) -> bytes:
    return _NOTICE if url.endswith(".json") else b"\xff" + _NOTICE


def is_invalidated(client: Client, info: ObjectInfo) -> bool:
    content = invalid_content(info.url)
    return info.size == len(content) and client.get(info.url) == content
