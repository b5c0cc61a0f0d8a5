"""LMCache loads the server's plug-in from the configuration of the manual, and moves chunks of its own pools."""

import contextlib
import dataclasses
import select

import torch
from lmcache.v1.distributed.api import ObjectKey
from lmcache.v1.distributed.l2_adapters import create_l2_adapter
from lmcache.v1.distributed.l2_adapters.native_plugin_l2_adapter import NativePluginL2AdapterConfig
from lmcache.v1.memory_allocators.host_memory_allocator import HostMemoryAllocator
from local_cluster import wait_until

SHAPE = torch.Size([2, 4, 256, 192])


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
        task = second.submit_lookup_and_lock_task([*keys, dataclasses.replace(keys[0], cache_salt="tenant")], {})
        wait(second.get_lookup_and_lock_event_fd())
        found = second.query_lookup_and_lock_result(task)
        assert [found.test(index) for index in range(5)] == [True, True, True, False, False]
        second.submit_unlock(keys[:3])
        second.delete(keys[:1])
        task = second.submit_load_task(keys, loaded)
        wait(second.get_load_event_fd())
        found = second.query_load_result(task)
        assert [found.test(index) for index in range(4)] == [False, True, True, False]
    assert all(torch.equal(loaded[index].tensor, stored[index].tensor) for index in (1, 2))
    for chunk in stored + loaded:
        chunk.ref_count_down()
