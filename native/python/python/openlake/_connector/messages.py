"""What the scheduler and the workers tell each other.

A chunk is a fixed number of consecutive blocks. It is one object for each group of ranks that hold the same values.
"""

from dataclasses import dataclass, field
from typing import NamedTuple

from vllm.distributed.kv_transfer.kv_connector.v1.base import KVConnectorHandshakeMetadata, KVConnectorMetadata, KVConnectorWorkerMetadata

from .._kv.weights import Identity


class Load(NamedTuple):
    """Consecutive blocks of a request. They begin `skipped_blocks` into the first chunk."""

    request_id: str
    keys: list[str]
    skipped_blocks: int
    block_ids: list[int]
    # False if the request lacks earlier blocks, which a sliding window would need in order to continue from the middle.
    is_useful_in_part: bool


class Save(NamedTuple):
    """One chunk."""

    key: str
    block_ids: list[int]
    # Otherwise the worker asks the bucket first.
    is_missing: bool
    # The number of one rank from each group.
    uploaders: tuple[int, ...]


@dataclass
class Rank(KVConnectorHandshakeMetadata):
    """From each worker at the start. Only a worker knows the attention backend and the layout that the engine chose."""

    number: int
    # The same for the ranks of a group.
    prefix: str
    chunk_blocks: int
    weights: Identity

    def object_name(self, key: str) -> str:
        return f"{self.prefix}/{key}"


@dataclass
class Step(KVConnectorMetadata):
    """To all workers. Cancellations come first, because a new request may have the ID of one that has ended."""

    cancelled_ids: list[str] = field(default_factory=list)
    loads: list[Load] = field(default_factory=list)
    saves: list[Save] = field(default_factory=list)


@dataclass
class Report(KVConnectorWorkerMetadata):
    """From the workers."""

    # The chunks that they have stored or given up.
    ended_saves: int
    # By the number of each rank whose weights are being hashed, or whose identity is new.
    weights: dict[int, Identity]

    def aggregate(self, other: "Report") -> "Report":
        return Report(self.ended_saves + other.ended_saves, self.weights | other.weights)
