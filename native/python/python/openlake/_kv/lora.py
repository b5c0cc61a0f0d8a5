"""Identifies the weights of vLLM's LoRA adapters, which vLLM itself tells apart only by name and path. It imports nothing of vLLM."""

import logging
import os
from typing import Any, NamedTuple

from .fingerprint import fields_of, fingerprint
from .vllm_settings import start_time_ns
from .weight_files import UnidentifiedWeights, WeightFiles, describe, find_adapter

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
    files: WeightFiles
    content: dict[str, object]


def _is_rewritten(path: str, found: WeightFiles, started_ns: int | None) -> bool:
    """Whether the adapter is older than the engine, and one of its files is newer. A worker may have loaded it before its first request."""
    if started_ns is None or found.commit is not None:
        return False
    times_ns = [file.path.stat().st_ctime_ns for file in found.files]
    return min(os.stat(os.path.expanduser(path)).st_ctime_ns, *times_ns) < started_ns <= max(times_ns)


class LoraAdapters:
    """The adapters of one engine, as they were at their first request."""

    def __init__(self, vllm_config: Any) -> None:
        self._settings = fields_of(getattr(vllm_config, "lora_config", None), _FIELDS)
        self._started_ns = start_time_ns(vllm_config)
        self._seen: dict[tuple[str, str], _Seen] = {}
        self._changed: set[tuple[str, str]] = set()
        self._unread: set[tuple[str, str]] = set()

    def digest(self, lora_request: Any) -> str | None:
        """Empty without an adapter, and None if its weights are unidentified.

        The first call hashes them on the caller's thread. The engine stalls for as long when a worker loads them.
        """
        if lora_request is None:
            return ""
        name, path = lora_request.lora_name, lora_request.lora_path
        if (content := self._content(name, path)) is None:
            return None
        return fingerprint([name, path, content, self._settings, fields_of(lora_request, ["is_3d_lora_weight"])])

    def _content(self, name: str, path: str) -> dict[str, object] | None:
        """None for good once it has changed: a worker reloads the files when it chooses, and vLLM's own cache keeps the old blocks."""
        if (name, path) in self._changed:
            return None
        before = self._seen.get((name, path))
        try:
            files = find_adapter(path)
            if before is not None and before.files == files:
                return before.content
            content = describe(files)
            is_rewritten = _is_rewritten(path, files, self._started_ns)
        except (UnidentifiedWeights, OSError) as error:
            if (name, path) not in self._unread:
                _log.warning("requests with the LoRA adapter %s share no KV cache, because it cannot be read: %s", name, error)
            self._unread.add((name, path))
            return None
        # A worker downloads an adapter from the Hub only when it needs it. Local files that appear late may follow others that it loaded.
        is_late = (name, path) in self._unread and files.commit is None
        is_changed = (is_late or is_rewritten) if before is None else before.content != content
        if is_changed:
            _log.warning("the LoRA adapter %s has changed at %s, so it shares no KV cache until it gets a new name or path", name, path)
            self._changed.add((name, path))
            return None
        self._seen[name, path] = _Seen(files, content)
        return content
