"""Checks a training framework against the table of internals when it first uses this package."""

import torch.utils.data

from .._internals import PACKAGES, check

TESTED_RELEASES = {name: package.releases for name, package in PACKAGES.items() if "torch/_loop.py" in package.users}

_checked: set[str] = set()


def warn_if_untested(package: str) -> None:
    """Once for each package. A renamed class or counter would otherwise give wrong epochs or ranks without an error."""
    if package in TESTED_RELEASES and package not in _checked:
        _checked.add(package)
        if (worker := torch.utils.data.get_worker_info()) is None or worker.id == 0:
            check(package)
