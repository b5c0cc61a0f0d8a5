"""A filesystem's clock advances in ticks of some milliseconds. A real engine's start is far longer than that."""

import tempfile
import time

from local_cluster import wait_until


def engine_start(folder):
    """A time after all earlier changes in the filesystem of `folder`, and before all later ones. It leaves `folder` as it is."""
    started_ns = time.time_ns()
    with tempfile.NamedTemporaryFile(dir=folder.parent) as file:
        probe = folder.parent / file.name

        def has_passed():
            probe.touch()
            return probe.stat().st_ctime_ns > started_ns

        wait_until("the filesystem's clock to advance", has_passed)
    return started_ns
