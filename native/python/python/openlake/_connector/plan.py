"""Decides which chunks a request names, loads and saves. It does no I/O and keeps no state."""

import hashlib
import zlib
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from .._kv.blocks import leading_hits
from .messages import Load, Rank, Save

Presence = bool | None
"""Whether the bucket has a chunk for all ranks. None if that is not known."""

Groups = Sequence[Sequence[Rank]]
"""The ranks of an engine, by the objects that they share."""


class Geometry(NamedTuple):
    block_tokens: int
    chunk_blocks: int
    # Takes the place of a block that has left a sliding window.
    null_block_id: int

    @property
    def chunk_tokens(self) -> int:
        return self.block_tokens * self.chunk_blocks


class Batch(NamedTuple):
    """Chunks that share a staging buffer, and the blocks that receive its rows from `skipped_blocks` on."""

    keys: list[str]
    skipped_blocks: int
    block_ids: list[int]


def group_ranks(ranks: Iterable[Rank]) -> Groups:
    groups: dict[str, list[Rank]] = {}
    for rank in sorted(ranks, key=lambda rank: rank.number):
        groups.setdefault(rank.prefix, []).append(rank)
    return list(groups.values())


def choose_uploaders(groups: Groups, key: str) -> tuple[int, ...]:
    """By the key, which spreads the work, and lets a rank recognize a save that it has in flight."""
    return tuple(group[zlib.crc32(key.encode()) % len(group)].number for group in groups)


def chunk_keys(geometry: Geometry, scope: str, block_hashes: Sequence[bytes], prompt_tokens: int) -> list[str]:
    """For each complete chunk of a prompt. vLLM's hash of a block covers the salt, and all tokens, images and embeddings up to its end."""
    last_hashes = block_hashes[geometry.chunk_blocks - 1 : prompt_tokens // geometry.block_tokens : geometry.chunk_blocks]
    return [hashlib.sha256(scope.encode() + b"/" + each).hexdigest() for each in last_hashes]


def loadable_tokens(geometry: Geometry, present: Sequence[Presence], local_tokens: int, request_tokens: int) -> int:
    """How many tokens the bucket adds to those in the engine's own cache. The last token is always computed, to get its logits."""
    first = local_tokens // geometry.chunk_tokens
    end = min((first + leading_hits([bool(each) for each in present[first:]])) * geometry.chunk_tokens, request_tokens - 1)
    # The engine's own cache never has the block of the last token, and that alone is not worth the transfer of a chunk.
    return end - local_tokens if end - local_tokens >= geometry.block_tokens else 0


def plan_load(geometry: Geometry, request_id: str, keys: list[str], table: list[int], tokens: range) -> Load:
    """`table` has all blocks of the request. Those before `tokens` are shared with other requests, and must not be written."""
    null_blocks = table.count(geometry.null_block_id)
    first, end = max(tokens.start // geometry.block_tokens, null_blocks), -(-tokens.stop // geometry.block_tokens)
    first_chunk, skipped_blocks = divmod(first, geometry.chunk_blocks)
    return Load(request_id, keys[first_chunk : -(-end // geometry.chunk_blocks)], skipped_blocks, table[first:end], null_blocks == 0)


def plan_saves(
    geometry: Geometry, groups: Groups, keys: list[str], present: Sequence[Presence], table: list[int], chunks: Sequence[int]
) -> list[Save]:
    def save_of(index: int) -> Save:
        block_ids = table[index * geometry.chunk_blocks : (index + 1) * geometry.chunk_blocks]
        return Save(keys[index], block_ids, present[index] is False, choose_uploaders(groups, keys[index]))

    saves = map(save_of, chunks)
    return [save for save in saves if geometry.null_block_id not in save.block_ids]


def split_load(load: Load, chunk_blocks: int, batch_chunks: int) -> list[Batch]:
    batches = []
    for first in range(0, len(load.keys), batch_chunks):
        start = first * chunk_blocks - load.skipped_blocks
        block_ids = load.block_ids[max(start, 0) : start + batch_chunks * chunk_blocks]
        batches.append(Batch(load.keys[first : first + batch_chunks], max(-start, 0), block_ids))
    return batches


def received_blocks(batch: Batch, chunk_blocks: int, flags: Sequence[bool]) -> list[int]:
    """The blocks before the first chunk that failed."""
    return batch.block_ids[: max(leading_hits(flags) * chunk_blocks - batch.skipped_blocks, 0)]
