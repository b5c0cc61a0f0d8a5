"""The KV cache of Llama 3 8B for 32,768 tokens, moved as the connector for vLLM moves it: in batches of four chunks of 32 MiB."""

import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import torch
from device import DEVICE, elapsed_seconds, occupy, random_bytes, sized, stream_seconds, synchronize, verify
from floors import copy_floor, tcp_floor
from rows import Ratio, durations, throughput
from store import CLIENT_OPTIONS, create_bucket

import openlake
from openlake._connector.paged_cache import PagedCache

_BUCKET = "s3://gpu-cache"
_BLOCKS, _LAYERS = sized((2048, 32), (128, 2))
_BATCH_BLOCKS, _CHUNK_BLOCKS = 64, 16
# Longer than the launches of one batch take, so that the stream never waits for them.
_HEAD_START_SECONDS = 0.01


class Blocks:
    """A paged cache in which a random half of the blocks is saved, and loaded into the other half."""

    def __init__(self) -> None:
        # As in vLLM, the tokens of a block are outermost in memory, and its heads in the shape.
        layers = (torch.randn((2 * _BLOCKS, 16, 8, 256), dtype=torch.bfloat16, device=DEVICE) for _ in range(_LAYERS))
        self._layers = {f"layers.{number}": layer.transpose(1, 2) for number, layer in enumerate(layers)}
        self._cache = PagedCache(self._layers, 2 * _BLOCKS)
        self._sources, self._targets = torch.randperm(2 * _BLOCKS).view(2, -1, _BATCH_BLOCKS).tolist()
        self._store, self._pool = openlake.BlockStore(f"{_BUCKET}/blocks", **CLIENT_OPTIONS), ThreadPoolExecutor(16)
        self._keys: list[list[str]] = []
        self._chunk_bytes = _CHUNK_BLOCKS * self._cache.block_bytes
        self.size = _BLOCKS * self._cache.block_bytes

    def replace_keys(self) -> None:
        self._store.delete([key for keys in self._keys for key in keys])
        self._keys = [[uuid.uuid4().hex for _ in range(_BATCH_BLOCKS // _CHUNK_BLOCKS)] for _ in self._sources]

    def save(self) -> None:
        started = []
        for keys, block_ids in zip(self._keys, self._sources, strict=True):
            staging = self._cache.gather(block_ids)
            chunks = self._cache.sources(staging, self._chunk_bytes)
            started.append((staging, self._pool.submit(self._store.store, keys, chunks, missing=keys)))
        if not all(all(flags.result()) for _, flags in started):
            raise AssertionError(f"a chunk was not stored: {self._store.errors()}")

    def load(self) -> None:
        started = []
        for keys in self._keys:
            staging = self._cache.new_staging(_BATCH_BLOCKS)
            started.append((staging, self._pool.submit(self._store.load, keys, self._cache.targets(staging, self._chunk_bytes))))
        for (staging, flags), block_ids in zip(started, self._targets, strict=True):
            if not all(flags.result()):
                raise AssertionError(f"a chunk was not loaded: {self._store.errors()}")
            self._cache.scatter(staging, block_ids)

    def poison(self) -> None:
        targets = torch.tensor(self._targets, device=DEVICE).view(-1)
        for layer in self._layers.values():
            layer.index_fill_(0, targets, -1)
        # Overwrites the staging buffers that the allocator has cached, which hold the correct bytes.
        synchronize()
        stagings = [self._cache.gather(block_ids) for block_ids in self._targets]
        stagings += [self._cache.new_staging(_BATCH_BLOCKS).fill_(0xA5) for _ in self._targets]
        synchronize()
        stagings.clear()

    def verify(self, _: object = None) -> None:
        sources, targets = torch.tensor([self._sources, self._targets], device=DEVICE).view(2, -1)
        for name, layer in self._layers.items():
            verify({name: layer[targets].contiguous()}, {name: layer[sources].contiguous()})

    def read_back(self, _: object) -> None:
        self.poison()
        self.load()
        self.verify()

    def time_copies(self) -> dict[str, float]:
        figures = {f"{copy}, {clock}": 0.0 for copy in ("gather", "scatter") for clock in ("stream", "thread")}
        stagings = []

        def add(copy: str, launch: Callable[[], object]) -> None:
            def timed_launch() -> None:
                figures[f"{copy}, thread"] += elapsed_seconds(launch)

            occupy(_HEAD_START_SECONDS)
            figures[f"{copy}, stream"] += stream_seconds(timed_launch)

        self.poison()
        for sources, targets in zip(self._sources, self._targets, strict=True):
            add("gather", lambda sources=sources: stagings.append(self._cache.gather(sources)))
            add("scatter", lambda targets=targets: self._cache.scatter(stagings[-1], targets))
        self.verify()
        return figures


def kv() -> None:
    create_bucket(_BUCKET, CreateBucketConfiguration={"Tags": [{"Key": "openlake:cache", "Value": sized("12GiB", "1GiB")}]})
    ratios, blocks = [Ratio(tcp_floor())], Blocks()
    goal = [Ratio(copy_floor("KV blocks", [random_bytes(blocks.size)]), at_most=0.1)]
    throughput("KV save", blocks.size, blocks.save, prepare=blocks.replace_keys, check=blocks.read_back, ratios=ratios)
    throughput("KV load", blocks.size, blocks.load, prepare=blocks.poison, check=blocks.verify, ratios=ratios)
    durations("KV", blocks.time_copies, {"gather, stream": goal, "scatter, stream": goal})
    blocks.replace_keys()
