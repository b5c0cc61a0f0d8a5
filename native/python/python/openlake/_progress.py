"""Progress bars on standard error."""

import contextlib
import os
import sys
import threading
from collections.abc import Callable, Iterator

Progress = Callable[[int], None]

# Of a progress bar without its label.
_FIGURES_COLUMNS = 52


def _terminal_size() -> tuple[int, int]:
    """A pseudo-terminal whose size was never set reports 0 by 0, in which tqdm would draw nothing."""
    try:
        columns, lines = os.get_terminal_size(sys.stderr.fileno())
    except (OSError, ValueError):
        columns, lines = 0, 0
    return columns or 80, lines or 24


@contextlib.contextmanager
def progress_bar(verb: str, url: str, total_bytes: int | None, enabled: bool) -> Iterator[Progress | None]:
    """Yields a thread-safe callback for byte increments, or None unless standard error is a terminal."""
    if not (enabled and sys.stderr is not None and sys.stderr.isatty()):
        yield None
        return
    from tqdm import tqdm

    lock, (columns, lines) = threading.Lock(), _terminal_size()
    # tqdm cuts a line at its end, which has the figures.
    room = max(columns - _FIGURES_COLUMNS - len(verb), 12)
    label = f"{verb} {url if len(url) <= room else '...' + url[3 - room :]}"
    with tqdm(desc=label, total=total_bytes, unit="B", unit_scale=True, unit_divisor=1024, ncols=columns - 1, nrows=lines) as bar:

        def advance(count: int) -> None:
            with lock:
                # A checkpoint's total omits all but tensors, and tqdm drops the bar beyond its total.
                bar.update(count if total_bytes is None else min(count, total_bytes - bar.n))

        yield advance
