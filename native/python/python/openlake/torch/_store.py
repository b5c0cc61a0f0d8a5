"""Stores the files of a save so that readers find one save, also at the remote of a linked bucket.

A link uploads keys in any order, and skips versions that are overwritten. So the order of writes protects only the readers of the bucket
itself. At the remote, names do: an index names the shards of its own save, and config.json names an index that only its own saves write.
Files that must keep their names are invalidated first.
"""

import contextlib
import functools
import hashlib
import posixpath
from collections.abc import Collection, Mapping

from .. import Client, ObjectInfo, _native
from .._invalidation import exists, invalidate, invalidate_after, invalidate_unseen, is_invalidated
from .._local_files import stat_with_checksum
from .._model_files import BOUND_INDEX, CONFIG_NAME, WEIGHTS_FIELD, bound_index, files_in_index, parse_config
from .._requests import find_link, is_replicated
from .._threads import in_parallel
from .._weight_names import INDEX, SHARD, has_save_id, listing_stems, rivals, superseded, whole_name
from .._write_quorum import require_writable
from ._checkpoint_format import Leftover
from ._folder import Folder, inspect_folder
from ._late_requests import commit_once, delete_once
from ._outages import delete_available, write_under_any_name
from ._process import Progress, warn
from ._shards import INDEX_NAME, SINGLE_NAME, UNFINISHED_NAME, if_visible
from ._transfer import write_object
from ._weight_files import (
    Parts,
    content,
    encode_index,
    encode_json,
    index_of_file,
    new_save_id,
    possible_names,
    rename_in_index,
    shard_name,
)

_PLACEHOLDER = encode_index({"unfinished": UNFINISHED_NAME}, 0, "unfinished")


def _list(client: Client, stem: str) -> list[ObjectInfo]:
    return if_visible(lambda: client.list_folder(stem)[0]) or []


def _compare(client: Client, prefix: str, files: Mapping[str, Parts]) -> tuple[list[str], list[str]]:
    """The files that replace an object with other content, and those that are new. Tensors are not compared."""

    def is_changed(name: str) -> bool | None:
        if not exists(client, prefix + name):
            return None
        try:
            (info, crc64), data = stat_with_checksum(client._engine(), prefix + name), content(files[name])
        except OSError:
            return True
        if info.size != len(data):
            return True
        return hashlib.md5(data, usedforsecurity=False).hexdigest() != info.etag if crc64 is None else _native.crc64(data, 0) != crc64

    found = dict(zip(files, in_parallel(is_changed, list(files)), strict=True))
    return [name for name in files if found[name]], [name for name in files if found[name] is None]


def _invalidate(client: Client, prefix: str, *groups: Collection[str]) -> str | None:
    return invalidate(client, *([prefix + name for name in names] for names in groups))


def _is_invalidated(client: Client, url: str) -> bool:
    """A file that cannot be read is a stub, which this save has not written."""
    try:
        return is_invalidated(client, client.stat(url))
    except OSError:
        return False


def _in_order(files: Mapping[str, Parts]) -> list[str]:
    """Readers begin with a configuration and an index, so those follow the files that they need."""
    return sorted(files, key=lambda name: (not SHARD.fullmatch(name), bool(INDEX.fullmatch(name)), posixpath.basename(name) == CONFIG_NAME))


def _write(client: Client, prefix: str, name: str, parts: Parts, advance: Progress | None) -> ObjectInfo:
    write = functools.partial(write_object, client, prefix + name, parts, advance)
    return commit_once(write) if INDEX.fullmatch(name) else write()


def _write_weights(folder: Folder, weights: Mapping[str, Parts], fixed: Collection[str], advance: Progress | None) -> list[ObjectInfo]:
    """Shards have new names, so a failure leaves the previous model as it was. `fixed` has the other URLs that the save changes."""
    client, prefix = folder.client, folder.prefix
    shards = [name for name in weights if SHARD.fullmatch(name) and name not in folder.names]
    # Without an index, vLLM loads every file in the folder.
    needs_placeholder = bool(shards and folder.weights()) and INDEX_NAME not in folder.names
    if needs_placeholder:
        _write(client, prefix, INDEX_NAME, [_PLACEHOLDER], None)
    written: list[ObjectInfo] = []
    leftovers: list[Leftover] = []
    try:
        for name, parts in weights.items():
            if has_save_id(name):
                written.append(write_under_any_name(client, prefix, possible_names(name).__next__, parts, advance, leftovers))
            else:
                written.append(_write(client, prefix, name, parts, advance))
        if leftovers:
            require_writable(client, fixed)
    except Exception:
        with contextlib.suppress(OSError):
            stored = [Leftover(info.url.removeprefix(prefix)) for name, info in zip(weights, written, strict=False) if name in shards]
            # An upload that has failed may yet take effect, so the placeholder stays as long as one does.
            if not delete_available(client, prefix, stored + leftovers) and needs_placeholder:
                delete_once(client, prefix + INDEX_NAME)
        raise
    # Readers ignore those that stay, and the next save deletes them.
    with contextlib.suppress(OSError):
        delete_available(client, prefix, leftovers)
    return written


def _has_config(folder: Folder, config: Mapping[str, object]) -> bool:
    """Apart from the name of its index."""
    stored = {}
    # It may have been evicted to a remote that is down. It then counts as another.
    with contextlib.suppress(OSError):
        stored = parse_config(folder.client.get(folder.prefix + CONFIG_NAME))
    if bound_index(stored):
        del stored[WEIGHTS_FIELD]
    return encode_json(stored) == encode_json(config)


def _bound_name(folder: Folder, config: Mapping[str, object], is_changed: bool) -> tuple[str, int]:
    """The name of the index for a configuration, and how many configurations the weights in this folder have had."""
    revision = max((int(index[1]) for name in folder.names if (index := BOUND_INDEX.fullmatch(name))), default=1)
    revision += is_changed and bool(folder.weights())
    return f"model-r{revision}-{hashlib.sha256(encode_json(config)).hexdigest()[:16]}.safetensors.index.json", revision


def store_model(client: Client, prefix: str, files: Mapping[str, Parts], advance: Progress | None) -> ObjectInfo:
    """Replaces the model in a folder. `files` has model.safetensors, or shards and their index, and may have other files."""
    folder, save_id, others = inspect_folder(client, prefix), new_save_id(), dict(files)
    index = content(others.pop(INDEX_NAME)) if INDEX_NAME in others else None
    weights = {name: others.pop(name) for name in ([SINGLE_NAME] if index is None else files_in_index(index)) if name in others}
    config = parse_config(content(others.get(CONFIG_NAME, [])))
    if bound_index(config):
        # Releases of transformers that do not know the field save it again.
        del config[WEIGHTS_FIELD]
        others[CONFIG_NAME] = [encode_json(config)]
    (changed, added), previous = _compare(client, prefix, others), folder.weights()
    # transformers would ignore the argument `variant`, and other libraries may refuse the field.
    can_bind = "transformers_version" in config and WEIGHTS_FIELD not in config and not folder.has_variants()

    is_linked = bool(previous) and is_replicated(client._engine(), prefix + previous[0])
    if is_linked and config and CONFIG_NAME in changed and _has_config(folder, config):
        changed.remove(CONFIG_NAME)
    bound, revision = _bound_name(folder, config, CONFIG_NAME in changed) if can_bind and (is_linked or not previous) else (None, 1)
    if is_linked and revision > 1 and index is None:
        # The remote may still have an earlier configuration, which leads to model.safetensors.
        weights = {shard_name(save_id, 1, 1): weights[SINGLE_NAME]}
    # A linked folder always gets an index, so no other file that readers open first is superseded.
    warning, older = None, [SINGLE_NAME] if is_linked and SINGLE_NAME in previous and SINGLE_NAME not in weights else []
    fixed = [*changed, *added, *(name for name in (*weights, *others) if name in (SINGLE_NAME, CONFIG_NAME)), INDEX_NAME]
    # Without a listing, the folder only looks new.
    link = find_link(client._engine(), prefix) if others and not previous and folder.is_listed else None
    touched = [prefix + name for name in (*files, *previous) if not SHARD.fullmatch(name)]
    if index is None:
        # Without an index, vLLM would load the shards that cannot be deleted.
        touched += [prefix + name for name in folder.shards()]
    # Unless one write replaces the model, a failure would leave neither.
    if previous and (changed or added or (index is not None) != (INDEX_NAME in previous)):
        require_writable(client, touched)
    # Before the shards, behind whose upload these would have to wait.
    if is_linked and (changed or added):
        entries = [name for name in previous if not SHARD.fullmatch(name)] or previous[:1]
        warning = _invalidate(client, prefix, entries, fixed, older)
    elif changed or added:
        invalidate_unseen(client, link, {prefix + name for name in (*fixed, bound) if name})
    written = _write_weights(folder, weights, touched, advance)
    moved = {name: info.url.removeprefix(prefix) for name, info in zip(weights, written, strict=True) if info.url != prefix + name}
    if moved:
        weights = {moved.get(name, name): parts for name, parts in weights.items()}
        index = index and rename_in_index(index, moved)
    if link is not None:
        is_linked = link.uploads
    elif not previous and written and (can_bind or index is None):
        # Credentials that cannot read would not find the indexes again to update them.
        is_linked = is_replicated(client._engine(), written[0].url, may_be_unreadable=False)

    bound = bound if is_linked else None
    indexes = [bound] if bound else []
    if CONFIG_NAME not in others:
        # The stored configuration must lead to the new weights.
        indexes += folder.bound_indexes()
    # A remote without an index would leave vLLM a single file together with the shards of another save.
    indexes += [INDEX_NAME] if index is not None or is_linked else []
    if index is None and indexes:
        index = index_of_file(*next(iter(weights.items())), save_id)
    if bound:
        others[CONFIG_NAME] = [encode_json({**config, WEIGHTS_FIELD: bound})]
    elif changed and INDEX_NAME in indexes:
        # An interrupted save must not leave the previous weights with a new configuration.
        _write(client, prefix, INDEX_NAME, [_PLACEHOLDER], None)
    rest = [(name, others[name]) for name in _in_order(others)]
    # The last of these switches readers to the new model.
    position = len(rest) - bool(bound)
    rest[position:position] = [(name, [index or b""]) for name in indexes]
    written += [_write(client, prefix, name, parts, advance if name in files else None) for name, parts in rest]
    if older and not (changed or added):
        warning = invalidate_after(client, [info.url for info in written], [prefix + name for name in older])
    # A delete would cancel the upload of the invalid content, and the configuration hides the file until the next save deletes it.
    pending = [name for name in older if warning and bound and _is_invalidated(client, prefix + name)]
    folder.remove_superseded({*weights, *indexes, *pending})
    if warning:
        warn(warning)
    return written[0]


def _remove_superseded(client: Client, prefix: str, saved: Collection[str], before: Collection[str]) -> None:
    # Readers prefer a single file to an index, and ignore shards that no index names.
    for name in sorted(set(before).difference(saved), key=lambda name: bool(SHARD.fullmatch(name))):
        try:
            delete_once(client, prefix + name)
        except OSError as error:
            if not SHARD.fullmatch(name):
                raise
            warn(f"the weights are saved, but the older {prefix}{name} cannot be deleted: {error}")
            return


def store_files(client: Client, prefix: str, files: Mapping[str, Parts], advance: Progress | None) -> ObjectInfo:
    """For any other folder of a framework, such as a tokenizer, an adapter, a variant or a pipeline."""
    wholes = {whole for name in files if (whole := whole_name(name))}
    listed = [info.url[len(prefix) :] for stem in listing_stems(wholes | rivals(files)) for info in _list(client, prefix + stem)]
    before = [name for name in listed if whole_name(name) in wholes] + superseded(files, listed)
    changed, added = _compare(client, prefix, files)
    # A link may ignore the delete of a file that readers open first.
    older = sorted({name for name in before if name not in files and not SHARD.fullmatch(name)})
    if (changed or older) and len(touched := [prefix + name for name in (*files, *older)]) > 1:
        require_writable(client, touched)
    warning = _invalidate(client, prefix, changed, [name for name in added if not SHARD.fullmatch(name)], older, added)
    for name in _in_order(files):
        written = _write(client, prefix, name, files[name], advance)
    _remove_superseded(client, prefix, files, before)
    if warning:
        warn(warning)
    return written
