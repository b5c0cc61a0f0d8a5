"""The peak of the host memory that a call adds to this process."""

import contextlib
import os
import re
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TypeVar

_SAMPLE_SECONDS = 0.005
_Result = TypeVar("_Result")


def _memfd_bytes() -> int:
    sizes = {}
    for entry in os.scandir("/proc/self/fd"):
        # It may have been closed since the listing.
        with contextlib.suppress(OSError):
            if os.readlink(entry.path).startswith("/memfd:"):
                status = os.stat(entry.path)
                sizes[status.st_ino] = status.st_blocks * 512
    return sum(sizes.values())


def _usage() -> list[int]:
    kibibytes = dict(re.findall(r"(Rss\w+):\s*(\d+)", Path("/proc/self/status").read_text()))
    return [int(kibibytes["RssAnon"]) * 1024, int(kibibytes["RssShmem"]) * 1024, _memfd_bytes()]


def with_peak_bytes(call: Callable[[], _Result]) -> tuple[_Result, int]:
    """Sampling competes for the GIL, so use it only in a run whose time does not count."""
    before, done = _usage(), threading.Event()

    def added() -> int:
        anonymous, shared, memfd = (now - then for now, then in zip(_usage(), before, strict=True))
        # The pages of a memfd are in RssShmem too, but only while they are mapped.
        return anonymous + max(shared, memfd)

    def sample() -> int:
        peak = 0
        while not done.wait(_SAMPLE_SECONDS):
            peak = max(peak, added())
        return max(peak, added())

    with ThreadPoolExecutor(1) as pool:
        sampled = pool.submit(sample)
        try:
            result = call()
        finally:
            done.set()
        return result, sampled.result()
