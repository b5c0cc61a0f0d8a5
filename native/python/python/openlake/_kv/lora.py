"""Identifies the weights of vLLM's LoRA adapters, which vLLM itself tells apart only by name and path. It imports nothing of vLLM."""

import logging
import uuid
from typing import Any, NamedTuple

from .fingerprint import adapter_version, describe_adapter, fields_of, fingerprint

_log = logging.getLogger("openlake")

# The fields of LoRAConfig that select which weights of an adapter apply, and how.
_FIELDS = (
    "lora_dtype",
    "target_modules",
    "enable_embedding_modules",
    "enable_tower_connector_lora",
    "enable_mixed_moe_lora_format",
    "enable_moe_shared_loras",
)


class _Seen(NamedTuple):
    version: object
    content: dict[str, object]


class LoraAdapters:
    """The adapters of one engine, as they were at their first request."""

    def __init__(self, vllm_config: Any) -> None:
        self._settings = fields_of(getattr(vllm_config, "lora_config", None), _FIELDS)
        # None for an adapter that has changed since.
        self._seen: dict[tuple[str, str], _Seen | None] = {}

    def digest(self, lora_request: Any) -> str:
        """Random once the files have changed: a worker reloads them when it chooses, and vLLM's own cache keeps the old blocks."""
        name, path = lora_request.lora_name, lora_request.lora_path
        if (seen := self._check(name, path)) is None:
            return uuid.uuid4().hex
        return fingerprint([name, path, seen.content, self._settings, fields_of(lora_request, ["is_3d_lora_weight"])])

    def _check(self, name: str, path: str) -> _Seen | None:
        before = self._seen.get((name, path))
        if before is None and (name, path) in self._seen:
            return None
        try:
            version = adapter_version(path)
            if before is not None and before.version == version:
                return before
            now = _Seen(version, describe_adapter(path))
        except OSError as error:
            # An exception would end the engine.
            _log.warning("cannot read the LoRA adapter %s, so this request shares no KV cache: %s", name, error)
            return None
        if not any(now.content.values()) and before is None:
            _log.warning("the LoRA adapter %s has no files at %s, so the keys omit its weights", name, path)
        # A worker downloads an adapter from the hub only when it needs it.
        is_changed = before is not None and any(before.content.values()) and before.content != now.content
        if is_changed:
            _log.warning("the LoRA adapter %s has changed at %s, so it shares no KV cache until it gets a new name or path", name, path)
        self._seen[name, path] = None if is_changed else now
        return self._seen[name, path]
