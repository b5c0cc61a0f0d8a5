"""Tells a job that a rate limit of the cluster slows it down. The extension module calls `explain` by name."""

import logging

_log = logging.getLogger("openlake")

# A forked child inherits them, so the workers of a data loader do not repeat what their parent has logged.
_explained: dict[str, object] = {}


def remedy_of(limit: str) -> str:
    """`limit` is a value of the header x-openlake-rate-limit, such as `user-requests`."""
    subject, _, unit = limit.partition("-")
    saving = "send fewer and larger requests" if unit == "requests" else "transfer less"
    return f"{saving}, or ask the administrator to raise the {subject}'s limit of {unit} per second"


def explain(limit: str, refusal: str | None) -> None:
    # Of several threads, only one finds its own mark.
    mark = object()
    if _explained.setdefault(limit, mark) is mark:
        detail = "" if refusal is None else f" The node's reply: {refusal}"
        _log.warning("The rate limit %s slows this process down: %s.%s", limit, remedy_of(limit), detail)
