"""What `python -m openlake cp` does about older weights at its target, so that readers load what it has copied."""

import contextlib
import json
import os
import posixpath
import threading
from collections.abc import Callable, Collection

from .._client import Client
from .._engine import Engine
from .._errors import failed
from .._invalidation import exists, invalid_content
from .._local_io import path_below, replacing
from .._model_files import BOUND_INDEX, CONFIG_NAME, WEIGHTS_FIELD, bound_index, parse_config
from .._requests import Link, find_link, is_replicated
from .._threads import in_parallel
from .._weight_names import SHARD, index_name, listing_stems, rivals, saved_models, superseded, whole_name
from .source import is_url, say

CONFIGS = (CONFIG_NAME, "adapter_config.json")
_MAIN_MODELS = ("model.safetensors", "pytorch_model.bin")
# If a folder has the key, transformers also applies these files, which only some versions of a model have.
_OPTIONAL_SETTINGS = {
    CONFIG_NAME: ("adapter_config.json", "generation_config.json"),
    "tokenizer_config.json": ("added_tokens.json", "chat_template.jinja", "special_tokens_map.json", "tokenizer.json"),
}


class Target:
    """A prefix or a local folder. Names are below it."""

    def __init__(self, client: Client, root: str) -> None:
        self.client, self.root, self.is_bucket = client, root, is_url(root)
        self._links: dict[str, Link | None] = {}
        self._lock = threading.Lock()

    def link_of(self, engine: Engine, url: str) -> Link | None:
        """As `find_link`, but asks once in a copy for each bucket."""
        with self._lock:
            if (bucket := url.split("/")[2]) not in self._links:
                self._links[bucket] = find_link(engine, url)
            return self._links[bucket]

    def place(self, name: str) -> str:
        return f"{self.root.removesuffix('/')}/{name}" if self.is_bucket else path_below(self.root, name)

    def _list(self, stem: str) -> list[str]:
        if self.is_bucket:
            return [info.url[len(self.place("")) :] for info in self.client.list_folder(self.place(stem))[0]]
        try:
            with os.scandir(os.path.dirname(self.place(stem))) as entries:
                return [posixpath.join(posixpath.dirname(stem), entry.name) for entry in entries if not entry.is_dir()]
        except (OSError, ValueError):
            # The copy into this folder reports it.
            return []

    def names_in(self, folder: str) -> set[str]:
        """Empty without the permission to list."""
        with contextlib.suppress(PermissionError):
            return set(self._list(posixpath.join(folder, "" if self.is_bucket else "any")))
        return set()

    def find(self, wholes: Collection[str]) -> set[str]:
        """At least the files of these weights. Without the permission to list, only those that readers open first."""
        try:
            return {name for names in in_parallel(self._list, listing_stems(wholes)) for name in names}
        except PermissionError:
            return {name for whole in wholes for name in (whole, index_name(whole)) if exists(self.client, self.place(name))}

    def read(self, name: str) -> bytes | None:
        with contextlib.suppress(FileNotFoundError, PermissionError):
            if self.is_bucket:
                return self.client.get(self.place(name))
            with open(self.place(name), "rb") as file:
                return file.read()
        return None

    def write(self, name: str, data: bytes) -> None:
        if self.is_bucket:
            self.client.put_from(self.place(name), data)
        else:
            with replacing(self.place(name)) as write:
                write(data)

    def delete(self, name: str) -> None:
        # Another copy to the same folder may have been faster.
        with contextlib.suppress(FileNotFoundError):
            (self.client.delete if self.is_bucket else os.unlink)(self.place(name))


class OlderWeights:
    """The superseded files at a target. They are deleted once the new weights are there, and the configurations follow."""

    def __init__(
        self, target: Target, copied: set[str], sources: Collection[str], written: Collection[str], is_wanted: Callable[[str], bool]
    ) -> None:
        """`copied`: the names that count as new weights, among all that are `written`. It changes only files that are wanted."""
        self._target, self._copied = target, copied
        self._present = target.find(rivals(copied)) if rivals(copied) else set()
        self.names = [name for name in superseded(copied, self._present) if name not in written and target.place(name) not in sources]
        models = saved_models(copied)
        main = {posixpath.dirname(whole) for whole in models if posixpath.basename(whole) in _MAIN_MODELS}
        self._bound_folders = main & {posixpath.dirname(name) for name in self._present if BOUND_INDEX.fullmatch(posixpath.basename(name))}
        # A configuration that the copy keeps may name the index of the older weights.
        self._unbound: dict[str, bytes] = {}
        for folder in self._bound_folders:
            if (name := posixpath.join(folder, CONFIG_NAME)) not in copied:
                index = bound_index(config := parse_config(target.read(name)))
                if index and (bound := posixpath.join(folder, index[0])) not in copied:
                    del config[WEIGHTS_FIELD]
                    self._unbound[name] = (json.dumps(config, indent=2, sort_keys=True) + "\n").encode()
                    self.names.insert(0, bound)
        # The index and the shards of older weights stay or go together.
        protected = {posixpath.dirname(name) for name in (*self.names, *self._unbound) if not is_wanted(name)}
        self._kept = [name for name in self.names if posixpath.dirname(name) in protected]
        self.names = [name for name in self.names if name not in self._kept]
        self._unbound = {name: content for name, content in self._unbound.items() if posixpath.dirname(name) not in protected}
        self.configs = copied & {posixpath.join(posixpath.dirname(name), config) for name in self.names for config in CONFIGS}

    def entries(self) -> list[str]:
        """The places of those that readers open first."""
        return [self._target.place(name) for name in self.names if not SHARD.fullmatch(name)]

    def block(self, config: str) -> None:
        """Makes the folder fail to load until this configuration is copied."""
        self._target.write(config, invalid_content(config))

    def announce(self) -> None:
        """Prints what `delete` would do."""
        for name in self.names:
            print(f"(dryrun) delete: {self._target.place(name)}")
        for name in self._unbound:
            print(f"(dryrun) remove {WEIGHTS_FIELD}: {self._target.place(name)}")

    def delete(self) -> None:
        for name in self.names:
            place = self._target.place(name)
            try:
                self._target.delete(name)
            except OSError as error:
                problem = f"the older {place} cannot be deleted, and readers would load it in place of the copied weights"
                raise failed(f"{problem}. Delete it and copy again, or copy to another folder: {error}", "SupersededWeights") from error
            say(f"deleted {place}, which the copied weights supersede")
        for name, content in self._unbound.items():
            self._target.write(name, content)
            say(f"removed {WEIGHTS_FIELD} from {self._target.place(name)}, because it named the older weights")

    def report(self) -> None:
        """What stays, and may still be loaded."""
        target, others = self._target, rivals(self._copied) - saved_models(self._copied)
        if self._kept:
            names = ", ".join(map(target.place, self._kept))
            say(f"the filters keep older weights, which readers may load in place of the copied ones: {names}")
        for name in sorted(self._present - self._copied):
            if (whole := whole_name(name)) in others and str(whole).endswith(".bin") and not SHARD.fullmatch(name):
                say(f"{target.place(name)} has older weights, which readers load if they do not use safetensors")
        # An earlier save may have deleted a single file, which only its configuration hid at the remote.
        hidden = {posixpath.join(folder, _MAIN_MODELS[0]) for folder in self._bound_folders} - self._copied
        kept = sorted({*self.entries(), *map(target.place, hidden)})
        if kept and target.is_bucket:
            engine, url = target.client._engine(), target.place(min(self._copied))
            if is_replicated(engine, url) and ((link := target.link_of(engine, url)) is None or not link.sends_deletes):
                say(f"if the link ignores deletes, its remote may fail to load until you delete these there: {', '.join(kept)}")


def warn_of_older_settings(target: Target, copied: set[str], found: set[str]) -> None:
    """They stay, because they may be the user's own. `found`: all names of the source."""

    def older_beside(name: str) -> list[str]:
        folder, base = posixpath.split(name)
        absent = {posixpath.join(folder, optional) for optional in _OPTIONAL_SETTINGS[base]} - found
        with contextlib.suppress(OSError):
            return sorted(absent & target.names_in(folder)) if absent else []
        return []

    for older in in_parallel(older_beside, sorted(name for name in copied if posixpath.basename(name) in _OPTIONAL_SETTINGS)):
        if older:
            say(f"the source lacks these, and readers apply them to the copied model: {', '.join(map(target.place, older))}")


def warn_of_older_weights(client: Client, place: str) -> None:
    """For the copy of one file, which may be one of several that make up a save."""
    folder, name = posixpath.split(place)
    if wholes := rivals([name]):
        target = Target(client, folder or ".")
        with contextlib.suppress(OSError):
            present = target.find(wholes)
            bound = filter(BOUND_INDEX.fullmatch, sorted(present)) if name in _MAIN_MODELS else ()
            if older := [*superseded([name], present), *bound]:
                say(f"readers may load these in place of {place}: {', '.join(older)}")
