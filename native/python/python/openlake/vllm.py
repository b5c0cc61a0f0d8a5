"""A secondary tier for the offloading connector of vLLM 0.36 (docs/reference/kv-cache.md)."""

import time
from collections.abc import Callable, Iterable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from typing import Any, NamedTuple

from vllm.v1.kv_offload.async_lookup import AsyncLookupManager
from vllm.v1.kv_offload.base import LookupResult, Medium, OffloadingSpec, OffloadKey, ReqContext, ScheduleEndContext
from vllm.v1.kv_offload.file_mapper import FileMapper
from vllm.v1.kv_offload.tiering.base import JobResult, ParentContext, SecondaryTierManager, TransferJob

from ._kv.blocks import BlockStore, ProcessBound
from ._kv.fingerprint import fields_of, fingerprint
from ._kv.lora import LoraAdapters
from ._kv.vllm_settings import calling_config, calling_request, describe_backend_choice, describe_engine, engine_weights, identifies_media

__all__ = ["OpenLakeTier"]

# In each direction. The blocks of a job are transferred in parallel too.
_PARALLEL_JOBS = 8


def _scope(config: Any, offloading: Any, chunk_bytes: int) -> str:
    """What vLLM's own names omit. They have the model's name or path, the dtype of the cache, the block sizes and the parallelism."""
    engine = None if config is None else describe_engine(config)
    layout = fields_of(offloading, ("model", "groups", "kv_cache_layout"))
    return fingerprint([engine, describe_backend_choice(config), chunk_bytes, layout])


class _Lookups(AsyncLookupManager):
    def __init__(self, tier_type: str, exists: Callable[[list[OffloadKey], str], list[bool]]) -> None:
        self._exists = exists
        super().__init__(tier_type)

    def batch_lookup(self, keys: list[OffloadKey], req_context: ReqContext) -> list[bool]:
        return self._exists(keys, req_context.req_id)


class _Sharing(NamedTuple):
    lora_request: Any
    # Of the names of its objects: the digest of the model's and the adapter's weights.
    suffix: str


class _Job(NamedTuple):
    is_load: bool
    keys: list[OffloadKey]
    result: "Future[JobResult]"


class OpenLakeTier(SecondaryTierManager, ProcessBound):
    """Moves chunks between vLLM's CPU tier and a bucket. vLLM calls it under a lock, so only `drain_jobs` and `shutdown` block."""

    medium = Medium.STORAGE

    def __init__(
        self,
        offloading_spec: OffloadingSpec,
        parent_ctx: ParentContext,
        tier_type: str,
        backpressure_detector: object = None,
        access_mode: str = "readwrite",
        **options: Any,
    ) -> None:
        super().__init__(offloading_spec, parent_ctx, tier_type, backpressure_detector, access_mode=access_mode)
        self._bind_to_process()
        config = calling_config()
        scope = _scope(config, offloading_spec.config, self.block_size_bytes)
        self._mapper = FileMapper.from_offloading_spec(
            scope, offloading_spec, blocks_per_file=offloading_spec.blocks_per_chunk, parallel_agnostic=True
        )
        self._blocks = BlockStore(**options)
        self._memory = parent_ctx.kv_view.cast("B")
        self._weights = engine_weights(config)
        self._lora_adapters = LoraAdapters(config)
        self._has_adapters = getattr(config, "lora_config", None) is not None
        self._identifies_media = config is None or identifies_media(config)
        # By request ID. Any other request neither loads nor stores.
        self._sharing: dict[str, _Sharing] = {}
        self._lookups = _Lookups(tier_type, self._exist)
        self._loads = ThreadPoolExecutor(_PARALLEL_JOBS, "openlake-load")
        self._stores = ThreadPoolExecutor(_PARALLEL_JOBS, "openlake-store")
        self._jobs: list[_Job] = []

    def on_new_request(self, req_context: ReqContext) -> Any:
        request = calling_request(req_context.req_id)
        if request is None:
            is_identified = self._identifies_media and not self._has_adapters
        else:
            is_identified = self._identifies_media or not request.mm_features
        lora_request = getattr(request, "lora_request", None)
        if is_identified and (suffix := self._suffix(lora_request)) is not None:
            self._sharing[req_context.req_id] = _Sharing(lora_request, suffix)
        return super().on_new_request(req_context)

    def lookup(self, key: OffloadKey, req_context: ReqContext) -> LookupResult:
        self._check_process()
        if req_context.req_id not in self._sharing:
            return LookupResult.MISS
        is_hit = self._lookups.lookup(key, req_context)
        if is_hit is None:
            return LookupResult.RETRY
        return LookupResult.HIT if is_hit else LookupResult.MISS

    def submit_store(self, job_metadata: TransferJob) -> None:
        self._submit(job_metadata, False, job_metadata.keys, job_metadata.chunk_ids)

    def submit_load(self, job_metadata: TransferJob) -> None:
        # Here and not in a worker, which would need vLLM's lock while `drain_jobs` holds it.
        if job_metadata.materialize():
            self._submit(job_metadata, True, job_metadata.keys, job_metadata.chunk_ids)
        else:
            self._submit(job_metadata, True, (), ())

    def get_finished_jobs(self) -> list[JobResult]:
        results, running = [], []
        for job in self._jobs:
            if not job.result.done():
                running.append(job)
                continue
            result = job.result.result()
            if job.is_load and not result.success:
                # Otherwise the scheduler would repeat the load forever.
                self._lookups.mark_miss(set(job.keys).difference(result.successful_keys))
            elif not job.is_load and result.success:
                self._lookups.mark_present(job.keys)
            results.append(result)
        self._jobs = running
        return results

    def drain_jobs(self) -> None:
        """vLLM calls it only to reset its cache, as it does when the weights change."""
        self._check_process()
        self._weights.forget("the KV cache was reset")
        self._sharing.clear()
        wait([job.result for job in self._jobs])

    def on_schedule_end(self, context: ScheduleEndContext) -> None:
        self._lookups.flush()

    def on_request_finished(self, req_context: ReqContext) -> None:
        self._lookups.cleanup(req_context.req_id)
        self._sharing.pop(req_context.req_id, None)

    def shutdown(self) -> None:
        self._blocks.close()
        self._lookups.shutdown()
        self._loads.shutdown()
        self._stores.shutdown()
        # vLLM cannot unmap its memory while a view of it exists.
        self._memory.release()

    def _suffix(self, lora_request: Any) -> str | None:
        weights = self._weights.identity().digest
        adapter = None if weights is None else self._lora_adapters.digest(lora_request)
        return None if adapter is None else fingerprint([weights, adapter])

    def _names(self, keys: Iterable[OffloadKey], suffix: str) -> list[str]:
        return [f"{self._mapper.get_file_name(key)}.{suffix}" for key in keys]

    def _exist(self, keys: list[OffloadKey], request_id: str) -> list[bool]:
        """Runs in another thread, perhaps after the request has ended."""
        sharing = self._sharing.get(request_id)
        return [False] * len(keys) if sharing is None else self._blocks.exists(self._names(keys, sharing.suffix))

    def _submit(self, job: TransferJob, is_load: bool, keys: Iterable[OffloadKey], chunk_ids: Iterable[int]) -> None:
        self._check_process()
        listed, ids = list(keys), [int(each) for each in chunk_ids]
        sharing = self._sharing.get(job.req_context.req_id)
        # The adapter may have been replaced while the request waited.
        if sharing is None or self._suffix(sharing.lora_request) != sharing.suffix:
            self._skip(job, is_load, listed)
            return
        # Here, because a store can outlast its request.
        names = self._names(listed, sharing.suffix)
        pool = self._loads if is_load else self._stores
        self._jobs.append(_Job(is_load, listed, pool.submit(self._transfer, job.job_id, is_load, listed, names, ids)))

    def _skip(self, job: TransferJob, is_load: bool, keys: list[OffloadKey]) -> None:
        """A load misses. A store succeeds with nothing, because vLLM would count it as an error of the tier."""
        missed = keys if is_load else []
        result: Future[JobResult] = Future()
        result.set_result(JobResult(job.job_id, success=not missed, successful_keys=[] if missed else None, transfer_bytes=0))
        self._jobs.append(_Job(is_load, missed, result))

    def _transfer(self, job_id: int, is_load: bool, keys: list[OffloadKey], names: list[str], chunk_ids: list[int]) -> JobResult:
        started, size = time.monotonic(), self.block_size_bytes
        blocks = [[self._memory[chunk_id * size : (chunk_id + 1) * size]] for chunk_id in chunk_ids]
        flags = (self._blocks.load if is_load else self._blocks.store)(names, blocks)
        finished = time.monotonic()
        moved = [key for key, is_moved in zip(keys, flags, strict=True) if is_moved]
        return JobResult(
            job_id,
            success=all(flags),
            successful_keys=moved if is_load and not all(flags) else None,
            transfer_time=finished - started,
            transfer_bytes=len(moved) * size,
            finished_at=finished,
        )
