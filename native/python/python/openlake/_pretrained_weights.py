"""Takes the weights out of a save of transformers, which has no interface for where they go."""

import importlib
import os
import sys
import threading
from collections.abc import Callable
from types import FrameType
from typing import Any

import safetensors

_INTERCEPTION = threading.RLock()
# These neither change a tensor nor open its file once it is saved.
_KNOWN_CALLERS = ("openlake", "peft", "torch", "transformers")


def _has_only_known_callers(frame: FrameType | None) -> bool:
    """A subclass may convert the file, or swap averaged weights in for the save and out again."""
    while frame is not None and frame.f_globals.get("__name__", "").partition(".")[0] in _KNOWN_CALLERS:
        if frame.f_code is save_keeping_weights.__code__:
            return True
        frame = frame.f_back
    return False


def save_keeping_weights(save: Callable[[str], Any], folder: str) -> tuple[Any, dict[str, Any]]:
    """The result of `save`, and the tensors and metadata of each weight file, which the folder then lacks.

    Saves to other folders, as by other threads, are not affected.
    """
    module: Any = importlib.import_module("transformers.modeling_utils")
    weights: dict[str, Any] = {}
    written: set[str] = set()

    def keep(tensors: dict[str, Any], filename: str, metadata: dict[str, str] | None = None, **options: Any) -> None:
        if os.path.dirname(filename) == folder:
            if _has_only_known_callers(sys._getframe(1)):
                weights[os.path.basename(filename)] = (dict(tensors), metadata)
                return
            written.add(filename)
        save_file(tensors, filename, metadata=metadata, **options)

    with _INTERCEPTION:
        save_file, module.safe_save_file = module.safe_save_file, keep
        try:
            result = save(folder)
        finally:
            module.safe_save_file = save_file
    for path in sorted(filter(os.path.isfile, written)):
        with safetensors.safe_open(path, "pt") as file:
            weights[os.path.basename(path)] = ({name: file.get_tensor(name) for name in file.keys()}, file.metadata())  # noqa: SIM118
        os.unlink(path)
    return result, weights
