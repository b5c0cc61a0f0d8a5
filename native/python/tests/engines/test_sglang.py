"""SGLang's factory creates the backend over real host pools. The tests call it as the cache controller does, which needs a GPU."""

import argparse
import json
from pathlib import Path
from types import SimpleNamespace

import pytest
import sglang
import torch
from file_times import engine_start
from manual import commands
from model_configs import model_folder
from sglang.srt.arg_groups.lora_hook import check_lora_server_args
from sglang.srt.arg_groups.overrides import declare_resolution
from sglang.srt.environ import envs
from sglang.srt.mem_cache.device_pool_info import KVBufferLayout, KVBuffers, MHABufferInfo
from sglang.srt.mem_cache.hicache_storage import HiCacheStorageConfig, PoolHitPolicy, PoolName, PoolTransfer
from sglang.srt.mem_cache.pool_host.mha import MHATokenToKVPoolHost
from sglang.srt.mem_cache.pool_host.mha_mxfp8 import MHATokenToKVPoolMXFP8Host
from sglang.srt.mem_cache.storage import StorageBackendFactory
from sglang.srt.mem_cache.utils import get_storage_hash_str
from sglang.srt.runtime_context import get_context, override_platform, reset_context
from sglang.srt.server_args import ServerArgs
from slow_hashing import held_hashing

from openlake import BlockStore, OpenLakeError
from openlake._kv.sglang_settings import _SERVER_FIELDS, _UPDATE_SOURCES, _VARIABLES
from openlake.sglang_plugin import _use_local_folders

PAGE_TOKENS = 16
KEYS = [f"{number:064x}" for number in range(4)]


def host_pool(layout):
    k, v = (tuple(torch.zeros(256, 3, 64, dtype=torch.bfloat16) for _ in range(4)) for _ in "kv")
    k_table, v_table = (torch.tensor([tensor.data_ptr() for tensor in tensors], dtype=torch.uint64) for tensors in (k, v))
    buffers = KVBuffers(k=k, v=v, layout=KVBufferLayout.NHD, k_data_ptrs=k_table, v_data_ptrs=v_table)
    info = MHABufferInfo(
        buffers=buffers, page_size=PAGE_TOKENS, head_num=3, head_dim=64, v_head_dim=64, dtype=torch.bfloat16, device=torch.device("cpu")
    )
    pool = MHATokenToKVPoolHost(info, 2.0, 0, PAGE_TOKENS, layout, pin_memory=False, device_capacity_tokens=256, start_layer=0, end_layer=4)
    pool.kv_buffer.normal_()
    return pool


def slots(first_page, count):
    return torch.arange(first_page * PAGE_TOKENS, (first_page + count) * PAGE_TOKENS)


def pages(pool, first_page, count):
    return torch.stack([pool.get_data_page(page * PAGE_TOKENS) for page in range(first_page, first_page + count)])


@pytest.fixture
def documented(cache_url):
    """The extra configuration of each backend, as SGLang parses it from the commands of the manual."""
    parser = argparse.ArgumentParser()
    ServerArgs.add_cli_args(parser)
    parsed = [parser.parse_args(words[3:]) for words in commands("cache-sglang.md", "sglang.launch_server", cache_url)]
    return {each.hicache_storage_backend: json.loads(each.hicache_storage_backend_extra_config) for each in parsed}


@pytest.fixture
def attach(options, documented, tmp_path_factory):
    backends = []
    get_context().set_server_args(ServerArgs(model_path=model_folder(tmp_path_factory.mktemp("model")), device="cpu"))

    def attach(layout="page_first", tp_rank=0, is_mla=False, name="dynamic", **extra):
        extra = documented[name] | extra | ({"openlake": documented[name]["openlake"] | options} if name == "dynamic" else {})
        config = HiCacheStorageConfig(tp_rank, 2, 0, 1, 0, 1, is_mla, False, layout == "page_first", "org/model", extra_config=extra)
        pool = host_pool(layout)
        backend = StorageBackendFactory.create_backend(name, config, pool)
        backend.register_mem_pool_host(pool)
        for pool_name in (PoolName.KV, PoolName.SWA, PoolName.MAMBA):
            backend.register_mem_host_pool_v2(pool if pool_name == PoolName.KV else host_pool(layout), pool_name)
        if name == "dynamic":
            assert "interface_v1" in config.extra_config
            backends.append(backend)
        return backend

    yield attach
    for backend in backends:
        backend.close()
    reset_context()


def check_round_trip(first, second, loads_in_part=True):
    assert first.batch_set_v1(KEYS[:3], slots(0, 3)) == [True] * 3
    assert second.batch_exists(KEYS) == 3
    assert second.batch_exists([KEYS[0], KEYS[3], KEYS[1]]) == 1
    assert second.batch_get_v1(KEYS, slots(5, 4)) == [loads_in_part] * 3 + [False]
    if not loads_in_part:
        assert second.batch_get_v1(KEYS[:3], slots(5, 3)) == [True] * 3
    assert torch.equal(pages(second.mem_pool_host, 5, 3), pages(first.mem_pool_host, 0, 3))


@pytest.mark.parametrize("layout", ["page_first", "layer_first"])
def test_another_server_loads_the_pages(attach, options, layout, transport):
    options["transport"] = transport
    check_round_trip(attach(layout), attach(layout))


def test_the_s3_backend_of_sglang_works_too(attach):
    check_round_trip(attach(name="seaweedfs"), attach(name="seaweedfs"))


@pytest.mark.parametrize("layout", ["page_first", "layer_first"])
def test_the_nixl_backend_of_sglang_works_too(attach, layout):
    # A batch is one NIXL transfer, which fails as a whole.
    check_round_trip(attach(layout, name="nixl"), attach(layout, name="nixl"), loads_in_part=False)


def test_pages_are_shared_only_if_their_bytes_are_the_same(attach):
    first, mla = attach(), attach(is_mla=True)
    assert first.batch_set_v1(KEYS, slots(0, 4)) == [True] * 4
    assert [other.batch_exists(KEYS) for other in (attach("layer_first"), attach(tp_rank=1), attach(interface_v1=0), mla)] == [0] * 4
    assert mla.batch_set_v1(KEYS, slots(0, 4)) == [True] * 4
    first.clear()
    assert (first.batch_exists(KEYS), attach(is_mla=True, tp_rank=1).batch_exists(KEYS)) == (0, 4)


def test_other_weights_and_arguments_miss(attach, tmp_path):
    def server(**arguments):
        get_context().set_server_args(ServerArgs(model_path=model, device="cpu", **arguments))
        return attach()

    assert [name for name in _SERVER_FIELDS if not hasattr(ServerArgs, name)] == []
    model = model_folder(tmp_path)
    assert server().batch_set_v1(KEYS, slots(0, 4)) == [True] * 4
    assert server(port=31000, random_seed=7).batch_exists(KEYS) == 4
    variants = [{"revision": "v2"}, {"quantization": "fp8"}, {"dtype": "float16"}, {"json_model_override_args": '{"rms_norm_eps": 0.1}'}]
    assert [variant for variant in variants if server(**variant).batch_exists(KEYS)] == []
    model_folder(tmp_path, weights=b"tuned")
    assert server().batch_exists(KEYS) == 0


def test_weights_that_were_replaced_during_the_start_are_not_shared(attach, tmp_path, monkeypatch):
    def scheduler(started_ns):
        monkeypatch.setattr("psutil.Process.create_time", lambda _: started_ns / 1e9)
        get_context().set_server_args(ServerArgs(model_path=str(tmp_path), device="cpu"))
        # `publish` would import the kernels.
        get_context()._publish_role = "scheduler"
        return attach()

    model_folder(tmp_path)
    before = engine_start(tmp_path)
    model_folder(tmp_path, weights=b"tuned")
    after = engine_start(tmp_path)
    for started_ns, hits in ((before, 0), (after, 4)):
        assert scheduler(started_ns).batch_set_v1(KEYS, slots(0, 4)) == [hits > 0] * 4
        assert scheduler(after).batch_exists(KEYS) == hits


def test_another_salt_misses(attach, monkeypatch):
    def keys(salt):
        return get_storage_hash_str(SimpleNamespace(cache_salt=salt), page_size=PAGE_TOKENS)

    # SGLang would compile this function, which continues a chain of hashes from its seed.
    monkeypatch.setattr("sglang.srt.mem_cache.utils.get_native_hash", lambda _, seed, size: [(seed or b"").hex() + key for key in KEYS])
    assert attach().batch_set_v1(keys("a"), slots(0, 4)) == [True] * 4
    assert [attach().batch_exists(keys(salt)) for salt in ("a", "b", None)] == [4, 0, 0]


def test_unidentified_weights_are_not_stored(attach, options, tmp_path):
    model = model_folder(tmp_path)
    for arguments in ({"model_path": "org/missing"}, {"model_path": "s3://models/llama"}, {"model_path": model, "load_format": "rdma"}):
        get_context().set_server_args(ServerArgs(device="cpu", **arguments))
        backend = attach()
        assert backend.batch_set_v1(KEYS, slots(0, 4)) == [False] * 4
        assert backend.batch_set_v2([PoolTransfer(PoolName.SWA, slots(0, 1), keys=KEYS[:1])]) == {"swa": [False]}
        backend.clear()
    with BlockStore(**options) as blocks:
        assert blocks.keys() == []


def test_a_server_shares_once_it_has_hashed_its_weights(attach):
    assert attach().batch_set_v1(KEYS, slots(0, 4)) == [True] * 4
    with held_hashing() as hashing:
        backend = attach()
        assert backend.batch_exists(KEYS) == 0
        hashing.release()
        backend._weights.wait()
    assert backend.batch_exists(KEYS) == 4


@pytest.mark.parametrize("source", _UPDATE_SOURCES)
def test_after_an_update_of_its_weights_a_server_neither_loads_nor_stores(attach, source):
    # The modules that update weights import the kernels.
    root = Path(sglang.__file__).parent / "srt"
    assert any(f'"{source}"' in (root / name).read_text() for name in ("model_executor/model_runner.py", "managers/scheduler.py"))
    backend = attach()
    assert backend.batch_set_v1(KEYS[:2], slots(0, 2)) == [True] * 2
    get_context().override(source, weight_version="2")
    assert (backend.batch_exists(KEYS), backend.batch_set_v1(KEYS[2:], slots(2, 2))) == (0, [False] * 2)


def test_a_server_that_chooses_another_backend_or_packing_misses(attach, tmp_path, monkeypatch):
    def server(capability=(9, 0), **chosen):
        arguments = ServerArgs(model_path=model_folder(tmp_path), device="cpu")
        declare_resolution(arguments, "test", **{"attention_backend": "fa3", **chosen})
        get_context().set_server_args(arguments)
        with override_platform(device_capability=capability):
            return attach()

    assert [name for name in _VARIABLES if not hasattr(envs, name)] == ["SGLANG_DSA_HIP_DISABLE_PRESHUFFLE"]
    assert server().batch_set_v1(KEYS, slots(0, 4)) == [True] * 4
    assert server().batch_exists(KEYS) == 4
    variants = [{"attention_backend": "triton"}, {"decode_attention_backend": "trtllm_mha"}, {"kv_cache_dtype": "fp8_e4m3"}]
    variants += [{"speculative_draft_kv_cache_dtype": "fp8_e5m2"}, {"capability": (10, 0)}]
    assert [variant for variant in variants if server(**variant).batch_exists(KEYS)] == []
    monkeypatch.setenv("SGLANG_AITER_KV_CACHE_LAYOUT", "vectorized_5d")
    assert server().batch_exists(KEYS) == 0


def test_a_side_pool_in_another_format_misses(attach):
    first, second = attach(), attach()
    transfers = [PoolTransfer(PoolName.SWA, slots(0, 1), keys=KEYS[:1])]
    assert first.batch_set_v2(transfers) == second.batch_get_v2(transfers) == {"swa": [True]}
    # As a pool sets it whose device has heads before tokens. SGLang adds only the tag of the main pool to the model's name.
    second.registered_pools["swa"].storage_format_tag = "hnd"
    assert second.batch_get_v2(transfers) == {"swa": [False]}


@pytest.mark.parametrize("replaced", ["model", "draft"])
def test_new_weights_at_the_same_url_miss(attach, s3, bucket, replaced, tmp_path, monkeypatch):
    def server():
        urls = {"model_path": f"s3://{bucket}/model", "speculative_draft_model_path": f"s3://{bucket}/draft"}
        arguments = ServerArgs(device="cpu", load_format="openlake", **urls)
        _use_local_folders(arguments, lambda _: None)
        get_context().set_server_args(arguments)
        return attach()

    monkeypatch.setenv("SGLANG_CACHE_DIR", str(tmp_path))
    monkeypatch.setenv("OPENLAKE_SGLANG_MODELS", "{}")
    for name in ("model", "draft"):
        s3.put_object(Bucket=bucket, Key=f"{name}/model.safetensors", Body=b"base")
    assert server().batch_set_v1(KEYS, slots(0, 4)) == [True] * 4
    assert server().batch_exists(KEYS) == 4
    s3.put_object(Bucket=bucket, Key=f"{replaced}/model.safetensors", Body=b"tuned")
    assert server().batch_exists(KEYS) == 0


def test_another_adapter_or_draft_under_the_same_name_misses(attach, tmp_path, tmp_path_factory, monkeypatch):
    def server(**options):
        arguments = ServerArgs(model_path=model, device="cpu", **options)
        check_lora_server_args(arguments)
        get_context().set_server_args(arguments)
        return attach()

    def download_draft(commit):
        (repository / "snapshots" / commit).mkdir(parents=True)
        model_folder(repository / "snapshots" / commit)
        (repository / "refs" / "main").write_text(commit)

    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_CACHE", str(tmp_path))
    model, repository = model_folder(tmp_path_factory.mktemp("base")), tmp_path / "models--org--draft"
    (repository / "refs").mkdir(parents=True)
    download_draft("a" * 40)
    variants = [{"lora_paths": [f"tuned={model_folder(tmp_path)}"]}, {"speculative_draft_model_path": "org/draft"}]
    assert [server(**variant).batch_set_v1(KEYS, slots(0, 4)) for variant in variants] == [[True] * 4] * 2
    assert [server(**variant).batch_exists(KEYS) for variant in variants] == [4, 4]
    model_folder(tmp_path, weights=b"tuned")
    download_draft("b" * 40)
    assert [server(**variant).batch_exists(KEYS) for variant in variants] == [0, 0]


def test_pages_with_scales_beside_their_values(attach):
    first, second = attach(), attach()
    pools = [first.mem_pool_host, second.mem_pool_host]
    for pool in pools:
        # The constructor of this class requires a GPU.
        pool.__class__, pool.k_sf_page_bytes, pool.v_sf_page_bytes = MHATokenToKVPoolMXFP8Host, 96, 96
        pool.k_scale_host, pool.v_scale_host = torch.randint(256, (2, pool.page_num, pool.layer_num, 96), dtype=torch.uint8)
    assert first.batch_set_v1(KEYS, slots(0, 4)) == second.batch_get_v1(KEYS, slots(5, 4)) == [True] * 4
    assert torch.equal(pools[0].kv_buffer[:, slots(0, 4)], pools[1].kv_buffer[:, slots(5, 4)])
    assert all(torch.equal(getattr(pools[0], name)[:4], getattr(pools[1], name)[5:9]) for name in ("k_scale_host", "v_scale_host"))


def test_a_declined_page_is_not_reported_as_stored(attach, options, declining_url):
    options["url"] = declining_url
    assert not attach(interface_v1=0).set(KEYS[0], torch.zeros(1 << 20))


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_clearing_fails_if_pages_remain(attach, options, proxy):
    options.update(transport="http", endpoint_url=proxy.url)
    backend = attach()
    assert backend.batch_set_v1(KEYS, slots(0, 4)) == [True] * 4
    proxy.before = lambda exchange: setattr(exchange, "status", 403 if exchange.method == "DELETE" else None)
    with pytest.raises(OpenLakeError, match="4 pages could not be deleted"):
        backend.clear()


def test_the_interface_with_flat_pages(attach):
    first, second = attach("layer_first", interface_v1=0), attach("layer_first", interface_v1=0)
    stored = pages(first.mem_pool_host, 0, 2)
    assert first.batch_set(KEYS[:2], list(stored))
    *loaded, missing = second.batch_get(KEYS[:3], [second.mem_pool_host.get_dummy_flat_data_page() for _ in range(3)])
    assert missing is None and torch.equal(torch.stack(loaded), stored)


def test_side_pools_limit_the_prefix(attach):
    first, second = attach(is_mla=True), attach(is_mla=True, tp_rank=1)
    stores = [PoolTransfer(name, slots(1, 2), keys=KEYS[1:3]) for name in (PoolName.SWA, PoolName.MAMBA)]
    stored = first.batch_set_v2([PoolTransfer(PoolName.KV, slots(0, 4), keys=KEYS), *stores])
    assert stored == {"kv": [True] * 4, "swa": [True] * 2, "mamba": [True] * 2}

    def restorable(backend, name, policy, window=1):
        return backend.batch_exists_v2(KEYS, [PoolTransfer(name, keys=KEYS[-window:], hit_policy=policy)]).restorable_prefix_pages

    assert restorable(second, PoolName.SWA, PoolHitPolicy.TRAILING_PAGES, window=2) == [3]
    assert restorable(second, PoolName.SWA, PoolHitPolicy.ALL_PAGES) == []
    assert restorable(second, PoolName.SWA, PoolHitPolicy.BLOCK_GROUPS) == [1, 2, 3, 4]
    assert restorable(first, PoolName.MAMBA, PoolHitPolicy.TRAILING_PAGES) == [2, 3]
    assert restorable(second, PoolName.MAMBA, PoolHitPolicy.TRAILING_PAGES) == []
    loads = [PoolTransfer(PoolName.SWA, slots(7, 3), keys=KEYS[1:]), PoolTransfer(PoolName.INDEXER, slots(0, 1), keys=KEYS[:1])]
    assert second.batch_get_v2(loads) == {"swa": [True, True, False], "indexer": [False]}
    assert torch.equal(pages(second.registered_pools["swa"], 7, 2), pages(first.registered_pools["swa"], 1, 2))
