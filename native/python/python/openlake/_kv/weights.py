"""The identity of an engine's weights. While it has none, the engine neither loads nor stores a KV cache."""

import logging
import threading
from collections.abc import Callable
from typing import NamedTuple

from .fingerprint import fingerprint
from .weight_files import UnidentifiedWeights, WeightFiles, describe

_log = logging.getLogger("openlake")

# Hashing this much takes about a second, which a start can spare. Such an engine shares from its first request on.
_MAX_FOREGROUND_BYTES = 1 << 30


class Identity(NamedTuple):
    digest: str | None
    # The files are being hashed, so a digest may follow.
    is_pending: bool = False


class EngineWeights:
    """Create it after the engine has loaded. `find` returns what it has loaded, and `started_ns` is a time before that began."""

    def __init__(self, find: Callable[[], list[WeightFiles]], started_ns: int | None) -> None:
        self._started_ns = started_ns
        self._digest: str | None = None
        self._is_lost = False
        self._hashed = threading.Event()
        try:
            found = find()
            size_bytes = sum(each.size_bytes() for each in found)
        except (UnidentifiedWeights, OSError) as error:
            self.forget(str(error))
            return
        if size_bytes <= _MAX_FOREGROUND_BYTES:
            self._hash(found, is_background=False)
            return
        _log.warning("hashing %.1f GiB of weights, and sharing no KV cache until that has ended", size_bytes / (1 << 30))
        threading.Thread(target=self._hash, args=(found, True), name="openlake-weights", daemon=True).start()

    def identity(self) -> Identity:
        if self._is_lost:
            return Identity(None)
        return Identity(self._digest) if self._hashed.is_set() else Identity(None, is_pending=True)

    def wait(self) -> None:
        """Until the identity is no longer pending."""
        self._hashed.wait()

    def forget(self, cause: str) -> None:
        """For good: an engine says that its weights have changed, but not to what."""
        if not self._is_lost:
            warn_unshared(cause)
        self._is_lost = True
        self._hashed.set()

    def _hash(self, found: list[WeightFiles], is_background: bool) -> None:
        try:
            self._digest = fingerprint([describe(each, self._started_ns, shares_reads=is_background) for each in found])
        except (UnidentifiedWeights, OSError) as error:
            self.forget(str(error))
        finally:
            self._hashed.set()
        if is_background and not self._is_lost:
            _log.warning("the weights are hashed, so this engine now shares its KV cache")


def warn_unshared(cause: str) -> None:
    _log.warning("%s, so this engine neither loads nor stores a KV cache through OpenLake until it restarts", cause)
