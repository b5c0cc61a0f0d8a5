"""Finds out whether the target has a file already."""

from collections.abc import Callable

from .._client import Client
from .._local_files import has_same_content, stat_with_checksum
from .._local_io import is_stream
from .._object_info import is_url
from .._presence import exists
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


class Comparisons:
    def __init__(self, target: Target, has_copy: Callable[[Client, str, str], Equality]) -> None:
        self._target = target
        self._has_copy = has_copy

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
