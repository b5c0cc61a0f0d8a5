"""The connector in each of vLLM's workers: moves the chunks of its rank between the bucket and the paged cache, through staging buffers."""

import logging
import time
from collections import deque
from collections.abc import Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import torch

from .._kv.blocks import BlockStore, leading_hits
from .._kv.fingerprint import fields_of, fingerprint
from .._kv.vllm_settings import describe_worker, engine_weights
from .._kv.weights import Identity
from .._threads import thread_initializer
from . import plan, refusals
from .messages import Load, Rank, Report, Save, Step
from .metrics import Recorder
from .options import Options
from .paged_cache import PagedCache, describe_layout
from .reloads import ReloadWatch
from .replicas import count_replicas

_log = logging.getLogger("openlake")

# Of the keys and the objects. Engines with different formats share nothing.
_FORMAT = 3
# Of one staging buffer, unless a chunk is larger.
_MAX_BATCH_BYTES = 128 << 20
# In each direction. They only wait for the threads of BlockStore.
_PARALLEL_BATCHES = 16


class _Transfer(NamedTuple):
    keys: list[str]
    flags: "Future[list[bool]]"


@dataclass
class _Loading:
    load: Load
    deadline: float
    waiting: deque[plan.Batch]
    started: deque[tuple[plan.Batch, torch.Tensor, _Transfer]] = field(default_factory=deque)
    loaded_blocks: int = 0
    loaded_chunks: int = 0


@dataclass
class EndedLoads:
    request_ids: set[str] = field(default_factory=set)
    # Those that must start over. The others continue from their first invalid block, if they have one.
    failed_ids: set[str] = field(default_factory=set)
    invalid_block_ids: set[int] = field(default_factory=set)


def _describe_backend(layer: Any) -> dict[str, object]:
    """On a CPU, `isa` selects how one backend packs the same shape."""
    kinds = [layer.get_attn_backend(), type(getattr(layer, "impl", None))]
    # The values of a quantized cache are relative to these, and each rank may have its own.
    scales = {name: scale.tolist() for name, scale in fields_of(layer, ("_k_scale", "_v_scale")).items() if isinstance(scale, torch.Tensor)}
    return {"kinds": [f"{kind.__module__}.{kind.__qualname__}" for kind in kinds], **fields_of(layer, ("isa", "kv_cache_dtype")), **scales}


class WorkerSide:
    """Only the engine's thread calls it. Other threads get staging buffers, and never learn a block ID."""

    def __init__(self, config: Any, options: Options, store: BlockStore, recorder: Recorder) -> None:
        self._config, self._options, self._store, self._recorder = config, options, store, recorder
        self._chunk_blocks = -(-options.chunk_tokens // config.cache_config.block_size)
        self._downloads = ThreadPoolExecutor(_PARALLEL_BATCHES, "openlake-load", thread_initializer())
        self._uploads = ThreadPoolExecutor(_PARALLEL_BATCHES, "openlake-save", thread_initializer())
        self._loading: dict[str, _Loading] = {}
        # Downloads of loads that have ended. Their buffers count until the network has let go of them.
        self._abandoned: list[_Transfer] = []
        self._saving: list[_Transfer] = []
        self._ended_loads = EndedLoads()
        self._ended_saves = 0
        self._reloads = ReloadWatch([])
        # Now, so that the hashing overlaps the warm-up.
        self._weights = engine_weights(config)
        # What the scheduler knows. None before the handshake.
        self._reported_weights: Identity | None = None

    def register(self, layers: Mapping[str, torch.Tensor], block_count: int) -> None:
        self._cache = PagedCache(layers, block_count)
        self._layouts = {name: describe_layout(layer, block_count) for name, layer in layers.items()}
        self._chunk_bytes = self._chunk_blocks * self._cache.block_bytes
        limits = {name: getattr(self._options, name) for name in ("max_pending_load_bytes", "max_pending_save_bytes")}
        for name, limit in limits.items():
            if limit < self._chunk_bytes:
                raise ValueError(f"{name} is {limit}, expected at least the {self._chunk_bytes} bytes of a chunk")
        spare = self._cache.spare_bytes(self._config.cache_config.gpu_memory_utilization)
        if (total := sum(limits.values())) > spare:
            limits = {name: max(int(limit * spare / total), self._chunk_bytes) for name, limit in limits.items()}
            _log.warning("the GPU has little spare memory, so the limits are %s. Lower --gpu-memory-utilization to raise them", limits)
        self._max_load_chunks, self._max_save_chunks = (limit // self._chunk_bytes for limit in limits.values())
        self._batch_chunks = max(min(_MAX_BATCH_BYTES // self._chunk_bytes, self._max_load_chunks), 1)

    def identify(self, cache_config: Any) -> Rank:
        """vLLM asks after the warm-up, when every backend has made its choices."""
        modules = self._config.compilation_config.static_forward_context
        layers = {name: modules[name] for name in self._layouts if name in modules}
        refusals.check_backends(self._config, layers.values())
        self._reloads = ReloadWatch(layers.values())
        backends = {name: _describe_backend(layer) for name, layer in layers.items()}
        number = self._config.parallel_config.rank
        replicas = count_replicas(self._config, cache_config, [layers.get(name) for name in self._layouts])
        first_of_group = number - number % replicas
        prefix = fingerprint([_FORMAT, describe_worker(self._config), first_of_group, self._chunk_blocks, self._layouts, backends])
        self._rank = Rank(number, prefix, self._chunk_blocks, self._weights.identity())
        self._reported_weights = self._rank.weights
        return self._rank

    def start_loads(self, step: Step) -> None:
        is_stale = self._is_stale()
        for request_id in step.cancelled_ids:
            if request_id in self._loading:
                self._end_load(self._loading[request_id], "cancelled")
        for load in step.loads:
            batches = deque(plan.split_load(load, self._chunk_blocks, self._batch_chunks))
            self._loading[load.request_id] = _Loading(load, time.monotonic() + self._options.load_timeout_seconds, batches)
            if is_stale:
                self._end_load(self._loading[load.request_id], "failed")

    def advance_loads(self) -> EndedLoads:
        """Each load ends exactly once, and nothing writes to its blocks afterwards."""
        for loading in list(self._loading.values()):
            if (result := self._receive(loading)) is not None:
                self._end_load(loading, result)
        self._abandoned = [transfer for transfer in self._abandoned if not transfer.flags.done()]
        self._start_downloads()
        ended, self._ended_loads = self._ended_loads, EndedLoads()
        return ended

    def start_saves(self, step: Step) -> None:
        """After the step's forward pass. What exceeds the limit is dropped, and a later request with that prefix saves it."""
        self._collect_saves()
        saves = [save for save in step.saves if self._rank.number in save.uploaders]
        if not saves:
            return
        pending = {key for transfer in self._saving for key in transfer.keys}
        wanted = [save for save in saves if save.key not in pending]
        may_save = self._store.is_available() and not self._is_stale()
        room = self._max_save_chunks - sum(len(transfer.keys) for transfer in self._saving) if may_save else 0
        admitted, started = wanted[:room], 0
        try:
            for first in range(0, len(admitted), self._batch_chunks):
                started += self._start_upload(admitted[first : first + self._batch_chunks])
        except torch.OutOfMemoryError as error:
            _log.warning("no memory to save a part of the KV cache: %s", error)
        self._recorder.add(len(wanted) - started, "chunks", "save", "dropped")
        self._ended_saves += len(saves) - started

    def take_report(self) -> Report | None:
        report, self._ended_saves = Report(self._ended_saves, {}), 0
        identity = self._weights.identity()
        if self._reported_weights is not None and (identity.is_pending or identity != self._reported_weights):
            report.weights[self._rank.number] = self._reported_weights = identity
        return report if report.ended_saves or report.weights else None

    def close(self) -> None:
        self._downloads.shutdown(cancel_futures=True)
        self._uploads.shutdown()

    def _is_stale(self) -> bool:
        """The scheduler plans steps for the old weights until it has the report of a reload."""
        if is_stale := self._reloads.has_reloaded():
            self._weights.forget("the weights were reloaded")
        return is_stale

    def _receive(self, loading: _Loading) -> str | None:
        """Writes the batches that have arrived, in order. Returns the result of the load, or None if it continues."""
        while loading.started and loading.started[0][2].flags.done():
            batch, staging, transfer = loading.started.popleft()
            flags = transfer.flags.result()
            if block_ids := plan.received_blocks(batch, self._chunk_blocks, flags):
                try:
                    self._cache.scatter(staging[batch.skipped_blocks : batch.skipped_blocks + len(block_ids)], block_ids)
                except torch.OutOfMemoryError as error:
                    _log.warning("no memory to load a part of the KV cache: %s", error)
                    return "failed"
            loading.loaded_blocks += len(block_ids)
            loading.loaded_chunks += leading_hits(flags)
            if not all(flags):
                return "failed"
        if not (loading.started or loading.waiting):
            return "ok"
        return "timeout" if time.monotonic() >= loading.deadline else None

    def _end_load(self, loading: _Loading, result: str) -> None:
        load, ended = loading.load, self._ended_loads
        del self._loading[load.request_id]
        self._abandoned += [transfer for _, _, transfer in loading.started if not transfer.flags.cancel()]
        ended.request_ids.add(load.request_id)
        if load.is_useful_in_part:
            ended.invalid_block_ids.update(load.block_ids[loading.loaded_blocks :])
        elif result != "ok":
            ended.failed_ids.add(load.request_id)
        self._record("load", loading.loaded_chunks, len(load.keys), result)

    def _start_downloads(self) -> None:
        started = [transfer for loading in self._loading.values() for _, _, transfer in loading.started]
        room = self._max_load_chunks - sum(len(transfer.keys) for transfer in (*started, *self._abandoned))
        for loading in self._loading.values():
            while loading.waiting:
                if (room := room - len(loading.waiting[0].keys)) < 0:
                    return
                try:
                    staging = self._cache.new_staging(len(loading.waiting[0].keys) * self._chunk_blocks)
                except torch.OutOfMemoryError as error:
                    # The next step tries again, until the load's timeout.
                    _log.warning("no memory to load a part of the KV cache: %s", error)
                    return
                batch = loading.waiting.popleft()
                flags = self._downloads.submit(self._store.load, self._names(batch.keys), self._cache.targets(staging, self._chunk_bytes))
                loading.started.append((batch, staging, _Transfer(batch.keys, flags)))

    def _start_upload(self, saves: list[Save]) -> int:
        keys, missing = [save.key for save in saves], self._names([save.key for save in saves if save.is_missing])
        staging = self._cache.gather([block_id for save in saves for block_id in save.block_ids])
        flags = self._uploads.submit(self._store.store, self._names(keys), self._cache.sources(staging, self._chunk_bytes), missing=missing)
        self._saving.append(_Transfer(keys, flags))
        return len(keys)

    def _collect_saves(self) -> None:
        for transfer in [transfer for transfer in self._saving if transfer.flags.done()]:
            self._saving.remove(transfer)
            self._ended_saves += len(transfer.keys)
            self._record("save", sum(transfer.flags.result()), len(transfer.keys), "failed")

    def _record(self, operation: str, moved_chunks: int, all_chunks: int, result_of_rest: str) -> None:
        self._recorder.add(moved_chunks, "chunks", operation, "ok")
        self._recorder.add(moved_chunks * self._chunk_bytes, "bytes", operation)
        self._recorder.add(all_chunks - moved_chunks, "chunks", operation, result_of_rest)

    def _names(self, keys: list[str]) -> list[str]:
        return [self._rank.object_name(key) for key in keys]
