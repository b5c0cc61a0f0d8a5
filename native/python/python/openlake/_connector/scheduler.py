"""The connector in vLLM's scheduler: looks up each prompt in the background, and tells the workers what to load and save."""

import logging
import time
from collections.abc import Collection, Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

from .._kv.blocks import BlockStore
from .._kv.fingerprint import fingerprint
from .._kv.lora import LoraAdapters
from .._kv.vllm_settings import identifies_media
from .._kv.weights import Identity, warn_unshared
from . import plan, refusals
from .messages import Rank, Report, Save, Step
from .metrics import Recorder
from .options import Options

_log = logging.getLogger("openlake")

_LOOKUP_THREADS = 8
# 16 M tokens with the default chunks, which is more than the waiting requests of an engine have.
_MAX_REMEMBERED_SAVES = 65536


@dataclass
class _Lookup:
    # None if the weights are unidentified. There are then no keys.
    scope: str | None
    keys: list[str]
    reply: "Future[list[bool]]"
    started_at: float
    present: list[plan.Presence] | None = None
    # The chunks before this one are saved, or need not be.
    next_chunk: int = 0
    # Once the request has run, a preemption needs a new lookup.
    is_used: bool = False


@dataclass
class _Tracked:
    request: Any
    added_at: float
    lookup: _Lookup | None = None
    local_tokens: int = 0
    # Where its load ends, from the start of the load until the request runs.
    promised_tokens: int = 0
    # While it waits for the load of another request.
    waits_until: float | None = None


class SchedulerSide:
    """No method waits for the network."""

    def __init__(self, config: Any, options: Options, store: BlockStore, recorder: Recorder) -> None:
        self._config, self._options, self._store, self._recorder = config, options, store, recorder
        self._may_load, self._may_save = config.kv_transfer_config.is_kv_consumer, config.kv_transfer_config.is_kv_producer
        self._adapters = LoraAdapters(config)
        self._lookups = ThreadPoolExecutor(_LOOKUP_THREADS, "openlake-lookup")
        self._requests: dict[str, _Tracked] = {}
        # The keys of each request that has promised tokens.
        self._loading: dict[str, set[str]] = {}
        self._step = Step()
        self._saved_at: dict[str, float] = {}
        # By the number of each rank.
        self._weights: dict[int, Identity] = {}
        self._weights_reported_at = 0.0
        self._is_reset = False
        # The part of all keys that stands for the engine. None while its weights are unidentified.
        self._engine: str | None = None
        self.pending_saves = 0
        self._identifies_media = identifies_media(config)
        if not self._identifies_media:
            _log.warning("requests with images, audio or video share no KV cache: enable prefix caching or the multimodal processor cache")

    def bind(self, manager: Any) -> None:
        refusals.check_prefix_caching(self._config)
        refusals.check_cache(self._config, manager)
        self._manager = manager

    def set_ranks(self, ranks: Collection[Rank]) -> None:
        refusals.check_ranks(self._config, ranks)
        self._groups, pool = plan.group_ranks(ranks), self._manager.block_pool
        # One of each group, which names its objects.
        self._ranks = [group[0] for group in self._groups]
        self._update_weights({rank.number: rank.weights for rank in ranks})
        self._geometry = plan.Geometry(pool.hash_block_size, self._ranks[0].chunk_blocks, pool.null_block.block_id)

    def add(self, request: Any) -> None:
        if request.mm_features and not self._identifies_media:
            return
        tracked = self._requests[request.request_id] = _Tracked(request, time.monotonic())
        # Now, so that the reply is usually there when the request has its turn.
        tracked.lookup = self._start_lookup(tracked)

    def match(self, request: Any, local_tokens: int) -> int | None:
        """The tokens to load, or None while the lookup, or another request's load of the same prefix, is in flight."""
        tracked = self._requests.get(request.request_id)
        # With a promise, its load has just failed. Another attempt could fail in the same way, forever.
        if tracked is None or tracked.promised_tokens:
            return 0
        if self._awaits_report(tracked):
            return None
        if tracked.lookup is None or tracked.lookup.is_used:
            tracked.lookup = self._start_lookup(tracked)
        if not plan.loadable_tokens(self._geometry, [True] * len(tracked.lookup.keys), local_tokens, request.num_tokens):
            return 0
        if (present := self._poll(tracked.lookup)) is None:
            return None
        tracked.local_tokens = local_tokens
        tokens = plan.loadable_tokens(self._geometry, present, local_tokens, request.num_tokens) if self._may_load else 0
        if not (tokens and self._is_being_loaded(tracked.lookup.keys[local_tokens // self._geometry.chunk_tokens])):
            tracked.waits_until = None
            return tokens
        # vLLM's own cache gets those blocks when the load ends. Otherwise each request would load and hold a copy of a common prefix.
        tracked.waits_until = tracked.waits_until or time.monotonic() + self._options.load_timeout_seconds
        return None if time.monotonic() < tracked.waits_until else 0

    def allocated(self, request: Any, table: list[int], external_tokens: int) -> None:
        """vLLM calls this before a load, and again with no external tokens when the request begins to run."""
        if (tracked := self._requests.get(request.request_id)) is None:
            return
        promised_tokens, tracked.promised_tokens = tracked.promised_tokens, 0
        self._loading.pop(request.request_id, None)
        if (lookup := tracked.lookup) is None:
            return
        if external_tokens:
            tokens = range(tracked.local_tokens, tracked.local_tokens + external_tokens)
            self._step.loads.append(plan.plan_load(self._geometry, request.request_id, lookup.keys, table, tokens))
            tracked.promised_tokens, self._loading[request.request_id] = tokens.stop, set(self._step.loads[-1].keys)
            return
        lookup.is_used = True
        if lookup.present is not None and request.num_computed_tokens < promised_tokens:
            # The load has failed, so these may be evicted or unreadable.
            first = request.num_computed_tokens // self._geometry.chunk_tokens
            lookup.present[first:] = [None if each else each for each in lookup.present[first:]]

    def finish_step(self, scheduled_tokens: Mapping[str, int]) -> Step:
        for request_id, count in scheduled_tokens.items() if self._may_save else ():
            if (tracked := self._requests.get(request_id)) is not None and tracked.lookup is not None:
                self._step.saves += self._saves(tracked.request, tracked.lookup, tracked.request.num_computed_tokens + count)
        step, self._step = self._step, Step()
        self.pending_saves += sum(len(save.uploaders) for save in step.saves)
        return step

    def receive(self, report: Report) -> None:
        self.pending_saves -= report.ended_saves
        if report.weights:
            self._update_weights(report.weights)

    def remove(self, request_id: str) -> None:
        if (tracked := self._requests.pop(request_id, None)) is None:
            return
        if tracked.lookup is not None:
            tracked.lookup.reply.cancel()
        if self._loading.pop(request_id, None) is not None:
            self._step.cancelled_ids.append(request_id)

    def reset(self, cause: str) -> None:
        """The weights may have changed, and vLLM does not say to what. Other replicas still need the bucket's chunks."""
        if not self._is_reset:
            warn_unshared(cause)
        self._is_reset = True
        self._update_weights({})

    def close(self) -> None:
        self._lookups.shutdown(cancel_futures=True)

    def _update_weights(self, reported: Mapping[int, Identity]) -> None:
        self._weights.update(reported)
        self._weights_reported_at = time.monotonic()
        # The values of a rank also depend on the weights of the others, whose machines may have other files.
        digests = [self._weights[number].digest for number in sorted(self._weights)]
        engine = None if self._is_reset or None in digests else fingerprint([[rank.prefix for rank in self._ranks], digests])
        if engine != self._engine:
            self._engine = engine
            for tracked in self._requests.values():
                tracked.lookup = None

    def _awaits_report(self, tracked: _Tracked) -> bool:
        """Workers report only in a step, so an idle engine has not heard that they have hashed the weights."""
        if self._weights_reported_at >= tracked.added_at or not any(each.is_pending for each in self._weights.values()):
            return False
        return time.monotonic() - tracked.added_at < self._options.lookup_timeout_seconds

    def _scope(self, request: Any) -> str | None:
        adapter = None if self._engine is None else self._adapters.digest(request.lora_request)
        return None if adapter is None else f"{self._engine}/{adapter}"

    def _is_being_loaded(self, key: str) -> bool:
        return bool(self._config.cache_config.enable_prefix_caching) and any(key in keys for keys in self._loading.values())

    def _start_lookup(self, tracked: _Tracked) -> _Lookup:
        request, scope = tracked.request, self._scope(tracked.request)
        keys = [] if scope is None else plan.chunk_keys(self._geometry, scope, request.block_hashes, request.num_prompt_tokens)
        if not keys:
            return _Lookup(scope, keys, Future(), time.monotonic(), present=[])
        return _Lookup(scope, keys, self._lookups.submit(self._exist_for_all_ranks, keys), time.monotonic())

    def _exist_for_all_ranks(self, keys: list[str]) -> list[bool]:
        """Runs in another thread. Empty if the bucket is unreachable or refuses."""
        errors, count = self._store.errors(), len(self._ranks)
        flags = self._store.exists([rank.object_name(key) for key in keys for rank in self._ranks])
        has_failed = not any(flags) and (self._store.errors() != errors or not self._store.is_available())
        return [] if has_failed else [all(flags[start : start + count]) for start in range(0, len(flags), count)]

    def _poll(self, lookup: _Lookup) -> list[plan.Presence] | None:
        if lookup.present is not None:
            return lookup.present
        is_done = lookup.reply.done()
        if is_done and (flags := lookup.reply.result()):
            lookup.present = list(flags)
            self._recorder.add(flags.count(True), "chunks", "lookup", "hit")
            self._recorder.add(flags.count(False), "chunks", "lookup", "miss")
        elif is_done or time.monotonic() - lookup.started_at >= self._options.lookup_timeout_seconds:
            lookup.reply.cancel()
            lookup.present = [None] * len(lookup.keys)
            self._recorder.add(len(lookup.keys), "chunks", "lookup", "failed" if is_done else "timeout")
        return lookup.present

    def _saves(self, request: Any, lookup: _Lookup, computed_tokens: int) -> list[Save]:
        """The chunks that are complete after this step and that the bucket lacks, including those from the engine's own cache."""
        end = min(computed_tokens // self._geometry.chunk_tokens, len(lookup.keys))
        if end <= lookup.next_chunk or (present := self._poll(lookup)) is None:
            return []
        # Requests that arrive together with the same prefix all miss it, and one save is enough.
        chunks = [index for index in range(lookup.next_chunk, end) if not present[index] and not self._is_saved_since(lookup, index)]
        lookup.next_chunk = end
        # The adapter may have been replaced while the request waited.
        if not chunks or self._scope(request) != lookup.scope:
            return []
        table = self._manager.get_block_ids(request.request_id)[0]
        saves = plan.plan_saves(self._geometry, self._groups, lookup.keys, present, table, chunks)
        if len(self._saved_at) >= _MAX_REMEMBERED_SAVES:
            self._saved_at.clear()
        self._saved_at.update(dict.fromkeys((save.key for save in saves), time.monotonic()))
        return saves

    def _is_saved_since(self, lookup: _Lookup, chunk: int) -> bool:
        return (saved_at := self._saved_at.get(lookup.keys[chunk])) is not None and saved_at >= lookup.started_at
