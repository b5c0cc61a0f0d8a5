"""Tells whether an exception has interrupted the work on a file, whichever wrapper or library closes that file.

Wrappers such as io.TextIOWrapper do not pass the exception of their `with` block on. But the interpreter knows which exception a thread is
handling, in an `__exit__` method as in an `except` or `finally` clause.
"""

import sys
import threading


def _in_flight() -> BaseException | None:
    error = sys.exc_info()[1]
    # The functions of atexit run after an uncaught exception has ended the main thread. An interactive session outlives its exceptions.
    main = threading.main_thread()
    if error is None and threading.current_thread() is main and not main.is_alive() and not hasattr(sys, "ps1"):
        return getattr(sys, "last_value", None)
    return error


class EarlierExceptions:
    """Those that are in flight when a file is opened, as for an emergency checkpoint. They say nothing about that file."""

    def __init__(self) -> None:
        # References, because a new exception often gets the address of a freed one.
        self._tracebacks: dict[int, tuple[BaseException, object]] = {}
        error = _in_flight()
        while error is not None and id(error) not in self._tracebacks:
            self._tracebacks[id(error)] = (error, error.__traceback__)
            error = error.__context__

    def newer(self) -> BaseException | None:
        """The exception in flight, unless it is an earlier one. One that was raised again, as by `Future.result`, has a new traceback."""
        error = _in_flight()
        if error is not None and id(error) in self._tracebacks and error.__traceback__ in (self._tracebacks[id(error)][1], None):
            return None
        return error

    def forget(self) -> None:
        """Their tracebacks keep the variables of their functions alive."""
        self._tracebacks = {}


def ends_silently(error: BaseException) -> bool:
    """Whether nothing tells the user of this exception: neither a traceback nor an exit status."""
    return isinstance(error, GeneratorExit) or isinstance(error, SystemExit) and error.code in (None, 0)
