"""Versions of a model: each in a folder of its own, and visible from one write of their index on."""

import builtins
import contextlib
import itertools
import json
import math
import numbers
import random
import threading
import time
import uuid
import warnings
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, TypeVar
from xml.etree import ElementTree

from ._client import Client, client_or_default
from ._conditional import read_with_etag, swap
from ._errors import ModelChangedError, failed, model_changed, not_found, timed_out
from ._model_files import VERSIONS_NAME, model_prefix
from ._publish.order import is_written_last
from ._requests import send
from ._threads import in_parallel
from ._versions_index import DRAFT_SECONDS, Entry, VersionsIndex, decode

T = TypeVar("T")

_POLL_SECONDS = 0.25
_RENEWAL_SECONDS = DRAFT_SECONDS / 10
_MAX_LOADS = 10
# In each round, one of the simultaneous publishers succeeds.
_MAX_ROUNDS = 100
_MAX_PAUSE_SECONDS = 0.1
_THREADS = 16


@dataclass(frozen=True, slots=True)
class ModelVersion:
    """A published version of a model.

    Attributes:
        number: 1 for the first version, and one more for each that follows.
        url: Its folder, with a final slash.
        metadata: What its publisher has passed, such as the training step.
    """

    number: int
    url: str
    metadata: Mapping[str, Any] = field(hash=False)


class ModelVersions:
    """The versions of one model below a prefix. Any number of processes may publish and read them.

    Args:
        url: `s3://BUCKET/PREFIX/`.
        keep: How many versions `publish` retains. None retains all.
        client: By default, a client that is configured by the environment.
    """

    def __init__(self, url: str, keep: int | None = None, *, client: Client | None = None) -> None:
        if keep is not None and (isinstance(keep, bool) or not isinstance(keep, numbers.Integral) or keep < 1):
            raise ValueError(f"keep is {keep!r}, expected a number of versions from 1 on, or None for all")
        self.url = model_prefix(url)
        self._index_url = self.url + VERSIONS_NAME
        self._keep = keep
        self._client = client_or_default(client)

    @contextlib.contextmanager
    def publish(self, metadata: Mapping[str, Any] | None = None) -> Iterator[str]:
        """A block that gets the URL of a new folder. What it has saved there becomes the latest version, unless it raises.

        Args:
            metadata: Stored with the version, as JSON.

        Raises:
            FileNotFoundError: The block has saved nothing.
            OpenLakeError: The process could not renew its folder for ten minutes, and another publisher has deleted its files.
        """
        stored = _as_json(metadata)
        now = time.time()
        folder = f"{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime(now))}-{uuid.uuid4().hex[:12]}"
        # This finishes the cleanup of earlier publishers, and makes room.
        deleted = self._delete_retired(self._read()[0])
        index = self._update(lambda index: index.without_retired(deleted).with_draft(folder, now))
        try:
            with self._renewing(folder):
                self._delete_retired(index)
                yield self._url_of(folder)
            self._require_files(folder)
        except BaseException:
            with contextlib.suppress(OSError):
                self._delete_retired(self._update(lambda index: index.without_drafts([folder])))
            raise
        index = self._update(lambda index: index.with_version(folder, stored, self._keep))
        if index.entry_of(folder) is None:
            self._delete_folder(folder)
            problem = f"this process has not renewed it for {DRAFT_SECONDS // 60} minutes, or {self._index_url} was replaced"
            raise failed(f"{self._url_of(folder)} was not published, because {problem}", "DraftExpired")
        self._delete_retired(index)

    def list(self) -> builtins.list[ModelVersion]:
        """The retained versions, the oldest first."""
        return [self._version_of(entry) for entry in self._read()[0].versions]

    def latest(self) -> ModelVersion | None:
        """None before the first version."""
        versions = self.list()
        return versions[-1] if versions else None

    def wait(self, after: ModelVersion | int | None = None, timeout: float | None = None) -> ModelVersion:
        """Returns the latest version as soon as it is newer than `after`. It asks four times a second.

        Args:
            after: A version or its number. With None, any version will do.
            timeout: In seconds. None waits without a limit.

        Raises:
            TimeoutError: No such version was published in time.
        """
        number = after.number if isinstance(after, ModelVersion) else after or 0
        if not isinstance(number, numbers.Integral):
            raise TypeError(f"after is {after!r}, expected a ModelVersion, its number, or None")
        if timeout is not None and not (isinstance(timeout, numbers.Real) and timeout >= 0):
            raise ValueError(f"timeout is {timeout!r}, expected a number of seconds from 0 on, or None")
        deadline = time.monotonic() + (math.inf if timeout is None else timeout)
        while True:
            latest = self.latest()
            # The numbers start again if the prefix was deleted.
            if latest is not None and (latest.url != after.url if isinstance(after, ModelVersion) else latest.number > number):
                return latest
            if (remaining := deadline - time.monotonic()) <= 0:
                raise timed_out(f"{self.url} has no version after {number} within {timeout} s", "WaitTimeout")
            time.sleep(min(_POLL_SECONDS, remaining))

    def load(
        self, function: Callable[[str], T], after: ModelVersion | int | None = None, timeout: float | None = None
    ) -> tuple[ModelVersion, T]:
        """Waits as `wait` does, calls `function` with the version's URL, and returns the version and the result.

        If a publisher deletes that version meanwhile, it calls the function again for the latest one.

        Args:
            function: Loads from a folder.
            after: A version or its number. With None, any version will do.
            timeout: How long to wait for a version, in seconds. None waits without a limit.

        Raises:
            TimeoutError: No such version was published in time.
            ModelChangedError: Ten versions were deleted before their load had ended.
        """
        version = self.wait(after, timeout)
        is_modified = False
        for _ in range(_MAX_LOADS):
            try:
                result = function(version.url)
            except Exception as error:
                is_modified |= isinstance(error, ModelChangedError) and error.target_modified
                if version in (retained := self.list()) or not retained:
                    raise
            else:
                # A folder that has lost some files may still load, with default settings.
                if version in (retained := self.list()):
                    return version, result
                is_modified = True
            if not retained:
                break
            version = retained[-1]
        raise model_changed(self.url, is_modified, "because its versions are deleted faster than they load: publish with a larger keep")

    def _url_of(self, folder: str) -> str:
        return f"{self.url}{folder}/"

    def _version_of(self, entry: Entry) -> ModelVersion:
        return ModelVersion(entry.number, self._url_of(entry.folder), entry.metadata)

    def _read(self) -> tuple[VersionsIndex, str | None]:
        """Also returns its ETag, or None if there is no index yet."""
        try:
            text, etag = read_with_etag(self._client, self._index_url)
        except FileNotFoundError as error:
            if getattr(error, "code", None) != "NoSuchKey":
                raise
            return VersionsIndex(), None
        except PermissionError:
            # S3 reports a missing key as denied to a user who may list only some prefixes.
            if self._client.list_folder(self._index_url)[0]:
                raise
            return VersionsIndex(), None
        return decode(self._index_url, text), etag

    def _update(self, change: Callable[[VersionsIndex], VersionsIndex]) -> VersionsIndex:
        for _ in range(_MAX_ROUNDS):
            index, etag = self._read()
            changed = change(index)
            if changed == index or swap(self._client, self._index_url, etag, changed.encode()):
                return changed
            time.sleep(random.uniform(0, _MAX_PAUSE_SECONDS))
        raise failed(f"other publishers have replaced {self._index_url} {_MAX_ROUNDS} times during one update", "SaveConflict")

    @contextlib.contextmanager
    def _renewing(self, folder: str) -> Iterator[None]:
        """A renewal that is still running afterwards changes nothing, because the folder is then no draft."""
        has_ended = threading.Event()

        def renew() -> None:
            while not has_ended.wait(_RENEWAL_SECONDS):
                # The commit reports a draft that is lost.
                with contextlib.suppress(OSError, ValueError):
                    self._update(lambda index: index.with_renewal(folder, time.time()))

        threading.Thread(target=renew, name="openlake-draft", daemon=True).start()
        try:
            yield
        finally:
            has_ended.set()

    def _require_files(self, folder: str) -> None:
        with contextlib.suppress(PermissionError):
            if next(self._client.list(self._url_of(folder)), None) is None:
                raise not_found(f"{self._url_of(folder)} is empty, expected the block of publish to save a model there", "NoSuchKey")

    def _delete_retired(self, index: VersionsIndex) -> set[str]:
        """Returns the folders that are gone. The others stay in the index, for the next publisher."""
        deleted = set[str]()
        for folder in sorted(index.retired):
            try:
                self._delete_folder(folder)
                deleted.add(folder)
            except OSError as error:
                warnings.warn(f"cannot delete {self._url_of(folder)}, which is no version any more: {error}", stacklevel=4)
        return deleted

    def _delete_folder(self, folder: str) -> None:
        """What marks a folder as complete goes first."""
        url = self._url_of(folder)
        urls = sorted((info.url for info in self._client.list(url)), key=is_written_last, reverse=True)
        for _, part in itertools.groupby(urls, is_written_last):
            in_parallel(self._client.delete, [*part], _THREADS)
        # It takes a permission of its own, and a lifecycle rule can do it too.
        with contextlib.suppress(OSError):
            _abort_uploads(self._client, url)


def _abort_uploads(client: Client, prefix: str) -> None:
    """Those that a killed publisher has left. It has had only a few at a time, so one page lists them."""
    _, _, bucket, key_prefix = prefix.split("/", 3)
    page = ElementTree.fromstring(send(client._engine(), "GET", f"s3://{bucket}", {"uploads": "", "prefix": key_prefix}).body)
    for upload in page.iterfind("{*}Upload"):
        url = f"s3://{bucket}/{upload.findtext('{*}Key')}"
        send(client._engine(), "DELETE", url, {"uploadId": upload.findtext("{*}UploadId") or ""})


def _as_json(metadata: Mapping[str, Any] | None) -> dict[str, Any]:
    """As readers will get it. A value that JSON lacks must fail before the save."""
    try:
        stored: dict[str, Any] = json.loads(json.dumps(dict(metadata or {}), allow_nan=False))
    except (TypeError, ValueError) as error:
        raise TypeError(f"metadata is {metadata!r}, expected a dict of JSON values: {error}") from error
    return stored
