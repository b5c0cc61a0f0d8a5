"""A KV connector for vLLM 0.32 and 0.36, through which replicas share the KV cache of prompts in a cache bucket.

    vllm serve MODEL --kv-transfer-config '{"kv_connector": "OpenLakeKVConnector", "kv_connector_module_path": "openlake.vllm_connector",
      "kv_role": "kv_both", "kv_connector_extra_config": {"url": "s3://kv-cache/my-model"}}'

It saves each complete chunk of a prompt as one object for each rank, and loads the longest prefix that all ranks have. Ranks that hold the
same values, as with MLA or fewer KV heads than ranks, share one object. Generated tokens are saved once they are part of a later prompt.
The role `kv_producer` only saves, and `kv_consumer` only loads. No GPU has run it.

Options, in `kv_connector_extra_config`:

    url                     required  `s3://BUCKET` or `s3://BUCKET/PREFIX`.
    chunk_tokens            256       The tokens of an object, rounded up to whole blocks. Replicas must agree on it.
    lookup_timeout_seconds  2         How long a request waits for its lookup. It is then computed.
    load_timeout_seconds    10        How long a request waits for its load. The rest of its prompt is then computed.
    max_pending_load_bytes  1 GiB     Host memory of each rank for loads in flight. Further loads wait.
    max_pending_save_bytes  2 GiB     Host memory of each rank for saves in flight. Further saves are dropped.
    threads                 16        As for `BlockStore`, like the arguments of `Client`: `endpoint_url`, `transport` and so on.

With a GPU that memory is pinned. PyTorch rounds up each buffer and keeps it for reuse, so the process can hold more than the limits.

While the drive of a chunk is unreachable, the chunk is saved under a further name on another drive.

A failure of the store fails no request: the connector sets `kv_load_failure_policy` to `recompute`, whatever was configured. Within a
`MultiConnector`, which has never run it, set that policy on the outer configuration.

Keys cover the tokens, images, embeddings and salt of a request, the weights of its LoRA adapter, the model's files and settings, the
release of vLLM, the parallelism, and the attention backend and layout that each worker chose. Weights above 1 GiB are hashed in the
background, and the engine neither loads nor saves until then. It stops doing so for good if its weights may have changed: after vLLM
resets the connector's cache, as it does for sleep mode or a pause that clears caches, after `reload_weights` with a checkpoint, and after
a change of the model's files during the start. Whatever else replaces weights in a running engine must cause such a reset. If prefix
caching and the multimodal processor cache are both off, vLLM does not hash media, and requests with media bypass the bucket.

Counters in vLLM's `/metrics`, besides its own `vllm:external_prefix_cache_hits_total`:

    vllm:openlake_chunks_total           operation=lookup: result=hit, miss, failed, timeout
                                         operation=load:   result=ok, failed, timeout, cancelled (for each rank)
                                         operation=save:   result=ok, failed, dropped (for each object)
    vllm:openlake_bytes_total            operation=load, save
    vllm:openlake_transport_bytes_total  transport=http, direct, verbs, tcp, shm
    vllm:openlake_errors_total           code=Timeout, AccessDenied, WriteDeclined and so on

The engine does not start with:

- an unknown or invalid option, an unreachable endpoint, a missing bucket, an unusable transport, or credentials that cannot read `url`;
- layers with a recurrent state (Mamba, linear attention), or any cache but full and sliding-window attention. A model with both of these
  works, but vLLM turns off its hybrid KV cache manager, so that the sliding-window layers need as much memory as the others;
- a model, platform or attention backend for which vLLM does not allow prefix caching. `--no-enable-prefix-caching` itself works;
- `--weight-transfer-config`, prefill context parallelism, or several ranks with an external launcher;
- a `--prefix-caching-hash-algo` that has a random seed, unless `PYTHONHASHSEED` is set.
"""

import logging
from typing import Any

import torch
from vllm.distributed.kv_transfer.kv_connector.v1.base import KVConnectorBase_V1, KVConnectorRole, KVConnectorTransferResults

from ._connector.chunk_store import ChunkStore
from ._connector.messages import Rank, Report, Step
from ._connector.metrics import PrometheusMetrics, Recorder, Stats
from ._connector.options import parse_options
from ._connector.refusals import check_reads, check_settings
from ._connector.scheduler import SchedulerSide
from ._connector.worker import WorkerSide

__all__ = ["OpenLakeKVConnector"]

_log = logging.getLogger("openlake")


class OpenLakeKVConnector(KVConnectorBase_V1):
    """vLLM creates one in its scheduler and one in each worker. This class only translates vLLM's calls."""

    def __init__(self, vllm_config: Any, role: KVConnectorRole, kv_cache_config: Any) -> None:
        super().__init__(vllm_config, role, kv_cache_config)
        options = parse_options(vllm_config.kv_transfer_config.kv_connector_extra_config)
        check_settings(vllm_config)
        # A cache may evict a chunk after its lookup, and vLLM's default would fail the request. The scheduler reads this next.
        vllm_config.kv_transfer_config.kv_load_failure_policy = "recompute"
        self._store = ChunkStore(**options.store)
        self._recorder = Recorder(self._store)
        self._invalid_block_ids: set[int] = set()
        if role == KVConnectorRole.WORKER:
            check_reads(self._store.client, options.store["url"])
            self._worker = WorkerSide(vllm_config, options, self._store, self._recorder)
            return
        self._scheduler = SchedulerSide(vllm_config, options, self._store, self._recorder)
        if self._store._patiently(lambda client: client.is_cache(options.store["url"])) is False:
            _log.warning("%s is not in a cache bucket, so nothing evicts its chunks", options.store["url"])

    @classmethod
    def get_required_kvcache_layout(cls, vllm_config: Any) -> None:
        """Any layout works. vLLM asks before it plans the cache, where a model with Mamba layers would fail without naming a cause."""
        check_settings(vllm_config)

    @property
    def requires_kv_delivery(self) -> bool:
        return False

    def shutdown(self) -> None:
        (self._worker if self.role == KVConnectorRole.WORKER else self._scheduler).close()
        self._store.close()

    def get_kv_connector_stats(self) -> Stats | None:
        return self._recorder.take()

    @classmethod
    def build_kv_connector_stats(cls, data: dict[str, int] | None = None) -> Stats:
        return Stats(dict(data or {}))

    @classmethod
    def build_prom_metrics(
        cls, vllm_config: Any, metric_types: Any, labelnames: list[str], per_engine_labelvalues: dict[int, list[object]]
    ) -> PrometheusMetrics:
        return PrometheusMetrics(vllm_config, metric_types, labelnames, per_engine_labelvalues)

    # In the scheduler.

    def bind_kv_cache_manager(self, kv_cache_manager: Any) -> None:
        super().bind_kv_cache_manager(kv_cache_manager)
        self._scheduler.bind(kv_cache_manager)

    def set_xfer_handshake_metadata_pp_aware(self, metadata: dict[tuple[int, int], Rank]) -> None:
        self._scheduler.set_ranks(metadata.values())

    def on_new_request(self, request: Any) -> None:
        self._scheduler.add(request)

    def may_load_async(self, request: Any) -> bool:
        return bool(self._kv_transfer_config.is_kv_consumer)

    def get_num_new_matched_tokens(self, request: Any, num_computed_tokens: int) -> tuple[int | None, bool]:
        """Every load is asynchronous: it delays no other request, and vLLM recovers from its failure before the request has run."""
        tokens = self._scheduler.match(request, num_computed_tokens)
        return tokens, bool(tokens)

    def update_state_after_alloc(self, request: Any, blocks: Any, num_external_tokens: int) -> None:
        self._scheduler.allocated(request, blocks.get_block_ids()[0], num_external_tokens)

    def build_connector_meta(self, scheduler_output: Any) -> Step:
        return self._scheduler.finish_step(scheduler_output.num_scheduled_tokens)

    def update_connector_output(self, connector_output: Any) -> None:
        if (report := connector_output.kv_connector_worker_meta) is not None:
            self._scheduler.receive(report)

    def has_pending_push_work(self) -> bool:
        """Workers report only in a step, so an idle engine would not count its last saves."""
        return self._scheduler.pending_saves > 0

    def request_finished(self, request: Any, block_ids: list[int]) -> tuple[bool, None]:
        """No save holds a block, and vLLM itself keeps those of a load until all workers have ended it."""
        self._scheduler.remove(request.request_id)
        return False, None

    def reset_cache(self) -> bool:
        self._scheduler.reset("the KV cache was reset")
        return True

    # In a worker.

    def register_kv_caches(self, kv_caches: dict[str, torch.Tensor]) -> None:
        self._worker.register(kv_caches, self._kv_cache_config.num_blocks)

    def get_handshake_metadata(self) -> Rank:
        return self._worker.identify(self._kv_cache_config)

    def start_load_kv(self, forward_context: Any, **kwargs: Any) -> None:
        self._worker.start_loads(self._get_connector_metadata())

    def wait_for_layer_load(self, layer_name: str) -> None:
        """A request runs only after its load."""

    def save_kv_layer(self, layer_name: str, kv_layer: torch.Tensor, attn_metadata: Any, **kwargs: Any) -> None:
        """All layers are saved together, because a CUDA graph skips this call."""

    def wait_for_save(self) -> None:
        self._worker.start_saves(self._get_connector_metadata())

    def get_transfer_results(self, finished_req_ids: set[str]) -> KVConnectorTransferResults:
        ended = self._worker.advance_loads()
        self._invalid_block_ids |= ended.invalid_block_ids
        return KVConnectorTransferResults(finished_recving=ended.request_ids, failed_recving=ended.failed_ids)

    def get_block_ids_with_load_errors(self) -> set[int]:
        block_ids, self._invalid_block_ids = self._invalid_block_ids, set()
        return block_ids

    def build_connector_worker_meta(self) -> Report | None:
        return self._worker.take_report()
