"""Converts the stored configuration of a model into the form in which the installed release of transformers would save it.

Releases rename fields and add defaults, so a model from the Hub is saved with another text although nothing has changed.
"""

from collections.abc import Callable
from typing import Any

from ._model_files import CONFIG_NAME, parse_config

_GENERATION_NAME = "generation_config.json"


def resave(model: Any, name: str, read: Callable[[str], bytes | None]) -> bytes | None:
    """`read` returns a stored file. None for any other file, and if the model's classes do not accept what is stored."""
    if name not in (CONFIG_NAME, _GENERATION_NAME):
        return None
    stored = parse_config(read(CONFIG_NAME))
    generation = parse_config(read(name)) if name == _GENERATION_NAME else {}
    try:
        # The class would replace it with its own.
        if stored["model_type"] != model.config.model_type:
            return None
        settings = type(model.config).from_dict(dict(stored))
        if name == _GENERATION_NAME:
            # Without that file, readers derive it from the configuration.
            kind = type(model.generation_config)
            settings = kind.from_dict(generation) if generation else kind.from_model_config(stored)
        return str(settings.to_json_string()).encode()
    except Exception:
        # Each class validates in its own way.
        return None
