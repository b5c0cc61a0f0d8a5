"""vLLM's tiering manager, with its factory and its shared memory, loads the tier from the configuration of the manual."""

import contextlib
import hashlib
import os
import uuid

import numpy as np
from local_cluster import wait_until
from vllm.v1.kv_offload import base, config
from vllm.v1.kv_offload.base import LookupResult
from vllm.v1.kv_offload.tiering.spec import TieringOffloadingSpec

from openlake import BlockStore

TIER = {"type": "OpenLakeTier", "module_path": "openlake.vllm"}
CHUNK_BYTES = 1 << 20
KEYS = [base.make_offload_key(hashlib.sha256(bytes([number])).digest(), 0) for number in range(6)]
CHUNKS = np.random.default_rng(1).integers(-128, 128, (len(KEYS), CHUNK_BYTES), dtype=np.int8)


class Scheduler(contextlib.AbstractContextManager):
    """Calls the manager as vLLM's scheduler does, for one request."""

    def __init__(self, tier, model="org/model"):
        offloading = config.OffloadingConfig(
            groups=(config.OffloadingGroupConfig(16, ("layer0",), 0),),
            worker_kv_bytes_per_block=CHUNK_BYTES,
            enable_kv_cache_events=False,
            extra_config={"cpu_bytes_to_use": 16 * CHUNK_BYTES, "secondary_tiers": [dict(tier)]},
            engine_id=uuid.uuid4().hex,
            model=config.OffloadingModelConfig(model, "float16"),
            cache=config.OffloadingCacheConfig(16, 1),
            parallel=config.OffloadingParallelConfig(0, 1, 1, 1, 1, 1, 1, 0, 1, None, True),
        )
        self.manager = TieringOffloadingSpec(offloading).get_manager()
        self.request = base.ReqContext("request")
        self.manager.on_new_request(self.request)

    def __exit__(self, *exception):
        self.manager.shutdown()

    def rows(self):
        return np.asarray(self.manager.primary_tier.get_kv_memoryview())

    def step_until(self, what, condition):
        def step():
            with self.manager.lock:
                self.manager.on_schedule_end(base.ScheduleEndContext((), (), ("request",)))
            return condition()

        wait_until(what, step)

    def store(self, count):
        with self.manager.lock:
            prepared = self.manager.prepare_store(KEYS[:count], self.request, trigger=base.StoreTrigger.ON_COMPUTE)
            self.rows()[prepared.store_spec.chunk_ids] = CHUNKS[:count]
            self.manager.complete_store(KEYS[:count], self.request, trigger=base.StoreTrigger.ON_COMPUTE)
        self.step_until("the store", lambda: not self.manager.has_pending_work())

    def lookup(self):
        with self.manager.lock:
            return [self.manager.lookup(key, self.request) for key in KEYS]

    def hits(self):
        self.step_until("the lookups", lambda: LookupResult.RETRY not in self.lookup())
        return [result != LookupResult.MISS for result in self.lookup()]

    def promote(self, count):
        with self.manager.lock:
            assert self.manager.commit_hits(KEYS[:count], self.request) is not None
        self.step_until("the load", lambda: set(self.lookup()) <= {LookupResult.HIT, LookupResult.MISS})

    def read(self, count):
        with self.manager.lock:
            return self.rows()[self.manager.prepare_load(KEYS[:count], self.request).chunk_ids]


def check_round_trip(tier):
    with Scheduler(tier) as first:
        first.store(4)
    with Scheduler(tier) as second:
        assert second.hits() == [True] * 4 + [False] * 2
        second.promote(4)
        assert np.array_equal(second.read(4), CHUNKS[:4])
    with Scheduler(tier, "org/other") as other:
        assert not any(other.hits())


def test_another_engine_loads_the_chunks(options, transport):
    check_round_trip({**TIER, **options, "transport": transport})


def test_the_s3_tier_of_vllm_works_too(cache_url):
    scheme, address = os.environ["AWS_ENDPOINT_URL"].split("://")
    store = {"bucket": cache_url.removeprefix("s3://"), "endpoint_override": address, "scheme": scheme, "region": os.environ["AWS_REGION"]}
    check_round_trip({"type": "obj", "prefix": "vllm-s3", "store_config": store})


def test_a_chunk_that_is_evicted_after_its_lookup_becomes_a_miss(options):
    with Scheduler(TIER | options) as first:
        first.store(4)
    with Scheduler(TIER | options) as second, BlockStore(**options) as blocks:
        assert sum(second.hits()) == 4
        assert blocks.delete([key for key in blocks.keys() if base.get_offload_block_hash(KEYS[3]).hex() in key]) == [True]
        second.promote(4)
        assert second.hits() == [True] * 3 + [False] * 3
        assert np.array_equal(second.read(3), CHUNKS[:3])
