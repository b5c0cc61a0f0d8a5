"""Refuses an old PyTorch at import. Images often bring their own, which no installer compares with our requirement."""

import torch

# From this release on, `async_save` lets a writer copy the state. Before, it saved CPU tensors while the caller was changing them.
_MINIMUM = (2, 4)


def _require(version: str) -> None:
    if tuple(map(int, version.split(".")[:2])) < _MINIMUM:
        reason = "because async_save of older releases does not copy CPU tensors before it returns"
        raise ImportError(f"the version of PyTorch is {version}: expected {_MINIMUM[0]}.{_MINIMUM[1]} or newer, {reason}")


_require(torch.__version__)
