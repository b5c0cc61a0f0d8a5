"""Writes and deletes the data of checkpoints and models while an erasure set is unavailable. An object's name decides on its set."""

import time
from collections.abc import Callable, Collection, Sequence

from .. import Client, ObjectInfo, OpenLakeError
from .._engine import Engine
from .._put_mode import putting
from .._requests import send
from .._threads import in_parallel
from .._write_quorum import MAX_UNANSWERED, accepts_writes, is_set_down, refuses_writes
from ._checkpoint_format import Leftover
from ._process import Progress, error_code
from ._transfer import Part, write_object

# With half of the sets unavailable, one object in 16 million finds no name.
_MAX_NAMES = 24
_MAX_SEARCH_SECONDS = 60
_MAX_UPLOADS = 4
_THREADS = 16


def _choose_name(engine: Engine, prefix: str, new_name: Callable[[], str]) -> tuple[str, bool]:
    """Also returns whether its set accepts writes. An upload would tell too, but might leave data there."""
    deadline, unanswered = time.monotonic() + _MAX_SEARCH_SECONDS, 0
    for _ in range(_MAX_NAMES):
        if unanswered == MAX_UNANSWERED or time.monotonic() > deadline:
            break
        if accepts := accepts_writes(engine, prefix + (name := new_name())):
            return name, True
        unanswered += accepts is None
    return new_name(), False


def write_under_any_name(
    client: Client,
    prefix: str,
    new_name: Callable[[], str],
    parts: Sequence[Part],
    progress: Progress | None,
    leftovers: list[Leftover],
) -> ObjectInfo:
    """Adds each upload that has failed to `leftovers`, because it may have taken effect, or may do so later.

    Until one has, names are not tested, and an upload does not wait for its set.
    """
    uploads = 0
    while True:
        # Another upload may add one at any time.
        has_failed = bool(leftovers)
        name, may_move = _choose_name(client._engine(), prefix, new_name) if has_failed else (new_name(), True)
        uploads += 1
        try:
            with putting("replace" if has_failed else "movable"):
                return write_object(client, prefix + name, parts, progress)
        except OSError as error:
            leftovers.append(Leftover(name, True, getattr(error, "open_upload", None) or ""))
            # A request that times out names no set.
            if not (may_move and uploads < _MAX_UPLOADS and (is_set_down(error) or refuses_writes(client, prefix + name))):
                raise


def delete_available(client: Client, prefix: str, objects: Collection[Leftover], if_present: bool = False) -> list[Leftover]:
    """Deletes objects and aborts their uploads. Returns those whose erasure set is unavailable.

    `if_present` looks first for an object that was stored, so that a versioned bucket gets no second delete marker.
    """
    engine = client._engine()

    def request(method: str, url: str, query: dict[str, str] | None = None, headers: dict[str, str] | None = None) -> bool:
        """Returns whether the object or upload exists. The second attempt goes to another node."""
        for attempts in (min(2, engine.settings.max_attempts), None):
            try:
                send(engine, method, url, query, headers=headers, max_attempts=attempts)
                return True
            except OSError as error:
                if error_code(error) in ("NoSuchKey", "NoSuchUpload"):
                    return False
                if attempts is None or is_set_down(error) or not isinstance(error, OpenLakeError):
                    raise
        return False

    def exists(url: str) -> bool:
        try:
            # The response to a HEAD would not name the set.
            return request("GET", url, headers={"range": "bytes=0-0"})
        except PermissionError:
            # Without the permission to list, S3 reports a missing key as denied.
            return False

    def remains(each: Leftover) -> bool:
        url = prefix + each.name
        try:
            if each.upload_id:
                request("DELETE", url, {"uploadId": each.upload_id})
            if each.has_failed or not if_present or exists(url):
                request("DELETE", url)
        except OSError as error:
            if not is_set_down(error):
                raise
            return True
        return False

    ordered = sorted(objects)
    return [each for each, is_left in zip(ordered, in_parallel(remains, ordered, _THREADS), strict=True) if is_left]
