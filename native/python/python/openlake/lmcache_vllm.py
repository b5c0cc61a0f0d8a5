"""vLLM's connector to the server of LMCache 0.5.7, with complete keys (docs/operating/cache-lmcache.md)."""

import uuid
from typing import Any

from lmcache.integration.vllm.lmcache_mp_connector import LMCacheMPConnector

from ._kv.fingerprint import fields_of, fingerprint
from ._kv.lora import LoraAdapters
from ._kv.vllm_settings import describe_worker, engine_weights, identifies_media

__all__ = ["OpenLakeMPConnector"]


class OpenLakeMPConnector(LMCacheMPConnector):
    """LMCache keys a chunk by the model's name, the rank, the tokens and the salt. This adds all else that determines it to the salt."""

    def __init__(self, vllm_config: Any, role: Any, kv_cache_config: Any = None) -> None:
        super().__init__(vllm_config, role, kv_cache_config)
        # Workers get the salt from the scheduler.
        if role.name != "SCHEDULER":
            return
        # The groups have the formats that the workers chose, such as fp8_ds_mla for fp8.
        self._engine_fingerprint = fingerprint([describe_worker(vllm_config), fields_of(kv_cache_config, ["kv_cache_groups"])])
        self._identifies_media = identifies_media(vllm_config)
        self._weights = engine_weights(vllm_config)
        self._lora_adapters = LoraAdapters(vllm_config)

    def reset_cache(self) -> Any:
        if self.role.name == "SCHEDULER":
            self._weights.forget("the KV cache was reset")
            for tracker in self.request_trackers.values():
                tracker.max_offload_tokens = 0
        return super().reset_cache()

    def _get_or_create_request_tracker(self, request: Any) -> Any:
        known = self.request_trackers.get(request.request_id)
        tracker = super()._get_or_create_request_tracker(request)
        if tracker is known:
            return tracker
        if (salt := self._salt(request)) is not None:
            tracker.cache_salt = salt
        else:
            # LMCache cannot skip a lookup, so it gets one that misses.
            tracker.cache_salt, tracker.max_offload_tokens = uuid.uuid4().hex, 0
        return tracker

    def _salt(self, request: Any) -> str | None:
        """None if the request may neither load nor store."""
        # The token IDs of embeddings and of media without a hash are placeholders.
        if request.prompt_embeds is not None or (request.mm_features and not self._identifies_media):
            return None
        weights = self._weights.identity().digest
        adapter = None if weights is None else self._lora_adapters.digest(request.lora_request)
        return None if adapter is None else fingerprint([self._engine_fingerprint, weights, adapter, request.cache_salt])
