"""Validates `kv_connector_extra_config`. The docstring of `openlake.vllm_connector` describes each option."""

import inspect
import math
from collections.abc import Mapping
from typing import Any, NamedTuple

from .._client import Client

_COUNTS = {"chunk_tokens": 256, "max_pending_load_bytes": 1 << 30, "max_pending_save_bytes": 2 << 30}
_DURATIONS = {"lookup_timeout_seconds": 2, "load_timeout_seconds": 10}
_STORE_OPTIONS = ("url", "threads", *inspect.signature(Client).parameters)


class Options(NamedTuple):
    chunk_tokens: int
    max_pending_load_bytes: int
    max_pending_save_bytes: int
    lookup_timeout_seconds: float
    load_timeout_seconds: float
    # The arguments of BlockStore, which validates them.
    store: dict[str, Any]


def parse_options(given: Mapping[str, Any]) -> Options:
    names = [*_COUNTS, *_DURATIONS, *_STORE_OPTIONS]
    for name, value in given.items():
        if name not in names:
            raise ValueError(f"kv_connector_extra_config has the option {name!r}, expected one of {', '.join(sorted(names))}")
        if name in _COUNTS and not (type(value) is int and value > 0):
            raise ValueError(f"{name} is {value!r}, expected an integer above 0")
        if name in _DURATIONS and not (type(value) in (int, float) and 0 < value < math.inf):
            raise ValueError(f"{name} is {value!r}, expected a number above 0")
    if "url" not in given:
        raise ValueError("kv_connector_extra_config has no url, expected s3://BUCKET or s3://BUCKET/PREFIX")
    own = {name: given.get(name, default) for name, default in {**_COUNTS, **_DURATIONS}.items()}
    return Options(**own, store={name: value for name, value in given.items() if name in _STORE_OPTIONS})
