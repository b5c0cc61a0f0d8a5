"""The connector's counters. The scheduler and the workers send increments, which vLLM's API server logs and exports to Prometheus."""

from collections import Counter
from typing import Any

from vllm.distributed.kv_transfer.kv_connector.v1.metrics import KVConnectorPromMetrics, KVConnectorStats

from .._kv.blocks import BlockStore

# The description and the labels of each.
_COUNTERS = {
    "chunks": ("Chunks of the KV cache that were looked up, loaded or saved. Each rank counts its loads and saves.", "operation", "result"),
    "bytes": ("Bytes of the chunks that were loaded or saved.", "operation"),
    "transport_bytes": ("Bytes that each transport has moved.", "transport"),
    "errors": ("Failed requests to the bucket, other than for a missing chunk.", "code"),
}
_RESULTS = {
    "lookup": ("hit", "miss", "failed", "timeout"),
    "load": ("ok", "failed", "timeout", "cancelled"),
    "save": ("ok", "failed", "dropped"),
}
# A name and its labels are one string, because vLLM serializes the statistics.
_SEPARATOR = ":"


class Stats(KVConnectorStats):
    data: dict[str, int]

    def reset(self) -> None:
        self.data = {}

    def aggregate(self, other: "Stats") -> "Stats":
        self.data = dict(Counter(self.data) + Counter(other.data))
        return self

    def reduce(self) -> dict[str, int]:
        return dict(sorted(self.data.items()))

    def is_empty(self) -> bool:
        return not self.data


class Recorder:
    """Collects the increments of one scheduler or worker, on the engine's thread."""

    def __init__(self, store: BlockStore) -> None:
        self._store = store
        self._increments: Counter[str] = Counter()
        self._reported_totals: Counter[str] = Counter()

    def add(self, amount: int, *name_and_labels: str) -> None:
        if amount:
            self._increments[_SEPARATOR.join(name_and_labels)] += amount

    def take(self) -> Stats | None:
        # vLLM asks in every step, and most have no transfer.
        if not self._increments:
            return None
        totals = Counter({f"errors{_SEPARATOR}{code}": count for code, count in self._store.errors().items()})
        for transport, counts in self._store.client.stats()["transports"].items():
            totals[f"transport_bytes{_SEPARATOR}{transport}"] = sum(counts.values())
        stats = Stats(dict(self._increments + (totals - self._reported_totals)))
        self._increments, self._reported_totals = Counter(), totals
        return stats


class PrometheusMetrics(KVConnectorPromMetrics):
    def __init__(self, config: Any, metric_types: Any, label_names: list[str], labels_by_engine: dict[int, list[object]]) -> None:
        super().__init__(config, metric_types, label_names, labels_by_engine)
        self._counters = {
            name: self._counter_cls(name=f"vllm:openlake_{name}", documentation=text, labelnames=[*label_names, *labels])
            for name, (text, *labels) in _COUNTERS.items()
        }
        # Prometheus computes no increase for the first sample of a series.
        for labels in labels_by_engine.values():
            for operation, results in _RESULTS.items():
                for result in results:
                    self._counters["chunks"].labels(*labels, operation, result)
            for operation in ("load", "save"):
                self._counters["bytes"].labels(*labels, operation)

    def observe(self, transfer_stats_data: dict[str, int], engine_idx: int = 0) -> None:
        for key, amount in transfer_stats_data.items():
            name = key.partition(_SEPARATOR)[0]
            labels = key.split(_SEPARATOR, len(_COUNTERS[name]) - 1)[1:]
            self._counters[name].labels(*self.per_engine_labelvalues[engine_idx], *labels).inc(amount)
