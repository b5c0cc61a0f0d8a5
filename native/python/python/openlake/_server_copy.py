"""Copies that the store makes itself, so that no byte passes through the client."""

import contextlib
from collections.abc import Mapping
from urllib.parse import quote, urlencode
from xml.etree import ElementTree
from xml.sax.saxutils import escape

from ._engine import Engine, Progress, cancellation
from ._object_info import ObjectInfo
from ._requests import send
from ._threads import in_parallel

# The limit of CopyObject.
_SINGLE_BYTES = 5 << 30
_PART_BYTES = 512 << 20
_MAX_PARTS = 10_000
# A store may be silent until it has copied everything.
_SLOWEST_BYTES_PER_SECOND = 4 << 20
_CONTENT_HEADERS = ("cache-control", "content-disposition", "content-encoding", "content-language", "content-type", "expires")
_CONDITIONS = ("if-match", "if-none-match")
_OF_EVERY_REQUEST = ("x-amz-request-payer", "x-amz-expected-bucket-owner")


def is_content_header(name: str) -> bool:
    """Whether CopyObject takes this header from its source."""
    return name in _CONTENT_HEADERS or name.startswith("x-amz-meta-")


def version_query(version_id: str | None) -> dict[str, str]:
    return {} if version_id is None else {"versionId": version_id}


def read_tags(engine: Engine, url: str, version_id: str | None = None) -> dict[str, str]:
    document = ElementTree.fromstring(send(engine, "GET", url, {"tagging": "", **version_query(version_id)}).body)
    return {tag.findtext("{*}Key", ""): tag.findtext("{*}Value", "") for tag in document.iterfind(".//{*}Tag")}


def inherited_headers(engine: Engine, source: ObjectInfo, has_tags: bool = True) -> dict[str, str]:
    """The headers that give a new object the content headers, metadata and tags of `source`."""
    received = send(engine, "HEAD", source.url, version_query(source.version_id), headers={"if-match": f'"{source.etag}"'}).headers
    headers = {name: value for name, value in received.items() if is_content_header(name)}
    if has_tags and received.get("x-amz-tagging-count", "0") != "0":
        headers["x-amz-tagging"] = urlencode(read_tags(engine, source.url, source.version_id), quote_via=quote)
    return headers


def _source_headers(source: ObjectInfo) -> dict[str, str]:
    version = "" if source.version_id is None else f"?versionId={quote(source.version_id, safe='')}"
    return {"x-amz-copy-source": quote(source.url.removeprefix("s3://")) + version, "x-amz-copy-source-if-match": f'"{source.etag}"'}


def copy_on_server(
    engine: Engine, source: ObjectInfo, target_url: str, headers: Mapping[str, str] | None = None, progress: Progress | None = None
) -> None:
    """Copies exactly this version, with its content headers, metadata and tags. `progress` is called on the calling thread.

    `headers` are those of CopyObject. A content header replaces that of the source, and any metadata replaces all of its metadata. With
    `x-amz-metadata-directive: REPLACE`, the copy inherits neither.
    """
    given = {name.lower(): value for name, value in (headers or {}).items()}
    is_single = source.size <= _SINGLE_BYTES
    inherits = given.pop("x-amz-metadata-directive", "COPY") != "REPLACE"
    inherits_tags = given.pop("x-amz-tagging-directive", "COPY") != "REPLACE" and "x-amz-tagging" not in given
    is_replacing = not inherits or any(map(is_content_header, given))
    if not is_single or inherits and is_replacing:
        has_metadata = any(name.startswith("x-amz-meta-") for name in given)
        for name, value in inherited_headers(engine, source, inherits_tags and not is_single).items():
            if name == "x-amz-tagging" or inherits and not (has_metadata and name.startswith("x-amz-meta-")):
                given.setdefault(name, value)
    if not is_single:
        _copy_in_parts(engine, source, target_url, given, progress)
        return
    if is_replacing:
        given["x-amz-metadata-directive"] = "REPLACE"
    if not inherits_tags:
        given["x-amz-tagging-directive"] = "REPLACE"
    send(engine, "PUT", target_url, headers=_source_headers(source) | given, extra_seconds=source.size / _SLOWEST_BYTES_PER_SECOND)
    if progress is not None and source.size:
        progress(source.size)


def _copy_in_parts(engine: Engine, source: ObjectInfo, url: str, headers: dict[str, str], progress: Progress | None) -> None:
    conditions = {name: headers.pop(name) for name in _CONDITIONS if name in headers}
    of_source = {name: headers.pop(name) for name in list(headers) if name.startswith("x-amz-copy-source-")}
    common = {name: headers[name] for name in _OF_EVERY_REQUEST if name in headers}
    created = ElementTree.fromstring(send(engine, "POST", url, {"uploads": ""}, headers=headers).body)
    upload = {"uploadId": created.findtext("{*}UploadId", "")}
    part_bytes = max(_PART_BYTES, -(-source.size // _MAX_PARTS))
    allowance = part_bytes / _SLOWEST_BYTES_PER_SECOND

    def copy_part(start: int) -> str:
        number, last = start // part_bytes + 1, min(start + part_bytes, source.size) - 1
        fields = _source_headers(source) | of_source | common | {"x-amz-copy-source-range": f"bytes={start}-{last}"}
        body = send(engine, "PUT", url, {**upload, "partNumber": str(number)}, headers=fields, extra_seconds=allowance).body
        return f"<Part><PartNumber>{number}</PartNumber><ETag>{escape(ElementTree.fromstring(body).findtext('{*}ETag', ''))}</ETag></Part>"

    try:
        parts, starts = list[str](), range(0, source.size, part_bytes)
        for index in range(0, len(starts), 8):
            parts += in_parallel(copy_part, batch := starts[index : index + 8], 8)
            if progress is not None:
                progress(min(batch[-1] + part_bytes, source.size) - batch[0])
        document = f"<CompleteMultipartUpload>{''.join(parts)}</CompleteMultipartUpload>"
        send(engine, "POST", url, upload, headers=conditions | common, body=document, extra_seconds=allowance)
    except BaseException:
        # A cancelled copy must remove its parts too.
        token = cancellation.set(None)
        with contextlib.suppress(OSError):
            engine.native.abort_upload((url, upload["uploadId"]))
        cancellation.reset(token)
        raise
