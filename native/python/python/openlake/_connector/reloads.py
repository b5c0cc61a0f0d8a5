"""Notices that vLLM has reloaded a worker's weights, which it tells no connector.

Every load ends by writing the scale of each attention layer's keys, even if the cache is not quantized, and nothing else writes it.
PyTorch counts the writes of a tensor on the host, so looking at them does not wait for the GPU.
"""

from collections.abc import Iterable
from typing import Any

import torch


class ReloadWatch:
    """After a reload, the keys of the scheduler's current generation describe other weights."""

    def __init__(self, layers: Iterable[Any]) -> None:
        scales = [getattr(layer, "_k_scale", None) for layer in layers]
        self._scales = [scale for scale in scales if isinstance(scale, torch.Tensor) and not scale.is_inference()]
        self._writes = self._count_writes()
        self._stale_generation: str | None = None
        self._is_unreported = False

    def is_stale(self, generation: str) -> bool:
        """Ask in every step, with its generation."""
        if (writes := self._count_writes()) != self._writes:
            self._writes = writes
            self._stale_generation = generation
            self._is_unreported = True
        return generation == self._stale_generation

    def take_reload(self) -> bool:
        has_reloaded, self._is_unreported = self._is_unreported, False
        return has_reloaded

    def _count_writes(self) -> int:
        return sum(scale._version for scale in self._scales)
