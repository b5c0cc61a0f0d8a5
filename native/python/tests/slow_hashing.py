"""Makes every model count as large, and its files as slow to read."""

import contextlib
import threading
from types import SimpleNamespace
from unittest import mock

from openlake._kv import file_digests, weights


@contextlib.contextmanager
def held_hashing():
    """No file is read before `release()`. `paths` has those that were."""
    released, paths, read_digest = threading.Event(), [], file_digests._read_digest

    def read_when_released(path):
        released.wait()
        paths.append(path)
        return read_digest(path)

    with mock.patch.object(weights, "_MAX_FOREGROUND_BYTES", 0), mock.patch.object(file_digests, "_read_digest", read_when_released):
        try:
            yield SimpleNamespace(release=released.set, paths=paths)
        finally:
            released.set()
