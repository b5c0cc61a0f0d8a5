"""The rare requests to an OpenLake cluster that the extension module cannot express. Each opens its own connection."""

import contextlib
import http.client
import re
import socket
import ssl
from collections.abc import Generator, Iterator, Mapping
from typing import NamedTuple
from urllib.parse import quote, urlencode, urlsplit
from xml.etree import ElementTree

from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest

from ._engine import Engine
from ._errors import denied, failed, not_found
from ._object_info import ObjectInfo

# A node may have to fetch the first part from its remote before it responds.
_FETCH_SECONDS = 60


class Response(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes


class Link(NamedTuple):
    """`mode` is empty for a bucket without a link."""

    mode: str = ""
    sends_deletes: bool = False
    # The URL of its prefix at the remote.
    target: str = ""

    @property
    def uploads(self) -> bool:
        return self.mode in ("Backup", "WriteBack")

    def at_remote(self, url: str) -> str:
        """The URL that an object of its bucket has in the store that holds it."""
        return self.target + url.split("/", 3)[3] if self.mode else url


def _connect(engine: Engine) -> socket.socket:
    """To the endpoint, or else to a node that the extension module has found up, and so of the same cluster."""
    nodes = [url for name, url in engine.known_nodes().nodes if engine.native.stats()["nodes"].get(name, {}).get("up")]
    failures: list[OSError] = []
    for place in map(urlsplit, [engine.settings.endpoint_url, *nodes]):
        try:
            port = place.port or (443 if place.scheme == "https" else 80)
            return socket.create_connection((place.hostname, port), engine.settings.timeout_ms / (6000 if nodes else 1000))
        except OSError as error:
            failures.append(error)
    raise failures[0]


@contextlib.contextmanager
def _exchange(
    engine: Engine, method: str, url: str, query: Mapping[str, str], extra_seconds: float, headers: Mapping[str, str]
) -> Iterator[http.client.HTTPResponse]:
    settings, endpoint = engine.settings, urlsplit(engine.settings.endpoint_url)
    target = f"/{quote(url.removeprefix('s3://'))}?{urlencode(query, quote_via=quote)}".removesuffix("?")
    request = AWSRequest(method, f"{endpoint.scheme}://{endpoint.netloc}{target}", dict(headers))
    if (credentials := engine.credentials()) is not None:
        S3SigV4Auth(credentials, "s3", settings.region).add_auth(request)
    timeout = settings.timeout_ms / 1000 + extra_seconds
    try:
        connection, context = http.client.HTTPConnection(endpoint.netloc), None
        if settings.ca_pem is not None:
            # Bundles have comments in other scripts, which `cadata` refuses.
            context = ssl.create_default_context(cadata=settings.ca_pem.encode("ascii", "ignore").decode())
            # The certificates that the extension module accepts need not have every extension of RFC 5280.
            context.verify_flags &= ~ssl.VERIFY_X509_STRICT
            connection = http.client.HTTPSConnection(endpoint.netloc, context=context)
        with contextlib.closing(connection):
            connection.sock = _connect(engine)
            connection.sock.settimeout(timeout)
            if context is not None:
                connection.sock = context.wrap_socket(connection.sock, server_hostname=endpoint.hostname)
            connection.request(method, target, headers=dict(request.headers.items()))
            yield connection.getresponse()
    except (OSError, http.client.HTTPException) as error:
        code = "TlsError" if isinstance(error, ssl.SSLError) else "ConnectionFailed"
        raise failed(f"{url}: {settings.endpoint_url}: {error}", code) from error


def send(engine: Engine, method: str, url: str, query: Mapping[str, str], extra_seconds: float = 0) -> Response:
    """One attempt of a request without a body. `extra_seconds`: how long the node may work before it responds."""
    with _exchange(engine, method, url, query, extra_seconds, {}) as response:
        return Response(response.status, response.headers, response.read())


def read_whole(engine: Engine, info: ObjectInfo, chunk_bytes: int) -> Generator[memoryview, None, None]:
    """One GET, which a node ends early if a remote's bytes do not match their checksum. Each view is valid until the next."""
    buffer, left = memoryview(bytearray(chunk_bytes)), info.size
    with _exchange(engine, "GET", info.url, {}, _FETCH_SECONDS, {"If-Match": f'"{info.etag}"'}) as response:
        refusal = None if response.status == 200 else _error(info.url, response.status, response.read())
        while refusal is None and (count := response.readinto(buffer)):
            left -= count
            yield buffer[:count]
    if refusal is not None or left:
        raise refusal or failed(f"{info.url}: the response ended early, as it does if the remote's bytes are damaged", "IncompleteBody")


def post(engine: Engine, url: str, query: Mapping[str, str], extra_seconds: float) -> bytes:
    """To the bucket of `url`, with the rest of it as `prefix`. Raises what the extension module would."""
    if not isinstance(url, str) or not (place := re.fullmatch(r"(s3://[^/]+)/?(.*)", url, re.DOTALL)):
        raise ValueError(f"url is {url!r}, expected s3://BUCKET or s3://BUCKET/PREFIX")
    status, _, body = send(engine, "POST", place[1], {**query, **({"prefix": place[2]} if place[2] else {})}, extra_seconds)
    if status >= 300:
        raise _error(url, status, body)
    return body


def _error(url: str, status: int, body: bytes) -> OSError:
    # A proxy that has given up on a node sends no S3 document.
    code, message = "ServiceUnavailable" if status in (502, 503, 504) else "HttpError", f"HTTP status {status}"
    with contextlib.suppress(ElementTree.ParseError):
        document = ElementTree.fromstring(body)
        code, message = document.findtext("{*}Code") or code, document.findtext("{*}Message") or message
    kinds = {} if code == "HttpError" else {401: denied, 403: denied, 404: not_found}
    return kinds.get(status, failed)(f"{url}: {message}", code)


def find_link(engine: Engine, url: str) -> Link | None:
    """Of the bucket of `url`, with one request. None if unknown, as without s3:GetBucketRemote."""
    if engine.native.stats()["server"] == "s3":
        return Link()
    with contextlib.suppress(OSError, ElementTree.ParseError):
        document = ElementTree.fromstring(send(engine, "GET", "/".join(url.split("/")[:3]), {"remote": ""}).body)
        if mode := document.findtext("{*}Mode"):
            target = f"s3://{document.findtext('{*}Bucket')}/{document.findtext('{*}Prefix') or ''}"
            return Link(mode, mode == "WriteBack" or document.findtext("{*}Deletes") == "Mirror", target)
        if document.findtext("{*}Code") == "NoSuchConfiguration":
            return Link()
    return None


def replication_status(engine: Engine, url: str) -> str | None:
    """PENDING or COMPLETED if a link uploads this object to a remote. It needs only s3:GetObject."""
    if engine.native.stats()["server"] == "s3":
        return None
    for _ in range(min(engine.settings.max_attempts, 3)):
        try:
            response = send(engine, "HEAD", url, {})
        except OSError as error:
            failure = error
            continue
        if response.status == 403:
            raise denied(f"{url}: HTTP status 403", "AccessDenied")
        if response.status < 500:
            return response.headers.get("x-amz-replication-status")
        failure = failed(f"{url}: HTTP status {response.status}", "ServiceUnavailable")
    raise failure


def is_replicated(engine: Engine, url: str, may_be_unreadable: bool = True) -> bool:
    """For an object that exists. True if in doubt, because the HEAD of a stub fails when the remote does."""
    try:
        return replication_status(engine, url) is not None
    except OSError as error:
        is_denied = isinstance(error, PermissionError)
        if is_denied and not may_be_unreadable:
            return False
        link = find_link(engine, url)
        return not is_denied if link is None else link.uploads


def may_ignore_deletes(engine: Engine, url: str) -> bool:
    """For a bucket whose link uploads."""
    link = find_link(engine, url)
    return link is None or not link.sends_deletes
