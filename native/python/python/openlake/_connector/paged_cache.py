"""Copies blocks between the engine's paged cache and staging buffers on its device. It never interprets their bytes.

A staging buffer has a row for each block, with the pages of all layers back to back. The rows of a chunk are its object:

    block 0:  | layer 0 | layer 1 | ... |
    block 1:  | layer 0 | layer 1 | ... |

On a GPU, a batch takes one copy of its block IDs, and one scatter or gather for each layer. They are queued on the current stream, so they
follow the model's earlier work and precede its later work, and the engine's thread waits for none of them. The client moves the rows
between the GPU and the network, on streams of its own.
"""

import contextlib
import itertools
import math
from collections.abc import Iterator, Mapping

import torch

from .._buffers import export_all, is_nvidia

_WORDS = {1: torch.uint8, 2: torch.int16, 4: torch.int32, 8: torch.int64}


def _word_bytes(layer: torch.Tensor) -> int:
    """PyTorch scatters element by element, so wider ones are faster. It also lacks the kernels for some FP8 types."""
    if layer.stride(-1) != 1:
        return layer.element_size()
    counts = (layer.shape[-1], int(layer.storage_offset()), *layer.stride()[:-1])
    return math.gcd(max(_WORDS), *(count * layer.element_size() for count in counts))


def describe_layout(layer: torch.Tensor, block_count: int) -> dict[str, object]:
    """Without what depends on the size of the cache, in which replicas may differ."""
    order = sorted((dimension for dimension in range(1, layer.dim()) if layer.shape[dimension] > 1), key=layer.stride)
    return {"dtype": layer.dtype, "shape": [layer.shape[0] // block_count, *layer.shape[1:]], "order": order}


class PagedCache:
    """Only the engine's thread may use it."""

    def __init__(self, layers: Mapping[str, torch.Tensor], block_count: int) -> None:
        # Layers that share their KV cache have the same view.
        distinct = {(layer.data_ptr(), layer.shape): (name, layer) for name, layer in sorted(layers.items())}
        self._layers = []
        for name, layer in distinct.values():
            if layer.dim() < 2 or layer.shape[0] % block_count:
                raise ValueError(f"the KV cache of {name} has the shape {list(layer.shape)}, expected {block_count} blocks first")
            # A backend may split each block of the scheduler into several of its own.
            self._layers.append(torch.unflatten(layer.view(_WORDS[_word_bytes(layer)]), 0, (block_count, -1)))
        # The widest words first, and whole words in a row, so that each page is aligned.
        self._layers.sort(key=lambda layer: -layer.element_size())
        self._offsets = [0, *itertools.accumulate(math.prod(layer.shape[1:]) * layer.element_size() for layer in self._layers)]
        self._device = self._layers[0].device
        self._is_on_gpu = is_nvidia(self._device)
        # The client cannot access the memory of other accelerators.
        self._staging_device = self._device if self._is_on_gpu else torch.device("cpu")
        # It has no work. Memory from its pool is unused, so a download need not wait for the model's step.
        self._idle_stream = torch.cuda.Stream(self._device) if self._is_on_gpu else None  # type: ignore[no-untyped-call]
        self.block_bytes = self._offsets[-1] + -self._offsets[-1] % self._layers[0].element_size()

    def spare_bytes(self, utilization: float) -> float:
        """What staging buffers may take: half of the GPU memory that the engine has left unused when it sized its cache."""
        if not self._is_on_gpu:
            return math.inf
        free, total = torch.cuda.mem_get_info(self._device)
        return min(free, total * (1 - utilization)) / 2

    def new_staging(self, block_count: int) -> torch.Tensor:
        """For a download."""
        with self._on_idle_stream():
            return torch.empty((block_count, self.block_bytes), dtype=torch.uint8, device=self._staging_device)

    def targets(self, staging: torch.Tensor, chunk_bytes: int) -> list[list[object]]:
        """The chunks of a new staging buffer, for any thread to fill."""
        with self._on_idle_stream():
            return self.sources(staging, chunk_bytes)

    def sources(self, staging: torch.Tensor, chunk_bytes: int) -> list[list[object]]:
        """The chunks of a gathered staging buffer, for any thread to upload. Each keeps the buffer alive."""
        return [[chunk] for chunk in export_all(staging.view(-1, chunk_bytes).unbind())]

    @torch.inference_mode()
    def scatter(self, staging: torch.Tensor, block_ids: list[int]) -> None:
        rows, index = staging.to(self._device), self._index(block_ids)
        if self._is_on_gpu:
            # PyTorch then reuses the memory only after these kernels.
            rows.record_stream(torch.cuda.current_stream(self._device))
        for layer, pages in self._pages(rows):
            layer.index_copy_(0, index, pages)

    @torch.inference_mode()
    def gather(self, block_ids: list[int]) -> torch.Tensor:
        rows, index = torch.empty((len(block_ids), self.block_bytes), dtype=torch.uint8, device=self._device), self._index(block_ids)
        for layer, pages in self._pages(rows):
            torch.index_select(layer, 0, index, out=pages)
        if self._offsets[-1] < self.block_bytes:
            rows[:, self._offsets[-1] :].zero_()
        return rows.to(self._staging_device)

    def _on_idle_stream(self) -> contextlib.AbstractContextManager[object]:
        return contextlib.nullcontext() if self._idle_stream is None else torch.cuda.stream(self._idle_stream)

    def _index(self, block_ids: list[int]) -> torch.Tensor:
        # A copy from pageable memory may wait for the stream.
        index = torch.tensor(block_ids, dtype=torch.int64, device="cpu", pin_memory=self._is_on_gpu)
        return index.to(self._device, non_blocking=True)

    def _pages(self, rows: torch.Tensor) -> Iterator[tuple[torch.Tensor, torch.Tensor]]:
        for layer, (start, end) in zip(self._layers, itertools.pairwise(self._offsets), strict=True):
            yield layer, torch.unflatten(rows[:, start:end].view(layer.dtype), 1, layer.shape[1:])
