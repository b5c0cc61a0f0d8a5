"""The files of a repository on the Hugging Face Hub, as verified streams. Nothing is stored in the cache of huggingface_hub."""

import contextlib
import hashlib
import json
import posixpath
import re
import time
from collections.abc import Callable, Generator, Iterable, Iterator
from dataclasses import dataclass
from typing import Any, NamedTuple, TypeVar
from urllib.parse import quote, unquote

from .._errors import denied, failed, not_found
from .._threads import check_cancellation, in_order

T = TypeVar("T")

_URL = re.compile(
    r"hf://(?:(?P<type>model|dataset|space)s/)?(?P<repository>[^/@]+(?:/[^/@]+)?)"
    r"(?:@(?P<revision>refs/(?:pr|convert)/[^/]+|[^/]+))?(?:/(?P<path>.*))?",
    re.DOTALL,
)
# The ranges of a file are held in memory, because its digest needs them in order. Smaller ones would exhaust the Hub's rate limit.
_REQUEST_BYTES = 32 << 20
_REQUESTS_AT_ONCE = 4
# The first range is requested alone, and shows whether the server sends ranges at all.
_FIRST_BYTES = 4 << 20
# huggingface_hub refuses to download more than 50 GB with one request.
_MAX_REQUEST_BYTES = 8 << 30
_STEP_BYTES = 1 << 20
# In a row, and without any new byte.
_MAX_ATTEMPTS = 6
_FIRST_PAUSE_SECONDS = 0.25
_MAX_PAUSE_SECONDS = 300


def _library() -> Any:
    try:
        import huggingface_hub.utils
    except ImportError as error:
        raise ValueError(f"hf:// needs the package huggingface_hub, which the extra openlake-client[hub] installs: {error}") from error
    return huggingface_hub


def _pause_or_raise(error: Exception, subject: str, failures: int) -> None:
    """The HTTP library, and so the classes of its errors, differ between the releases of huggingface_hub."""
    response = getattr(error, "response", None)
    status = getattr(response, "status_code", None)
    lines = str(error).split("\n")
    message = f"{subject}: {' '.join(filter(None, lines)) or type(error).__name__}"
    if status in (401, 403):
        raise denied(f"{message} For a private or gated repository, set HF_TOKEN", "AccessDenied") from error
    if status == 404:
        raise not_found(message, "NoSuchKey") from error
    if isinstance(error, ValueError) and status is None:
        raise ValueError(message) from error
    is_client_error = status is not None and status < 500 and status not in (408, 429)
    is_offline = type(error).__name__ == "OfflineModeIsEnabled"
    if is_client_error or is_offline or failures >= _MAX_ATTEMPTS:
        raise failed(message, "HubError") from error
    _pause(min(_pause_seconds(response, failures), _MAX_PAUSE_SECONDS))


def _pause_seconds(response: Any, failures: int) -> float:
    """What the server asks for, or else twice as long after each failure."""
    headers = getattr(response, "headers", {})
    advice = headers.get("retry-after")
    if not advice and getattr(response, "status_code", None) == 429:
        advice = headers.get("ratelimit")
    if asked := re.search(r"^(\d+)$|\bt=(\d+)", advice or ""):
        return int(asked[1] or asked[2])
    return float(_FIRST_PAUSE_SECONDS * 2 ** (failures - 1))


def _pause(seconds: float) -> None:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        check_cancellation()
        time.sleep(0.05)


def _with_retries(request: Callable[[], T], subject: str) -> T:
    failures = 0
    while True:
        try:
            return request()
        except Exception as error:
            failures += 1
            _pause_or_raise(error, subject, failures)


@contextlib.contextmanager
def _get(url: str, headers: dict[str, str]) -> Iterator[tuple[Any, Iterable[bytes]]]:
    """Through the session of huggingface_hub, with its token, proxies and timeout. A redirect to another host gets no token."""
    hub = _library()
    session = hub.get_session()
    headers = {**hub.utils.build_hf_headers(), "Accept-Encoding": "identity", **headers}
    options = {"headers": headers, "timeout": hub.constants.HF_HUB_DOWNLOAD_TIMEOUT}
    # Before release 1.0, it is a session of `requests`.
    is_httpx = callable(session.stream)
    request = session.stream("GET", url, follow_redirects=True, **options) if is_httpx else session.get(url, stream=True, **options)
    with request as response:
        if is_httpx and response.status_code >= 400:
            response.read()
        hub.utils.hf_raise_for_status(response)
        yield response, response.iter_bytes() if is_httpx else response.iter_content(_STEP_BYTES)


def _get_pages(url: str) -> list[dict[str, Any]]:
    """The entries of a listing. That of huggingface_hub has no timeout."""
    entries = []
    while url:
        with _get(url, {}) as (response, chunks):
            entries += json.loads(b"".join(chunks))
            url = response.links.get("next", {}).get("url")
    return entries


@dataclass(frozen=True)
class HubFile:
    # With the commit.
    url: str
    # In the repository.
    path: str
    download_url: str
    size: int
    # The Hub knows the SHA-256 of a file in large file storage, and the Git blob ID of any other.
    is_lfs: bool
    digest: str

    @property
    def digest_header(self) -> str:
        """The metadata in which an object records the digest that its bytes were verified against."""
        return "x-amz-meta-hub-sha256" if self.is_lfs else "x-amz-meta-hub-blob-id"

    def _new_hash(self) -> "hashlib._Hash":
        return hashlib.sha256() if self.is_lfs else hashlib.sha1(b"blob %d\0" % self.size, usedforsecurity=False)

    def matches(self, steps: Iterable[memoryview | bytes]) -> bool:
        digest = self._new_hash()
        for step in steps:
            digest.update(step)
        return digest.hexdigest() == self.digest

    def _request(self, start: int, end: int) -> Generator[bytes, None, None]:
        with _get(self.download_url, {} if end - start == self.size else {"Range": f"bytes={start}-{end - 1}"}) as (response, chunks):
            # A mirror may ignore the range.
            first = re.match(r"bytes (\d+)-", response.headers.get("content-range", "")) if response.status_code == 206 else None
            position = int(first[1]) if first else 0
            if position > start:
                raise ConnectionError(f"the response starts at byte {position}, expected {start}")
            for chunk in chunks:
                yield chunk[max(start - position, 0) :]
                position += len(chunk)
        if position < end:
            raise ConnectionError(f"the response ends at byte {position}, expected {end}")

    def _received(self, start: int, end: int) -> Generator[bytes, None, None]:
        """At least the bytes from `start` to `end`. After a failure it continues at the first byte that is missing."""
        count, failures = start, 0
        while count < end:
            with contextlib.closing(self._request(count, min(count + _MAX_REQUEST_BYTES, end))) as chunks:
                while True:
                    check_cancellation()
                    try:
                        chunk = next(chunks, None)
                    except Exception as error:
                        if count < end:
                            failures += 1
                            _pause_or_raise(error, self.url, failures)
                        break
                    if chunk is None:
                        break
                    if chunk:
                        count += len(chunk)
                        failures = 0
                        yield chunk

    def _read_range(self, start: int, length: int) -> list[bytes]:
        kept, missing = [], min(length, self.size - start)
        with contextlib.closing(self._received(start, start + missing)) as chunks:
            for chunk in chunks:
                kept.append(chunk[:missing])
                missing -= len(chunk)
                if missing < 0:
                    break
        return kept

    def _unverified(self) -> Generator[bytes, None, None]:
        count, first_end = 0, min(self.size, _FIRST_BYTES, _REQUEST_BYTES)
        with contextlib.closing(self._received(0, first_end)) as chunks:
            for chunk in chunks:
                count += len(chunk)
                yield chunk
        if count > first_end:
            # The server ignores ranges, so each request would begin at the first byte again.
            yield from self._received(count, self.size)
            return
        length = min(_REQUEST_BYTES, max(_FIRST_BYTES, self.size // _REQUESTS_AT_ONCE))
        ranges = in_order(lambda start: self._read_range(start, length), range(count, self.size, length), _REQUESTS_AT_ONCE)
        with contextlib.closing(ranges):
            for kept in ranges:
                yield from kept
                kept.clear()

    def chunks(self) -> Generator[bytes, None, None]:
        """The last one comes only if the whole file matches its digest."""
        digest = self._new_hash()
        count = 0
        held = b""
        with contextlib.closing(self._unverified()) as received:
            for chunk in received:
                if held:
                    yield held
                held = chunk
                digest.update(chunk)
                count += len(chunk)
                if count > self.size:
                    break
        if digest.hexdigest() != self.digest:
            kind = "SHA-256" if self.is_lfs else "Git blob ID"
            raise failed(f"the {kind} of the received bytes is {digest.hexdigest()}, expected {self.digest}", "ChecksumMismatch")
        yield held

    def require_readable(self) -> None:
        """Anyone can list a gated repository."""
        with contextlib.closing(self._received(0, min(self.size, 1))) as received:
            next(received, None)


class _Address(NamedTuple):
    repository: str
    kind: str
    path: str
    revision: str | None


def _parse(url: str, revision: str | None) -> _Address:
    """The URL and the option `--revision` must agree."""
    parts = _URL.fullmatch(url)
    if parts is None or parts["repository"].partition("/")[0] in ("buckets", "datasets", "models", "spaces"):
        raise ValueError(f"source is {url!r}, expected hf://[datasets/]OWNER/NAME[@REVISION][/PATH]")
    named = parts["revision"] and unquote(parts["revision"])
    contradicts_url = named and revision not in (None, named)
    if revision == "" or contradicts_url:
        expected = f"{named!r} as in the source" if named else "a branch, tag or commit"
        raise ValueError(f"--revision is {revision!r}, expected {expected}")
    path = (parts["path"] or "").strip("/")
    return _Address(parts["repository"], parts["type"] or "model", path, named or revision)


def list_files(url: str, revision: str | None) -> tuple[str, list[HubFile]]:
    """The path that `url` has in its repository, and the files at or below it, all of one commit."""
    repository, kind, path, revision = _parse(url, revision)
    hub = _library()
    api = hub.HfApi()
    options = {"revision": revision, "repo_type": kind, "timeout": hub.constants.HF_HUB_DOWNLOAD_TIMEOUT}
    commit = _with_retries(lambda: api.repo_info(repository, **options).sha, url)
    if not commit:
        raise failed(f"{url}: the Hub names no commit for the revision", "HubError")

    def list_tree(folder: str, is_recursive: bool) -> list[dict[str, Any]]:
        tree = f"{api.endpoint}/api/{kind}s/{repository}/tree/{commit}/{quote(folder, safe='')}".removesuffix("/")
        entries = _with_retries(lambda: _get_pages(f"{tree}?recursive={str(is_recursive).lower()}"), url)
        return [entry for entry in entries if entry["type"] == "file"]

    entries = []
    with contextlib.suppress(FileNotFoundError):
        entries = [entry for entry in list_tree(path, True) if not path or entry["path"].startswith(f"{path}/")]
    if not entries and path and not url.endswith("/"):
        entries = [entry for entry in list_tree(posixpath.dirname(path), False) if entry["path"] == path]
    if not entries:
        raise not_found(f"{url} is no file, and has none below it in commit {commit}", "NoSuchKey")
    kind_prefix = "" if kind == "model" else f"{kind}s/"
    root = f"hf://{kind_prefix}{repository}@{commit}"
    return path, [
        HubFile(
            url=f"{root}/{entry['path']}",
            path=entry["path"],
            download_url=hub.hf_hub_url(repository, entry["path"], repo_type=kind, revision=commit),
            size=entry["size"],
            is_lfs=bool(entry.get("lfs")),
            digest=(entry.get("lfs") or entry)["oid"],
        )
        for entry in entries
    ]
