"""Operations on linked buckets. They run in steps of a few seconds, each a request that any node can serve."""

import math
import numbers
import time
from collections.abc import Callable, Iterator
from xml.etree import ElementTree

from ._engine import Engine, Progress
from ._errors import OpenLakeError, failed, timed_out

# These need a person, whereas an unavailable remote may return.
_BLOCKED_STATES = ("Stuck", "Denied", "Suspended")
# A renewal of credentials, or a key that fails once, must not end a job.
_BLOCKED_SECONDS = 30
# Another node takes over from a failed leader later than the attempts of one request end.
_RETRY_SECONDS = 60
_PAUSE_SECONDS = 0.1
# How other stores and earlier releases refuse an unknown POST.
_UNSUPPORTED_CODES = ("NotImplemented", "MethodNotAllowed", "PreconditionFailed", "BadRequest", "InvalidRequest", "HttpError")


def _text(result: ElementTree.Element, path: str) -> str:
    return result.findtext("/".join(f"{{*}}{name}" for name in path.split("/"))) or ""


def _steps(engine_of: Callable[[], Engine], url: str, operation: str, check: Callable[[], None]) -> Iterator[ElementTree.Element]:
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
            result = ElementTree.fromstring(engine.native.link_step(watch, url, f"remote-{operation}", token))
        except ElementTree.ParseError:
            result = ElementTree.Element("")
        except OpenLakeError as error:
            failing_since = min(failing_since, time.monotonic())
            if error.code in ("ServiceUnavailable", "SlowDown") and time.monotonic() - failing_since < _RETRY_SECONDS:
                time.sleep(_PAUSE_SECONDS)
                continue
            is_other_store = engine.native.stats()["server"] == "s3"
            if token is not None or error.code not in (_UNSUPPORTED_CODES if is_other_store else _UNSUPPORTED_CODES[:2]):
                raise
            raise _unsupported(engine, url, operation) from error
        if _text(result, "IsTruncated") not in ("true", "false"):
            raise _unsupported(engine, url, operation)
        yield result
        if _text(result, "IsTruncated") == "false":
            return
        token, done = _text(result, "NextContinuationToken"), (int(_text(result, "Objects") or 0), int(_text(result, "Bytes") or 0))
        # While the remote stalls, steps that achieve nothing alternate with those that fail. A flush waits for the remote.
        if operation == "flush" or _text(result, "Phase") != phase or done > best:
            failing_since, phase, best = math.inf, _text(result, "Phase"), done


def _unsupported(engine: Engine, url: str, operation: str) -> OpenLakeError:
    endpoint = engine.settings.endpoint_url
    return failed(f"{url}: {endpoint} does not support {operation}, which needs an OpenLake cluster with linked buckets", "NotImplemented")


def flush(engine_of: Callable[[], Engine], url: str, timeout: float | None, progress: Progress | None) -> None:
    if timeout is not None and not (isinstance(timeout, numbers.Real) and timeout > 0):
        raise ValueError(f"timeout is {timeout!r}, expected a number of seconds above 0, or None")
    deadline = time.monotonic() + (math.inf if timeout is None else timeout)
    blocked_since, pending_bytes, status = math.inf, 0, "no status has arrived"

    def check() -> None:
        if time.monotonic() >= deadline:
            raise timed_out(f"{url}: not flushed after {timeout} s: {status}", "FlushTimeout")

    for result in _steps(engine_of, url, "flush", check):
        state, reason = _text(result, "Status/State"), _text(result, "Status/Reason")
        is_running = _text(result, "IsTruncated") == "true"
        # What is pending after the last step was written after the call.
        before, pending_bytes = pending_bytes, int(_text(result, "Status/PendingBytes") or 0) if is_running else 0
        if progress is not None and pending_bytes < before:
            progress(before - pending_bytes)
        status = f"the link is {state}, with {pending_bytes:,} bytes pending" + (f": {reason}" if reason else "")
        blocked_since = min(blocked_since, time.monotonic()) if is_running and state in _BLOCKED_STATES else math.inf
        if time.monotonic() - blocked_since >= _BLOCKED_SECONDS:
            raise failed(f"{url}: {status}", f"Link{state}")
        if is_running:
            time.sleep(_PAUSE_SECONDS)


def warm(engine_of: Callable[[], Engine], url: str, progress: Progress | None) -> None:
    reported_bytes = 0
    for result in _steps(engine_of, url, "warm", lambda: None):
        # The import that comes first counts the bytes that it lists.
        warm_bytes = int(_text(result, "Bytes") or 0) if _text(result, "Phase") == "warm" else 0
        if progress is not None and warm_bytes > reported_bytes:
            progress(warm_bytes - reported_bytes)
            reported_bytes = warm_bytes
