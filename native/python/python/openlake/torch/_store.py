"""Stores the files of a save, from memory."""

import contextlib
import functools
import hashlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

from .. import Client, ObjectInfo
from .._conditional import swap
from .._errors import failed
from .._model_files import shards_of
from .._publish.conflicts import find_conflicts
from .._publish.equivalence import are_equivalent
from .._publish.facts import Change, Folder, Remote, State
from .._publish.layout import Files, Parts, in_stored_form, lay_out, new_save_id, rename_in_index, with_id
from .._publish.plan import Plan, Request, plan_publish
from .._publish.remote import observe_remote
from .._publish.roles import is_entry
from .._publish.target import Target
from .._threads import in_parallel
from .._weight_names import (
    INDEX,
    INDEX_NAME,
    SAVE_ID_KEY,
    SHARD,
    SINGLE_NAME,
    complete_shards,
    has_save_id,
    index_name,
    is_model_file,
    whole_name,
)
from .._write_quorum import require_writable
from ._checkpoint_format import Leftover
from ._header import SafetensorsError, read_header
from ._late_requests import commit_once, delete_once
from ._outages import delete_available, write_under_any_name
from ._process import Progress, error_code, progress_bar, warn, warn_if_cache
from ._transfer import size_of, write_object

# In each round, one of the simultaneous saves to a folder succeeds.
_MAX_ROUNDS = 16


class SaveOptions(NamedTuple):
    has_progress: bool
    # Whether a model that one write cannot replace is deleted first.
    replace: bool
    # False if the user has named the file.
    may_change_form: bool = True
    # For a name and a reader of stored files: what the saving library would write after it has loaded them, or None.
    resave: Callable[[str, Callable[[str], bytes | None]], bytes | None] = lambda name, read: None


class _Overtaken(Exception):
    """Another save has replaced the index since this one read it, and may have deleted this one's shards."""


def _compare(target: Target, folder: Folder, remote: Remote, name: str, parts: Parts, has_same_tokenizer: bool) -> State:
    """Tensors are not compared, nor are files that no reader of a model opens."""
    if name not in folder.names:
        return "added"
    if len(parts) > 1 or INDEX.fullmatch(name) or not is_model_file(name):
        return "changed"
    if target.etags.get(name) == hashlib.md5(parts[0], usedforsecurity=False).hexdigest():
        return "same"
    try:
        # A large file that differs in size is not worth reading.
        if not name.endswith(".json") and target.client.stat(target.place(name)).size != len(parts[0]):
            return "changed"
        stored = target.client.get(target.place(name))
    except FileNotFoundError:
        return "changed" if name in remote.names else "added"
    except PermissionError:
        return "changed"
    if stored == parts[0]:
        return "same"
    return "equivalent" if name.endswith(".json") and are_equivalent(name, stored, parts[0], has_same_tokenizer) else "changed"


def _observe(target: Target, saved: Mapping[str, Parts]) -> tuple[Folder, Remote]:
    folder = target.observe(saved)
    wholes = [whole_name(name) or name for name in saved if is_entry(name)]
    wanted = {*filter(is_model_file, saved), *wholes, *map(index_name, wholes)}
    missing = sorted(name for name in wanted - {*folder.names} if not SHARD.fullmatch(name))
    # The remote has the same form of weights as the folder.
    has_weights = any(map(is_entry, folder.names))
    remote = observe_remote(target, [name for name in missing if not (has_weights and is_entry(name))])
    if remote.names:
        folder = target.observe(saved, also=remote.names)
    return folder._replace(unfinished=_unfinished_shards(target, folder)), remote


def _unfinished_shards(target: Target, folder: Folder) -> set[str]:
    """All shards of a save can be there without its index. Those of other programs are a model even so."""
    indexed = set(map(whole_name, filter(INDEX.fullmatch, folder.names)))
    shards = sorted(complete_shards([name for name in folder.names if whole_name(name) not in indexed]))

    def is_of_save(name: str) -> bool:
        with contextlib.suppress(SafetensorsError, FileNotFoundError, PermissionError):
            return has_save_id(name) or SAVE_ID_KEY in read_header(target.client, target.place(name)).metadata
        return False

    return {name for name, is_ours in zip(shards, in_parallel(is_of_save, shards), strict=True) if is_ours}


def _change_of(target: Target, folder: Folder, remote: Remote, files: Files, options: SaveOptions) -> Change:
    def read(name: str) -> bytes | None:
        return target.read(name) if name in folder.names else None

    def state_of(name: str, has_same_tokenizer: bool) -> State:
        state = _compare(target, folder, remote, name, files[name], has_same_tokenizer)
        resaved = options.resave(name, read) if state in ("changed", "added") else None
        return "equivalent" if resaved and are_equivalent(name, resaved, files[name][0], has_same_tokenizer) else state

    def compare(names: list[str], has_same_tokenizer: bool) -> dict[str, State]:
        states = in_parallel(lambda name: state_of(name, has_same_tokenizer), names)
        return dict(zip(names, states, strict=True))

    tokenizer = compare([name for name in files if name.startswith("tokenizer")], False)
    has_same_tokenizer = bool(tokenizer) and {"same", "equivalent"}.issuperset(tokenizer.values())
    states = compare([name for name in files if name not in tokenizer], has_same_tokenizer) | tokenizer
    indexes = {name: shards_of(name, files[name][0]) for name in filter(INDEX.fullmatch, files)}
    return Change(states, indexes)


def _names_for(shard: str) -> Iterator[str]:
    """The planned name, and then others without end."""
    yield shard
    while True:
        yield with_id(shard, new_save_id())


class _Save:
    def __init__(self, target: Target, files: Files, change: Change, conditions: Mapping[str, str | None]) -> None:
        """`conditions`: the ETag that each index must still have, or None if it must not exist."""
        self._client, self._prefix = target.client, target.root
        self._files, self._conditions = files, conditions
        # Readers find these only through an index. They can take another name, and so another erasure set.
        self._movable = {name for shards in change.indexes.values() for name in shards if SHARD.fullmatch(name) and name in files}
        # By planned name: the name under which a shard was stored.
        self._stored: dict[str, str] = {}
        self._has_committed = False
        self._advance: Progress | None = None

    def run(self, plan: Plan, has_progress: bool) -> ObjectInfo:
        """Returns the object that was written last."""
        if plan.deleted_first:
            self._require_fixed_names_writable(plan.deleted_first)
        for name in plan.deleted_first:
            delete_once(self._client, self._prefix + name)
        total_bytes = sum(size_of(part) for parts in self._files.values() for part in parts)
        with progress_bar("Saving", self._prefix, total_bytes, has_progress) as self._advance:
            for names in plan.writes:
                self._write_shards([name for name in names if name in self._movable])
                for name in names:
                    if name not in self._movable:
                        self._written = self._write_fixed(name)
        self._discard(plan.deleted_last)
        return self._written

    def _write_fixed(self, name: str) -> ObjectInfo:
        url, parts = self._prefix + name, self._files[name]
        if not INDEX.fullmatch(name):
            return write_object(self._client, url, parts, self._advance)
        # An index must name the shards as they were stored.
        is_moved = any(planned != stored for planned, stored in self._stored.items())
        text = rename_in_index(name, parts[0], self._stored) if is_moved else parts[0]
        written = self._write_index(name, text)
        self._has_committed = True
        if self._advance is not None:
            self._advance(len(parts[0]))
        return written

    def _write_index(self, name: str, text: bytes) -> ObjectInfo:
        url = self._prefix + name
        if name in self._conditions:
            try:
                if written := swap(self._client, url, self._conditions[name], text):
                    return written
            except OSError as error:
                # Some stores have no conditional writes.
                if error_code(error) != "NotImplemented":
                    raise
            else:
                # The other save may have used the usual names too.
                self._roll_back([] if self._has_committed else [Leftover(each) for each in self._stored.values() if has_save_id(each)])
                raise _Overtaken
        return commit_once(functools.partial(self._client.put_from, url, text))

    def _write_shards(self, names: list[str]) -> None:
        """No reader sees them yet, so a failure leaves the previous model as it was."""
        failed_uploads: list[Leftover] = []
        try:
            for name in names:
                next_name = _names_for(name).__next__
                self._written = write_under_any_name(
                    self._client, self._prefix, next_name, self._files[name], self._advance, failed_uploads
                )
                self._stored[name] = self._written.url.removeprefix(self._prefix)
            if failed_uploads:
                self._require_fixed_names_writable()
        except Exception:
            self._roll_back([*map(Leftover, self._stored.values()), *failed_uploads])
            raise
        self._roll_back(failed_uploads)

    def _roll_back(self, shards: list[Leftover]) -> None:
        # The next save deletes those that stay.
        with contextlib.suppress(OSError):
            delete_available(self._client, self._prefix, shards)

    def _require_fixed_names_writable(self, deleted: Sequence[str] = ()) -> None:
        fixed = [name for name in (*self._files, *deleted) if name not in self._movable]
        require_writable(self._client, [self._prefix + name for name in fixed])

    def _discard(self, names: Sequence[str]) -> None:
        """The new index hides these, so the save has succeeded even if they stay."""
        for position, name in enumerate(names):
            try:
                delete_once(self._client, self._prefix + name)
            except OSError as error:
                # Otherwise each save during an outage would leave another model.
                self._roll_back(list(map(Leftover, names[position + 1 :])))
                problem = f"the older {self._prefix}{name} cannot be deleted, and readers that ignore the index load it too"
                warn(f"the model is saved, but {problem}: {error}")
                return


def _conditions(target: Target, folder: Folder, remote: Remote, plan: Plan) -> dict[str, str | None]:
    """There is none for an index that cannot be read, nor while a conditional write would wait for a remote that is down."""
    conditions: dict[str, str | None] = {}
    for index in filter(INDEX.fullmatch, plan.states):
        if plan.states[index] == "added" and folder.is_listed and not remote.is_down:
            conditions[index] = None
        elif plan.states[index] != "added" and index in folder.indexes:
            conditions[index] = target.etags[index]
    return conditions


def _warn_of_other_weights(prefix: str, folder: Folder, files: Files, plan: Plan) -> None:
    if not folder.is_listed:
        warn(f"cannot check {prefix} for older weights, which transformers and vLLM may load instead: s3:ListBucket is denied")
    elif INDEX_NAME not in files and INDEX_NAME not in folder.names:
        staying = set(folder.names).difference(plan.deleted_first, files)
        if others := sorted(name for name in staying if name.endswith(".safetensors") and "/" not in name):
            warn(f"{prefix} has no index, so vLLM loads {', '.join(others)} together with {SINGLE_NAME}")


def _save_once(target: Target, saved: Files, save_id: str, options: SaveOptions) -> ObjectInfo:
    folder, remote = _observe(target, saved)
    may_hold_save = remote.may_hold_save or not folder.is_listed
    files = lay_out(in_stored_form(saved, folder) if options.may_change_form else saved, folder, may_hold_save, save_id)
    change = _change_of(target, folder, remote, files, options)
    if find_conflicts(folder, change, is_exact=options.replace):
        # The old form is of no use then.
        files = lay_out(saved, folder, may_hold_save, save_id)
        change = _change_of(target, folder, remote, files, options)
    request = Request(target.root, options.replace, "replace=True", functools.partial(target.uploads, folder.names))
    plan = plan_publish(folder, change, request)
    written = _Save(target, files, change, _conditions(target, folder, remote, plan)).run(plan, options.has_progress)
    if SINGLE_NAME in files or INDEX_NAME in files:
        _warn_of_other_weights(target.root, folder, files, plan)
    return written


def store_files(client: Client, prefix: str, saved: Files, save_id: str, options: SaveOptions) -> None:
    """Stores a model, an adapter, a tokenizer or a pipeline. Its shards have their usual names, and `save_id` in their metadata."""
    for _ in range(_MAX_ROUNDS):
        with contextlib.suppress(_Overtaken):
            warn_if_cache(prefix, _save_once(Target(client, prefix), saved, save_id, options))
            return
    raise failed(
        f"other saves have replaced the model in {prefix} {_MAX_ROUNDS} times during this one: save from one process", "SaveConflict"
    )
