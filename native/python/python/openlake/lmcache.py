"""A remote connector for LMCache 0.5.7 inside an engine's process (docs/operating/cache-lmcache.md)."""

import asyncio
import builtins
import logging
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from lmcache.inprocess.v1.storage_backend.connector.base_connector import RemoteConnector
from lmcache.utils import CacheEngineKey
from lmcache.v1.memory_management import MemoryObj

from ._errors import failed
from ._kv.blocks import BlockStore, ProcessBound, leading_hits
from ._kv.fingerprint import fingerprint
from ._kv.vllm_settings import calling_config, describe_worker, identifies_media
from ._threads import thread_initializer

__all__ = ["OpenLakeConnector"]

_log = logging.getLogger("openlake")

# In each direction. The chunks of a batch are transferred in parallel too.
_PARALLEL_BATCHES = 8
_SCOPE_KEY = "openlake.scope"


def _scope(extra_config: dict[str, Any]) -> str:
    """What LMCache's keys omit. They have the model's name or path, the rank, the dtype of the cache and the tokens."""
    if (engine := calling_config()) is not None:
        # LMCache retries and reconnects from a thread of its own, where the engine is not on the call stack.
        extra_config[_SCOPE_KEY] = None
        if engine.lora_config is not None:
            raise ValueError("enable_lora is true, expected false: these keys of LMCache omit the adapter, so use its server")
        if engine.model_config.enable_prompt_embeds:
            raise ValueError("enable_prompt_embeds is true, expected false: these keys of LMCache omit the embeddings, so use its server")
        if not identifies_media(engine):
            raise ValueError("mm_processor_cache_gb is 0 and enable_prefix_caching is false, expected either cache: vLLM hashes no media")
        extra_config[_SCOPE_KEY] = fingerprint(describe_worker(engine)) + "/"
    elif _SCOPE_KEY not in extra_config:
        _log.warning("vLLM's configuration was not found, so the keys omit the model's weights and the engine's settings")
    if (scope := extra_config.get(_SCOPE_KEY, "")) is None:
        raise ValueError("the connector could not key this engine's chunks when it started: see the first failure in the log")
    return str(scope)


def _release(chunks: Sequence[MemoryObj | None]) -> None:
    for chunk in chunks:
        if chunk is not None:
            chunk.ref_count_down()


class OpenLakeConnector(RemoteConnector, ProcessBound):
    """Full chunks in a bucket. The options of BlockStore are in the key `openlake` of `extra_config`."""

    def __init__(self, loop: asyncio.AbstractEventLoop, local_cpu_backend: Any, config: Any) -> None:
        if not isinstance(options := (config.extra_config or {}).get("openlake"), dict):
            raise ValueError(f"extra_config.openlake is {options!r}, expected a mapping such as {{url: s3://kv/lmcache}}")
        # Both yield objects whose size is not that of a chunk.
        if config.remote_serde != "naive":
            raise ValueError(f"remote_serde is {config.remote_serde!r}, expected 'naive'")
        if config.use_layerwise:
            raise ValueError("use_layerwise is true, expected false")
        # A scheduler only looks up keys, and its backend has no metadata.
        if (metadata := getattr(local_cpu_backend, "metadata", None)) is not None:
            super().__init__(config, metadata)
        self._bind_to_process()
        self._scope = _scope(config.extra_config)
        self._allocator = local_cpu_backend
        self._blocks = BlockStore(**options)
        self._loads = ThreadPoolExecutor(_PARALLEL_BATCHES, "openlake-load", thread_initializer())
        self._stores = ThreadPoolExecutor(_PARALLEL_BATCHES, "openlake-store", thread_initializer())

    def support_batched_contains(self) -> bool:
        return True

    def support_batched_get(self) -> bool:
        return True

    def support_batched_put(self) -> bool:
        return True

    def batched_contains(self, keys: Sequence[CacheEngineKey]) -> int:
        return leading_hits(self._blocks.exists(self._names(keys)))

    async def batched_async_contains(self, lookup_id: str, keys: Sequence[CacheEngineKey], pin: bool = False) -> int:
        return await asyncio.to_thread(self.batched_contains, keys)

    def exists_sync(self, key: CacheEngineKey) -> bool:
        return self.batched_contains([key]) == 1

    async def exists(self, key: CacheEngineKey) -> bool:
        return await asyncio.to_thread(self.exists_sync, key)

    async def get(self, key: CacheEngineKey) -> MemoryObj | None:
        return (await self.batched_get([key]))[0]

    async def batched_get(self, keys: Sequence[CacheEngineKey]) -> builtins.list[MemoryObj | None]:
        self._check_process()
        loading = self._loads.submit(self._load, keys)
        try:
            return await asyncio.wrap_future(loading)
        except asyncio.CancelledError:
            # LMCache cancels after its timeout, but the memory can be reused only when the transfer has ended.
            loading.add_done_callback(lambda ended: None if ended.cancelled() else _release(ended.result()))
            raise

    async def batched_get_non_blocking(self, lookup_id: str, keys: Sequence[CacheEngineKey]) -> builtins.list[MemoryObj | None]:
        chunks = await self.batched_get(keys)
        count = leading_hits([chunk is not None for chunk in chunks])
        _release(chunks[count:])
        return chunks[:count]

    async def put(self, key: CacheEngineKey, memory_obj: MemoryObj) -> None:
        await self.batched_put([key], [memory_obj])

    async def batched_put(self, keys: Sequence[CacheEngineKey], memory_objs: Sequence[MemoryObj]) -> None:
        self._check_process()
        # A partial chunk would be found and then miss, because a load expects a full one.
        full = {key: chunk for key, chunk in zip(keys, memory_objs, strict=True) if chunk.get_size() == self.full_chunk_size_bytes}
        chunks = list(full.values())
        storing = self._stores.submit(self._blocks.store, self._names(list(full)), [[chunk.byte_array] for chunk in chunks])
        # LMCache drops its references when this coroutine ends, also if it is canceled.
        for chunk in chunks:
            chunk.ref_count_up()
        storing.add_done_callback(lambda ended: _release(chunks))
        # An exception is the only way to tell LMCache. BlockStore has logged the cause.
        if missing := (await asyncio.wrap_future(storing)).count(False):
            raise failed(f"{missing} of {len(chunks)} chunks were declined or could not be written", "NotStored")

    def remove_sync(self, key: CacheEngineKey) -> bool:
        return self._blocks.delete(self._names([key]))[0]

    async def list(self) -> builtins.list[str]:
        return [name.removeprefix(self._scope) for name in await asyncio.to_thread(self._blocks.keys, self._scope)]

    async def close(self) -> None:
        for close in (self._loads.shutdown, self._stores.shutdown, self._blocks.close):
            await asyncio.to_thread(close)

    def _names(self, keys: Sequence[CacheEngineKey]) -> builtins.list[str]:
        return [self._scope + key.to_string() for key in keys]

    def _load(self, keys: Sequence[CacheEngineKey]) -> builtins.list[MemoryObj | None]:
        # With a busy loop, a batch larger than the pool would wait for its own memory forever.
        chunks = [self._allocator.allocate(self.meta_shapes, self.meta_dtypes, self.meta_fmt, busy_loop=False) for _ in keys]
        wanted = [index for index, chunk in enumerate(chunks) if chunk is not None]
        flags = self._blocks.load(self._names([keys[index] for index in wanted]), [[chunks[index].byte_array] for index in wanted])
        for index, is_hit in zip(wanted, flags, strict=True):
            if not is_hit:
                chunks[index].ref_count_down()
                chunks[index] = None
        return chunks
