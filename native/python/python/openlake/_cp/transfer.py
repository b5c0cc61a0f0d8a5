"""Moves one file of a copy."""

import contextlib
import dataclasses
from collections.abc import Callable

from .._client import Client
from .._engine import Progress
from .._errors import OpenLakeError
from .._local_files import LinkFinder, content_type_of, download, require_readable, upload_file
from .._local_io import Output
from .._object_info import ObjectInfo, is_url
from .._upload import PartBuffers
from .._writer import ObjectWriter
from .heads import Head
from .source import SMALL_BYTES, File, say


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


def to_bucket(client: Client, file: File, url: str, advance: Progress, buffers: PartBuffers) -> None:
    content_type = content_type_of(file.source if file.hub is None else file.hub.path)
    headers = {"content-type": content_type} if content_type else {}
    if file.hub is not None:
        with ObjectWriter(client._engine, url, headers={file.hub.digest_header: file.hub.digest, **headers}) as writer:
            _write_hub_file(file, writer.write, advance)
    elif is_url(file.source):
        _copy_object(client, file, url, advance)
    else:
        upload_file(client._engine, file.source, url, advance, headers, buffers)


def _copy_object(client: Client, file: File, url: str, advance: Progress) -> None:
    """The ETag pins the content. A request that names the version would need s3:GetObjectVersion."""
    if file.etag:
        try:
            _copy_version(client, ObjectInfo(file.source, file.size, file.etag), url, advance)
            return
        except OpenLakeError as error:
            # The source was replaced after it was found.
            if error.code != "PreconditionFailed":
                raise
    _copy_version(client, dataclasses.replace(client.stat(file.source), version_id=None), url, advance)


def _copy_version(client: Client, info: ObjectInfo, url: str, advance: Progress) -> None:
    from .._server_copy import copy_on_server

    engine = client._engine()
    try:
        # The next run compares the CRC.
        copy_on_server(engine, info, url, None, advance, asks_for_crc=True)
    except PermissionError as error:
        if getattr(error, "code", None) != "AccessDenied":
            raise
        # Only tags need more than the permissions to get and to put, and not every store names the action that it has denied.
        copy_on_server(engine, info, url, {"x-amz-tagging-directive": "REPLACE"}, advance, asks_for_crc=True)
        say(f"copied {info.url} without its tags: {error}")


def to_local(
    client: Client,
    file: File,
    output: contextlib.AbstractContextManager[Output],
    advance: Progress,
    link_of: LinkFinder,
    head: Head | None,
) -> None:
    """`head`: of the source, if it has had one."""
    if file.hub is not None:
        with output as opened:
            _write_hub_file(file, opened.write, advance)
    elif file.size > SMALL_BYTES:
        download(client._engine, file.source, output, advance, link_of, head and head.checked)
    else:
        content = client.get(file.source)
        with output as opened:
            opened.write(content)
        advance(file.size)
