"""A storage backend for the hierarchical cache of SGLang 1.0 (docs/operating/cache-sglang.md)."""

import ctypes
import functools
import logging
from collections.abc import Iterator, Sequence
from typing import Any

import psutil
import torch
from sglang.srt.environ import envs
from sglang.srt.mem_cache.hicache_storage import (
    HiCacheStorage,
    HiCacheStorageConfig,
    PoolHitPolicy,
    PoolName,
    PoolTransfer,
    PoolTransferResult,
    l3_page_span,
)
from sglang.srt.runtime_context import get_context, get_lora, get_model, get_platform, get_server_args, get_spec, publish_role
from sglang.version import __version__ as sglang_version

from ._buffers import Buffer
from ._errors import failed
from ._kv.blocks import BlockStore, ProcessBound, leading_hits
from ._kv.fingerprint import describe_adapter, describe_files, describe_model, fields_of, fingerprint
from ._object_info import is_url

__all__ = ["OpenLakeStorage"]

_log = logging.getLogger("openlake")

# The arguments of the server that change the KV cache of a prompt. Some models choose their RoPE factors by `context_length`.
_SERVER_FIELDS = (
    "dtype",
    "quantization",
    "modelopt_quant",
    "kv_cache_dtype",
    "indexer_kv_cache_dtype",
    "qsa_indexer_dtype",
    "mamba_ssm_dtype",
    "json_model_override_args",
    "context_length",
    "device",
    "attention_backend",
    "prefill_attention_backend",
    "decode_attention_backend",
    "dsa_prefill_backend",
    "dsa_decode_backend",
    "enable_page_major_kv_layout",
    "cp_kv_layout",
    "mm_process_config",
    "speculative_algorithm",
    "speculative_draft_model_quantization",
    "speculative_draft_attention_backend",
    "speculative_draft_kv_cache_dtype",
)
# These change how a device packs a page, which the host pool copies as it is.
_PLATFORM_FIELDS = ("is_hip", "device_capability")
_VARIABLES = (
    "SGLANG_USE_AITER",
    "SGLANG_AITER_KV_CACHE_LAYOUT",
    "SGLANG_DSA_HIP_DISABLE_PRESHUFFLE",
    "SGLANG_DSV4_KV_LAYOUT",
    "SGLANG_DSV4_COMPRESSED_KV_LAYOUT",
    "SGLANG_DSV4_COMPRESS_STATE_DTYPE",
    "SGLANG_HIP_DSV41_INDEX_K_PAGE8",
    "SGLANG_MAMBA_CONV_DTYPE",
    "SGLANG_MAMBA_SSM_DTYPE",
    "SGLANG_OPT_MINIMAX_M3_FP8_INDEX_CACHE",
    "SGLANG_OPT_USE_ONLINE_COMPRESS",
)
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


def _started_ns() -> int | None:
    """SGLang starts a process for the scheduler of each rank, which loads the weights and then creates the backend."""
    return int(psutil.Process().create_time() * 1e9) if publish_role() == "scheduler" else None


def _describe_server() -> dict[str, object]:
    """SGLang passes a backend only the served name of the model, which is an alias."""
    if not get_context().is_config_namespace_published("model"):
        _log.warning("SGLang's arguments were not found, so the keys omit the model's weights, revision, quantization and overrides")
        return {}
    arguments, lora = get_server_args(), get_lora()
    model, draft = arguments.model_path, arguments.speculative_draft_model_path
    # A URL says nothing about its weights. The name of the folder that stands for it depends on their ETags.
    model = get_model().model_path if is_url(model) else model
    draft = get_spec().speculative_draft_model_path if is_url(draft) else draft
    # `arguments` has what the user typed, and so no attention backend that SGLang chose.
    resolved = get_context().resolved_server_args_dict()
    adapters, started_ns = (lora.lora_paths or ()) if lora.enable_lora else (), _started_ns()
    return {
        **describe_model(model, revision=arguments.revision, started_ns=started_ns),
        **{name: resolved.get(name) for name in _SERVER_FIELDS},
        **fields_of(get_platform(), _PLATFORM_FIELDS),
        **{name: getattr(envs, name).get() for name in _VARIABLES if hasattr(envs, name)},
        "version": sglang_version,
        "has_random_weights": arguments.load_format == "dummy",
        "draft": draft and describe_model(draft, revision=arguments.speculative_draft_model_revision, started_ns=started_ns),
        # SGLang's keys have the name and the path of these. An adapter that is loaded later gets a random ID.
        "adapters": {each.lora_name: describe_adapter(each.lora_path, started_ns) for each in adapters},
        "scale_files": describe_files(arguments.quantization_param_path, started_ns),
    }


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
        self._server = fingerprint(_describe_server())
        self._blocks = BlockStore(**options)
        self.registered_pools: dict[str, Any] = {}

    def batch_exists(self, keys: list[str], extra_info: object = None) -> int:
        return leading_hits(self._blocks.exists(self._names(keys)))

    def batch_get_v1(self, keys: list[str], host_indices: torch.Tensor, extra_info: object = None) -> list[bool]:
        return self._blocks.load(self._names(keys), self._pages(len(keys), host_indices))

    def batch_set_v1(self, keys: list[str], host_indices: torch.Tensor, extra_info: object = None) -> list[bool]:
        return self._blocks.store(self._names(keys), self._pages(len(keys), host_indices))

    def batch_exists_v2(
        self, keys: list[str], pool_transfers: list[PoolTransfer] | None = None, extra_info: object = None
    ) -> PoolTransferResult:
        kv_pages = self.batch_exists(keys)
        hits = {PoolName.KV: kv_pages} if kv_pages else {}
        restorable = list(range(1, kv_pages + 1))
        for transfer in pool_transfers or []:
            found = self._blocks.exists(self._names(keys[:kv_pages], transfer.name))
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
        flags = self._blocks.load(self._names(keys), [[_bytes_of(page)] for page in target_locations])
        return [page if is_hit else None for page, is_hit in zip(target_locations, flags, strict=True)]

    def set(self, key: str, value: torch.Tensor, target_location: object = None, target_sizes: object = None) -> bool:
        return self.batch_set([key], [value])

    def batch_set(self, keys: list[str], values: list[torch.Tensor], target_locations: object = None, target_sizes: object = None) -> bool:
        return all(self._blocks.store(self._names(keys), [[_bytes_of(page.contiguous())] for page in values]))

    def clear(self) -> None:
        """Deletes the pages of this model and rank, which other servers may share."""
        if left := self._blocks.delete(self._blocks.keys(self._scope())).count(False):
            raise failed(f"{left} pages could not be deleted", "NotDeleted")

    def close(self) -> None:
        self._blocks.close()

    def _scope(self) -> str:
        """SGLang's keys are hashes of tokens. This adds all else that determines the bytes of a page."""
        self._check_process()
        config, pool = self._config, self.mem_pool_host
        parts = [pool.layout, f"page{pool.page_size}", "pieces" if self._is_zero_copy else "flat"]
        ranks = {
            "tp": (0, 1) if config.is_rank_replicated else (config.tp_rank, config.tp_size),
            "pp": (config.pp_rank, config.pp_size),
            "cp": (config.attn_cp_rank, config.attn_cp_size),
            "dcp": (config.dcp_rank, config.dcp_size),
        }
        parts += [f"{name}{rank}of{size}" for name, (rank, size) in ranks.items() if size > 1]
        parts.append(fingerprint([self._server, config.logical_page_size, fields_of(pool, _POOL_FIELDS)]))
        return f"{(config.model_name or 'model').strip('/')}/{'-'.join(parts)}/"

    def _names(self, keys: Sequence[str], pool_name: str = PoolName.KV) -> list[str]:
        scope, pool = self._scope(), self.registered_pools.get(pool_name)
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
        names, starts = self._names(keys, transfer.name), indices[:: l3_page_span(pool)].tolist()
        if not is_load:
            return self._blocks.store(names, [[_bytes_of(pool.get_data_page(start, flat=True).contiguous())] for start in starts])
        pages = [pool.get_dummy_flat_data_page() for _ in keys]
        flags = self._blocks.load(names, [[_bytes_of(page)] for page in pages])
        for start, page, is_hit in zip(starts, pages, flags, strict=True):
            if is_hit:
                pool.set_from_flat_data_page(start, page)
        return flags
