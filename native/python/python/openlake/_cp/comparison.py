"""Finds out whether the target has a file already. A comparison may read both sides, so its result is kept."""

from collections.abc import Callable

from .._client import Client
from .._invalidation import exists
from .._local_files import has_same_content, stat_with_checksum
from .._local_io import is_stream
from .._object_info import is_url
from .._publish.facts import State
from .._publish.target import Target
from . import transfer
from .source import File
from .target import place_of

# Whether the target has the content of a file. None if it has no such file.
Equality = bool | None

# Errors of a HEAD that do not tell whether the object exists.
_CODES_OF_UNKNOWN_OBJECT = ("AccessDenied", "InvalidObjectState", "ServiceUnavailable", "SlowDown")
_STATES: dict[Equality, State] = {True: "same", False: "changed", None: "added"}
_UNKNOWN_VERSION = object()


class Comparisons:
    def __init__(self, target: Target, has_copy: Callable[[Client, str, str], Equality]) -> None:
        self._target = target
        self._has_copy = has_copy
        # Both are by source.
        self._states: dict[str, State] = {}
        # Of the target's files, before their comparison.
        self._versions: dict[str, object] = {}

    def known_state(self, file: File) -> State | None:
        """None if the file was not compared for the plan."""
        return self._states.get(file.source)

    def remember(self, file: File) -> None:
        """Compares a file for the plan, before the first write."""
        # For objects, the versions would cost a request each.
        version = _UNKNOWN_VERSION if self._target.is_bucket else self._target.version_of(str(file.name))
        self._states[file.source] = self.compare(file)
        self._versions[file.source] = version

    def refresh(self, file: File) -> State:
        """For a remembered file. Another copy may have replaced it since, or may do so during a comparison."""
        while True:
            version = self._target.version_of(str(file.name))
            if version == self._versions[file.source]:
                return self._states[file.source]
            self._states[file.source] = self.compare(file)
            self._versions[file.source] = version

    def compare(self, file: File) -> State:
        """If either end is a stream, the file counts as added."""
        return _STATES[self._equality(file)]

    def _equality(self, file: File) -> Equality:
        client = self._target.client
        place = place_of(self._target, file)
        if file.is_stream:
            return None
        if not self._target.is_bucket:
            is_into_stream = is_stream(place, follows_link=file.name is None)
            return None if is_into_stream else transfer.has_local_copy(client, file, place)
        if file.hub is not None:
            return _compare_object(client, place, lambda: transfer.has_hub_file(client, file, place))
        return self._has_copy(client, file.source, place)


def has_copy(client: Client, source: str, url: str) -> Equality:
    """Compares the object at `url` with a local file or another object. None also if there is no object at the source."""
    if not is_url(source):
        return _compare_object(client, url, lambda: has_same_content(client._engine(), url, source))
    try:
        # Apart from the target, which must not be invalidated for a source that is unavailable.
        info, crc64 = stat_with_checksum(client._engine(), source)
    except (FileNotFoundError, PermissionError):
        # The copy reports it.
        return None
    return _compare_object(client, url, lambda: transfer.are_equal_objects(client, info, crc64, url))


def _compare_object(client: Client, url: str, compare: Callable[[], bool]) -> Equality:
    """An object that cannot be compared counts as different."""
    try:
        return compare()
    except FileNotFoundError as error:
        if getattr(error, "code", None) == "NoSuchBucket":
            raise
        return None
    except OSError as error:
        # A write may need fewer permissions, and a linked bucket accepts it while the remote is down.
        if getattr(error, "code", None) in _CODES_OF_UNKNOWN_OBJECT:
            return False if exists(client, url) else None
        if isinstance(error, PermissionError):
            return None
        raise
