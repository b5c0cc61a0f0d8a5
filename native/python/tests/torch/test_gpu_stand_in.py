"""What loads, saves and KV blocks ask of the CUDA driver, counted with its stand-in. gpu/ has the tests for a real GPU."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import torch
import torch.distributed.checkpoint as dcp
from cuda_stand_in import Cuda, Stream, build_driver
from local_cluster import wait_until
from torch_on_stand_in import GPU, TorchOnStandIn

from openlake import BlockStore, Client
from openlake._connector.paged_cache import PagedCache
from openlake.torch import (
    BackgroundStager,
    Chunk,
    StorageReader,
    StorageWriter,
    iter_tensors,
    load_file,
    load_model,
    release_staging_memory,
    save_file,
    save_model,
)
from openlake.torch._iterate import iter_as_engines

pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is")
WEIGHTS = {f"w{n}": torch.randn(shape).bfloat16() for n, shape in enumerate([(), (7,), (300, 1001), (1500, 1024)])}


@pytest.fixture(scope="module")
def cuda(new_folder):
    return Cuda(build_driver(new_folder()))


@pytest.fixture
def client(cluster):
    return Client("direct")


@pytest.fixture
def gpu(cuda, client, prefix, monkeypatch):
    """Each test runs on a stream of its own, while the default stream is busy and another thread captures a graph."""
    gpu = TorchOnStandIn(cuda, monkeypatch)
    with Stream(cuda, GPU.index, is_default=True).held(), Stream(cuda, GPU.index) as gpu.stream, gpu:
        cuda.set(is_capturing=True, violations=0)
        client.put_from(prefix + "ring", gpu.put(torch.ones(1)))
        cuda.set(pageable_copies=0, allocations=0, unpins=0, blocked_queries=0)
        yield gpu
    assert cuda.count("pageable_copies") == 0
    release_staging_memory()
    cuda.library.finish_all_streams()
    cuda.assert_rules_kept()


def on(gpu, tensors):
    return {name: gpu.put(tensor) for name, tensor in tensors.items()}


def module_of(tensors):
    module = torch.nn.Module()
    for name, tensor in tensors.items():
        module.register_buffer(name, tensor)
    return module


def assert_on(gpu, found, expected):
    torch.testing.assert_close({name: gpu.get(tensor) for name, tensor in found.items()}, expected, rtol=0, atol=0)


def test_models_move_only_through_the_ring(cuda, gpu, client, prefix):
    save_model(module_of({**on(gpu, WEIGHTS), "w2": gpu.put(WEIGHTS["w2"].t()).t()}), prefix, client=client)
    torch.testing.assert_close(load_file(prefix), WEIGHTS, rtol=0, atol=0)
    for loaded in (load_file(prefix, GPU), iter_tensors(prefix, GPU), iter_as_engines(client, [prefix], lambda _: True)):
        assert_on(gpu, dict(loaded), WEIGHTS)
    wide = module_of(on(gpu, {name: torch.zeros(tensor.shape) for name, tensor in WEIGHTS.items()}))
    load_model(wide, prefix)
    assert_on(gpu, wide.state_dict(), {name: tensor.float() for name, tensor in WEIGHTS.items()})
    assert_on(gpu, load_file(prefix, GPU, names=["w3"], slices={"w3": Chunk(1, 1, 4)}), {"w3": WEIGHTS["w3"].chunk(4, 1)[1]})
    assert (gpu.own_copies, cuda.count("allocations"), cuda.count("unpins"), cuda.count("blocked_queries")) == ([], 0, 0, 0)


def test_an_engine_that_keeps_its_tensors_keeps_half_of_its_free_memory(gpu, client, prefix):
    save_file(WEIGHTS, prefix)
    gpu.free_bytes = 8 << 30
    tensors = iter_as_engines(client, [prefix], lambda _: True, read_ahead_bytes=1)
    assert next(tensors)[1].is_cuda
    gpu.free_bytes = 4 << 30
    assert all(tensor.is_cpu for _, tensor in tensors)


def test_on_a_full_gpu_engines_get_host_tensors_and_the_host_converts(gpu, client, prefix):
    save_file(WEIGHTS, prefix)
    wide = module_of(on(gpu, {name: torch.zeros(tensor.shape) for name, tensor in WEIGHTS.items()}))
    # The engine needs some memory itself.
    gpu.free_bytes = 1 << 30
    assert all(tensor.is_cpu for _, tensor in iter_as_engines(client, [prefix], lambda _: True))
    gpu.free_bytes = 0
    load_model(wide, prefix)
    assert_on(gpu, wide.state_dict(), {name: tensor.float() for name, tensor in WEIGHTS.items()})


@pytest.mark.parametrize("operation", ["load", "iterate", "save", "checkpoint", "stage"])
def test_nothing_is_copied_before_the_callers_stream_has_finished(cuda, gpu, prefix, operation):
    def release():
        try:
            wait_until("a wait for the stream", lambda: cuda.count("blocked_queries") or ended.is_set())
            return cuda.count("blocked_queries") > 0, cuda.count("copies")
        finally:
            gpu.stream.set()

    save_file(WEIGHTS, prefix)
    tensors, ended = on(gpu, WEIGHTS), threading.Event()
    operations = {
        "load": lambda: load_model(module_of(tensors), prefix),
        "iterate": lambda: list(iter_tensors(prefix, GPU)),
        "save": lambda: save_file(tensors, prefix + "other/"),
        "checkpoint": lambda: dcp.save(tensors, storage_writer=StorageWriter(prefix)),
        "stage": lambda: StorageWriter(prefix).stage(tensors),
    }
    cuda.set(copies=0)
    with ThreadPoolExecutor(1) as thread, gpu.stream.held():
        released = thread.submit(release)
        try:
            operations[operation]()
        finally:
            ended.set()
    assert released.result() == (True, 0)


@pytest.mark.parametrize("in_background", [False, True])
def test_asynchronous_saves_pin_once_and_copy_each_tensor_once(cuda, gpu, client, prefix, in_background):
    state = on(gpu, WEIGHTS)
    cuda.set(copies=0, submissions=0)
    for step in range(3):
        writer = StorageWriter(f"{prefix}{step}")
        response = dcp.async_save(state, storage_writer=writer, async_stager=BackgroundStager() if in_background else None)
        if in_background:
            state["w1"].zero_()
            response.staging_completion.result()
        state["w3"].zero_()
        (response.upload_completion if in_background else response).result()
        state["w1"].copy_(gpu.put(WEIGHTS["w1"])), state["w3"].copy_(gpu.put(WEIGHTS["w3"]))
    counts = [cuda.count(name) for name in ("allocations", "unpins", "copies", "submissions")]
    assert (counts, gpu.own_copies) == ([1, 0, 3 * len(WEIGHTS), 6 if in_background else 3], [])
    loaded = on(gpu, {name: torch.zeros_like(tensor) for name, tensor in WEIGHTS.items()})
    dcp.load(loaded, storage_reader=StorageReader(prefix + "2"))
    assert_on(gpu, loaded, WEIGHTS)
    assert client.stats()["gpus"][GPU.index]["pinned_bytes"] > 512 << 20
    release_staging_memory()
    assert client.stats()["gpus"][GPU.index]["pinned_bytes"] == 512 << 20


def test_the_models_stream_copies_only_block_ids_and_holds_up_no_download(cuda, gpu, cache_url):
    layers = {str(n): torch.randn(8, 2, 16, 8).bfloat16() for n in range(4)}
    expected = {name: layer.index_copy(0, torch.tensor([0, 7]), layer[[5, 2]]) for name, layer in layers.items()}
    # The engine's thread is the one that captures.
    cuda.set(is_capturing=False)
    cache = PagedCache(layers := on(gpu, layers), 8)
    with BlockStore(cache_url) as store, ThreadPoolExecutor(1) as thread:
        with gpu.stream.held():
            stored = thread.submit(store.store, ["a", "b"], cache.sources(cache.gather([5, 2]), cache.block_bytes))
            wait_until("the upload to wait for the gather", lambda: cuda.count("blocked_queries"))
        assert stored.result() == [True, True]
        with gpu.stream.held():
            staging = cache.new_staging(2)
            assert thread.submit(store.load, ["a", "b"], cache.targets(staging, cache.block_bytes)).result() == [True, True]
        cache.scatter(staging, [0, 7])
    assert_on(gpu, layers, expected)
    assert (gpu.own_copies, gpu.calls["record_stream"], cuda.count("allocations")) == ([16, 16], 1, 0)
