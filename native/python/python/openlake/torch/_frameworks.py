"""The frameworks whose private names this package relies on, and the releases in which the tests have found them."""

import sys

import torch.utils.data

from ._process import warn

# By the name of the imported package. Lightning publishes the same code under three names.
TESTED_RELEASES = {
    "accelerate": ("1.16",),
    "lightning": ("2.6",),
    "lightning_fabric": ("2.6",),
    "pytorch_lightning": ("2.6",),
    "transformers": ("5.27",),
}

_checked: set[str] = set()


def warn_if_untested(package: str) -> None:
    """Once for each package. A renamed class or counter would otherwise give wrong epochs or ranks without an error."""
    if package in _checked or package not in TESTED_RELEASES:
        return
    _checked.add(package)
    version, tested = str(getattr(sys.modules.get(package), "__version__", "unknown")), TESTED_RELEASES[package]
    worker = torch.utils.data.get_worker_info()
    if ".".join(version.split(".")[:2]) not in tested and (worker is None or worker.id == 0):
        advice = "check that each epoch has every sample once, and that a resume continues where it stopped"
        warn(f"openlake relies on internals of {package}, and is tested with {' and '.join(tested)}, not {version}: {advice}")
