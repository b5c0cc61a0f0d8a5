"""A plugin of pytest that holds a run to exceptions.txt: a listed test must exist and fail, and any other must pass."""

import re
from collections.abc import Collection

import pytest


def parse_exceptions(text: str) -> dict[tuple[str, str], str]:
    """The reason of each release and test."""
    exceptions = {}
    for paragraph in text.strip().split("\n\n"):
        reason = " ".join(line.removeprefix("# ") for line in paragraph.splitlines() if line.startswith("#"))
        for line in paragraph.splitlines():
            if not line.startswith("#"):
                if not re.match("Corrected: |Private: ", reason):
                    raise ValueError(f"the reason of {line!r} is {reason!r}, expected one that begins with 'Corrected: ' or 'Private: '")
                release, _, test = line.partition(" ")
                exceptions[release, test] = reason
    return exceptions


def matches(listed: str, test: str) -> bool:
    """A name without brackets stands for all cases of a test, and `*` for any text."""
    return re.fullmatch(re.escape(listed).replace(r"\*", ".*") + r"(\[.*\])?", test) is not None


class Verdicts:
    def __init__(self, selected: Collection[str], exceptions: dict[str, str]) -> None:
        self._selected, self._exceptions = selected, exceptions

    @pytest.hookimpl(tryfirst=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        items[:] = [item for item in items if "::".join(item.nodeid.partition("[")[0].split("::")[:2]) in self._selected]
        for listed, reason in self._exceptions.items():
            if not (named := [item for item in items if matches(listed, item.nodeid)]):
                raise pytest.UsageError(f"exceptions.txt lists {listed}, which names no test of this run")
            for item in named:
                item.add_marker(pytest.mark.xfail(reason=reason, strict=True))
