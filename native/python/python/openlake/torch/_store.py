"""Stores the files of a save, from memory."""

import contextlib
import functools
import hashlib
import itertools
from collections.abc import Iterator, Mapping, Sequence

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
from .._put_mode import putting
from .._threads import in_parallel
from .._weight_names import CONSOLIDATED, INDEX, INDEX_NAME, SHARD, SINGLE_NAME, whole_name
from .._write_quorum import require_writable
from ._checkpoint_format import Leftover
from ._late_requests import commit_once, delete_once
from ._outages import delete_available, write_under_any_name
from ._process import Progress, progress_bar, warn, warn_if_cache
from ._shards import if_visible
from ._transfer import size_of, write_object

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


def _movable_shards(change: Change) -> set[str]:
    """New shards that readers find only through an index. They can take another name, and so another erasure set."""
    shards = filter(SHARD.fullmatch, change.indexed_shards())
    return {name for name in shards if change.files.get(name) == "added"}


def _names_for(shard: str) -> Iterator[str]:
    """The planned name, and then others without end."""
    yield shard
    while True:
        yield with_id(shard, new_save_id())


def _total_bytes(parts: Parts) -> int:
    return sum(map(size_of, parts))


class _Save(Executor):
    def __init__(self, target: Target, files: Mapping[str, Parts], change: Change, save_id: str) -> None:
        super().__init__(target)
        self._client = target.client
        self._prefix = target.root
        self._files = files
        self._save_id = save_id
        self._movable = _movable_shards(change)
        # By planned name: the name under which a shard was stored instead.
        self._moved: dict[str, str] = {}
        self._guards: list[str] = []
        self._advance: Progress | None = None

    def store(self, steps: list[Step], has_progress: bool) -> ObjectInfo:
        """Returns the object that was written last."""
        self._guards = [name for step in steps if step.action == "guard" for name in step.names]
        total_bytes = sum(map(_total_bytes, self._files.values()))
        with progress_bar("Saving", self._prefix, total_bytes, has_progress) as advance:
            self._advance = advance
            self.run(steps)
        return self._written

    def write(self, names: Sequence[str]) -> None:
        movable = [name for name in names if name in self._movable]
        fixed = [name for name in names if name not in self._movable]
        self._write_shards(movable)
        for name in fixed:
            self._written = self._write_fixed(name)

    def _write_fixed(self, name: str) -> ObjectInfo:
        url = self._prefix + name
        parts = self._parts_of(name)
        self.begin(name)
        if name in self.gates and _total_bytes(parts) > _PART_BYTES:

            def close_gate() -> None:
                # Its own writes have no hook.
                with putting("replace"):
                    self.before_commit(name)

            with putting("replace", close_gate):
                return write_object(self._client, url, parts, self._advance)
        self.before_commit(name)
        write = functools.partial(write_object, self._client, url, parts, self._advance)
        return commit_once(write) if INDEX.fullmatch(name) else write()

    def _parts_of(self, name: str) -> Parts:
        """An index must name the shards as they were stored."""
        parts = self._files[name]
        if self._moved and INDEX.fullmatch(name):
            return [rename_in_index(name, parts[0], self._moved, self._save_id)]
        return parts

    def _write_shards(self, names: list[str]) -> None:
        """No reader sees them yet, so a failure leaves the previous model as it was."""
        stored: list[Leftover] = []
        failed_uploads: list[Leftover] = []
        try:
            for name in names:
                stored_name = self._write_shard(name, failed_uploads)
                stored.append(Leftover(stored_name))
            if failed_uploads:
                self._require_fixed_names_writable()
        except Exception:
            with contextlib.suppress(OSError):
                self._roll_back(stored + failed_uploads)
            raise
        # The next save deletes those that stay.
        with contextlib.suppress(OSError):
            delete_available(self._client, self._prefix, failed_uploads)

    def _write_shard(self, name: str, failed_uploads: list[Leftover]) -> str:
        """Returns the name under which it is stored."""
        self.before_commit(name)
        next_name = _names_for(name).__next__
        self._written = write_under_any_name(self._client, self._prefix, next_name, self._files[name], self._advance, failed_uploads)
        stored_name = self._written.url.removeprefix(self._prefix)
        if stored_name != name:
            self._moved[name] = stored_name
        return stored_name

    def _require_fixed_names_writable(self) -> None:
        urls = [self._prefix + name for name in self._files if name not in self._movable]
        require_writable(self._client, urls)

    def _roll_back(self, shards: list[Leftover]) -> None:
        remaining = delete_available(self._client, self._prefix, shards)
        # An upload that has failed may yet take effect, so the guards stay as long as one does.
        if remaining:
            return
        for name in self._guards:
            self.delete(name)

    def delete(self, name: str) -> None:
        delete_once(self._client, self._prefix + name)

    def discard(self, names: Sequence[str]) -> None:
        for position, name in enumerate(names):
            try:
                self.delete(name)
            except OSError as error:
                self._delete_available_shards(names[position + 1 :])
                problem = f"the older {self._prefix}{name} cannot be deleted, and readers that ignore the index load it too"
                self.warnings.append(f"the model is saved, but {problem}: {error}")
                return

    def _delete_available_shards(self, names: Sequence[str]) -> None:
        """Otherwise each save during an outage would leave another model."""
        shards = [Leftover(name) for name in names if SHARD.fullmatch(name)]
        with contextlib.suppress(OSError):
            delete_available(self._client, self._prefix, shards)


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
