"""Streams the weight files that an engine has selected in its local folder, where they have only their headers."""

import glob
import os
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

import torch

from ._client import Client
from ._model_files import files_in_index, read_local, weights_url
from ._weight_names import CONSOLIDATED, INDEX_NAME, SINGLE_NAME, UNFINISHED_NAME, has_save_id
from .torch._iterate import iter_as_engines


def _sources(prefix: str, folder: str, choose: Callable[[], Iterable[str]], is_default: bool) -> list[str] | None:
    """An index or the prefix stands for its files where it can, because that also checks that they are from one complete save."""
    index = read_local(folder, INDEX_NAME)
    indexed = set(files_in_index(index))
    if is_default and (bound := weights_url(prefix, folder)) != prefix:
        return [bound]
    present = set(glob.glob("*.safetensors", root_dir=folder))
    # A link's remote can have an invalidated index, or that of another save than its configuration and its single file.
    is_doubtful = index is not None and (not indexed or UNFINISHED_NAME in indexed or SINGLE_NAME in present - indexed)
    if is_default and is_doubtful and not any(map(CONSOLIDATED.fullmatch, present)):
        return [prefix]
    chosen = {os.path.relpath(path, folder) for path in choose()}
    if is_default and index is None and SINGLE_NAME in chosen:
        # These shards are of a save whose index has not arrived, or is deleted.
        chosen = {name for name in chosen if not has_save_id(name)}
    if not all(name.endswith(".safetensors") for name in chosen):
        return None
    if indexed and indexed <= chosen:
        return [prefix + name for name in (INDEX_NAME, *sorted(chosen - indexed))]
    if is_default and index is None and SINGLE_NAME not in chosen and chosen == present:
        return [prefix]
    return [prefix + name for name in sorted(chosen)]


def stream_weights(
    prefix: str,
    folder: str,
    choose: Callable[[], Iterable[str]],
    is_default: bool,
    is_needed: Callable[[str], bool],
    options: Mapping[str, Any],
) -> Iterator[tuple[str, torch.Tensor]] | None:
    """None for pickled weights, which the engine's own loader finds in the folder.

    Args:
        prefix: The model in its bucket.
        folder: The result of `mirror_model`.
        choose: Returns the paths that the engine would load from the folder.
        is_default: False if the engine asks for a subfolder, a pattern or a format.
        is_needed: Selects tensors by name.
        options: `transport`, and the optional arguments of `iter_as_engines`.
    """

    def stream(urls: list[str], transport: Any = "auto", **others: Any) -> Iterator[tuple[str, torch.Tensor]]:
        with Client(transport) as client:
            yield from iter_as_engines(client, urls, is_needed, **others)

    urls = _sources(prefix, folder, choose, is_default)
    return None if urls is None else stream(urls, **options)
