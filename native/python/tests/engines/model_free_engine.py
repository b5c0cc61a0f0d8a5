"""vLLM's real scheduler and the real connector, with arithmetic in place of a model.

Each token writes values that depend on everything before it, on its layer and on its rank. Each step reads the whole context of its
requests from the paged cache, as attention does, and fails if a value is not the one that the request would have computed.
"""

import contextlib
import itertools
import pickle
import time
import zlib
from collections import Counter, deque
from types import SimpleNamespace

import torch
import vllm.config
from model_configs import vllm_config
from vllm.distributed.kv_transfer.kv_connector.factory import KVConnectorFactory
from vllm.distributed.kv_transfer.kv_connector.utils import KVOutputAggregator
from vllm.distributed.kv_transfer.kv_connector.v1 import KVConnectorRole
from vllm.multimodal.inputs import MultiModalFeatureSpec, MultiModalKwargsItem, PlaceholderRange
from vllm.sampling_params import SamplingParams
from vllm.utils.hashing import sha256
from vllm.v1 import kv_cache_interface as kv
from vllm.v1.core.encoder_cache_manager import EncoderCacheManager
from vllm.v1.core.kv_cache_utils import get_request_block_hasher, init_none_hash
from vllm.v1.core.sched.async_scheduler import AsyncScheduler
from vllm.v1.core.sched.scheduler import Scheduler
from vllm.v1.core.single_type_kv_cache_manager import FullAttentionManager, SlidingWindowManager
from vllm.v1.outputs import KVConnectorOutput, ModelRunnerOutput
from vllm.v1.request import Request, RequestStatus

BLOCK_TOKENS, CHUNK_TOKENS, HEADS, HEAD_SIZE = 16, 64, 2, 4
LAYERS = ("layers.0", "layers.1", "layers.2")
CHUNK_BYTES = CHUNK_TOKENS * len(LAYERS) * HEADS * 2 * HEAD_SIZE * 4
IMAGE = PlaceholderRange(offset=CHUNK_TOKENS + 5, length=20)
NO_TIMEOUTS = {"timeout_seconds": 3600, "lookup_timeout_seconds": 3600, "load_timeout_seconds": 3600}
_MODEL = {
    **dict.fromkeys(("is_hybrid", "is_attention_free", "is_diffusion", "is_encoder_decoder", "uses_mrope"), False),
    **{"supports_multimodal_inputs": False, "is_prefix_caching_supported": True, "runner_type": "generate", "multimodal_config": None},
    **{"architecture": "LlamaForCausalLM", "max_model_len": 2048},
}
_numbers = itertools.count()
init_none_hash(sha256)


class Backend:
    """Stands for the attention backend that the engine chose."""


class Attention(SimpleNamespace):
    """Stands for vLLM's class, which needs a device."""

    __module__ = "vllm.model_executor.layers.attention.attention"
    attn_backend, num_kv_heads = Backend, HEADS

    def get_attn_backend(self):
        return self.attn_backend


def prompt(seed, token_count):
    return [(seed * 7919 + position * 31) % 50000 for position in range(token_count)]


def group(manager=FullAttentionManager, layers=LAYERS, **params):
    spec = kv.AttentionSpec(block_size=BLOCK_TOKENS, num_kv_heads=HEADS, head_size=HEAD_SIZE, dtype=torch.float32)
    return kv.KVCacheGroup(dict.fromkeys(layers, spec), kv.ManagerConfig(manager, manager.Params(**params)), BLOCK_TOKENS)


def states(request, tokens):
    """A number for each position, which depends on all inputs up to it."""
    state, found = zlib.crc32(repr([request.cache_salt, getattr(request.lora_request, "lora_path", None)]).encode()), []
    images = {each.mm_position.offset: each.identifier for each in request.mm_features}
    for position, token in enumerate(tokens):
        found.append(state := zlib.crc32(f"{token} {images.get(position)}".encode(), state))
    return torch.tensor(found) % (1 << 20)


class Engine(contextlib.AbstractContextManager):
    """`settings` has changes of vLLM's configuration by section. `order` is that of [block, head, token, value] in memory.

    `model` may be a list, with the folder that each rank sees. `replicas` consecutive ranks compute the same values.
    """

    def __init__(self, model, url, *, options=None, settings=None, ranks=1, blocks=64, window=None, is_async=False, **cache):
        self._models = model if isinstance(model, list) else [model] * ranks
        self._ranks, self._replicas, self._window, self._is_async = ranks, cache.pop("replicas", 1), window, is_async
        self._options = {"url": url, "chunk_tokens": CHUNK_TOKENS, **NO_TIMEOUTS, **(options or {})}
        self._settings, self._blocks = settings or {}, blocks
        groups = cache.pop("groups", None) or [group(SlidingWindowManager, sliding_window=window) if window else group()]
        self._cache_config = kv.KVCacheConfig(blocks, [], groups, kv_tp_replicas=cache.pop("declared_replicas", 1))
        self.workers, self.caches, self.scheduler = [], [], None
        try:
            self._start(**cache)
        except BaseException:
            self.__exit__()
            raise
        self._aggregator, self._in_flight, self._tokens = KVOutputAggregator(ranks), deque(), {}
        self.stats, self.computed_tokens = Counter(), Counter()

    def _config(self, rank=0):
        config = vllm.config.VllmConfig(device_config=vllm.config.DeviceConfig("cpu"))
        config.model_config = SimpleNamespace(**vars(vllm_config(self._models[rank]).model_config) | _MODEL)
        config.kv_transfer_config = vllm.config.KVTransferConfig(
            kv_connector="OpenLakeKVConnector",
            kv_connector_module_path="openlake.vllm_connector",
            kv_role="kv_both",
            kv_connector_extra_config=self._options,
        )
        steps = {"max_num_batched_tokens": 100, "max_num_scheduled_tokens": 100, "max_num_seqs": 8, "enable_chunked_prefill": True}
        defaults = {
            "cache_config": {"block_size": BLOCK_TOKENS, "num_gpu_blocks": self._blocks, "enable_prefix_caching": True},
            "parallel_config": {"rank": rank, "tensor_parallel_size": self._ranks, "world_size": self._ranks},
            "scheduler_config": {**steps, "async_scheduling": self._is_async, "disable_hybrid_kv_cache_manager": True},
        }
        for section, values in (*defaults.items(), *self._settings.items()):
            vars(getattr(config, section) if section else config).update(values)
        return config

    def _start(self, order=(0, 1, 2, 3), dtype=torch.float32, backend=Backend, isa="vec", layer_of_rank=None):
        shape = (self._blocks, HEADS, BLOCK_TOKENS, 2 * HEAD_SIZE)
        for rank in range(self._ranks):
            config = self._config(rank)
            layer = layer_of_rank(rank) if layer_of_rank else Attention(attn_backend=backend, isa=isa)
            config.compilation_config.static_forward_context.update(dict.fromkeys(LAYERS, layer))
            self.workers.append(KVConnectorFactory.create_connector(config, KVConnectorRole.WORKER, self._cache_config))
            self.caches.append([torch.empty_permuted(shape, order, dtype=dtype).fill_(-1) for _ in LAYERS])
            self.workers[-1].register_kv_caches(dict(zip(LAYERS, self.caches[-1], strict=True)))
        outputs = SimpleNamespace(accept_tokens=lambda *_: True)
        kind = AsyncScheduler if self._is_async else Scheduler
        self.scheduler = kind(self._config(), self._cache_config, outputs, BLOCK_TOKENS, collect_stats=True)
        self.scheduler.max_num_encoder_input_tokens, self.scheduler.encoder_cache_manager = 1000, EncoderCacheManager(1000)
        handshakes = {(0, rank): worker.get_handshake_metadata() for rank, worker in enumerate(self.workers)}
        self.scheduler.connector.set_xfer_handshake_metadata_pp_aware(pickle.loads(pickle.dumps(handshakes)))

    def __exit__(self, *exception):
        for connector in (*self.workers, *([self.scheduler.connector] if self.scheduler else [])):
            connector.shutdown()

    def add(self, tokens, *, max_tokens=2, request_id=None, image=None, **fields):
        images = image and [MultiModalFeatureSpec(MultiModalKwargsItem.dummy(), "image", image, IMAGE)]
        sampling, hasher = SamplingParams(max_tokens=max_tokens, ignore_eos=True), get_request_block_hasher(BLOCK_TOKENS, sha256)
        request = Request(
            request_id or str(next(_numbers)), list(tokens), sampling, None, mm_features=images, block_hasher=hasher, **fields
        )
        self._tokens[request] = list(tokens)
        self.scheduler.add_request(request)
        return request

    def abort(self, request):
        self.scheduler.finish_requests(request.request_id, RequestStatus.FINISHED_ABORTED)

    def reused(self, tokens, **fields):
        """Runs a request to its end, and returns how many tokens of its prompt were not computed."""
        request = self.add(tokens, max_tokens=1, **fields)
        self.drain()
        assert request.status == RequestStatus.FINISHED_LENGTH_CAPPED
        return len(tokens) - self.computed_tokens[request]

    def drain(self):
        """Until the engine would sleep. No block may then be in use."""
        self.run_until(lambda: not self.scheduler.has_requests())
        while self._in_flight:
            self._update()
        assert self.scheduler.kv_cache_manager.block_pool.get_num_free_blocks() == self._blocks - 1

    def run_until(self, condition):
        """The deadline only ends a run that hangs."""
        deadline = time.monotonic() + 300
        while not condition():
            assert time.monotonic() < deadline
            if not self.step():
                time.sleep(0.002)

    def step(self):
        plan = self.scheduler.schedule()
        ids = list(plan.num_scheduled_tokens)
        work = [self._work(self.scheduler.requests[each], plan.num_scheduled_tokens[each]) for each in ids]
        outputs = [self._execute(rank, plan, work) for rank in range(self._ranks)]
        outputs = [ModelRunnerOutput(ids, [list(each.sampled) for each in work], kv_connector_output=output) for output in outputs]
        self._in_flight.append((plan, self._aggregator.aggregate(outputs)))
        # With asynchronous scheduling, the next step is planned before this one has reported.
        while len(self._in_flight) > self._is_async:
            self._update()
        return bool(ids)

    def _update(self):
        for outputs in self.scheduler.update_from_output(*self._in_flight.popleft()).values():
            self.stats.update(getattr(outputs.scheduler_stats, "kv_connector_stats", None) or {})

    def _work(self, request, count):
        end, tokens = request.num_computed_tokens, self._tokens[request]
        self.computed_tokens[request] += count
        values = states(request, tokens[:end])
        if end == len(tokens):
            tokens.append(int(values[-1]) % 50000)
        sampled = [] if request.is_prefill_chunk else [tokens[end]]
        [table] = self.scheduler.kv_cache_manager.get_block_ids(request.request_id)
        positions = torch.arange(max(end - count - self._window + 1, 0) if self._window else 0, end)
        slots = (torch.tensor(table)[positions // BLOCK_TOKENS], positions % BLOCK_TOKENS)
        return SimpleNamespace(count=count, values=values[positions], slots=slots, sampled=sampled)

    def _execute(self, rank, plan, work):
        """The calls of vLLM's model runner, in its order."""
        worker = self.workers[rank]
        worker.bind_connector_metadata(pickle.loads(pickle.dumps(plan.kv_connector_metadata)))
        for number, layer in enumerate(self.caches[rank]):
            cell = torch.arange(HEADS * 2 * HEAD_SIZE).view(HEADS, -1) + 100 * number + 1000 * (rank // self._replicas)
            expected = [(each.values[:, None, None] + cell).to(layer.dtype) for each in work]
            for each, values in zip(work, expected, strict=True):
                layer[each.slots[0][-each.count :], :, each.slots[1][-each.count :]] = values[-each.count :]
            for each, values in zip(work, expected, strict=True):
                assert torch.equal(layer[each.slots[0], :, each.slots[1]], values), "a request attends to a wrong KV cache"
        worker.start_load_kv(None)
        worker.wait_for_save()
        results = worker.get_transfer_results(plan.finished_req_ids)
        output = KVConnectorOutput(
            finished_sending=results.finished_sending,
            finished_recving=results.finished_recving,
            failed_recving=results.failed_recving,
            invalid_block_ids=worker.get_block_ids_with_load_errors(),
            kv_connector_stats=worker.get_kv_connector_stats(),
            kv_connector_worker_meta=worker.build_connector_worker_meta(),
        )
        worker.clear_connector_metadata()
        return output
