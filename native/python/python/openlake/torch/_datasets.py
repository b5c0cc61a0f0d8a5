"""Datasets with one sample per object. They hold no connection or thread between iterations, so workers can fork or unpickle them."""

import contextlib
import itertools
import os
import sys
import threading
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from multiprocessing.context import get_spawning_popen
from numbers import Integral
from typing import Any, Literal, NamedTuple

import torch
import torch.utils.data

from .. import Client, ObjectInfo
from .._engine import cancellation
from .._threads import in_parallel
from ._listing import Listing, encode
from ._loop import Loop, find_loop, is_counted_by_trainer, is_epoch_set_by_accelerate, is_iterated_by_accelerate
from ._order import shuffled
from ._process import client_or_default, warn
from ._shares import Ranks, choose_ranks, is_launched_by_lightning, missing_rank
from ._sources import listing_of
from ._tensors import batches
from ._worker_state import WorkerState

_BATCHES_IN_FLIGHT = 3
# A batch request cannot name versions.
_VERSION_THREADS = 8
# The entries of one batch request.
_MAX_BATCH_SAMPLES = 1000
# Of an object that was named instead of listed. It counts as the largest of the recent samples, and as at least 1 MiB.
_UNKNOWN_SIZE = (1 << 64) - 1
_RECENT_SAMPLES = 256
_MIN_ASSUMED_BYTES = 1 << 20


class Sample(NamedTuple):
    """One object of a dataset.

    Attributes:
        url: Its URL.
        data: Its content.
    """

    url: str
    data: bytes


def _described(entry: object) -> ObjectInfo:
    if isinstance(entry, ObjectInfo):
        return entry
    if not isinstance(entry, str):
        raise TypeError(f"source has {entry!r}: expected URLs, or results of Client.list")
    return ObjectInfo(entry, _UNKNOWN_SIZE, "")


class _Object(NamedTuple):
    url: str
    size: int
    version: ObjectInfo | None


class _Objects:
    """Not a list of strings, whose reference counts would copy every page into every forked worker."""

    # By position, the objects that were given with a version ID. A pickle of release 0.3.0 has none.
    _versions: dict[int, ObjectInfo] = {}

    def __init__(
        self,
        source: str | Iterable[str | ObjectInfo],
        select: Callable[[str], bool] | None,
        transform: Callable[[Sample], Any] | None,
        client: Client | None,
        index: str | None,
    ) -> None:
        self._client, self._transform, self._versions = client, transform, {}
        if index is not None and not (isinstance(index, str) and isinstance(source, str)):
            raise ValueError(f"index is {index!r}: expected None, or a URL if source is a prefix")
        if isinstance(source, str):
            self._listing = listing_of(client_or_default(client), source, index, select)
            is_cache = None
            with contextlib.suppress(OSError):
                is_cache = client_or_default(client).is_cache(source)
            if is_cache:
                warn(f"{source} is in a cache bucket, so the dataset lacks evicted objects, and can differ between ranks")
        else:
            self._listing = Listing(b"".join(encode(self._named(source, select))))
        if not self._listing:
            where = source if isinstance(source, str) else "the list of URLs"
            raise FileNotFoundError(f"{where} has no objects{'' if select is None else ' that select accepts'}")

    def _named(self, source: Iterable[str | ObjectInfo], select: Callable[[str], bool] | None) -> Iterator[tuple[str, int]]:
        entries: Iterable[ObjectInfo] = map(_described, source)
        if isinstance(source, set | frozenset):
            # The order of a set of strings differs between processes.
            entries = sorted(entries, key=lambda entry: (entry.url, entry.size, entry.version_id or ""))
        for position, entry in enumerate(entry for entry in entries if select is None or select(entry.url)):
            if entry.version_id is not None:
                self._versions[position] = entry
            yield entry.url, entry.size

    def __setstate__(self, state: dict[str, Any]) -> None:
        if "_urls" in state:
            # A pickle of release 0.3.0 or older.
            text = state.pop("_urls")
            urls = (text[start:end].decode() for start, end in itertools.pairwise(state.pop("_offsets")))
            state["_listing"] = Listing(b"".join(encode(zip(urls, state.pop("sizes"), strict=True))))
        self.__dict__.update(state)

    def __len__(self) -> int:
        return len(self._listing)

    def at(self, index: int) -> _Object:
        count = len(self._listing)
        if not -count <= index < count:
            raise IndexError(f"index is {index}: expected one of {count} samples")
        return _Object(*self._listing[index % count], self._versions.get(index % count))

    def fetch(self, wanted: Sequence[_Object]) -> list[Sample]:
        client = client_or_default(self._client)

        def read_version(version: ObjectInfo) -> bytes:
            data = bytearray(version.size)
            if data:
                client.get_ranges_into(version, [(0, data)])
            return bytes(data)

        current = iter(client.get_many([url for url, _, version in wanted if version is None]))
        versions = iter(in_parallel(read_version, [version for _, _, version in wanted if version is not None], _VERSION_THREADS))
        return [Sample(url, next(current if version is None else versions)) for url, _, version in wanted]

    def transformed(self, samples: list[Sample]) -> Iterator[Any]:
        """A generator, unlike `map`, turns a StopIteration of the transform into an error instead of omitting samples."""
        for sample in samples:
            yield sample if self._transform is None else self._transform(sample)

    def read(self, indices: Iterable[int]) -> list[Any]:
        return list(self.transformed(self.fetch([self.at(int(index)) for index in indices])))


class MapDataset(torch.utils.data.Dataset[Any]):
    """Random access to objects, for use with a sampler. A DataLoader fetches each batch with one `get_many`.

    Args:
        source: A prefix, which is listed once, or the URLs or `ObjectInfo` of the objects. One with a version ID is read in that version.
            A prefix that matches both its folder and a sibling folder, as `train` matches `train/` and `train2/`, raises ValueError.
        transform: Turns a `Sample` into what the dataset returns.
        select: A predicate on URLs.
        index: The URL that `write_index` has written for the prefix, which is then not listed.
        client: By default, a client that is configured by the environment.
    """

    def __init__(
        self,
        source: str | Iterable[str | ObjectInfo],
        transform: Callable[[Sample], Any] | None = None,
        *,
        select: Callable[[str], bool] | None = None,
        index: str | None = None,
        client: Client | None = None,
    ) -> None:
        self._objects = _Objects(source, select, transform, client, index)

    def __len__(self) -> int:
        return len(self._objects)

    def __getitem__(self, index: int) -> Any:
        is_overridden = type(self).__getitem__ is not MapDataset.__getitem__
        return (self._objects.read([index]) if is_overridden else self.__getitems__([index]))[0]

    def __getitems__(self, indices: Sequence[int]) -> list[Any]:
        # A DataLoader calls only this method, so it must not bypass the `__getitem__` of a subclass that has no batched form.
        nearest = next(vars(base) for base in type(self).__mro__ if vars(base).keys() & {"__getitem__", "__getitems__"})
        if "__getitems__" in nearest:
            return self._objects.read(indices)
        caller = sys._getframe(1)
        is_from_override = caller.f_code.co_name == "__getitem__" and caller.f_locals.get("self") is self
        return self._objects.read(indices) if is_from_override else [self[index] for index in indices]


class IterableDataset(torch.utils.data.IterableDataset[Any]):
    """Streams objects and reads ahead. Each rank and each DataLoader worker gets its own share.

    The ranks are determined at each use. Under Accelerate and the Trainer of transformers, which divide the samples, it yields all.
    It raises ValueError if the ranks would certainly lose or repeat samples.

    Args:
        source: As for `MapDataset`. All ranks must see the same objects.
        transform: Turns a `Sample` into what the dataset yields.
        select: A predicate on URLs.
        index: As for `MapDataset`.
        shuffle: Whether to permute all objects, by `seed` and the epoch: that of `set_epoch`, or else of Lightning or Accelerate.
        seed: Must be the same on all ranks.
        rank: By default, that of the default process group, or of the data parallel group of Lightning's Trainer.
        world_size: The size of that group.
        remainder: If the ranks cannot get equal shares, "pad" repeats samples, "drop" omits samples, and "uneven" does neither.
        read_ahead_bytes: The size of the samples that each worker holds or has requested.
        client: By default, a client that is configured by the environment.
    """

    # That of the latest iteration, and the one that the next continues.
    _position: dict[str, Any] | None = None
    _loaded: dict[str, Any] | None = None

    def __init__(
        self,
        source: str | Iterable[str | ObjectInfo],
        transform: Callable[[Sample], Any] | None = None,
        *,
        select: Callable[[str], bool] | None = None,
        index: str | None = None,
        shuffle: bool = False,
        seed: int = 0,
        rank: int | None = None,
        world_size: int | None = None,
        remainder: Literal["pad", "drop", "uneven"] = "pad",
        read_ahead_bytes: int = 64 << 20,
        client: Client | None = None,
    ) -> None:
        self._ranks = None if rank is None or world_size is None or not 0 <= rank < world_size else (rank, world_size)
        if self._ranks is None and (rank, world_size) != (None, None):
            raise ValueError(f"rank is {rank} and world_size is {world_size}: expected neither, or 0 <= rank < world_size")
        if remainder not in ("pad", "drop", "uneven"):
            raise ValueError(f"remainder is {remainder!r}: expected 'pad', 'drop' or 'uneven'")
        if read_ahead_bytes < 1:
            raise ValueError(f"read_ahead_bytes is {read_ahead_bytes}: expected a positive number")
        self._objects = _Objects(source, select, transform, client, index)
        self._shuffle, self._seed, self._read_ahead_bytes = shuffle, int(seed) if isinstance(seed, Integral) else seed, read_ahead_bytes
        self._remainder, self._worker_state = remainder, WorkerState()
        # Only in a worker: the loop that has spawned it, and its iterations so far.
        self._spawning_loop, self._worker_iterations = Loop(), 0

    def __init_subclass__(cls, **options: Any) -> None:
        super().__init_subclass__(**options)
        # Its position is not that of the objects. Without these methods, a StatefulDataLoader repeats and discards the earlier batches.
        if "__iter__" in vars(cls) and cls.state_dict is IterableDataset.state_dict:
            cls.state_dict = cls.load_state_dict = None  # type: ignore[assignment, method-assign]

    def __getstate__(self) -> dict[str, Any]:
        return {**self.__dict__, "_spawning_loop": Loop() if get_spawning_popen() is None else self._find_loop()}

    def __setstate__(self, state: dict[str, Any]) -> None:
        self.__dict__.update(state)
        if "_positions" in state:
            # A pickle of release 0.2.0.
            positions, count = self.__dict__.pop("_positions"), len(self._objects)
            self._ranks = (positions.start, positions.step) if positions.step > 1 else None
            self._remainder = "drop" if positions.stop < count else "uneven" if positions.stop % positions.step else "pad"
            self._worker_state, self._spawning_loop, self._worker_iterations = WorkerState(), Loop(), 0
            if epoch := int(self.__dict__.pop("_epoch")):
                self.set_epoch(epoch)

    def set_epoch(self, epoch: int) -> None:
        """Selects the permutation of the next iteration. Call it on every rank before each epoch, unless a framework counts them.

        Args:
            epoch: The number of the epoch.
        """
        self._worker_state.set_epoch(epoch, is_explicit=not is_epoch_set_by_accelerate(), is_counted=is_iterated_by_accelerate())

    def state_dict(self) -> dict[str, Any]:
        """The position of the latest iteration in this process. A StatefulDataLoader collects those of its workers."""
        return dict(self._loaded or self._position or {})

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Makes the next iteration continue at that position, in its epoch, without reading the earlier samples.

        Args:
            state: A result of `state_dict`.
        """
        self._loaded = dict(state) or None

    def _begin(self, share: dict[str, int], epoch: Callable[[], int]) -> dict[str, Any]:
        """The position of a new iteration, which reads the samples that `share` determines."""
        loaded, self._loaded = self._loaded, None
        if loaded is not None and (changed := [name for name in share if loaded.get(name) != share[name]]):
            found = ", ".join(f"{name} {loaded.get(name)} instead of {share[name]}" for name in changed)
            raise ValueError(f"the dataset's state has {found}: expected the same objects, seed, ranks, workers and batch size")
        self._position = loaded or {**share, "epoch": epoch(), "samples": 0}
        return self._position

    def _find_loop(self) -> Loop:
        loop = find_loop(self if type(self).__iter__ is IterableDataset.__iter__ else None)
        return loop if loop.has_loader or not self._spawning_loop.has_loader else self._spawning_loop

    def _rank_and_world_size(self, loop: Loop, is_reading: bool) -> Ranks:
        of_job = self._worker_state.ranks()
        ranks = choose_ranks(self._ranks, of_job, loop)
        has_peers = of_job is not None and of_job[1] > 1
        if loop.expects_all:
            if self._remainder != "pad" and has_peers and self._ranks in (None, of_job):
                warn(f"remainder is {self._remainder!r}, but has no effect where Accelerate divides the samples: use drop_last instead")
        elif self._ranks is None and loop.ranks is None:
            if of_job is None and (problem := missing_rank(os.environ)):
                if is_reading and not is_launched_by_lightning(os.environ):
                    raise ValueError(problem)
                warn(problem)
            is_detached = torch.utils.data.get_worker_info() is not None or threading.current_thread() is not threading.main_thread()
            if has_peers and is_detached and not loop.has_loader and "accelerate" in sys.modules:
                warn("cannot tell whether Accelerate divides the samples of this dataset again: if it does, pass rank=0 and world_size=1")
        return ranks

    def _positions_of_rank(self, loop: Loop, is_reading: bool = False) -> range:
        (rank, world_size), count = self._rank_and_world_size(loop, is_reading), len(self._objects)
        total = {"pad": count + -count % world_size, "drop": count - count % world_size, "uneven": count}[self._remainder]
        return range(rank, total, world_size)

    def _advance(self, loop: Loop) -> Loop:
        """A persistent worker sees the loop as it was when the worker started, so it counts the epochs itself."""
        if loop.epoch is None or torch.utils.data.get_worker_info() is None:
            return loop
        earlier, self._worker_iterations = self._worker_iterations, self._worker_iterations + 1
        return loop.later(earlier) if earlier else loop

    def _epoch_of(self, loop: Loop, is_first_worker: bool) -> int:
        state = self._worker_state
        epoch = next((each for each in (state.epoch(), loop.resumed_epoch, loop.epoch) if each is not None), 0)
        if is_first_worker and not loop.may_repeat:
            if loop.skips_batches and epoch == 0 and not (loop.has_trainer or state.knows_epoch()):
                warn("skip_first_batches continues the order of epoch 0, because Accelerate saves no epoch: call set_epoch after a resume")
            if state.use_epoch(epoch, loop.epoch is not None) and not loop.skips_batches:
                warn("the dataset repeats the order of its previous iteration: call set_epoch before each epoch")
        return epoch

    def __len__(self) -> int:
        """The samples of this rank. For a framework that divides them itself, those of all ranks."""
        return len(self._positions_of_rank(Loop(expects_all=True) if is_counted_by_trainer() else self._find_loop()))

    def __iter__(self) -> Iterator[Any]:
        loop, worker, count = self._advance(self._find_loop()), torch.utils.data.get_worker_info(), len(self._objects)
        positions = self._positions_of_rank(loop, is_reading=True)[loop.used_samples :]
        # Workers take turns by whole batches, so that the loader has the same batches, and as many, as without workers.
        first, workers, run = (0, 1, 1) if worker is None else (worker.id, worker.num_workers, loop.batch_samples)
        if first == 0 and loop.resume_problem is not None:
            warn(f"the epoch that Lightning resumes may repeat some samples and omit others: {loop.resume_problem}")
        # A wrapper without a length may turn each object into many samples, so it needs all workers. Accelerate needs full batches.
        if not loop.has_length and not (loop.expects_all and len(positions) >= workers * run):
            run = 1
        is_shuffled = self._shuffle and bool(positions)
        share = {"objects": count, "shuffle": int(self._shuffle), "seed": self._seed, "first": positions.start, "ranks": positions.step}
        share.update(end=positions.stop, worker=first, workers=workers, batch=run if workers > 1 else 1)
        progress = self._begin(share, lambda: self._epoch_of(loop, first == 0) if is_shuffled else 0)
        starts = range(first * run, len(positions), workers * run)
        if is_shuffled:
            return self._read(shuffled(count, self._seed, progress["epoch"], positions, starts, run), progress)
        return self._read((position % count for start in starts for position in positions[start : start + run]), progress)

    def _read(self, indices: Iterable[int], position: dict[str, Any]) -> Iterator[Any]:
        indices = itertools.islice(indices, position["samples"], None)
        objects, pid = self._objects, os.getpid()
        batch_bytes = max(1, self._read_ahead_bytes // (_BATCHES_IN_FLIGHT + 1))
        least_bytes, assumed_bytes = -(-batch_bytes // _MAX_BATCH_SAMPLES), batch_bytes
        recent: deque[int] = deque(maxlen=_RECENT_SAMPLES)
        pending: deque[Future[list[Sample]]] = deque()

        def size_of(each: _Object) -> int:
            return max(assumed_bytes if each.size == _UNKNOWN_SIZE else each.size, least_bytes)

        def take() -> Iterator[Any]:
            nonlocal assumed_bytes
            samples = pending.popleft().result()
            recent.extend(len(sample.data) for sample in samples)
            # A few samples say little about the rest, so no more are requested than have been seen.
            assumed_bytes = max(*recent, _MIN_ASSUMED_BYTES, batch_bytes * (_BATCHES_IN_FLIGHT + 1) // len(recent))
            for sample in objects.transformed(samples):
                position["samples"] += 1
                yield sample
                if os.getpid() != pid:
                    raise RuntimeError("this iterator was started before a fork, which ends its threads: call iter(dataset) again")

        cancelled = threading.Event()
        pool = ThreadPoolExecutor(_BATCHES_IN_FLIGHT, "openlake-read-ahead", cancellation.set, (cancelled,))
        try:
            for batch in batches(map(objects.at, indices), size_of, batch_bytes):
                pending.append(pool.submit(objects.fetch, batch))
                if len(pending) > _BATCHES_IN_FLIGHT:
                    yield from take()
            while pending:
                yield from take()
        finally:
            # A forked child may have inherited the pool's locks in any state.
            if os.getpid() == pid:
                cancelled.set()
                pool.shutdown(wait=False, cancel_futures=True)
