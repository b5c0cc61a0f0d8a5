"""Copies that the store makes itself, so that no byte passes through the client."""

import base64
import contextlib
from collections.abc import Mapping
from urllib.parse import quote, urlencode
from xml.etree import ElementTree

from ._engine import Engine, Progress
from ._errors import failed
from ._object_info import ObjectInfo
from ._requests import Response, send
from ._threads import in_parallel

# The limit of CopyObject.
_SINGLE_BYTES = 5 << 30
_PART_BYTES = 512 << 20
# Half of the limit, which leaves room for appending.
_MAX_PARTS = 5000
_PARTS_IN_FLIGHT = 8
# A store may be silent until it has copied everything.
_SLOWEST_BYTES_PER_SECOND = 4 << 20
_CONTENT_HEADERS = ("cache-control", "content-disposition", "content-encoding", "content-language", "content-type", "expires")
_CONDITIONS = ("if-match", "if-none-match")

# The size, the ETag and the CRC-64/NVME.
Part = tuple[int, str, int | None]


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
    return copied_headers(engine, source.url, received, source.version_id, has_tags)


def copied_headers(
    engine: Engine, url: str, received: Mapping[str, str], version_id: str | None = None, has_tags: bool = True
) -> dict[str, str]:
    """As `inherited_headers`, from the headers that a HEAD has `received`."""
    headers = {name: value for name, value in received.items() if is_content_header(name)}
    if has_tags and received.get("x-amz-tagging-count", "0") != "0":
        headers["x-amz-tagging"] = urlencode(read_tags(engine, url, version_id), quote_via=quote)
    return headers


def _result_of(url: str, response: Response) -> ElementTree.Element:
    """A store sends the status 200 before it has copied anything, so only the document shows success."""
    with contextlib.suppress(ElementTree.ParseError):
        if (result := ElementTree.fromstring(response.body.lstrip())).findtext("{*}ETag"):
            return result
    raise failed(f"{url}: the response has no ETag, so the write may not have happened", "MalformedResponse")


def _source_headers(source: ObjectInfo) -> dict[str, str]:
    version = "" if source.version_id is None else f"?versionId={quote(source.version_id, safe='')}"
    return {"x-amz-copy-source": quote(source.url.removeprefix("s3://")) + version, "x-amz-copy-source-if-match": f'"{source.etag}"'}


def copy_on_server(
    engine: Engine,
    source: ObjectInfo,
    target_url: str,
    headers: Mapping[str, str] | None = None,
    progress: Progress | None = None,
    asks_for_crc: bool = False,
) -> None:
    """Copies exactly this version, with its content headers, metadata and tags. `progress` is called on the calling thread.

    `headers` are those of CopyObject. A content header replaces that of the source, and any metadata replaces all of its metadata. With
    `x-amz-metadata-directive: REPLACE`, the copy inherits neither. `asks_for_crc` applies only to OpenLake, because other stores may not
    know CRC-64/NVME. A copy in parts asks for it in any case.
    """
    given = {name.lower(): value for name, value in (headers or {}).items()}
    is_single = source.size <= _SINGLE_BYTES
    inherits = given.pop("x-amz-metadata-directive", "COPY") != "REPLACE"
    inherits_tags = given.pop("x-amz-tagging-directive", "COPY") != "REPLACE" and "x-amz-tagging" not in given
    if asks_for_crc and is_single and engine.native.stats()["server"] == "openlake":
        given["x-amz-checksum-algorithm"] = "CRC64NVME"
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
    allowance = source.size / _SLOWEST_BYTES_PER_SECOND
    _result_of(target_url, send(engine, "PUT", target_url, headers=_source_headers(source) | given, extra_seconds=allowance))
    if progress is not None and source.size:
        progress(source.size)


def copy_part(engine: Engine, source: ObjectInfo, span: range, upload: tuple[str, str], number: int) -> Part:
    fields = {**_source_headers(source), "x-amz-copy-source-range": f"bytes={span.start}-{span.stop - 1}"}
    query, allowance = {"uploadId": upload[1], "partNumber": str(number)}, len(span) / _SLOWEST_BYTES_PER_SECOND
    result = _result_of(upload[0], send(engine, "PUT", upload[0], query, headers=fields, extra_seconds=allowance))
    crc64 = result.findtext("{*}ChecksumCRC64NVME")
    return len(span), result.findtext("{*}ETag", "").strip('"'), int.from_bytes(base64.b64decode(crc64), "big") if crc64 else None


def spans_of(size: int) -> list[range]:
    """Of about equal length, so that none is too short for another part to follow it."""
    count = min(-(-size // _PART_BYTES), _MAX_PARTS)
    return [range(size * index // count, size * (index + 1) // count) for index in range(count)]


def _copy_in_parts(engine: Engine, source: ObjectInfo, url: str, headers: dict[str, str], progress: Progress | None) -> None:
    conditions = [(name, headers.pop(name)) for name in _CONDITIONS if name in headers]
    upload = (url, engine.native.create_upload(engine.start(), url, list(headers.items())))
    try:
        parts, spans = list[Part](), list(enumerate(spans_of(source.size), 1))
        for index in range(0, len(spans), _PARTS_IN_FLIGHT):
            batch = spans[index : index + _PARTS_IN_FLIGHT]
            parts += in_parallel(lambda each: copy_part(engine, source, each[1], upload, each[0]), batch, _PARTS_IN_FLIGHT)
            if progress is not None:
                progress(sum(len(span) for _, span in batch))
        engine.native.complete_upload(engine.start(), upload, parts, False, conditions)
    except BaseException:
        with contextlib.suppress(OSError):
            engine.native.abort_upload(upload)
        raise
