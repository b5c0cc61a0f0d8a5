"""Stores a chunk under a further name while the drive of its first one is unreachable.

A key of a cache bucket has one drive, and a load ends at its first gap, so one lost node would end most hits. A chunk never changes, so
any of its names has the right bytes. Other keys could have an older version under another name, and get no failover.

A chunk belongs under the first of its names whose drive is reachable. Lookups say which are not, so in a sound cluster no further name is
ever asked for.
"""

import time
from collections.abc import Collection, Sequence
from typing import Any, NamedTuple

from .._buffers import Buffer
from .._errors import OpenLakeError
from .._kv.blocks import BlockStore

# With half of all drives unreachable, one chunk in four billion has no usable name.
_MAX_NAMES = 32
# A reachable drive that declines writes, as at its daily limit, keeps doing so. Lookups for them would only add misses.
_PAUSE_SECONDS = 10


class _Place(NamedTuple):
    name: str
    is_stored: bool


def _name(key: str, number: int) -> str:
    return key if number == 0 else f"{key}.{number}"


class ChunkStore(BlockStore):
    """Callers know only the first name of a chunk, which is its key."""

    def __init__(self, url: str, **options: Any) -> None:
        super().__init__(url, **options)
        self._declined_names: set[str] = set()
        self._failover_resumes_at = 0.0

    def exists(self, keys: Sequence[str]) -> list[bool]:
        places = self._locate(keys)
        return [places[key].is_stored for key in keys]

    def load(self, keys: Sequence[str], blocks: Sequence[Sequence[Buffer]]) -> list[bool]:
        flags = super().load(keys, blocks)
        failed = [index for index, is_loaded in enumerate(flags) if not is_loaded]
        places = self._locate([keys[index] for index in failed])
        stored_names = {key: place.name for key, place in places.items() if place.is_stored}
        elsewhere = [index for index in failed if stored_names.get(keys[index], keys[index]) != keys[index]]
        further_flags = super().load([stored_names[keys[index]] for index in elsewhere], [blocks[index] for index in elsewhere])
        for index, is_loaded in zip(elsewhere, further_flags, strict=True):
            flags[index] = is_loaded
        return flags

    def store(self, keys: Sequence[str], blocks: Sequence[Sequence[Buffer]], *, missing: Collection[str] = ()) -> list[bool]:
        flags = super().store(keys, blocks, missing=missing)
        declined = {key: block for key, block in zip(keys, blocks, strict=True) if self._take_decline(key)}
        if not declined or time.monotonic() < self._failover_resumes_at:
            return flags
        stored_keys = self._store_elsewhere(declined)
        if not stored_keys and self.is_available():
            self._failover_resumes_at = time.monotonic() + _PAUSE_SECONDS
        return [is_stored or key in stored_keys for key, is_stored in zip(keys, flags, strict=True)]

    def _store(self, key: str, block: Sequence[Buffer]) -> bool:
        try:
            return super()._store(key, block)
        except OpenLakeError as error:
            if error.code == "WriteDeclined":
                self._declined_names.add(key)
            raise

    def _take_decline(self, name: str) -> bool:
        was_declined = name in self._declined_names
        self._declined_names.discard(name)
        return was_declined

    def _store_elsewhere(self, blocks: dict[str, Sequence[Buffer]]) -> set[str]:
        """Returns the keys that are stored. The cluster takes a drive for reachable until a write to it has failed, so this repeats."""
        stored_keys: set[str] = set()
        tried_names = set(blocks)
        pending = list(blocks)
        while pending:
            places = self._locate(pending)
            stored_keys.update(key for key in pending if places[key].is_stored)
            moved = [key for key in pending if not places[key].is_stored and places[key].name not in tried_names]
            names = [places[key].name for key in moved]
            tried_names.update(names)
            flags = super().store(names, [blocks[key] for key in moved], missing=names)
            stored_keys.update(key for key, is_stored in zip(moved, flags, strict=True) if is_stored)
            pending = [key for key in moved if self._take_decline(places[key].name)]
        return stored_keys

    def _locate(self, keys: Sequence[str]) -> dict[str, _Place]:
        """Where each chunk belongs. Each round asks for the next name of those whose drives were unreachable so far."""
        places = {key: _Place(key, is_stored=False) for key in keys}
        pending = list(places)
        for number in range(_MAX_NAMES):
            if not pending:
                break
            names = [_name(key, number) for key in pending]
            answers = list(zip(pending, names, self._look_up(names), strict=True))
            places.update({key: _Place(name, presence) for key, name, presence in answers if presence is not None})
            pending = [key for key, _, presence in answers if presence is None]
        return places
