"""The connector's staging buffers and threads, as far as they can be tested without a GPU. gpu/test_kv_blocks.py has the rest."""

import threading
import weakref
from collections import Counter

import pytest
import torch
from model_configs import model_folder
from model_free_engine import CHUNK_TOKENS, Engine, prompt
from torch.overrides import TorchFunctionMode

from openlake._connector.paged_cache import PagedCache
from openlake._kv.blocks import BlockStore

LAYER_COUNT, BLOCK_COUNT = 32, 96


class Counting(TorchFunctionMode):
    def __init__(self):
        super().__init__()
        self.calls = Counter()

    def __torch_function__(self, function, types, args=(), kwargs=None):
        self.calls[function.__name__] += 1
        return function(*args, **(kwargs or {}))


@pytest.mark.parametrize("block_count", [1, 48])
def test_a_batch_takes_one_kernel_for_each_layer_whatever_its_size(block_count):
    layers = {str(number): torch.randn((BLOCK_COUNT, 2, 16, 8), dtype=torch.bfloat16) for number in range(LAYER_COUNT)}
    sources, targets = torch.randperm(BLOCK_COUNT)[: 2 * block_count].view(2, -1).tolist()
    expected = {name: layer.index_copy(0, torch.tensor(targets), layer[sources]) for name, layer in layers.items()}
    cache = PagedCache(layers, BLOCK_COUNT)
    with Counting() as counted:
        cache.scatter(cache.gather(sources), targets)
    assert [counted.calls[name] for name in ("index_select", "index_copy_", "copy_")] == [LAYER_COUNT, LAYER_COUNT, 0]
    assert all(torch.equal(layers[name], layer) for name, layer in expected.items())


def test_staging_buffers_stay_within_the_spare_memory_of_the_gpu(cache_url, tmp_path, monkeypatch, caplog):
    counts, model, new_staging = [], model_folder(tmp_path), PagedCache.new_staging
    with Engine(model, f"{cache_url}/kv") as replica:
        assert replica.reused(prompt(1, 3 * CHUNK_TOKENS + 1)) == 0
    monkeypatch.setattr(PagedCache, "spare_bytes", lambda *_: 1)
    monkeypatch.setattr(PagedCache, "new_staging", lambda cache, count: counts.append(count) or new_staging(cache, count))
    with Engine(model, f"{cache_url}/kv") as replica:
        assert replica.reused(prompt(1, 3 * CHUNK_TOKENS + 1)) == 3 * CHUNK_TOKENS
    # One chunk at a time.
    assert len(counts) == 3 and "little spare memory" in caplog.text


@pytest.fixture
def selected(monkeypatch):
    """Stands for CUDA in the process of rank 1. As there, a thread has device 0 until it selects one."""
    thread = threading.local()
    monkeypatch.setattr(torch.cuda, "is_initialized", lambda: True)
    monkeypatch.setattr(torch.cuda, "memory_reserved", lambda device: 1 << 30 if device == 1 else 0)
    monkeypatch.setattr(torch.cuda, "current_device", lambda: getattr(thread, "device", 0))
    monkeypatch.setattr(torch.cuda, "set_device", lambda device: setattr(thread, "device", device))
    return lambda: getattr(thread, "device", None)


def test_each_thread_that_frees_a_buffer_has_the_device_of_its_rank(selected, cache_url, tmp_path, monkeypatch):
    def note(action):
        devices.setdefault(action, set()).add(selected())

    def spy(owner, name, after=lambda result: result):
        original = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *arguments, **options: note(name) or after(original(*arguments, **options)))

    def watch(staging):
        weakref.finalize(staging.untyped_storage(), note, "free")
        return staging

    devices = {}
    spy(PagedCache, "new_staging", watch)
    spy(PagedCache, "gather", watch)
    spy(BlockStore, "load")
    spy(BlockStore, "store")
    torch.cuda.set_device(1)
    model = model_folder(tmp_path)
    for reused in (0, CHUNK_TOKENS):
        with Engine(model, f"{cache_url}/kv") as replica:
            assert replica.reused(prompt(1, CHUNK_TOKENS + 1)) == reused
    assert devices == {action: {1} for action in ("new_staging", "gather", "load", "store", "free")}


def test_layers_of_other_shapes_types_and_strides_move_whole_and_leave_other_blocks_alone():
    def new_layers():
        def noise(*shape):
            return torch.randint(0, 120, shape, dtype=torch.uint8)

        shared = noise(6, 2, 4, 16).view(torch.bfloat16)
        packed = noise(6, 2, 1, 4, 8).view(torch.float8_e4m3fn)
        return {
            "odd": noise(6, 1, 3, 7),
            "split by the backend": noise(12, 2, 2, 8).view(torch.float32),
            "tokens first": noise(6, 4, 2, 12).view(torch.float16).transpose(1, 2),
            **{"shared": shared, "sharing": shared, "first of a block": packed[:, 0], "second of a block": packed[:, 1]},
        }

    def blocks(layers):
        return [layer.contiguous().view(torch.uint8).view(6, -1).clone() for layer in layers.values()]

    source, target = new_layers(), new_layers()
    expected = [old.index_copy(0, torch.tensor([0, 5]), new[[4, 1]]) for old, new in zip(blocks(target), blocks(source), strict=True)]
    staging = PagedCache(source, 6).gather([4, 1])
    PagedCache(target, 6).scatter(staging, [0, 5])
    assert all(map(torch.equal, blocks(target), expected))
