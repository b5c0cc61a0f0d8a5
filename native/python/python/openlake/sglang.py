"""A storage backend for the hierarchical cache of SGLang 1.0 (docs/operating/cache-sglang.md)."""

import ctypes
import functools
from collections.abc import Iterator, Sequence
from typing import Any

import torch
from sglang.srt.mem_cache.hicache_storage import (
    HiCacheStorage,
    HiCacheStorageConfig,
    PoolHitPolicy,
    PoolName,
    PoolTransfer,
    PoolTransferResult,
    l3_page_span,
)

from ._buffers import Buffer
from ._errors import failed
from ._kv.blocks import BlockStore, ProcessBound, leading_hits
from ._kv.fingerprint import fields_of, fingerprint
from ._kv.sglang_settings import describe_server, has_updated_weights, server_weights

__all__ = ["OpenLakeStorage"]

_POOL_FIELDS = (
    "layout",
    "storage_format_tag",
    "page_size",
    "dtype",
    "size_per_token",
    "start_layer",
    "end_layer",
    "layer_num",
    "head_num",
    "head_dim",
)


def _pieces(addresses: Any, sizes: Any) -> Iterator[Buffer]:
    """Pools give one size for all addresses or one for each. Those with scales beside their values nest both."""
    if not isinstance(addresses, list | tuple):
        yield _array_type(int(sizes)).from_address(int(addresses))
        return
    for address, size in zip(addresses, sizes if isinstance(sizes, list | tuple) else [sizes] * len(addresses), strict=True):
        yield from _pieces(address, size)


@functools.cache
def _array_type(size: int) -> Any:
    # ctypes would create a class for each call, and never free it.
    return ctypes.c_ubyte * size


def _bytes_of(page: torch.Tensor) -> torch.Tensor:
    return page.view(-1).view(torch.uint8)


def _is_sharded(name: str, pool: object) -> bool:
    """Whether the ranks hold different parts of this pool even if they hold the same KV pages, as with MLA."""
    if name in (PoolName.DRAFT, PoolName.DRAFT_SWA):
        from sglang.srt.mem_cache.pool_host.mha import MHATokenToKVPoolHost

        return isinstance(pool, MHATokenToKVPoolHost)
    return bool(name == PoolName.MAMBA)


class OpenLakeStorage(HiCacheStorage, ProcessBound):
    """One rank's pages in a bucket. The options of BlockStore are in the key `openlake` of the extra configuration."""

    rank_keyed_mha_drafts = True

    def __init__(self, storage_config: HiCacheStorageConfig, kwargs: object = None) -> None:
        extra = storage_config.extra_config or {}
        if not isinstance(options := extra.get("openlake"), dict):
            raise ValueError(f'openlake is {options!r} in the extra configuration, expected an object such as {{"url": "s3://kv/sglang"}}')
        if storage_config.unified_suffixes is not None or storage_config.unified_pool_plans is not None:
            raise ValueError("the key scheme is unified, expected SGLang's default, which has keys for each rank")
        # The controller reads this afterwards. Without it, each page is copied through a temporary tensor.
        self._is_zero_copy = bool(extra.setdefault("interface_v1", 1))
        self._bind_to_process()
        self._config = storage_config
        self._server = fingerprint(describe_server())
        self._blocks = BlockStore(**options)
        self._weights = server_weights()
        self.registered_pools: dict[str, Any] = {}

    def batch_exists(self, keys: list[str], extra_info: object = None) -> int:
        return leading_hits(self._exist(keys))

    def batch_get_v1(self, keys: list[str], host_indices: torch.Tensor, extra_info: object = None) -> list[bool]:
        return self._load(keys, self._pages(len(keys), host_indices))

    def batch_set_v1(self, keys: list[str], host_indices: torch.Tensor, extra_info: object = None) -> list[bool]:
        return self._store(keys, self._pages(len(keys), host_indices))

    def batch_exists_v2(
        self, keys: list[str], pool_transfers: list[PoolTransfer] | None = None, extra_info: object = None
    ) -> PoolTransferResult:
        kv_pages = self.batch_exists(keys)
        hits = {PoolName.KV: kv_pages} if kv_pages else {}
        restorable = list(range(1, kv_pages + 1))
        for transfer in pool_transfers or []:
            found = self._exist(keys[:kv_pages], transfer.name)
            if transfer.hit_policy == PoolHitPolicy.TRAILING_PAGES:
                window = max(1, len(transfer.keys or ()))
                lengths = {length for length in range(1, kv_pages + 1) if all(found[max(0, length - window) : length])}
            elif transfer.hit_policy == PoolHitPolicy.BLOCK_GROUPS:
                step = max(1, transfer.block_pages)
                lengths = {step * leading_hits(found[step - 1 :: step])}
            else:
                lengths = set(range(1, leading_hits(found) + 1))
            if longest := max(lengths, default=0):
                hits[transfer.name] = longest
            if transfer.hit_policy != PoolHitPolicy.BLOCK_GROUPS:
                restorable = [length for length in restorable if length in lengths]
        return PoolTransferResult(max(restorable, default=0), hits, restorable)

    def batch_get_v2(self, transfers: list[PoolTransfer], extra_info: object = None) -> dict[str, list[bool]]:
        return {transfer.name: self._transfer(transfer, is_load=True) for transfer in transfers}

    def batch_set_v2(self, transfers: list[PoolTransfer], extra_info: object = None) -> dict[str, list[bool]]:
        return {transfer.name: self._transfer(transfer, is_load=False) for transfer in transfers}

    def exists(self, key: str) -> bool:
        return self.batch_exists([key]) == 1

    def get(self, key: str, target_location: torch.Tensor, target_sizes: object = None) -> torch.Tensor | None:
        return self.batch_get([key], [target_location])[0]

    def batch_get(self, keys: list[str], target_locations: list[torch.Tensor], target_sizes: object = None) -> list[torch.Tensor | None]:
        flags = self._load(keys, [[_bytes_of(page)] for page in target_locations])
        return [page if is_hit else None for page, is_hit in zip(target_locations, flags, strict=True)]

    def set(self, key: str, value: torch.Tensor, target_location: object = None, target_sizes: object = None) -> bool:
        return self.batch_set([key], [value])

    def batch_set(self, keys: list[str], values: list[torch.Tensor], target_locations: object = None, target_sizes: object = None) -> bool:
        return all(self._store(keys, [[_bytes_of(page.contiguous())] for page in values]))

    def clear(self) -> None:
        """Deletes the pages of this model and rank, which other servers may share."""
        self._weights.wait()
        if (scope := self._scope()) is None:
            return
        if left := self._blocks.delete(self._blocks.keys(scope)).count(False):
            raise failed(f"{left} pages could not be deleted", "NotDeleted")

    def close(self) -> None:
        self._blocks.close()

    def _exist(self, keys: Sequence[str], pool_name: str = PoolName.KV) -> list[bool]:
        names = self._names(keys, pool_name)
        return [False] * len(keys) if names is None else self._blocks.exists(names)

    def _load(self, keys: Sequence[str], pages: Sequence[Sequence[Buffer]], pool_name: str = PoolName.KV) -> list[bool]:
        names = self._names(keys, pool_name)
        return [False] * len(keys) if names is None else self._blocks.load(names, pages)

    def _store(self, keys: Sequence[str], pages: Sequence[Sequence[Buffer]], pool_name: str = PoolName.KV) -> list[bool]:
        names = self._names(keys, pool_name)
        return [False] * len(keys) if names is None else self._blocks.store(names, pages)

    def _scope(self) -> str | None:
        """What determines a page besides its tokens and salt, which SGLang's keys have. None while the weights are unidentified."""
        self._check_process()
        if has_updated_weights():
            self._weights.forget("the weights were updated")
        if (weights := self._weights.identity().digest) is None:
            return None
        config, pool = self._config, self.mem_pool_host
        parts = [pool.layout, f"page{pool.page_size}", "pieces" if self._is_zero_copy else "flat"]
        ranks = {
            "tp": (0, 1) if config.is_rank_replicated else (config.tp_rank, config.tp_size),
            "pp": (config.pp_rank, config.pp_size),
            "cp": (config.attn_cp_rank, config.attn_cp_size),
            "dcp": (config.dcp_rank, config.dcp_size),
        }
        parts += [f"{name}{rank}of{size}" for name, (rank, size) in ranks.items() if size > 1]
        parts.append(fingerprint([self._server, weights, config.logical_page_size, fields_of(pool, _POOL_FIELDS)]))
        return f"{(config.model_name or 'model').strip('/')}/{'-'.join(parts)}/"

    def _names(self, keys: Sequence[str], pool_name: str) -> list[str] | None:
        if (scope := self._scope()) is None:
            return None
        pool = self.registered_pools.get(pool_name)
        suffix = "" if pool_name == PoolName.KV else f".{pool_name!s}.{fingerprint(fields_of(pool, _POOL_FIELDS))}"
        if _is_sharded(pool_name, pool):
            suffix += f".tp{self._config.tp_rank}of{self._config.tp_size}"
        return [scope + key + suffix for key in keys]

    def _pages(self, count: int, host_indices: torch.Tensor) -> list[list[Buffer]]:
        """The memory of each page in the host pool. A pool that only orders the pages of other pools has none."""
        meta = self.mem_pool_host.get_page_buffer_meta(host_indices) if count else None
        if meta is None:
            return [[] for _ in range(count)]
        pieces = list(_pieces(*meta))
        step = len(pieces) // count
        return [pieces[index * step : (index + 1) * step] for index in range(count)]

    def _transfer(self, transfer: PoolTransfer, is_load: bool) -> list[bool]:
        keys, pool, indices = transfer.keys or [], self.registered_pools.get(transfer.name), transfer.host_indices
        # An exception would end SGLang's prefetch thread.
        if pool is None or indices is None or len(indices) != len(keys) * l3_page_span(pool):
            return [False] * len(keys)
        if transfer.name == PoolName.KV and self._is_zero_copy:
            return self.batch_get_v1(keys, indices) if is_load else self.batch_set_v1(keys, indices)
        # Not every pool exposes its memory in every layout, so these pages are copied.
        starts = indices[:: l3_page_span(pool)].tolist()
        if not is_load:
            return self._store(keys, [[_bytes_of(pool.get_data_page(start, flat=True).contiguous())] for start in starts], transfer.name)
        pages = [pool.get_dummy_flat_data_page() for _ in keys]
        flags = self._load(keys, [[_bytes_of(page)] for page in pages], transfer.name)
        for start, page, is_hit in zip(starts, pages, flags, strict=True):
            if is_hit:
                pool.set_from_flat_data_page(start, page)
        return flags
