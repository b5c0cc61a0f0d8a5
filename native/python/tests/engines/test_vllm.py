"""vLLM's tiering manager, with its factory and its shared memory, loads the tier from the configuration of the manual."""

import contextlib
import dataclasses
import hashlib
import json
import pickle
import re
import uuid
from types import SimpleNamespace

import numpy as np
import pytest
import torch
import vllm.config
import vllm.envs
import yaml
from file_times import engine_start
from local_cluster import ROOT, wait_until
from machines import check_only_equal_machines_share
from manual import commands, examples
from model_configs import CONFIG, VARIANTS, model_folder, vllm_config, without_media_hashes
from vllm.distributed.kv_transfer.kv_connector.factory import KVConnectorFactory
from vllm.distributed.kv_transfer.kv_connector.v1 import KVConnectorRole
from vllm.lora.request import LoRARequest
from vllm.v1 import kv_cache_interface as kv
from vllm.v1.core.single_type_kv_cache_manager import FullAttentionManager
from vllm.v1.kv_offload import base, config
from vllm.v1.kv_offload.base import LookupResult
from vllm.v1.kv_offload.tiering.spec import TieringOffloadingSpec

from openlake import BlockStore, Client
from openlake._connector import metrics as connector_metrics
from openlake._connector.options import parse_options
from openlake._kv import lora as lora_adapters
from openlake._kv import vllm_settings as settings
from openlake._model_mirror import mirror_model

PAGE = "../reference/kv-cache.md"
TIER = {"type": "OpenLakeTier", "module_path": "openlake.vllm"}
CHUNK_BYTES = 1 << 20
KEYS = [base.make_offload_key(hashlib.sha256(bytes([number])).digest(), 0) for number in range(6)]
CHUNKS = np.random.default_rng(1).integers(-128, 128, (len(KEYS), CHUNK_BYTES), dtype=np.int8)


class Scheduler(contextlib.AbstractContextManager):
    """Calls the manager as vLLM's scheduler does, for one request."""

    def __init__(self, tier, model="org/model", vllm_config=None, request=None, **changes):
        """Like vLLM's connector, this has `vllm_config` and `request`, and does not pass them on."""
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
        self.manager = TieringOffloadingSpec(dataclasses.replace(offloading, **changes)).get_manager()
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


@pytest.fixture
def engine(tmp_path):
    return vllm_config(model_folder(tmp_path))


def check_round_trip(tier, engine=None):
    with Scheduler(tier, vllm_config=engine) as first:
        first.store(4)
    with Scheduler(tier, vllm_config=engine) as second:
        assert second.hits() == [True] * 4 + [False] * 2
        second.promote(4)
        assert np.array_equal(second.read(4), CHUNKS[:4])
    with Scheduler(tier, "org/other", engine) as other:
        assert not any(other.hits())


def test_another_engine_loads_the_chunks(options, transport, engine):
    check_round_trip({**TIER, **options, "transport": transport}, engine)


def test_the_command_of_the_manual(cache_url, engine):
    [words] = commands(PAGE, "vllm serve", cache_url)
    extra = vllm.config.KVTransferConfig(**json.loads(words[-1])).kv_connector_extra_config
    assert extra["spec_name"] == TieringOffloadingSpec.__name__
    assert set(extra) <= TieringOffloadingSpec.get_extra_config_keys(extra) | {"spec_name", "block_size"}
    check_round_trip(extra["secondary_tiers"][0] | {"timeout_seconds": 3600}, engine)


def test_the_command_and_the_manifest_of_the_guide_configure_the_connector(cache_url):
    [words] = commands("cache-vllm.md", "vllm serve", cache_url)
    resources = {each["kind"]: each for each in yaml.safe_load_all(*examples("cache-vllm.md", "yaml", cache_url))}
    [container] = resources["Deployment"]["spec"]["template"]["spec"]["containers"]
    assert container["args"][-2] == words[-2] and json.loads(container["args"][-1]) == json.loads(words[-1])
    transfer = vllm.config.KVTransferConfig(**json.loads(words[-1]))
    assert KVConnectorFactory.get_connector_class(transfer).__module__ == "openlake.vllm_connector"
    BlockStore(**parse_options(transfer.kv_connector_extra_config).store).close()
    assert resources["OpenLakeBucket"]["metadata"]["name"] == cache_url.removeprefix("s3://")
    assert container["envFrom"] == [{"secretRef": {"name": resources["OpenLakeUser"]["metadata"]["name"]}}]


def test_the_reference_has_the_defaults_and_metrics_of_the_connector():
    page = (ROOT / "docs/operating" / PAGE).read_text()
    rows = re.findall(r"^\| `(\w+)` \| (\d+)( GiB)? \|", page, re.MULTILINE)
    defaults = parse_options({"url": "s3://bucket"})._asdict()
    assert {name: int(number) << (30 if unit else 0) for name, number, unit in rows} | {"store": defaults["store"]} == defaults
    assert re.findall(r"^\| `vllm:openlake_(\w+)_total`", page, re.MULTILINE) == list(connector_metrics._COUNTERS)


def names_in_connector(cache_url, model_config):
    """The names of KEYS in the scheduler's half of vLLM's own connector, which the command of the manual configures."""
    [words] = commands(PAGE, "vllm serve", cache_url)
    transfer = vllm.config.KVTransferConfig(**json.loads(words[-1]))
    transfer.kv_connector_extra_config["cpu_bytes_to_use"] = 16 * CHUNK_BYTES
    engine = vllm.config.VllmConfig(device_config=vllm.config.DeviceConfig("cpu"))
    model_config.use_mla, model_config.max_model_len = False, 2048
    engine.model_config, engine.kv_transfer_config = model_config, transfer
    layer = kv.AttentionSpec(block_size=engine.cache_config.block_size, num_kv_heads=3, head_size=64, dtype=torch.bfloat16)
    group = kv.KVCacheGroup({"layer0": layer}, kv.ManagerConfig(FullAttentionManager, FullAttentionManager.Params()), layer.block_size)
    stage = kv.KVCacheStage(layer.page_size_bytes, frozenset({"layer0"}))
    cache = kv.KVCacheConfig(64, [], [group], global_kv_cache_groups=(group,), pipeline_stages=(stage,))
    connector = KVConnectorFactory.create_connector(engine, KVConnectorRole.SCHEDULER, cache)
    try:
        return connector.scheduler.manager.secondary_tiers[0]._names(KEYS, "weights")
    finally:
        connector.shutdown()


def test_the_tier_finds_the_configuration_of_the_connector_that_creates_it(cache_url, tmp_path):
    model = model_folder(tmp_path)
    # vLLM passes no revision to a tier.
    first, same, other = (names_in_connector(cache_url, vllm_config(model, revision=name).model_config) for name in ("v1", "v1", "v2"))
    assert first == same and set(first).isdisjoint(other)


def test_the_s3_tier_of_vllm_works_too(cache_url):
    check_round_trip(json.loads(*examples(PAGE, "json", cache_url)))


def hit_count(options, **changes):
    with Scheduler(TIER | options, **changes) as scheduler:
        return sum(scheduler.hits())


def stored_count(options):
    with BlockStore(**options) as blocks:
        return len(blocks.keys())


def test_another_layout_misses(options, engine):
    with Scheduler(TIER | options, vllm_config=engine, kv_cache_layout="LBHNC") as first:
        first.store(4)
    assert [hit_count(options, vllm_config=engine, kv_cache_layout=layout) for layout in ("LBHNC", "LBNHC")] == [4, 0]


def test_other_weights_at_the_same_path_miss(options, engine, tmp_path):
    with Scheduler(TIER | options, vllm_config=engine) as first:
        first.store(4)
    assert hit_count(options, vllm_config=engine) == 4
    model_folder(tmp_path, weights=b"tuned")
    assert hit_count(options, vllm_config=engine) == 0


def test_unidentified_weights_are_not_stored(options, tmp_path):
    trained, with_adapters = (vllm_config(model_folder(tmp_path)) for _ in range(2))
    trained.weight_transfer_config, with_adapters.lora_config = object(), vllm.config.LoRAConfig()
    # With adapters, the tier must find the request.
    for engine in (None, trained, with_adapters, vllm_config(str(tmp_path), load_format="tensorizer")):
        with Scheduler(TIER | options, vllm_config=engine) as scheduler:
            scheduler.store(4)
    assert stored_count(options) == 0


def test_nothing_is_stored_after_a_reset(options, engine):
    with Scheduler(TIER | options, vllm_config=engine) as scheduler:
        scheduler.manager.reset_cache()
        scheduler.manager.on_new_request(scheduler.request)
        scheduler.store(4)
    assert stored_count(options) == 0


@pytest.mark.parametrize("is_replaced", [False, True])
def test_a_model_that_was_replaced_in_its_bucket_during_the_start_is_not_stored(options, s3, bucket, tmp_path, is_replaced):
    for name, content in (("config.json", json.dumps(CONFIG)), ("model.safetensors", "base")):
        s3.put_object(Bucket=bucket, Key=name, Body=content)
    with Client("http") as client:
        folder = mirror_model(client, f"s3://{bucket}/", str(tmp_path))
    engine = vllm_config(folder, load_format="openlake")
    engine.load_config.model_loader_extra_config["prefixes"] = {folder: f"s3://{bucket}/"}
    if is_replaced:
        s3.put_object(Bucket=bucket, Key="model.safetensors", Body="tuned")
    with Scheduler(TIER | options, vllm_config=engine) as scheduler:
        scheduler.store(4)
    assert stored_count(options) == (0 if is_replaced else 4)


@pytest.mark.parametrize("replaced", ["model", "draft"])
def test_weights_that_were_replaced_during_the_start_are_not_shared(options, tmp_path, replaced):
    def configured():
        engine = vllm_config(str(tmp_path / "model"))
        engine.speculative_config = SimpleNamespace(draft_model_config=vllm_config(str(tmp_path / "draft")).model_config)
        engine.instance_id = f"{engine_start(tmp_path)}_dp1"
        return engine

    for name in ("model", "draft"):
        (tmp_path / name).mkdir()
        model_folder(tmp_path / name)
    overtaken = configured()
    model_folder(tmp_path / replaced, weights=b"tuned")
    for engine, hits in ((overtaken, 0), (configured(), 4)):
        with Scheduler(TIER | options, vllm_config=engine) as first:
            first.store(4)
        assert hit_count(options, vllm_config=configured()) == hits


def test_other_weights_of_an_adapter_at_the_same_path_miss_and_are_not_stored(options, engine, tmp_path):
    (folder := tmp_path / "checkpoint").mkdir()
    request = SimpleNamespace(request_id="request", lora_request=LoRARequest("tuned", 1, model_folder(folder)))
    with Scheduler(TIER | options, vllm_config=engine, request=request) as first:
        first.store(4)
    with Scheduler(TIER | options, vllm_config=engine, request=request) as second:
        assert sum(second.hits()) == 4
        second.promote(4)
        assert np.array_equal(second.read(4), CHUNKS[:4])
        model_folder(folder, weights=b"tuned")
    assert hit_count(options, vllm_config=engine, request=request) == 0
    with Scheduler(TIER | options, vllm_config=engine, request=request) as overtaken:
        model_folder(folder, weights=b"tuned again")
        overtaken.store(4)
    assert stored_count(options) == 4


def test_media_that_vllm_numbers_instead_of_hashing_miss(options, tmp_path):
    engine = without_media_hashes(vllm_config(model_folder(tmp_path)))
    image, text = (SimpleNamespace(request_id="request", lora_request=None, mm_features=media) for media in (["image"], []))
    for request in (image, text):
        with Scheduler(TIER | options, vllm_config=engine, request=request) as first:
            first.store(4)
    assert [hit_count(options, vllm_config=engine, request=request) for request in (image, text)] == [0, 4]
    assert stored_count(options) == 4


def test_bidirectional_attention_misses(options, tmp_path):
    causal, other = (vllm_config(model_folder(tmp_path)) for _ in range(2))
    causal.attention_config, other.attention_config = vllm.config.AttentionConfig(), vllm.config.AttentionConfig(use_non_causal=True)
    with Scheduler(TIER | options, vllm_config=causal) as first:
        first.store(4)
    assert [hit_count(options, vllm_config=each) for each in (causal, other)] == [4, 0]


def test_other_settings_of_the_engine_miss(options, tmp_path):
    model = model_folder(tmp_path)
    with Scheduler(TIER | options, vllm_config=vllm_config(model)) as first:
        first.store(4)
    assert hit_count(options, vllm_config=vllm_config(model, seed=7, served_model_name="alias")) == 4
    assert [variant for variant in VARIANTS if hit_count(options, vllm_config=vllm_config(model, **variant))] == []


def test_a_machine_that_chooses_another_backend_or_packing_misses(options, tmp_path):
    def store():
        with Scheduler(TIER | options, vllm_config=engine) as scheduler:
            scheduler.store(1)

    engine = vllm_config(model_folder(tmp_path))
    check_only_equal_machines_share(lambda: hit_count(options, vllm_config=engine) > 0, store)


def test_vllm_has_what_it_chooses_a_backend_by():
    engine = vllm.config.VllmConfig(device_config=vllm.config.DeviceConfig("cpu"))
    fields = [(getattr(engine, section), name) for section, names in settings._CHOICE_FIELDS.items() for name in names]
    assert [name for owner, name in fields + [(vllm.envs, name) for name in settings._CHOICE_VARIABLES] if not hasattr(owner, name)] == []


def test_vllm_has_the_settings_that_the_keys_cover():
    sections = {
        vllm.config.ModelConfig: settings._MODEL_FIELDS,
        vllm.config.MultiModalConfig: settings._MULTIMODAL_FIELDS,
        vllm.config.ParallelConfig: settings._PARALLEL_FIELDS + settings._FIELDS["parallel_config"],
        vllm.config.CacheConfig: settings._FIELDS["cache_config"],
        vllm.config.AttentionConfig: settings._FIELDS["attention_config"],
        vllm.config.LoRAConfig: lora_adapters._FIELDS,
        vllm.config.DeviceConfig: settings._FIELDS["device_config"],
        vllm.config.SpeculativeConfig: settings._FIELDS["speculative_config"],
    }
    assert [name for kind, names in sections.items() for name in names if name not in kind.__dataclass_fields__] == []


def test_a_declined_store_fails_its_job(options, declining_url, engine, monkeypatch):
    monkeypatch.setattr("test_vllm.CHUNK_BYTES", 2 * CHUNK_BYTES)
    with Scheduler(TIER | options | {"url": declining_url}, vllm_config=engine) as scheduler:
        [tier] = scheduler.manager.secondary_tiers
        with scheduler.manager.lock:
            tier.submit_store(SimpleNamespace(job_id=1, req_context=scheduler.request, keys=KEYS[:1], chunk_ids=[0]))
            tier.drain_jobs()
            assert [(job.success, job.transfer_bytes) for job in tier.get_finished_jobs()] == [(False, 0)]
        with pytest.raises(TypeError, match="cannot pickle OpenLakeTier"):
            pickle.dumps(tier)


def test_a_chunk_that_is_evicted_after_its_lookup_becomes_a_miss(options, engine):
    with Scheduler(TIER | options, vllm_config=engine) as first:
        first.store(4)
    with Scheduler(TIER | options, vllm_config=engine) as second, BlockStore(**options) as blocks:
        assert sum(second.hits()) == 4
        assert blocks.delete([key for key in blocks.keys() if base.get_offload_block_hash(KEYS[3]).hex() in key]) == [True]
        second.promote(4)
        assert second.hits() == [True] * 3 + [False] * 3
        assert np.array_equal(second.read(3), CHUNKS[:3])
