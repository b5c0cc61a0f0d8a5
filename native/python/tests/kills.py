"""Kills a process at each of its requests in turn."""

import itertools
import os
import signal
import threading
import traceback
import warnings

from openlake import Client


def run_until_request(proxy, number, action, **options):
    """Calls `action(client)` in a child process, which gets SIGKILL when its request `number`, counted from 0, reaches the proxy.

    Neither that request nor a later one is forwarded. Returns whether it was killed, after all forwarded requests have been answered.
    """
    arrivals = itertools.count()
    state = threading.Condition()
    forwarded = set()
    is_over = False

    def before(exchange):
        with state:
            if next(arrivals) < number and not is_over:
                forwarded.add(id(exchange))
                return
            exchange.status = 400
            if not is_over:
                os.kill(child, signal.SIGKILL)

    def after(exchange):
        with state:
            forwarded.discard(id(exchange))
            state.notify_all()

    hooks = proxy.before, proxy.after
    proxy.before, proxy.after = before, after
    try:
        with state:
            child = _fork(lambda: action(Client("http", endpoint_url=proxy.url, **options)))
        # The child keeps its ID until it is reaped, so no other process can get the signal.
        os.waitid(os.P_PID, child, os.WEXITED | os.WNOWAIT)
        with state:
            is_over = True
            state.wait_for(lambda: not forwarded)
    finally:
        proxy.before, proxy.after = hooks
    status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    assert status in (0, -signal.SIGKILL), f"the child process has ended with the status {status}"
    return status != 0


def _fork(function):
    with warnings.catch_warnings():
        # Of the proxy's threads, which the child does not use.
        warnings.simplefilter("ignore", DeprecationWarning)
        child = os.fork()
    if child:
        return child
    try:
        function()
    except BaseException:
        traceback.print_exc()
        os._exit(1)
    os._exit(0)
