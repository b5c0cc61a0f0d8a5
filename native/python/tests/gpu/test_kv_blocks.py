"""Blocks of a paged KV cache reach a bucket and return, while the model's stream goes on."""

from concurrent.futures import ThreadPoolExecutor

import pytest
import torch

from openlake import BlockStore
from openlake._connector.paged_cache import PagedCache

BLOCKS, CHUNK_BLOCKS = 64, 8


@pytest.fixture
def layers(device):
    return {str(n): torch.randn(BLOCKS, 2, 16, 8, 128, dtype=torch.bfloat16, device=device).transpose(2, 3) for n in range(4)}


def test_a_block_may_be_reused_as_soon_as_it_is_gathered(cache_url, layers, stream, delay):
    sources, targets = torch.randperm(BLOCKS).view(2, -1).tolist()
    expected, keys = [-layer[sources] for layer in layers.values()], [str(n) for n in range(len(sources) // CHUNK_BLOCKS)]
    with stream, BlockStore(cache_url) as store, ThreadPoolExecutor(1) as thread:
        cache = PagedCache(layers, BLOCKS)
        chunk_bytes = CHUNK_BLOCKS * cache.block_bytes
        delay()
        torch._foreach_neg_([*layers.values()])
        stored = thread.submit(store.store, keys, cache.sources(cache.gather(sources), chunk_bytes))
        torch._foreach_zero_([*layers.values()])
        assert all(stored.result())
        staging = cache.new_staging(len(targets))
        assert all(thread.submit(store.load, keys, cache.targets(staging, chunk_bytes)).result())
        delay()
        cache.scatter(staging, targets)
        del staging
        # The next download must not get the memory that the scatter has yet to read.
        assert all(store.load(keys[::-1], cache.targets(cache.new_staging(len(targets)), chunk_bytes)))
        for layer, rows in zip(layers.values(), expected, strict=True):
            assert torch.equal(layer[targets], rows) and not layer[sources].any()


@pytest.mark.cuda
def test_a_download_does_not_wait_for_the_models_step(cache_url, layers, delay):
    with BlockStore(cache_url) as store:
        cache = PagedCache(layers, BLOCKS)
        assert store.store(["key"], cache.sources(cache.gather([3]), cache.block_bytes)) == [True]
        for seconds in (0.5, 2, 8):
            delay(seconds)
            assert store.load(["key"], cache.targets(cache.new_staging(1), cache.block_bytes)) == [True]
            if not torch.cuda.current_stream().query():
                return
    pytest.fail("each download ended after the step")
