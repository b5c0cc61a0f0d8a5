"""Takes the files of a `save_pretrained` from its temporary folder and from memory, and stores them in a bucket."""

import functools
import os
import tempfile
from collections.abc import Callable, Mapping
from typing import Any

from ._client import Client, client_or_default
from ._invalidated_files import is_invalidated
from ._model_files import model_prefix, read_local
from ._pretrained_options import NOT_FOR_BUCKETS, refuse_options
from ._pretrained_settings import resave
from ._pretrained_weights import save_keeping_weights
from ._publish.layout import Parts, new_save_id
from ._weight_names import SAVE_ID_KEY, SHARD
from .torch._header import serialize
from .torch._process import warn
from .torch._shards import if_visible
from .torch._store import SaveOptions, store_files

_CARD_NAME = "README.md"
_NOT_FOR_SAVES = ("subfolder", "repo_id", "commit_message", "commit_description", "private", "create_pr")


def _fetch_card(client: Client, prefix: str, folder: str) -> bool:
    """PEFT updates the model card that it finds. False if the bucket has one that must stay, because it cannot be read now."""
    try:
        info = if_visible(lambda: client.stat(prefix + _CARD_NAME))
        if info is not None and not is_invalidated(client, info):
            client.download_file(info.url, os.path.join(folder, _CARD_NAME))
    except OSError as error:
        warn(f"{prefix}{_CARD_NAME} is not updated, because it cannot be read: {error}")
        return False
    return True


def save_to_bucket(
    obj: Any, save: Callable[[str], Any], url: str, given: Client | None, own: SaveOptions, options: Mapping[str, Any]
) -> Any:
    """Returns the result of `save`. For a tokenizer or a processor, that is its files, which become URLs."""
    client, prefix = client_or_default(given), model_prefix(url)
    refuse_options(options, NOT_FOR_BUCKETS + _NOT_FOR_SAVES)
    if options.get("distributed_checkpoint"):
        raise ValueError("distributed_checkpoint is True: expected False, because ranks share no folder. Use openlake.torch.StorageWriter")
    if options.get("push_to_hub"):
        raise ValueError("push_to_hub is True: expected False, because the weights are in no local folder")
    files: dict[str, Parts] = {}
    with tempfile.TemporaryDirectory(prefix="openlake-") as folder:
        may_write_card = not hasattr(obj, "create_or_update_model_card") or _fetch_card(client, prefix, folder)
        card = read_local(folder, _CARD_NAME)
        result, weights = save_keeping_weights(save, folder) if hasattr(obj, "state_dict") else (save(folder), {})
        for parent, _, names in os.walk(folder):
            for name in sorted(names):
                with open(path := os.path.join(parent, name), "rb") as file:
                    files[os.path.relpath(path, folder)] = [file.read()]
    # A rank that saves nothing has only the card that was fetched.
    if not may_write_card or files == {_CARD_NAME: [card]}:
        files.pop(_CARD_NAME, None)
    save_id = new_save_id()
    for name, (tensors, metadata) in weights.items():
        files[name] = serialize(tensors, {**(metadata or {}), SAVE_ID_KEY: save_id} if SHARD.fullmatch(name) else metadata)
    if files:
        store_files(client, prefix, files, save_id, own._replace(resave=functools.partial(resave, obj)))
    if type(result) in (list, tuple):
        return type(result)(each.replace(folder + os.sep, prefix, 1) if isinstance(each, str) else each for each in result)
    return result
