"""Compares and moves one file of a copy."""

import contextlib
import dataclasses
import os
from collections.abc import Callable

from .._client import Client
from .._engine import Progress
from .._local_files import (
    LinkFinder,
    content_type_of,
    download,
    has_same_content,
    read_crc64,
    require_readable,
    stat_with_checksum,
    steps_of,
    upload_file,
)
from .._local_io import Output
from .._object_info import ObjectInfo, is_url
from .._requests import send
from .._writer import ObjectWriter
from .source import SMALL_BYTES, File, say

_MD5_DIGITS = 32


def are_equal_objects(client: Client, source: ObjectInfo, expected: int | None, target: str) -> bool:
    """`expected`: the CRC-64/NVME of the source."""
    copy, found = stat_with_checksum(client._engine(), target)
    if source.size != copy.size:
        return False
    if source.etag == copy.etag:
        return True
    lacks_crc = expected is None or found is None
    are_digests = len(source.etag) == len(copy.etag) == _MD5_DIGITS
    if lacks_crc and are_digests:
        return False
    # The copy of a multipart object has another ETag, and other clients store no CRC-64. To read costs less than to invalidate and write.
    with contextlib.suppress(OSError):
        if expected is None:
            expected = read_crc64(client._engine, source.url)
        if found is None:
            found = read_crc64(client._engine, target)
        return expected == found
    return False


def _current(client: Client, url: str) -> ObjectInfo:
    """The ETag pins the content. A request that names the version would need s3:GetObjectVersion."""
    return dataclasses.replace(client.stat(url), version_id=None)


def has_same_headers(client: Client, source: str, target: str) -> bool:
    """Whether an object with the right bytes also has the content headers, metadata and tags of its source, and no others."""
    from .._server_copy import copied_headers

    if source == target:
        return True
    engine = client._engine()
    try:
        original, copy = (copied_headers(engine, url, send(engine, "HEAD", url).headers) for url in (source, target))
    except PermissionError:
        return True
    for headers in (original, copy):
        headers["x-amz-tagging"] = "&".join(sorted(headers.get("x-amz-tagging", "").split("&")))
    return all(copy.get(name, "") == original.get(name, "") for name in original | copy)


def has_hub_file(client: Client, file: File, url: str) -> bool:
    assert file.hub is not None
    headers = send(client._engine(), "HEAD", url).headers
    # A proxy may have dropped the length.
    if int(headers.get("content-length", file.size)) != file.size:
        return False
    if file.hub.digest_header in headers:
        return headers[file.hub.digest_header] == file.hub.digest
    # Another tool has written it.
    with contextlib.suppress(OSError), client.open(url) as stored:
        return file.hub.matches(steps_of(stored, file.size))
    return False


def has_local_copy(client: Client, file: File, path: str) -> bool | None:
    """None if there is no file at `path`."""
    if not os.path.isfile(path):
        return None
    if os.path.getsize(path) != file.size:
        return False
    if file.hub is None:
        return has_same_content(client._engine(), file.source, path)
    with open(path, "rb", buffering=0) as stored:
        return file.hub.matches(steps_of(stored, file.size))


def require_source(client: Client, file: File, link_of: LinkFinder | None) -> None:
    """Raises unless the file can be read. With `link_of`, it also reads all of an object that may be damaged at a remote."""
    if file.hub is not None:
        file.hub.require_readable()
    elif not is_url(file.source):
        open(file.source, "rb").close()
    elif link_of is not None:
        require_readable(client._engine, file.source, link_of)
    else:
        client.get_into(file.source, bytearray(1))


def _write_hub_file(file: File, write: Callable[[bytes], object], advance: Progress) -> None:
    assert file.hub is not None
    with contextlib.closing(file.hub.chunks()) as chunks:
        for chunk in chunks:
            write(chunk)
            advance(len(chunk))


def to_bucket(client: Client, file: File, url: str, advance: Progress) -> None:
    content_type = content_type_of(file.source if file.hub is None else file.hub.path)
    headers = {"content-type": content_type} if content_type else {}
    if file.hub is not None:
        with ObjectWriter(client._engine, url, headers={file.hub.digest_header: file.hub.digest, **headers}) as writer:
            _write_hub_file(file, writer.write, advance)
    elif is_url(file.source):
        _copy_object(client, file.source, url, advance)
    else:
        upload_file(client._engine, file.source, url, advance, headers)


def _copy_object(client: Client, source: str, url: str, advance: Progress) -> None:
    from .._server_copy import copy_on_server

    info = _current(client, source)
    engine = client._engine()
    try:
        # The next run compares the CRC.
        copy_on_server(engine, info, url, None, advance, asks_for_crc=True)
    except PermissionError as error:
        if getattr(error, "code", None) != "AccessDenied":
            raise
        # Only tags need more than the permissions to get and to put, and not every store names the action that it has denied.
        copy_on_server(engine, info, url, {"x-amz-tagging-directive": "REPLACE"}, advance, asks_for_crc=True)
        say(f"copied {source} without its tags: {error}")


def to_local(
    client: Client,
    file: File,
    output: contextlib.AbstractContextManager[Output],
    advance: Progress,
    link_of: LinkFinder,
    fetched: bytes | OSError | None,
) -> None:
    """`fetched`: the result of `get_many` for this file."""
    if isinstance(fetched, OSError):
        raise fetched
    if file.hub is not None:
        with output as opened:
            _write_hub_file(file, opened.write, advance)
    elif file.size > SMALL_BYTES:
        download(client._engine, file.source, output, advance, link_of)
    else:
        content = client.get(file.source) if fetched is None else fetched
        with output as opened:
            opened.write(content)
        advance(file.size)
