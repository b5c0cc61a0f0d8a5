"""What `info` and `ls` return, with the keys of s3fs, and the requests that yield it."""

from collections.abc import Iterator
from datetime import datetime, timezone
from email.utils import parsedate_to_datetime
from typing import Any, NamedTuple
from urllib.parse import unquote_plus
from xml.etree import ElementTree

from .._engine import Engine
from .._object_info import ObjectInfo
from .._requests import send
from .._server_copy import version_query

Entry = dict[str, Any]


def _file(name: str, size: int, etag: str, modified: datetime | None, storage_class: str | None) -> Entry:
    entry = {"name": name, "size": size, "type": "file", "ETag": f'"{etag}"', "Key": name, "Size": size}
    # A HEAD has whole seconds. pyarrow reads `mtime`.
    times = {} if modified is None else {"LastModified": modified.replace(microsecond=0), "mtime": float(int(modified.timestamp()))}
    return {**entry, **times, "StorageClass": storage_class or "STANDARD"}


def directory(name: str) -> Entry:
    return {"name": name, "size": 0, "type": "directory", "Key": name, "Size": 0, "StorageClass": "DIRECTORY" if "/" in name else "BUCKET"}


class Head(NamedTuple):
    info: ObjectInfo
    headers: dict[str, str]

    @property
    def entry(self) -> Entry:
        info, headers = self
        modified = parsedate_to_datetime(headers["last-modified"]) if "last-modified" in headers else None
        entry = _file(info.url.removeprefix("s3://"), info.size, info.etag, modified, headers.get("x-amz-storage-class"))
        return {**entry, "VersionId": info.version_id, "ContentType": headers.get("content-type")}

    @property
    def current(self) -> ObjectInfo:
        """Pinned by its ETag alone, because a request that names a version needs another permission."""
        return ObjectInfo(self.info.url, self.info.size, self.info.etag)

    @property
    def storage_headers(self) -> dict[str, str]:
        """What a copy does not inherit, but an object must keep when it is rewritten in place."""
        names = ("x-amz-server-side-encryption", "x-amz-storage-class", "x-amz-website-redirect-location", "x-amz-object-lock-")
        return {name: value for name, value in self.headers.items() if name.startswith(names)}


def head(engine: Engine, name: str, version_id: str | None = None) -> Head:
    if "/" not in name:
        raise ValueError(f"path is {name!r}, expected BUCKET/KEY")
    headers = send(engine, "HEAD", url := f"s3://{name}", version_query(version_id)).headers
    return Head(
        ObjectInfo(url, int(headers["content-length"]), headers.get("etag", "").strip('"'), headers.get("x-amz-version-id")), headers
    )


def list_current(engine: Engine, prefix: str, has_folders: bool) -> Iterator[Entry]:
    """The names of folders, and of the objects that mark one, end with a slash."""
    token = None
    while True:
        objects, folders, token = engine.native.list_page(engine.start(), f"s3://{prefix}", token, has_folders, None)
        for url, (size, etag, _), modified_ms, storage_class in objects:
            modified = None if modified_ms is None else datetime.fromtimestamp(modified_ms // 1000, timezone.utc)
            yield _file(url.removeprefix("s3://"), size, etag, modified, storage_class)
        yield from (directory(url.removeprefix("s3://")) for url in folders)
        if token is None:
            return


def list_versions(engine: Engine, prefix: str, has_folders: bool) -> Iterator[Entry]:
    """As `list_current`, with all versions of each key from the newest on, and without delete markers."""
    bucket, _, key = prefix.partition("/")
    query = {"versions": "", "prefix": key, "encoding-type": "url", **({"delimiter": "/"} if has_folders else {})}
    while True:
        page = ElementTree.fromstring(send(engine, "GET", f"s3://{bucket}", query).body)
        decode = unquote_plus if page.findtext("{*}EncodingType") == "url" else str
        for version in page.iterfind("{*}Version"):
            fields = {child.tag.rpartition("}")[2]: child.text or "" for child in version}
            modified = datetime.fromisoformat(fields["LastModified"][:19]).replace(tzinfo=timezone.utc)
            name, etag = f"{bucket}/{decode(fields['Key'])}", fields["ETag"].strip('"')
            entry = _file(name, int(fields["Size"]), etag, modified, fields.get("StorageClass"))
            yield {**entry, "VersionId": fields["VersionId"], "IsLatest": fields["IsLatest"] == "true"}
        yield from (directory(f"{bucket}/{decode(each.text or '')}") for each in page.iterfind("{*}CommonPrefixes/{*}Prefix"))
        if page.findtext("{*}IsTruncated") != "true":
            return
        query["key-marker"] = decode(page.findtext("{*}NextKeyMarker", ""))
        query.pop("version-id-marker", None)
        if marker := page.findtext("{*}NextVersionIdMarker"):
            query["version-id-marker"] = marker


def list_buckets(engine: Engine) -> list[Entry]:
    document = ElementTree.fromstring(send(engine, "GET", "s3://").body)
    return [directory(name.text or "") for name in document.iterfind("{*}Buckets/{*}Bucket/{*}Name")]
