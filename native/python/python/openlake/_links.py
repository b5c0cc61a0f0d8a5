"""Operations on linked buckets. They run in steps of a few seconds, each a request that any node can serve."""

import math
import numbers
import re
import time
from collections.abc import Callable, Iterator, Sequence
from xml.etree import ElementTree

from ._engine import Engine, Progress
from ._errors import OpenLakeError, failed, timed_out
from ._requests import send
from ._verification import Difference, Verification

# These need a person, whereas an unavailable remote may return. Diverged and Degraded do not hold up a flush.
_BLOCKED_STATES = ("Stuck", "Denied", "Suspended")
# A renewal of credentials, or a key that fails once, must not end a job.
_BLOCKED_SECONDS = 30
# Another node takes over from a failed leader later than the attempts of one request end.
_RETRY_SECONDS = 60
_PAUSE_SECONDS = 0.1
# A node sends nothing while it works on a step.
_STEP_SECONDS = 30
# How other stores refuse an unknown POST.
_UNSUPPORTED_CODES = ("NotImplemented", "MethodNotAllowed", "PreconditionFailed", "BadRequest", "InvalidRequest", "HttpError")


def _text(result: ElementTree.Element, path: str) -> str:
    return result.findtext("/".join(f"{{*}}{name}" for name in path.split("/"))) or ""


def _number(result: ElementTree.Element, path: str) -> int:
    return int(_text(result, path) or 0)


def _flags(**flags: bool) -> list[str]:
    """The names of those that are set."""
    for name, value in flags.items():
        # The string "false" must not force an import.
        if not isinstance(value, bool):
            raise ValueError(f"{name} is {value!r}, expected True or False")
    return [name for name, value in flags.items() if value]


def _step(engine: Engine, watch: Progress, url: str, operation: str, flags: Sequence[str], token: str | None) -> bytes:
    if not isinstance(url, str) or not (place := re.fullmatch(r"(s3://[^/]+)/?(.*)", url, re.DOTALL)):
        raise ValueError(f"url is {url!r}, expected s3://BUCKET or s3://BUCKET/PREFIX")
    given = {"prefix": place[2], "continuation-token": token}
    query = {f"remote-{operation}": "", **dict.fromkeys(flags, "true"), **{name: value for name, value in given.items() if value}}
    return send(engine, "POST", place[1], query, extra_seconds=_STEP_SECONDS, watch=watch).body


def _steps(
    engine_of: Callable[[], Engine], url: str, operation: str, check: Callable[[], None], flags: Sequence[str] = ()
) -> Iterator[ElementTree.Element]:
    """Yields the result of each step. `check` is called periodically, and may raise."""

    def watch(_: int) -> None:
        watch_engine(0)
        check()

    token, failing_since, phase, best = None, math.inf, "", (0, 0)
    while True:
        engine = engine_of()
        watch_engine = engine.start()
        # The extension module does not call it during a short step.
        watch(0)
        try:
            result = ElementTree.fromstring(_step(engine, watch, url, operation, flags, token))
        except ElementTree.ParseError:
            result = ElementTree.Element("")
        except OpenLakeError as error:
            failing_since = min(failing_since, time.monotonic())
            # The extension module has already repeated a request whose connection failed.
            is_transient = error.code in ("ServiceUnavailable", "SlowDown")
            if is_transient and time.monotonic() - failing_since < _RETRY_SECONDS:
                time.sleep(_PAUSE_SECONDS)
                continue
            is_other_store = engine.native.stats()["server"] == "s3"
            if token is not None or error.code not in (_UNSUPPORTED_CODES if is_other_store else _UNSUPPORTED_CODES[:2]):
                raise
            raise _unsupported(engine, url, operation) from error
        # A listing has IsTruncated too, and would pass for a verification without differences.
        if result.tag.rpartition("}")[2] != "RemoteOperationResult" or _text(result, "IsTruncated") not in ("true", "false"):
            raise _unsupported(engine, url, operation)
        yield result
        if _text(result, "IsTruncated") == "false":
            return
        token, done = _text(result, "NextContinuationToken"), (_number(result, "Objects"), _number(result, "Bytes"))
        # While the remote stalls, steps that achieve nothing alternate with those that fail. A flush waits for the remote.
        if "flush" in (operation, phase) or _text(result, "Phase") != phase or done > best:
            failing_since, phase, best = math.inf, _text(result, "Phase"), done


def _unsupported(engine: Engine, url: str, operation: str) -> OpenLakeError:
    problem = f"{engine.settings.endpoint_url} does not support {operation}, which needs an OpenLake cluster with linked buckets"
    return failed(f"{url}: {problem}", "NotImplemented")


class _Waiting:
    """Follows the status in the steps that wait for uploads."""

    def __init__(self, url: str) -> None:
        self.status = "no status has arrived"
        self._url = url
        self._blocked_since = math.inf

    def pause(self, result: ElementTree.Element) -> None:
        """Before the next step. Raises OpenLakeError once the link has been blocked for too long."""
        state, reason = _text(result, "Status/State"), _text(result, "Status/Reason")
        self.status = f"the link is {state}, with {_number(result, 'Status/PendingBytes'):,} bytes pending"
        self.status += f": {reason}" if reason else ""
        self._blocked_since = min(self._blocked_since, time.monotonic()) if state in _BLOCKED_STATES else math.inf
        if time.monotonic() - self._blocked_since >= _BLOCKED_SECONDS:
            raise failed(f"{self._url}: {self.status}", f"Link{state}")
        time.sleep(_PAUSE_SECONDS)


def flush(engine_of: Callable[[], Engine], url: str, timeout: float | None, progress: Progress | None) -> None:
    if timeout is not None and not (isinstance(timeout, numbers.Real) and timeout > 0):
        raise ValueError(f"timeout is {timeout!r}, expected a number of seconds above 0, or None")
    deadline = time.monotonic() + (math.inf if timeout is None else timeout)
    waiting, pending_bytes = _Waiting(url), 0

    def check() -> None:
        if time.monotonic() >= deadline:
            raise timed_out(f"{url}: not flushed after {timeout} s: {waiting.status}", "FlushTimeout")

    for result in _steps(engine_of, url, "flush", check):
        is_running = _text(result, "IsTruncated") == "true"
        # What is pending after the last step was written after the call.
        before, pending_bytes = pending_bytes, _number(result, "Status/PendingBytes") if is_running else 0
        if progress is not None and pending_bytes < before:
            progress(before - pending_bytes)
        if is_running:
            waiting.pause(result)


def warm(engine_of: Callable[[], Engine], url: str, progress: Progress | None) -> None:
    reported_bytes = 0
    for result in _steps(engine_of, url, "warm", lambda: None):
        # The import that comes first counts the bytes that it lists.
        warm_bytes = _number(result, "Bytes") if _text(result, "Phase") == "warm" else 0
        if progress is not None and warm_bytes > reported_bytes:
            progress(warm_bytes - reported_bytes)
            reported_bytes = warm_bytes


def sync(engine_of: Callable[[], Engine], url: str, force: bool) -> None:
    for _ in _steps(engine_of, url, "sync", lambda: None, _flags(force=force)):
        pass


def verify(engine_of: Callable[[], Engine], url: str, repair: bool, force: bool, download: bool, progress: Progress | None) -> Verification:
    if force and not repair:
        raise ValueError("force is True: expected it only with repair=True")
    waiting, objects, size, differences = _Waiting(url), 0, 0, list[Difference]()
    for result in _steps(engine_of, url, "verify", lambda: None, _flags(repair=repair, force=force, download=download)):
        differences += [
            Difference(_text(each, "Key"), _text(each, "Kind"), _text(each, "Reason"), _text(each, "Repaired") == "true")
            for each in result.iterfind("{*}Difference")
        ]
        # The flush of a repair counts nothing.
        objects, before, size = max(objects, _number(result, "Objects")), size, max(size, _number(result, "Bytes"))
        if progress is not None and size > before:
            progress(size - before)
        if _text(result, "Phase") == "flush" and _text(result, "IsTruncated") == "true":
            waiting.pause(result)
    return Verification(objects, size, tuple(differences))
