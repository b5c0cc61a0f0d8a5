"""Measures and prints the rows of the benchmark. Their values are kept in a file, for the ratios of later sections."""

import contextlib
import gc
import json
import statistics
import traceback
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from device import MIB, ON_GPU, synchronize
from host_memory import with_peak_bytes
from timing import clocks, step
from torch.distributed.checkpoint import CheckpointException

GB = 1e9
_HOST_MEMORY_GOAL_MIB = 512
_NAME_WIDTH = 47
_FILE = Path(step["folder"], "rows.json")

# By the name of a row: its GB/s, or its seconds if it measures a duration.
values: dict[str, float] = json.loads(_FILE.read_text()) if _FILE.exists() else {}
failures: list[str] = []


class Ratio(NamedTuple):
    """Of a row's value to that of the row `reference`."""

    reference: str
    at_least: float | None = None
    at_most: float | None = None
    is_inverse: bool = False

    def describe(self, value: float) -> str:
        other = values.get(self.reference, 0)
        if other <= 0:
            return f"no ratio to [{self.reference}]"
        ratio = other / value if self.is_inverse else value / other
        text = f"[{self.reference}] is {ratio:.2f} x this" if self.is_inverse else f"{ratio:.2f} x [{self.reference}]"
        if self.at_least is not None:
            return text + _goal(f">= {self.at_least}", ratio >= self.at_least)
        return text if self.at_most is None else text + _goal(f"<= {self.at_most}", ratio <= self.at_most)


def _goal(bound: str, is_met: bool) -> str:
    return f" goal {bound}" + ((" met" if is_met else " MISSED") if ON_GPU else "")


@contextlib.contextmanager
def attempt(name: str) -> Iterator[None]:
    """Reports an exception as the failure of a row, after which the section continues."""
    try:
        yield
    # CheckpointException is only a BaseException.
    except (Exception, CheckpointException) as error:
        failures.append(name)
        print(f"{name:{_NAME_WIDTH}} FAILED: {type(error).__name__}: {str(error)[:200]}")
        traceback.print_exc(limit=-3, chain=False)


def report(name: str, value: float, figures: str, ratios: Sequence[Ratio] = ()) -> None:
    print("; ".join([f"{name:{_NAME_WIDTH}} {figures}", *(ratio.describe(value) for ratio in ratios)]))
    values[name] = value
    _FILE.write_text(json.dumps(values))


def _first_and_medians(once: Callable[[], Mapping[str, float]]) -> tuple[Mapping[str, float], dict[str, float]]:
    gc.collect()
    first, *warm = (once() for _ in range(1 + step["rounds"]))
    return first, {name: statistics.median(run[name] for run in warm) for name in first}


def throughput(
    name: str,
    size: int,
    call: Callable[[], Any],
    *,
    check: Callable[[Any], object],
    prepare: Callable[[], object] = lambda: None,
    ratios: Sequence[Ratio] = (),
    with_host_memory: bool = False,
) -> None:
    """A row in GB/s. Each run is `prepare`, `call`, and `check` with the call's result. Only the call is timed."""
    peaks: list[int] = []

    def once() -> dict[str, float]:
        prepare()
        synchronize()
        before = clocks()
        # In the first run, because later ones reuse the memory that allocators have cached.
        if with_host_memory and not peaks:
            result, peak = with_peak_bytes(call)
            peaks.append(peak // MIB)
        else:
            result = call()
        synchronize()
        spent = {clock: now - before[clock] for clock, now in clocks().items()}
        check(result)
        return spent

    with attempt(name):
        first, warm = _first_and_medians(once)
        gigabytes, seconds = size / GB, warm["wallSeconds"]
        figures = f"{gigabytes / seconds:6.2f} GB/s {seconds:6.3f} s (first {first['wallSeconds']:.2f})"
        figures += f" CPU {warm['clientSeconds'] / gigabytes:.2f} + {warm['serverSeconds'] / gigabytes:.2f}"
        for peak in peaks:
            figures += f"; host +{peak} MiB" + _goal(f"<= {_HOST_MEMORY_GOAL_MIB}", peak <= _HOST_MEMORY_GOAL_MIB)
        report(name, gigabytes / seconds, figures, ratios)


def durations(name: str, once: Callable[[], Mapping[str, float]], ratios: Mapping[str, Sequence[Ratio]] | None = None) -> None:
    """A row `name: figure` for each figure that `once` returns, in seconds. `once` prepares and checks its run itself."""
    with attempt(name):
        first, warm = _first_and_medians(once)
        for figure, seconds in warm.items():
            report(f"{name}: {figure}", seconds, f"{seconds:9.5f} s (first {first[figure]:.5f})", (ratios or {}).get(figure, ()))
