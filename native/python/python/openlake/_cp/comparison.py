"""Finds out whether the target has a file already: from listings where they tell, and otherwise with one HEAD for each object."""

import contextlib
import os
from collections.abc import Callable, Iterable

from .._local_files import matches_file, read_crc64, steps_of
from .._local_io import is_stream
from .._object_info import is_url
from .._presence import exists
from .._publish.facts import State
from .._publish.target import Target
from .etags import are_proven_equal, read_small
from .heads import Head, head_of
from .listing import Listing
from .source import SMALL_BYTES, File
from .target import place_of

# Whether the target has the content of a file. None if it has no such file.
Equality = bool | None

# Errors of a HEAD that do not tell whether the object exists.
_CODES_OF_UNKNOWN_OBJECT = ("AccessDenied", "InvalidObjectState", "ServiceUnavailable", "SlowDown")
_STATES: dict[Equality, State] = {True: "same", False: "changed", None: "added"}
_MD5_DIGITS = 32


class Comparisons:
    def __init__(self, target: Target, files: Iterable[File] = ()) -> None:
        """`files` are those whose places are worth a listing."""
        self._target = target
        self._client = target.client
        self.listing = Listing(target.client, [place_of(target, file) for file in files] if target.is_bucket else [])
        # By URL.
        self._heads: dict[str, Head | None] = {}

    def compare(self, file: File) -> State:
        """If either end is a stream, the file counts as added."""
        return _STATES[self._equality(file)]

    def known_head(self, file: File) -> Head | None:
        """Of the source, if it has had a HEAD."""
        return file.head or self._heads.get(file.source)

    def forget(self, file: File) -> None:
        """Frees what it has kept of a file that is done."""
        self._heads.pop(file.source, None)
        if self._target.is_bucket:
            self._heads.pop(place_of(self._target, file), None)

    def _head(self, url: str) -> Head | None:
        if url not in self._heads:
            self._heads[url] = head_of(self._client, url)
        return self._heads[url]

    def _equality(self, file: File) -> Equality:
        place = place_of(self._target, file)
        if file.is_stream:
            return None
        if not self._target.is_bucket:
            return None if is_stream(place, follows_link=file.name is None) else self.has_local_copy(file, place)
        if (listed := self.listing.find(place)) is not None:
            if listed.size != file.size:
                return False
            if _proves_equal(listed.etag, file):
                return True
        if file.hub is not None:
            return self._compare_object(place, lambda copy: self._is_hub_file(file, copy))
        if not is_url(file.source):
            return self._compare_object(place, lambda copy: matches_file(copy.checked, file.source))
        try:
            source = file.head or self._head(file.source)
        except PermissionError:
            source = None
        # The copy reports a source that cannot be read.
        return None if source is None else self._compare_object(place, lambda copy: self._are_equal_objects(source, copy))

    def has_local_copy(self, file: File, path: str) -> Equality:
        if not os.path.isfile(path):
            return None
        if os.path.getsize(path) != file.size:
            return False
        if file.hub is not None:
            with open(path, "rb", buffering=0) as stored:
                return file.hub.matches(steps_of(stored, file.size))
        if file.head is None and _has_etag(path, file.size, file.etag):
            return True
        source = file.head or self._head(file.source)
        return source is not None and matches_file(source.checked, path)

    def _compare_object(self, url: str, compare: Callable[[Head], bool]) -> Equality:
        """An object that cannot be compared counts as different."""
        try:
            copy = self._head(url)
            return None if copy is None else compare(copy)
        except FileNotFoundError:
            return None
        except OSError as error:
            # A write may need fewer permissions, and a linked bucket accepts it while the remote is down.
            if getattr(error, "code", None) in _CODES_OF_UNKNOWN_OBJECT:
                return False if exists(self._client, url) else None
            if isinstance(error, PermissionError):
                return None
            raise

    def _is_hub_file(self, file: File, copy: Head) -> bool:
        assert file.hub is not None
        if copy.info.size != file.size:
            return False
        if (digest := dict(copy.headers).get(file.hub.digest_header)) is not None:
            return digest == file.hub.digest
        # Another tool has written it.
        with contextlib.suppress(OSError), self._client.open(copy.info) as stored:
            return file.hub.matches(steps_of(stored, file.size))
        return False

    def _are_equal_objects(self, source: Head, copy: Head) -> bool:
        if source.info.size != copy.info.size:
            return False
        if source.info.etag == copy.info.etag:
            return True
        lacks_crc = source.crc64 is None or copy.crc64 is None
        if lacks_crc and len(source.info.etag) == len(copy.info.etag) == _MD5_DIGITS:
            return False
        # The copy of a multipart object has another ETag, and other clients store no CRC-64. To read costs less than to write.
        with contextlib.suppress(OSError):
            return self._crc64_of(source) == self._crc64_of(copy)
        return False

    def _crc64_of(self, head: Head) -> int:
        return read_crc64(self._client._engine, head.info.url) if head.crc64 is None else head.crc64

    def has_same_headers(self, file: File) -> bool:
        """Whether an object with the right bytes also has the content headers, metadata and tags of its source, and no others."""
        try:
            source, copy = file.head or self._head(file.source), self._head(place_of(self._target, file))
            return source is not None and copy is not None and self._copied_headers(source) == self._copied_headers(copy)
        except PermissionError:
            return True

    def _copied_headers(self, head: Head) -> dict[str, str]:
        from .._server_copy import copied_headers

        headers = copied_headers(self._client._engine(), head.info.url, dict(head.headers))
        headers["x-amz-tagging"] = "&".join(sorted(headers.get("x-amz-tagging", "").split("&")))
        return {name: value for name, value in headers.items() if value}


def _proves_equal(etag: str, file: File) -> bool:
    """For the ETag of an object that has the file's size."""
    if is_url(file.source):
        return bool(etag) and etag == file.etag
    return file.hub is None and _has_etag(file.source, file.size, etag)


def _has_etag(path: str, size: int, etag: str) -> bool:
    """For a larger file, a HEAD and a CRC cost less than an MD5."""
    content = read_small(path, size) if size <= SMALL_BYTES else None
    return content is not None and are_proven_equal([(etag, content)])[0]
