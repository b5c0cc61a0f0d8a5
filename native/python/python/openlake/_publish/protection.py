"""Decides how readers are kept from loading a mixture of two saves while a folder changes.

An atomic change needs only the right order. Any other change needs one of these:

gate            A file without which the folder fails to load. It is invalid from the first change until the last.
invalidation    A link uploads in any order and skips overwritten versions, so a gate does not protect its remote. Instead, every file
                that changes is invalidated, and must arrive there before the first one is written.

Either kind of change may also need a guard: an index that keeps vLLM from loading new shards together with the old weights.
"""

import posixpath
from collections import defaultdict
from collections.abc import Mapping
from typing import NamedTuple

from .._model_files import CONFIG_NAME
from .._weight_names import SHARD, SINGLE_NAME, UNFINISHED_NAME, whole_name
from .facts import Change, Folder, Remote
from .obsolete import Obsolete, entries_of
from .steps import Step
from .visibility import find_unseen, find_visible, is_atomic

_CONFIGS = (CONFIG_NAME, "adapter_config.json", "model_index.json")
# The subfolders beside these are the components of one model.
_PIPELINES = ("model_index.json", "modules.json")


class Invalidation(NamedTuple):
    """The files that are overwritten with invalid content, for the sake of a link's remote."""

    # Before the first write of a change that is not atomic.
    at_start: frozenset[str] = frozenset()
    # Before the first write of an atomic change: new names, which only the remote may have.
    unseen: frozenset[str] = frozenset()
    # After the writes of an atomic change: obsolete files, by model.
    before_delete: Mapping[str, list[str]] = {}


class Gate(NamedTuple):
    names: list[str]
    # The first change of one of these closes it.
    protected: list[str]


class Protection(NamedTuple):
    # The files whose change a reader would notice.
    visible: set[str]
    is_atomic: bool
    protects_remote: bool
    invalidation: Invalidation
    # By the name of an index: the one file that it names meanwhile.
    guards: dict[str, str]
    gates: list[Gate]

    @property
    def gate_names(self) -> set[str]:
        return {name for gate in self.gates for name in gate.names}

    @property
    def blocks_readers(self) -> bool:
        """Whether a failure halfway may leave a folder that does not load."""
        return bool(self.invalidation.at_start or self.invalidation.unseen or self.guards or self.gates)


def choose_protection(folder: Folder, change: Change, remote: Remote, obsolete: list[Obsolete]) -> Protection:
    visible = find_visible(change, obsolete)
    protects_remote = change.may_invalidate and remote.uploads
    invalidation = _choose_invalidation(change, remote, obsolete, visible) if protects_remote else Invalidation()
    guards = _choose_guards(folder, change, remote, obsolete, invalidation) if change.may_invalidate else {}
    visible_with_shards = visible | _unguarded_last_shards(folder, change, visible, guards)
    needs_gates = change.may_invalidate and not remote.uploads
    return Protection(
        visible=visible_with_shards,
        is_atomic=is_atomic(visible),
        protects_remote=protects_remote,
        invalidation=invalidation,
        guards=guards,
        gates=_choose_gates(change, visible_with_shards) if needs_gates else [],
    )


def protective_steps(protection: Protection, obsolete: list[Obsolete]) -> list[Step]:
    """They precede the first write."""
    invalidation = protection.invalidation
    # The invalidation would destroy their content.
    precious = [name for old in obsolete for name in old.precious if name in invalidation.at_start]
    steps = [
        Step("set_aside", precious),
        Step("invalidate", sorted(invalidation.at_start), related=sorted(entries_of(obsolete))),
        Step("invalidate_unseen", sorted(invalidation.unseen)),
    ]
    steps += [Step("guard", [index], related=[named]) for index, named in protection.guards.items()]
    if protection.protects_remote:
        steps.append(Step("await", list(protection.guards), related=list(protection.guards)))
    steps += [Step("gate", gate.names, related=gate.protected) for gate in protection.gates]
    return steps


def _choose_invalidation(change: Change, remote: Remote, obsolete: list[Obsolete], visible: set[str]) -> Invalidation:
    lingering = {old.model: _lingering_at_remote(old, change, remote) for old in obsolete}
    # Nothing would arrive at a remote that is down, and a save to a new prefix must not wait for it.
    has_unseen = remote.may_hold_save and not remote.is_down
    unseen = frozenset(find_unseen(change, visible) if has_unseen else ())
    if is_atomic(visible):
        return Invalidation(unseen=unseen, before_delete=lingering)
    return Invalidation(at_start=unseen.union(visible, *lingering.values()))


def _lingering_at_remote(old: Obsolete, change: Change, remote: Remote) -> list[str]:
    """The obsolete files that a remote would load if it ignores their deletes, or gets that of the index first."""
    if not remote.sends_deletes:
        return old.entries
    is_hidden_by_new_index = old.index_name in change.files and old.model.endswith(".safetensors")
    return [] if is_hidden_by_new_index else old.shards


def _choose_guards(folder: Folder, change: Change, remote: Remote, obsolete: list[Obsolete], invalidation: Invalidation) -> dict[str, str]:
    """vLLM loads every safetensors file of a folder without an index, so such a folder gets one before it gets more of these files."""
    growing = {whole_name(name) for name in change.together_in("added") if name.endswith(".safetensors")}
    guards = {}
    for old in obsolete:
        is_main_model = posixpath.basename(old.model) == SINGLE_NAME
        has_old_weights = old.is_single_file or bool(old.shards)
        # An invalidation writes the index too.
        has_index = old.index_name in folder.names or old.index_name in invalidation.at_start
        if is_main_model and old.model in growing and has_old_weights and not has_index:
            # A guard that names the old file keeps it loadable in vLLM, during a copy and while a remote waits for the new index.
            # Other saves keep the guard of earlier releases, which names no existing file, so that readers report an interruption.
            stays_loadable = old.is_single_file and (change.is_copy or remote.uploads)
            guards[old.index_name] = SINGLE_NAME if stays_loadable else UNFINISHED_NAME
    return guards


def _unguarded_last_shards(folder: Folder, change: Change, visible: set[str], guards: Mapping[str, str]) -> set[str]:
    """Without an index, vLLM loads the new shards as soon as it has the last one, so that one is visible too."""
    new_indexes = [index for index in change.indexes if index in visible and index not in folder.names and index not in guards]
    return {max(change.indexes[index]) for index in new_indexes if change.indexes[index]}


def _choose_gates(change: Change, visible: set[str]) -> list[Gate]:
    """One for each model whose change is not atomic."""
    if not visible:
        return []
    gates = []
    for files in _group_by_model(change, visible):
        names = _gate_files(change, files, visible)
        protected = files & visible
        if names and not is_atomic(protected):
            gates.append(Gate(names, sorted(protected)))
    return gates


def _group_by_model(change: Change, visible: set[str]) -> list[set[str]]:
    """A model is a folder, or a pipeline with all its subfolders."""
    pipelines = sorted(_folder_prefix(name) for name in change.together if posixpath.basename(name) in _PIPELINES)
    by_prefix = defaultdict[str, set[str]](set)
    for name in visible.union(change.together):
        outermost_pipeline = next(filter(name.startswith, pipelines), None)
        prefix = _folder_prefix(name) if outermost_pipeline is None else outermost_pipeline
        by_prefix[prefix].add(name)
    return [by_prefix[prefix] for prefix in sorted(by_prefix)]


def _folder_prefix(name: str) -> str:
    return name.removesuffix(posixpath.basename(name))


def _gate_files(change: Change, files: set[str], visible: set[str]) -> list[str]:
    """The files of one model that no reader can do without. Each must exist already, and be one that this change can write again."""
    rewritable = sorted(name for name in files if change.files.get(name) in ("same", "changed"))
    changed = [name for name in rewritable if name in visible]
    overwritten_shards = set(filter(SHARD.fullmatch, changed))
    configs = [name for name in rewritable if posixpath.basename(name) in _CONFIGS or name.endswith(".metadata")]
    # Some readers ignore the configuration.
    indexes = [name for name in rewritable if not overwritten_shards.isdisjoint(change.indexes.get(name, ()))]
    if configs or indexes:
        return configs + indexes
    # As in the folder of a tokenizer.
    changed_json = [name for name in changed if name.endswith(".json")]
    return changed_json[:1]
