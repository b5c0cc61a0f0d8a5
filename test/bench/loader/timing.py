"""The step that a driver of `npm run bench:loader` runs, and the time that it takes."""

import contextlib
import ctypes
import json
import os
import re
import resource
import sys
import time
from pathlib import Path

step = json.loads(sys.argv[1])
figures = {}


def cpu_clock(pid):
    """Of all threads of a process. The ticks of /proc are 10 ms, too coarse for one GET."""
    clock = ctypes.c_int()
    if error := ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)):
        raise OSError(error, f"process {pid}: {os.strerror(error)}")
    return clock.value


SERVER_CLOCKS = [cpu_clock(pid) for pid in step["pids"]]


def clocks():
    # The children are DataLoader workers and commands, which have exited by the end of a step.
    usages = [resource.getrusage(who) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN)]
    client = sum(usage.ru_utime + usage.ru_stime for usage in usages)
    return {"wallSeconds": time.perf_counter(), "clientSeconds": client, "serverSeconds": sum(map(time.clock_gettime, SERVER_CLOCKS))}


@contextlib.contextmanager
def measured():
    before = clocks()
    yield
    for name, value in clocks().items():
        figures[name] = figures.get(name, 0) + value - before[name]


def _peak_mib() -> float:
    return int(re.findall(r"VmHWM:\s*(\d+)", Path("/proc/self/status").read_text())[0]) / 1024


@contextlib.contextmanager
def peak_memory():
    """By how much the resident set grows at most."""
    Path("/proc/self/clear_refs").write_text("5")
    before = _peak_mib()
    yield
    figures["memoryMib"] = _peak_mib() - before
