"""The methods that s3fs adds to fsspec: for metadata, tags, ACLs, versions and signed URLs."""

import base64
import hashlib
from html import escape
from typing import Any
from urllib.parse import quote, urlencode
from xml.etree import ElementTree

from botocore.auth import S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest

from .._errors import OpenLakeError
from .._requests import send
from .._server_copy import copy_on_server, is_content_header, read_tags, version_query
from .entries import Entry, Head, head, list_versions
from .opening import overlay
from .options import COPY_HEADERS, HEADERS, headers_of, is_virtual_hosted, metadata_headers, refuse_others, require_choice
from .transfers import Transfers

_META = "x-amz-meta-"
_METHODS = {"get_object": "GET", "head_object": "HEAD", "put_object": "PUT", "delete_object": "DELETE"}
_OVERRIDES = {f"Response{name}": f"response-{header}" for name, header in HEADERS.items() if is_content_header(header) and header != _META}
_MAX_EXPIRY_SECONDS = 7 * 86400


def _is_copy(now: Head, before: Head, headers: dict[str, str]) -> bool:
    """Whether the object has the size that it had, and exactly the headers that its copy was to get."""
    shown = {name: value for name, value in now.headers.items() if name in headers or is_content_header(name)}
    return "-" in before.info.etag and now.info.size == before.info.size and shown == headers


class Attributes(Transfers):
    def _put_document(self, name: str, query: dict[str, str], document: str) -> None:
        digest = base64.b64encode(hashlib.md5(document.encode(), usedforsecurity=False).digest()).decode()
        send(self.client._engine(), "PUT", f"s3://{name}", query, headers={"content-md5": digest}, body=document)

    def _file(self, path: Any, version_id: str | None = None) -> tuple[str, str | None]:
        name, version_id = self._locate(path, version_id)
        if "/" not in name:
            raise ValueError(f"path is {path!r}, expected BUCKET/KEY")
        return name, version_id

    def metadata(self, path: Any, refresh: bool = False, version_id: str | None = None) -> dict[str, str]:
        """Returns the user-defined metadata of a file. As in s3fs, names have hyphens for underscores.

        Args:
            path: The file.
            refresh: A hint.
            version_id: A version of the file.
        """
        headers = head(self.client._engine(), *self._locate(path, version_id)).headers
        return {name.removeprefix(_META).replace("_", "-"): value for name, value in headers.items() if name.startswith(_META)}

    def getxattr(self, path: Any, attr_name: str, **options: Any) -> str | None:
        """Returns one item of the metadata, or None.

        Args:
            path: The file.
            attr_name: The name of the item.
            **options: Those of `metadata`.
        """
        return self.metadata(path, **options).get(attr_name.replace("_", "-").lower())

    def setxattr(self, path: Any, copy_kwargs: dict[str, Any] | None = None, **attributes: str | None) -> None:
        """Changes the metadata of a file by copying it onto itself. It keeps its content headers, tags and encryption.

        Args:
            path: The file.
            copy_kwargs: Parameters of PutObject, as for `open`.
            **attributes: The items to set. None removes one.
        """
        engine = self.client._engine()
        found = head(engine, self._target(path))
        changes = {name.replace("_", "-").lower(): value for name, value in attributes.items()}
        replaced = {_META + name for name in changes}
        kept = {name: value for name, value in found.headers.items() if is_content_header(name) and name.replace("_", "-") not in replaced}
        headers = overlay(kept | found.storage_headers, headers_of("setxattr", copy_kwargs or {}, COPY_HEADERS))
        headers |= metadata_headers({name: value for name, value in changes.items() if value is not None})
        defaults = {name: value for name, value in self._default_headers.items() if name.startswith(("x-amz-acl", "x-amz-grant-"))}
        try:
            copy_on_server(engine, found.current, found.info.url, {**defaults, **headers, "x-amz-metadata-directive": "REPLACE"})
        except OpenLakeError as error:
            # The copy of an object in parts has another ETag, so the retry after a lost response is refused.
            if error.code != "PreconditionFailed" or not _is_copy(head(engine, found.entry["name"]), found, headers):
                raise

    def get_tags(self, path: Any) -> dict[str, str]:
        """Returns the tags of a file.

        Args:
            path: The file.
        """
        name, version_id = self._file(path)
        return read_tags(self.client._engine(), f"s3://{name}", version_id)

    def put_tags(self, path: Any, tags: dict[str, str], mode: str = "o") -> None:
        """Sets the tags of a file.

        Args:
            path: The file.
            tags: The values by key.
            mode: "o" replaces all tags, and "m" keeps the others.
        """
        require_choice("mode", mode, "o", "m")
        name, version_id = self._file(path)
        merged = {**(self.get_tags(path) if mode == "m" else {}), **tags}
        elements = "".join(f"<Tag><Key>{escape(key)}</Key><Value>{escape(value)}</Value></Tag>" for key, value in merged.items())
        self._put_document(name, {"tagging": "", **version_query(version_id)}, f"<Tagging><TagSet>{elements}</TagSet></Tagging>")

    def chmod(self, path: Any, acl: str, recursive: bool = False) -> None:
        """Sets the ACL of a file or bucket.

        Args:
            path: The file or bucket.
            acl: A canned ACL, such as "private".
            recursive: Whether to set it on all files below `path` too.
        """
        paths = [*self.find(path), *([] if self.split_path(path)[1] else [path])] if recursive else [path]
        for name, version_id in map(self._locate, paths):
            send(self.client._engine(), "PUT", f"s3://{name}", {"acl": "", **version_query(version_id)}, headers={"x-amz-acl": acl})

    def object_version_info(self, path: Any) -> list[Entry]:
        """Describes the versions of a file, from the newest on. As in s3fs, `Key` does not include the bucket.

        Args:
            path: The file.
        """
        name = self._file(path)[0]
        versions = list_versions(self.client._engine(), name, has_folders=True)
        return [{**entry, "Key": name.partition("/")[2]} for entry in versions if entry["name"] == name]

    def is_bucket_versioned(self, bucket: str) -> bool:
        """Whether versioning is enabled.

        Args:
            bucket: The name of the bucket.
        """
        body = send(self.client._engine(), "GET", f"s3://{self._name(bucket)}", {"versioning": ""}).body
        return ElementTree.fromstring(body).findtext("{*}Status") == "Enabled"

    def make_bucket_versioned(self, bucket: str, versioned: bool = True) -> None:
        """Enables or suspends versioning.

        Args:
            bucket: The name of the bucket.
            versioned: Whether to enable it.
        """
        if "/" in (name := self._name(bucket)):
            raise ValueError(f"bucket is {bucket!r}, expected a name without a key")
        status = "Enabled" if versioned else "Suspended"
        self._put_document(name, {"versioning": ""}, f"<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>")

    def url(self, path: Any, expires: int = 3600, client_method: str = "get_object", version_id: str | None = None, **options: Any) -> str:
        """Returns a presigned URL. It expires earlier if temporary credentials do.

        Args:
            path: The file.
            expires: For how many seconds it is valid, at most seven days.
            client_method: "get_object", "head_object", "put_object" or "delete_object".
            version_id: A version of the file.
            **options: For reading, overrides such as `ResponseContentType`. For writing, parameters of PutObject, which the request must
                then send as headers.
        """
        require_choice("client_method", client_method, *_METHODS)
        if not 1 <= expires <= _MAX_EXPIRY_SECONDS:
            raise ValueError(f"expires is {expires!r}, expected 1 to {_MAX_EXPIRY_SECONDS} seconds")
        name, version_id = self._file(path, version_id or options.pop("VersionId", None))
        method, query, headers = _METHODS[client_method], version_query(version_id), {}
        if method == "PUT":
            refuse_others("url for put_object", {"version_id": version_id})
            headers = headers_of("url", options)
        else:
            query |= headers_of("url", options, {} if method == "DELETE" else _OVERRIDES)
        engine = self.client._engine()
        (bucket, _, key), (scheme, _, host) = name.partition("/"), engine.settings.endpoint_url.rstrip("/").partition("://")
        # A certificate's wildcard does not match a name with dots.
        root = f"{bucket}.{host}" if is_virtual_hosted(self.client) and "." not in bucket else f"{host}/{bucket}"
        address = f"{scheme}://{root}/{quote(key)}" + (f"?{urlencode(query, quote_via=quote)}" if query else "")
        request = AWSRequest(method, address, headers)
        if (credentials := engine.credentials()) is not None:
            S3SigV4QueryAuth(credentials, "s3", engine.settings.region, int(expires)).add_auth(request)
        return str(request.url)

    def sign(self, path: Any, expiration: int = 100, **options: Any) -> str:
        """Returns a presigned URL.

        Args:
            path: The file.
            expiration: For how many seconds it is valid.
            **options: Those of `url`.
        """
        return self.url(path, expiration, **options)
