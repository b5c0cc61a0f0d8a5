"""What a save does about other weights in its folder, so that transformers and vLLM load what it has saved."""

import contextlib
import functools
import itertools
import re
from collections.abc import Collection
from dataclasses import dataclass

from .. import Client
from .._errors import denied, failed
from .._model_files import BOUND_INDEX, CONFIG_NAME, bound_index, files_in_index, parse_config
from .._weight_names import SHARD, has_save_id, whole_name
from ._checkpoint_format import Leftover
from ._late_requests import delete_once
from ._outages import delete_available
from ._process import error_code, warn
from ._shards import CONSOLIDATED, INDEX_NAME, SINGLE_NAME, if_visible

_PICKLED = re.compile(r"pytorch_model((-[0-9a-f]{16})?-\d+-of-\d+)?\.bin")
_VARIANT = re.compile(r"model\.(?!safetensors)[^/]+\.safetensors")
# Listing only these skips the checkpoints and datasets that may lie below the same prefix.
_STEMS = ("model.", "model-", "consolidated", "pytorch_model")
# One page of a listing.
_MAX_LISTED = 1000


@dataclass(frozen=True)
class Folder:
    """The files of weights before a save. Without the permission to list them, only those that readers would open are known."""

    client: Client
    prefix: str
    names: frozenset[str]
    is_listed: bool

    def shards(self) -> list[str]:
        return sorted(name for name in self.names if SHARD.fullmatch(name) and whole_name(name) == SINGLE_NAME)

    def bound_indexes(self) -> list[str]:
        return sorted(filter(BOUND_INDEX.fullmatch, self.names))

    def weights(self) -> list[str]:
        """The files of the model that a save replaces. Those that readers look for come first."""
        return [name for name in (SINGLE_NAME, INDEX_NAME) if name in self.names] + self.bound_indexes() + self.shards()

    def has_variants(self) -> bool:
        return any(map(_VARIANT.fullmatch, self.names))

    def remove_superseded(self, saved: Collection[str]) -> None:
        """Deletes the other form of the model, as `save_pretrained` deletes old shards. Other formats are not ours to delete."""
        others = sorted(self.names.difference(saved))
        older = [name for name in self.weights() if name not in saved]
        for number, name in enumerate(older, 1):
            try:
                delete_once(self.client, self.prefix + name)
            except OSError as error:
                problem = f"the model is saved, but the older {self.prefix}{name} cannot be deleted"
                # Every reader ignores a shard that the index does not name.
                if INDEX_NAME in saved and name != SINGLE_NAME:
                    # Otherwise each save during an outage would leave another model.
                    with contextlib.suppress(OSError):
                        delete_available(self.client, self.prefix, [Leftover(each) for each in older[number:] if has_save_id(each)])
                    warn(f"{problem}: {error}")
                    return
                kind = denied if isinstance(error, PermissionError) else failed
                raise kind(f"{problem}, and transformers or vLLM would load it", error_code(error) or "") from error
        if pickled := list(filter(_PICKLED.fullmatch, others)):
            warn(f"{self.prefix} still has older weights in {', '.join(pickled)}, which readers load if they do not use safetensors")
        if not self.is_listed:
            warn(f"cannot check {self.prefix} for older weights, which transformers and vLLM may load instead: s3:ListBucket is denied")
        elif INDEX_NAME not in saved:
            self._warn_of_other_files()

    def _warn_of_other_files(self) -> None:
        listed = if_visible(lambda: list(itertools.islice(self.client.list(self.prefix), _MAX_LISTED))) or []
        names = [entry.url[len(self.prefix) :] for entry in listed]
        if others := [name for name in names if name.endswith(".safetensors") and "/" not in name and name != SINGLE_NAME]:
            warn(f"{self.prefix} has no index, so vLLM loads {', '.join(others)} together with {SINGLE_NAME}")


def inspect_folder(client: Client, prefix: str) -> Folder:
    """Raises FileExistsError if the folder has weights that a reader would prefer, and that a save does not replace."""
    try:
        names = frozenset(entry.url[len(prefix) :] for stem in _STEMS for entry in client.list_folder(prefix + stem)[0])
    except PermissionError as error:
        if error_code(error) != "AccessDenied":
            raise
        found = [name for name in (SINGLE_NAME, INDEX_NAME) if if_visible(functools.partial(client.stat, prefix + name))]
        # No later save overwrites these, so they would stay for good.
        if INDEX_NAME in found:
            found += files_in_index(if_visible(lambda: client.get(prefix + INDEX_NAME)))
        if index := bound_index(parse_config(if_visible(lambda: client.get(prefix + CONFIG_NAME)))):
            found.append(index[0])
        return Folder(client, prefix, frozenset(found), is_listed=False)
    if preferred := sorted(filter(CONSOLIDATED.fullmatch, names)):
        raise FileExistsError(f"{prefix} has {', '.join(preferred)}, which vLLM would load instead: delete it, or save to another prefix")
    return Folder(client, prefix, names, is_listed=True)
