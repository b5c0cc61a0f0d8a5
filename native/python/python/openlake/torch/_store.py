"""Stores the files of a save, from memory."""

import contextlib
import functools
import hashlib
import itertools
from collections.abc import Mapping, Sequence

from .. import Client, ObjectInfo, _native
from .._invalidation import exists
from .._local_files import stat_with_checksum
from .._publish.executor import Executor
from .._publish.facts import Change, Folder, Remote, State
from .._publish.layout import Parts, lay_out, new_save_id, rename_in_index, with_id
from .._publish.plan import plan_publish
from .._publish.remote import observe_remote
from .._publish.steps import Step
from .._publish.target import Target
from .._threads import in_parallel
from .._weight_names import CONSOLIDATED, INDEX, INDEX_NAME, SHARD, SINGLE_NAME, whole_name
from .._write_quorum import require_writable
from ._checkpoint_format import Leftover
from ._late_requests import commit_once, delete_once
from ._outages import delete_available, write_under_any_name
from ._process import Progress, progress_bar, warn, warn_if_cache
from ._shards import if_visible
from ._transfer import size_of, stream_object, write_object

# One page of a listing.
_MAX_LISTED = 1000
# One request stores up to this size.
_PART_BYTES = 12 << 20


def _compare(client: Client, url: str, parts: Parts) -> State:
    """Tensors are not compared."""
    if not exists(client, url):
        return "added"
    with contextlib.suppress(OSError):
        if len(parts) == 1 and _has_content(client, url, parts[0]):
            return "same"
    return "changed"


def _has_content(client: Client, url: str, data: bytes) -> bool:
    info, crc64 = stat_with_checksum(client._engine(), url)
    if info.size != len(data):
        return False
    if crc64 is None:
        return hashlib.md5(data, usedforsecurity=False).hexdigest() == info.etag
    return _native.crc64(data, 0) == crc64


class _Save(Executor):
    def __init__(self, target: Target, files: Mapping[str, Parts], change: Change, save_id: str) -> None:
        super().__init__(target)
        self._client, self._prefix, self._files, self._save_id = target.client, target.root, files, save_id
        self._movable = {name for name in change.indexed_shards() if SHARD.fullmatch(name) and change.files.get(name) == "added"}
        self._moved: dict[str, str] = {}
        self._guards: list[str] = []
        self._advance: Progress | None = None

    def store(self, steps: list[Step], has_progress: bool) -> ObjectInfo:
        self._guards = [name for step in steps if step.action == "guard" for name in step.names]
        total_bytes = sum(size_of(part) for parts in self._files.values() for part in parts)
        with progress_bar("Saving", self._prefix, total_bytes, has_progress) as self._advance:
            self.run(steps)
        return self._written

    def write(self, names: Sequence[str]) -> None:
        self._write_shards([name for name in names if name in self._movable])
        for name in itertools.filterfalse(self._movable.__contains__, names):
            parts, url = self._files[name], self._prefix + name
            if self._moved and INDEX.fullmatch(name):
                parts = [rename_in_index(name, parts[0], self._moved, self._save_id)]
            self.begin(name)
            if name in self.gates and sum(map(size_of, parts)) > _PART_BYTES:
                self._written = stream_object(self._client, url, parts, self._advance, functools.partial(self.before_commit, name))
            else:
                self.before_commit(name)
                write = functools.partial(write_object, self._client, url, parts, self._advance)
                self._written = commit_once(write) if INDEX.fullmatch(name) else write()

    def _write_shards(self, names: list[str]) -> None:
        """No reader sees them yet, so a failure leaves the previous model as it was."""
        client, prefix, stored, leftovers = self._client, self._prefix, list[Leftover](), list[Leftover]()
        try:
            for name in names:
                self.before_commit(name)
                candidates = itertools.chain([name], map(functools.partial(with_id, name), iter(new_save_id, "")))
                self._written = write_under_any_name(client, prefix, candidates.__next__, self._files[name], self._advance, leftovers)
                stored.append(Leftover(self._written.url.removeprefix(prefix)))
                self._moved |= {name: stored[-1].name} if stored[-1].name != name else {}
            if leftovers:
                require_writable(client, [prefix + name for name in self._files if name not in self._movable])
        except Exception:
            with contextlib.suppress(OSError):
                # An upload that has failed may yet take effect, so the guards stay as long as one does.
                for name in [] if delete_available(client, prefix, stored + leftovers) else self._guards:
                    self.delete(name)
            raise
        # The next save deletes those that stay.
        with contextlib.suppress(OSError):
            delete_available(client, prefix, leftovers)

    def delete(self, name: str) -> None:
        delete_once(self._client, self._prefix + name)

    def discard(self, names: Sequence[str]) -> None:
        for number, name in enumerate(names, 1):
            try:
                self.delete(name)
            except OSError as error:
                # Otherwise each save during an outage would leave another model.
                with contextlib.suppress(OSError):
                    delete_available(self._client, self._prefix, [Leftover(each) for each in names[number:] if SHARD.fullmatch(each)])
                problem = f"the older {self._prefix}{name} cannot be deleted, and readers that ignore the index load it too"
                self.warnings.append(f"the model is saved, but {problem}: {error}")
                return


def _warn_of_other_weights(client: Client, prefix: str, folder: Folder, has_index: bool) -> None:
    if not folder.is_listed:
        warn(f"cannot check {prefix} for older weights, which transformers and vLLM may load instead: s3:ListBucket is denied")
    elif not has_index:
        listed = if_visible(lambda: list(itertools.islice(client.list(prefix), _MAX_LISTED))) or []
        names = [entry.url[len(prefix) :] for entry in listed]
        if others := [name for name in names if name.endswith(".safetensors") and "/" not in name and name != SINGLE_NAME]:
            warn(f"{prefix} has no index, so vLLM loads {', '.join(others)} together with {SINGLE_NAME}")


def _refuse_preferred_layout(prefix: str, folder: Folder, saved: Mapping[str, Parts]) -> None:
    preferred = sorted(name for name in folder.names if CONSOLIDATED.fullmatch(name) and name not in saved)
    if preferred:
        raise FileExistsError(f"{prefix} has {', '.join(preferred)}, which vLLM would load instead: delete it, or save to another prefix")


def _compare_all(client: Client, prefix: str, saved: Mapping[str, Parts]) -> dict[str, State]:
    """Without the shards, whose names are not chosen yet."""
    names = [name for name in saved if not SHARD.fullmatch(name)]
    states = in_parallel(lambda name: _compare(client, prefix + name, saved[name]), names)
    return dict(zip(names, states, strict=True))


def _observe_link(target: Target, folder: Folder, saved: Mapping[str, Parts], states: Mapping[str, State]) -> Remote:
    # Beside other weights, shards get the save's ID, so no remote has their names.
    state_of_shards = "changed" if folder.names else "added"
    added = [name for name in saved if states.get(name, state_of_shards) == "added"]
    present = [name for name, state in states.items() if state != "added"]
    return observe_remote(target, [*present, *sorted(folder.names)], added)


def store_files(client: Client, prefix: str, saved: Mapping[str, Parts], has_progress: bool, save_id: str = "") -> None:
    """Replaces a model, an adapter, a tokenizer or a pipeline. Its shards have their usual names, and `save_id` in their metadata."""
    target = Target(client, prefix)
    save_id = save_id or new_save_id()
    is_model = SINGLE_NAME in saved or INDEX_NAME in saved

    folder = target.observe(set(filter(None, map(whole_name, saved))))
    if is_model:
        _refuse_preferred_layout(prefix, folder, saved)
    states = _compare_all(client, prefix, saved)
    remote = _observe_link(target, folder, saved, states)

    files, change = lay_out(saved, states, folder, remote, save_id)
    save = _Save(target, files, change, save_id)
    written = save.store(plan_publish(folder, change, remote), has_progress)

    for warning in save.warnings:
        warn(warning)
    if is_model:
        _warn_of_other_weights(client, prefix, folder, INDEX_NAME in files)
    warn_if_cache(client, prefix, written)
