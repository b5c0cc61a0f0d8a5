"""Starts a load again if a save replaces the model meanwhile."""

import contextlib
import functools
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import TypeVar

import torch.distributed as dist

from .. import Client
from .._client import client_or_default
from .._errors import ModelChangedError, model_changed
from .._model_files import CONFIG_NAME
from .._weight_names import INDEX_NAME, SHARD, SINGLE_NAME, index_name, is_model_file, whole_name
from ._group import is_shared_change, joined, may_be_change

T = TypeVar("T")

MAX_ATTEMPTS = 10


@dataclass
class Attempt:
    """How far one attempt has come. The load sets these."""

    # Of the files and folders that it depends on.
    urls: list[str]
    # Whether it has found a model that fits, and begun to read its tensors.
    is_reading: bool = False
    # Whether it reads into memory that the caller already has.
    modifies_target: bool = False


def _state_of(client: Client, urls: Iterable[str]) -> list[object]:
    """Changes when a save replaces one of these files, or the model in one of these folders."""
    states: list[object] = []
    for url in sorted(set(urls)):
        folder = url.removesuffix("/") + "/"
        files = [url, *(folder + name for name in (INDEX_NAME, SINGLE_NAME, CONFIG_NAME))]
        if SHARD.fullmatch(url):
            files.append(index_name(whole_name(url) or url))
        with contextlib.suppress(OSError, ValueError):
            objects, _ = next(client._pages(folder, has_folders=True))
            states += [info for info in objects if is_model_file(info.url)]
        for file in files:
            with contextlib.suppress(OSError, ValueError):
                states.append(client.stat(file))
    return states


def reloading(client: Client | None, url: str, group: "dist.ProcessGroup | None", load: Callable[[Attempt], T]) -> T:
    """With a group, `load` must fail on all its ranks or on none.

    An error does not tell a replaced model from a damaged one, and a look at the folder beforehand would slow every load. So the first
    failure is followed by another attempt, and each later one only if the model has changed since the failure before it.
    """
    state: list[object] | None = None
    was_reading = is_modified = False
    for _ in range(MAX_ATTEMPTS):
        attempt = Attempt([url])
        try:
            return load(attempt)
        except Exception as error:
            is_modified |= attempt.modifies_target
            if may_be_change(error) if group is None else is_shared_change(error):
                previous, state = state, _shared_state(client_or_default(client), attempt, group)
                if state != previous:
                    was_reading |= attempt.is_reading
                    continue
            if was_reading and not attempt.is_reading:
                raise model_changed(url, is_modified, f"and what is there now does not load: {error}") from error
            raise
    raise gave_up(url, is_modified)


def _shared_state(client: Client, attempt: Attempt, group: "dist.ProcessGroup | None") -> list[object]:
    with joined(group) as ranks:
        observe = functools.partial(_state_of, client, attempt.urls)
        return observe() if ranks is None else ranks.of_first(observe)


def gave_up(url: str, is_modified: bool) -> ModelChangedError:
    return model_changed(url, is_modified, f"in each of {MAX_ATTEMPTS} attempts. To load while saves go on, use openlake.ModelVersions")
