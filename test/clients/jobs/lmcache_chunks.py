"""Chunks of a KV cache stored through LMCache's S3 adapter, then found and loaded by a second instance."""

import hashlib
import os
import select
from urllib.parse import urlsplit

import torch
from lmcache.v1.distributed.api import MemoryLayoutDesc, ObjectKey
from lmcache.v1.distributed.l2_adapters.s3_l2_adapter import S3L2Adapter, S3L2AdapterConfig
from lmcache.v1.memory_allocators.host_memory_allocator import HostMemoryAllocator

CHUNKS = 12
shape = torch.Size([2, 4, 256, 512])
allocator = HostMemoryAllocator(64 << 20)
keys = [ObjectKey(hashlib.sha256(bytes([number])).digest(), "org/model", 0) for number in range(CHUNKS)]
layouts = {0: MemoryLayoutDesc([shape], [torch.float16])}


def adapter() -> S3L2Adapter:
    url = urlsplit(os.environ["AWS_ENDPOINT_URL"])
    endpoint = f"{os.environ['BUCKET']}.localhost:{url.port}"
    settings = {"s3_endpoint": endpoint, "s3_region": os.environ["AWS_REGION"], "disable_tls": url.scheme == "http"}
    return S3L2Adapter(S3L2AdapterConfig.from_dict(settings))


def wait(event: int) -> None:
    assert select.select([event], [], [], 60)[0], "no answer within a minute"


def chunks(fill: int) -> list:
    made = [allocator.allocate(shape, torch.float16) for _ in keys]
    for number, chunk in enumerate(made):
        chunk.tensor.fill_(fill * number)
    return made


first = adapter()
task = first.submit_store_task(keys, chunks(1))
wait(first.get_store_event_fd())
assert first.pop_completed_store_tasks()[task].is_successful()
first.close()

second = adapter()
missing = ObjectKey(hashlib.sha256(b"never stored").digest(), "org/model", 0)
task = second.submit_lookup_and_lock_task([*keys, missing], layouts)
wait(second.get_lookup_and_lock_event_fd())
hits = second.query_lookup_and_lock_result(task)
assert (hits.popcount(), hits.test(CHUNKS)) == (CHUNKS, False), f"{hits.popcount()} hits"
loaded = chunks(0)
task = second.submit_load_task(keys, loaded)
wait(second.get_load_event_fd())
assert second.query_load_result(task).popcount() == CHUNKS
for number, chunk in enumerate(loaded):
    assert torch.all(chunk.tensor == number), number
second.submit_unlock(keys)
assert len(second.list_l2_keys("org/model", page_size=5).entries) == 5
second.delete(keys)
assert not second.list_l2_keys("org/model").entries
second.close()
