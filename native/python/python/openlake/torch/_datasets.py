"""Datasets with one sample per object. They hold no connection or thread between iterations, so workers can fork or unpickle them."""

from array import array
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, Literal, NamedTuple

import torch
import torch.utils.data

from .. import Client, ObjectInfo
from ._process import client_or_default, rank_and_world_size
from ._tensors import batches

_BATCHES_IN_FLIGHT = 3
# The entries of one batch request.
_MAX_BATCH_SAMPLES = 1000
# For objects that were named instead of listed.
_ASSUMED_SIZE_BYTES = 1 << 20


class Sample(NamedTuple):
    url: str
    data: bytes


def _url_and_size(entry: object) -> tuple[str, int]:
    if isinstance(entry, ObjectInfo):
        return entry.url, entry.size
    if not isinstance(entry, str):
        raise TypeError(f"source has {entry!r}: expected URLs, or results of Client.list")
    return entry, _ASSUMED_SIZE_BYTES


class _Objects:
    """URLs and sizes in flat arrays. With a list of strings, reference counting would copy every page into every forked worker."""

    def __init__(
        self,
        source: str | Iterable[str | ObjectInfo],
        select: Callable[[str], bool] | None,
        transform: Callable[[Sample], Any] | None,
        client: Client | None,
    ) -> None:
        self._client, self._transform = client, transform
        self._urls, self._offsets, self.sizes = bytearray(), array("Q", [0]), array("Q")
        entries: Iterable[tuple[str, int]]
        if isinstance(source, str):
            # Consoles and file system gateways create an empty object for each folder.
            listed = client_or_default(client).list(source)
            entries = ((entry.url, entry.size) for entry in listed if entry.size > 0 or not entry.url.endswith("/"))
        else:
            entries = map(_url_and_size, source)
        for url, size in entries:
            if select is None or select(url):
                self._urls += url.encode()
                self._offsets.append(len(self._urls))
                self.sizes.append(size)
        if not self.sizes:
            where = source if isinstance(source, str) else "the list of URLs"
            raise FileNotFoundError(f"{where} has no objects{'' if select is None else ' that select accepts'}")

    def __len__(self) -> int:
        return len(self.sizes)

    def _url(self, index: int) -> str:
        count = len(self.sizes)
        if not -count <= index < count:
            raise IndexError(f"index is {index}: expected one of {count} samples")
        position = index % count
        return self._urls[self._offsets[position] : self._offsets[position + 1]].decode()

    def fetch(self, indices: Iterable[int]) -> list[Sample]:
        urls = [self._url(int(index)) for index in indices]
        return [Sample(url, data) for url, data in zip(urls, client_or_default(self._client).get_many(urls), strict=True)]

    def transformed(self, samples: list[Sample]) -> Iterator[Any]:
        """A generator, unlike `map`, turns a StopIteration of the transform into an error instead of omitting samples."""
        for sample in samples:
            yield sample if self._transform is None else self._transform(sample)


class MapDataset(torch.utils.data.Dataset[Any]):
    """Random access to objects, for use with a sampler. A DataLoader fetches each batch with one `get_many`.

    Args:
        source: A prefix, which is listed once, or the URLs or `ObjectInfo` of the objects.
        transform: Turns a `Sample` into what the dataset returns.
        select: A predicate on URLs.
        client: By default, a client that is configured by the environment.
    """

    def __init__(
        self,
        source: str | Iterable[str | ObjectInfo],
        transform: Callable[[Sample], Any] | None = None,
        *,
        select: Callable[[str], bool] | None = None,
        client: Client | None = None,
    ) -> None:
        self._objects = _Objects(source, select, transform, client)

    def __len__(self) -> int:
        return len(self._objects)

    def __getitem__(self, index: int) -> Any:
        return self.__getitems__([index])[0]

    def __getitems__(self, indices: Sequence[int]) -> list[Any]:
        return list(self._objects.transformed(self._objects.fetch(indices)))


class IterableDataset(torch.utils.data.IterableDataset[Any]):
    """Streams objects and reads ahead. Each rank and each DataLoader worker gets its own share.

    Args:
        source: A prefix, which is listed once, or the URLs or `ObjectInfo` of the objects. All ranks must see the same objects.
        transform: Turns a `Sample` into what the dataset yields.
        select: A predicate on URLs.
        shuffle: Whether to permute all objects, by `seed` and the epoch of `set_epoch`.
        seed: Must be the same on all ranks.
        rank: By default, that of the default process group.
        world_size: By default, that of the default process group.
        remainder: If the ranks cannot get equal shares, "pad" repeats samples, "drop" omits samples, and "uneven" does neither.
        read_ahead_bytes: The size of the samples that each worker holds or has requested.
        client: By default, a client that is configured by the environment.
    """

    def __init__(
        self,
        source: str | Iterable[str | ObjectInfo],
        transform: Callable[[Sample], Any] | None = None,
        *,
        select: Callable[[str], bool] | None = None,
        shuffle: bool = False,
        seed: int = 0,
        rank: int | None = None,
        world_size: int | None = None,
        remainder: Literal["pad", "drop", "uneven"] = "pad",
        read_ahead_bytes: int = 64 << 20,
        client: Client | None = None,
    ) -> None:
        if rank is None and world_size is None:
            # Now, because a spawned worker has no process group.
            rank, world_size = rank_and_world_size()
        if rank is None or world_size is None or not 0 <= rank < world_size:
            raise ValueError(f"rank is {rank} and world_size is {world_size}: expected neither, or 0 <= rank < world_size")
        if remainder not in ("pad", "drop", "uneven"):
            raise ValueError(f"remainder is {remainder!r}: expected 'pad', 'drop' or 'uneven'")
        if read_ahead_bytes < 1:
            raise ValueError(f"read_ahead_bytes is {read_ahead_bytes}: expected a positive number")
        self._objects = _Objects(source, select, transform, client)
        self._shuffle, self._seed, self._read_ahead_bytes = shuffle, seed, read_ahead_bytes
        count = len(self._objects)
        total = {"pad": count + -count % world_size, "drop": count - count % world_size, "uneven": count}[remainder]
        self._positions = range(rank, total, world_size)
        # In shared memory, so that `set_epoch` reaches persistent workers.
        self._epoch = torch.zeros((), dtype=torch.int64, device="cpu")
        self._epoch.share_memory_()  # type: ignore[no-untyped-call, unused-ignore]

    def set_epoch(self, epoch: int) -> None:
        """Selects the permutation of the next iteration. Call it on every rank before each epoch."""
        self._epoch.fill_(epoch)

    def __len__(self) -> int:
        """The samples of this rank."""
        return len(self._positions)

    def __iter__(self) -> Iterator[Any]:
        worker = torch.utils.data.get_worker_info()
        positions = self._positions if worker is None else self._positions[worker.id :: worker.num_workers]
        count = len(self._objects)
        if not self._shuffle or not positions:
            return self._read(position % count for position in positions)
        # The multiplier keeps seed 1 in epoch 0 apart from seed 0 in epoch 1. The generator uses 32 bits of its seed.
        generator = torch.Generator(device="cpu").manual_seed((self._seed * 0x9E3779B1 + int(self._epoch)) % (1 << 32))
        order = torch.randperm(count, generator=generator, device="cpu")
        own = order[torch.arange(positions.start, positions.stop, positions.step, device="cpu") % count]
        return self._read(index for start in range(0, len(own), 65536) for index in own[start : start + 65536].tolist())

    def _read(self, indices: Iterable[int]) -> Iterator[Any]:
        objects = self._objects
        batch_bytes = max(1, self._read_ahead_bytes // (_BATCHES_IN_FLIGHT + 1))
        least_bytes = -(-batch_bytes // _MAX_BATCH_SAMPLES)
        pending: deque[Future[list[Sample]]] = deque()
        pool = ThreadPoolExecutor(_BATCHES_IN_FLIGHT, thread_name_prefix="openlake-read-ahead")
        try:
            for batch in batches(indices, lambda index: max(objects.sizes[index], least_bytes), batch_bytes):
                pending.append(pool.submit(objects.fetch, batch))
                if len(pending) > _BATCHES_IN_FLIGHT:
                    yield from objects.transformed(pending.popleft().result())
            while pending:
                yield from objects.transformed(pending.popleft().result())
        finally:
            pool.shutdown(wait=False, cancel_futures=True)
