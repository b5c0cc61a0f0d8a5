"""vLLM's connector to the server of LMCache 0.5.7, with complete keys (docs/operating/cache-lmcache.md)."""

import uuid
from typing import Any

from lmcache.integration.vllm.lmcache_mp_connector import LMCacheMPConnector

from ._kv.fingerprint import fields_of, fingerprint
from ._kv.lora import LoraAdapters
from ._kv.vllm_settings import describe_worker, identifies_media

__all__ = ["OpenLakeMPConnector"]


class OpenLakeMPConnector(LMCacheMPConnector):
    """LMCache keys a chunk by the model's name, the rank, the tokens and the salt. This adds all else that determines it to the salt."""

    def __init__(self, vllm_config: Any, role: Any, kv_cache_config: Any = None) -> None:
        super().__init__(vllm_config, role, kv_cache_config)
        # Workers get the salt from the scheduler. The groups have the formats that they chose, such as fp8_ds_mla for fp8.
        groups = fields_of(kv_cache_config, ["kv_cache_groups"])
        self._engine_fingerprint = fingerprint([describe_worker(vllm_config), groups]) if role.name == "SCHEDULER" else None
        self._has_unhashed_media = role.name == "SCHEDULER" and not identifies_media(vllm_config)
        self._lora_adapters = LoraAdapters(vllm_config)

    def _get_or_create_request_tracker(self, request: Any) -> Any:
        known = self.request_trackers.get(request.request_id)
        tracker = super()._get_or_create_request_tracker(request)
        if tracker is not known:
            lora = request.lora_request
            # The token IDs of embeddings and of media without a hash are placeholders, so such a prompt shares nothing.
            has_placeholders = request.prompt_embeds is not None or (self._has_unhashed_media and request.mm_features)
            unshared = uuid.uuid4().hex if has_placeholders else None
            adapter = None if lora is None else self._lora_adapters.digest(lora)
            tracker.cache_salt = fingerprint([self._engine_fingerprint, adapter, request.cache_salt, unshared])
        return tracker
