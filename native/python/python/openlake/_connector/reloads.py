"""Notices that vLLM has reloaded a worker's weights, which it tells no connector.

Every load ends by writing the scale of each attention layer's keys, even if the cache is not quantized, and nothing else writes it.
PyTorch counts the writes of a tensor on the host, so looking at them does not wait for the GPU.
"""

from collections.abc import Iterable
from typing import Any

import torch


class ReloadWatch:
    def __init__(self, layers: Iterable[Any]) -> None:
        scales = [getattr(layer, "_k_scale", None) for layer in layers]
        self._scales = [scale for scale in scales if isinstance(scale, torch.Tensor) and not scale.is_inference()]
        self._writes = self._count_writes()

    def has_reloaded(self) -> bool:
        return self._count_writes() != self._writes

    def _count_writes(self) -> int:
        return sum(scale._version for scale in self._scales)
