"""LMCache loads the remote connector and the server's plug-in from the configuration of the manual, and moves chunks of its own pools."""

import asyncio
import contextlib
import dataclasses
import select
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import torch
from lmcache.inprocess.v1.config import LMCacheEngineConfig
from lmcache.inprocess.v1.metadata import LMCacheMetadata
from lmcache.inprocess.v1.storage_backend.local_cpu_backend import LocalCPUBackend
from lmcache.inprocess.v1.storage_backend.remote_backend import RemoteBackend
from lmcache.utils import CacheEngineKey
from lmcache.v1.distributed.api import ObjectKey
from lmcache.v1.distributed.l2_adapters import create_l2_adapter
from lmcache.v1.distributed.l2_adapters.native_plugin_l2_adapter import NativePluginL2AdapterConfig
from lmcache.v1.memory_allocators.host_memory_allocator import HostMemoryAllocator
from lmcache.v1.memory_management import MemoryFormat
from local_cluster import wait_until
from machines import check_only_equal_machines_share
from model_configs import VARIANTS, model_folder, vllm_config, without_media_hashes
from vllm.config import LoRAConfig

from openlake import OpenLakeError

SHAPE = torch.Size([2, 4, 256, 192])
METADATA = LMCacheMetadata("org/model", 1, 1, 0, 0, torch.bfloat16, (4, 2, 256, 3, 64))
KEYS = [CacheEngineKey("org/model", 1, 0, number, torch.bfloat16) for number in range(5)]


@pytest.fixture
def remote_backend(options):
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever)
    thread.start()
    backends = []

    def create(is_scheduler=False, vllm_config=None, metadata=METADATA, **settings):
        """Like LMCache's connector for vLLM, this has `vllm_config` and does not pass it on."""
        extra = {
            "remote_storage_plugin.openlake.module_path": "openlake.lmcache",
            "remote_storage_plugin.openlake.class_name": "OpenLakeConnector",
            "openlake": options,
        }
        settings = {"blocking_timeout_secs": 3600, "remote_storage_plugins": ["openlake"], "extra_config": extra, **settings}
        config = LMCacheEngineConfig.from_defaults(**settings)
        local = None if is_scheduler else LocalCPUBackend(config, metadata, "cpu", memory_allocator=HostMemoryAllocator(8 << 20))
        backends.append(RemoteBackend(config, metadata, loop, local, "cpu", plugin_name="openlake"))
        return backends[-1]

    yield create
    for backend in backends:
        backend.close()
    loop.call_soon_threadsafe(loop.stop)
    thread.join()
    loop.close()


def store(backend, shapes):
    """Returns what it stored."""
    chunks = [backend.local_cpu_backend.allocate(shape, torch.bfloat16, MemoryFormat.KV_2LTD) for shape in shapes]
    data = [chunk.tensor.normal_().clone() for chunk in chunks]
    backend.batched_submit_put_task(KEYS[: len(chunks)], chunks)
    wait_until("the chunks to be released", lambda: all(chunk.get_ref_count() == 1 for chunk in chunks))
    for chunk in chunks:
        chunk.ref_count_down()
    return data


def reconnect(backend):
    """As LMCache's health monitor does, from a thread that has no engine on its call stack."""
    backend.connection, backend.failure_time = None, -1e9
    with ThreadPoolExecutor(1) as pool:
        pool.submit(backend.init_connection).result()


def allocations(backend):
    return backend.local_cpu_backend.memory_allocator.allocator.num_active_allocations


def test_another_engine_loads_the_full_chunks(remote_backend, options, transport):
    options["transport"] = transport
    data = store(remote_backend(), [SHAPE] * 3 + [torch.Size([2, 4, 100, 192])])
    assert remote_backend(is_scheduler=True).batched_contains(KEYS) == 3
    second = remote_backend()
    assert second.contains(KEYS[0]) and not second.contains(KEYS[3])
    loaded = second.batched_get_blocking(KEYS)
    assert loaded[3:] == [None, None] and allocations(second) == 3
    assert all(torch.equal(chunk.tensor, expected) for chunk, expected in zip(loaded[:3], data[:3], strict=True))
    assert second.remove(KEYS[1])
    prefix = asyncio.run_coroutine_threadsafe(second.batched_get_non_blocking("lookup", KEYS), second.loop).result()
    assert len(prefix) == 1 and allocations(second) == 4
    for chunk in loaded[:3] + prefix:
        chunk.ref_count_down()


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_a_canceled_load_keeps_its_memory_until_the_transfer_ends(remote_backend, options, proxy):
    options.update(transport="http", endpoint_url=proxy.url)
    backend, arrived, thawed = remote_backend(), threading.Event(), threading.Event()
    store(backend, [SHAPE])
    proxy.before = lambda exchange: (arrived.set(), thawed.wait())
    try:
        loading = asyncio.run_coroutine_threadsafe(backend.connection.get(KEYS[0]), backend.loop)
        wait_until("the request", arrived.is_set)
        assert loading.cancel()
        asyncio.run_coroutine_threadsafe(asyncio.sleep(0.01), backend.loop).result()
        assert allocations(backend) == 1
    finally:
        thawed.set()
    wait_until("the memory to be released", lambda: allocations(backend) == 0)


def test_layerwise_transfers_are_refused(remote_backend):
    assert remote_backend(use_layerwise=True).connection is None


def test_other_settings_of_the_engine_miss(remote_backend, tmp_path):
    def hits(**settings):
        return remote_backend(is_scheduler=True, vllm_config=vllm_config(model, **settings)).batched_contains(KEYS)

    model = model_folder(tmp_path)
    first = remote_backend(vllm_config=vllm_config(model))
    store(first, [SHAPE])
    assert hits() == 1
    assert [variant for variant in VARIANTS if hits(**variant)] == []
    reconnect(first)
    assert first.batched_contains(KEYS) == 1
    model_folder(tmp_path, weights=b"tuned")
    assert hits() == 0


def test_a_machine_that_chooses_another_backend_or_packing_misses(remote_backend, tmp_path):
    engine = vllm_config(model_folder(tmp_path))
    check_only_equal_machines_share(
        lambda: remote_backend(is_scheduler=True, vllm_config=engine).batched_contains(KEYS) > 0,
        lambda: store(remote_backend(vllm_config=engine), [SHAPE]),
    )


@pytest.mark.parametrize("option", ["enable_lora", "enable_prompt_embeds"])
def test_an_engine_whose_requests_the_keys_cannot_tell_apart_stays_refused(remote_backend, tmp_path, option):
    config = vllm_config(model_folder(tmp_path), enable_prompt_embeds=option == "enable_prompt_embeds")
    config.lora_config = LoRAConfig() if option == "enable_lora" else None
    backend = remote_backend(vllm_config=config)
    assert backend.connection is None
    reconnect(backend)
    assert backend.connection is None


def test_an_engine_that_does_not_hash_media_is_refused(remote_backend, tmp_path):
    assert remote_backend(vllm_config=without_media_hashes(vllm_config(model_folder(tmp_path)))).connection is None


def test_a_declined_chunk_fails_its_put(remote_backend, options, declining_url):
    options["url"] = declining_url
    backend = remote_backend(metadata=dataclasses.replace(METADATA, kv_shape=(8, 2, 256, 3, 64)))
    chunk = backend.local_cpu_backend.allocate(torch.Size([2, 8, 256, 192]), torch.bfloat16, MemoryFormat.KV_2LTD)
    with pytest.raises(OpenLakeError, match="1 of 1 chunks were declined"):
        asyncio.run_coroutine_threadsafe(backend.connection.put(KEYS[0], chunk), backend.loop).result()
    wait_until("the memory to be released", lambda: allocations(backend) == 0)


def test_the_plugin_of_the_server(options, transport):
    def adapter():
        plugin = {"module_path": "openlake.lmcache_server", "class_name": "OpenLakePlugin"}
        config = NativePluginL2AdapterConfig.from_dict({**plugin, "adapter_params": {**options, "transport": transport}})
        return contextlib.closing(create_l2_adapter(config))

    def wait(event):
        wait_until("a completion", lambda: select.select([event], [], [], 1)[0])

    allocator, keys = HostMemoryAllocator(8 << 20), [ObjectKey(bytes([number]) * 32, "org/model", 0) for number in range(4)]
    stored, loaded = ([allocator.allocate(SHAPE, torch.bfloat16) for _ in range(count)] for count in (3, 4))
    for chunk in stored:
        chunk.tensor.normal_()
    with adapter() as first:
        task = first.submit_store_task(keys[:3], stored)
        wait(first.get_store_event_fd())
        assert first.pop_completed_store_tasks()[task].is_successful()
    with adapter() as second:
        task = second.submit_lookup_and_lock_task(keys, {})
        wait(second.get_lookup_and_lock_event_fd())
        found = second.query_lookup_and_lock_result(task)
        assert [found.test(index) for index in range(4)] == [True, True, True, False]
        second.submit_unlock(keys[:3])
        second.delete(keys[:1])
        task = second.submit_load_task(keys, loaded)
        wait(second.get_load_event_fd())
        found = second.query_load_result(task)
        assert [found.test(index) for index in range(4)] == [False, True, True, False]
    assert all(torch.equal(loaded[index].tensor, stored[index].tensor) for index in (1, 2))
    for chunk in stored + loaded:
        chunk.ref_count_down()
