"""The connector's copies to and from a GPU, counted with the stand-in for the CUDA driver. No real GPU runs here."""

import ctypes
import threading
import weakref
from collections import Counter
from types import SimpleNamespace

import pytest
import torch
from cuda_stand_in import NO_GPUDIRECT, Cuda, build_driver
from model_configs import model_folder
from model_free_engine import CHUNK_TOKENS, Engine, prompt
from torch.overrides import TorchFunctionMode

from openlake import Client
from openlake._connector.paged_cache import PagedCache
from openlake._kv.blocks import BlockStore

LAYER_COUNT, BLOCK_COUNT = 32, 96
_LEGACY_STREAM, _DEVICE = ctypes.c_size_t(1), torch.device("cuda", NO_GPUDIRECT)


class TorchOnStandIn(TorchFunctionMode):
    """PyTorch for the CPU calls no driver, so this makes the calls of a build for CUDA. A tensor is on the GPU if its storage is."""

    def __init__(self, cuda):
        super().__init__()
        self._driver, self._addresses, self._kept, self.kernels = cuda.library, {}, [], Counter()

    def synchronize(self):
        assert self._driver.cuStreamSynchronize(_LEGACY_STREAM) == 0

    def new_tensor(self, shape, dtype):
        size = torch.Size(shape).numel() * dtype.itemsize
        address = self._driver.tensor_new(NO_GPUDIRECT, ctypes.c_size_t(size))
        seen = self._driver.tensor_bytes(ctypes.c_void_p(address))
        self._addresses[seen] = address
        return torch.frombuffer((ctypes.c_char * size).from_address(seen), dtype=dtype).view(shape)

    def _is_on_gpu(self, tensor):
        return tensor.untyped_storage().data_ptr() in self._addresses

    def _address(self, tensor):
        assert tensor.is_contiguous()
        start = tensor.untyped_storage().data_ptr()
        return ctypes.c_void_p(self._addresses.get(start, start) + tensor.data_ptr() - start)

    def _copy(self, target, source):
        assert self._driver.cuMemcpyAsync(self._address(target), self._address(source), ctypes.c_size_t(source.nbytes), _LEGACY_STREAM) == 0
        return target

    def __torch_function__(self, function, types, args=(), kwargs=None):
        kwargs = dict(kwargs or {})
        if function == torch.Tensor.device.__get__ and self._is_on_gpu(args[0]):
            return _DEVICE
        if kwargs.pop("pin_memory", False):
            self._kept.append(tensor := function(*args, **kwargs))
            assert self._driver.cuMemHostRegister_v2(self._address(tensor), ctypes.c_size_t(tensor.nbytes), 0) == 0
            return tensor
        if function is torch.empty_like and kwargs["device"] == _DEVICE:
            return self.new_tensor(args[0].shape, args[0].dtype)
        if function is torch.Tensor.to and args[1] == _DEVICE:
            assert kwargs == {"non_blocking": True}
            return self._copy(self.new_tensor(args[0].shape, args[0].dtype), args[0])
        if function is torch.Tensor.copy_:
            assert kwargs == {"non_blocking": True}
            return self._copy(*args)
        if function in (torch.Tensor.index_copy_, torch.index_select):
            assert all(self._is_on_gpu(each) for each in (*args, *kwargs.values()) if isinstance(each, torch.Tensor))
            self.kernels[function.__name__] += 1
            # A kernel runs after the earlier work of its stream.
            self.synchronize()
        return function(*args, **kwargs)


@pytest.fixture(scope="module")
def cuda(tmp_path_factory):
    cuda = Cuda(build_driver(tmp_path_factory.mktemp("driver")))
    context = ctypes.c_size_t()
    assert cuda.library.cuInit(0) == cuda.library.cuDevicePrimaryCtxRetain(ctypes.byref(context), NO_GPUDIRECT) == 0
    assert cuda.library.cuCtxPushCurrent_v2(context) == 0
    yield cuda
    assert cuda.library.cuCtxPopCurrent_v2(ctypes.byref(context)) == 0
    cuda.assert_rules_kept()


@pytest.mark.parametrize("block_count", [1, 48])
def test_a_batch_takes_two_copies_and_one_kernel_for_each_layer_whatever_its_size(cuda, monkeypatch, block_count):
    gpu = TorchOnStandIn(cuda)
    monkeypatch.setattr(torch, "Event", lambda device: type("Event", (), {"record": lambda _: None, "synchronize": gpu.synchronize})())
    layers = {str(number): gpu.new_tensor((BLOCK_COUNT, 2, 16, 8), torch.bfloat16).normal_() for number in range(LAYER_COUNT)}
    sources, targets = torch.randperm(BLOCK_COUNT)[: 2 * block_count].view(2, -1).tolist()
    expected = {name: layer.index_copy(0, torch.tensor(targets), layer[sources]) for name, layer in layers.items()}
    cuda.set(copies=0)
    with gpu:
        cache = PagedCache(layers, BLOCK_COUNT)
        staging, wait_for_copy = cache.gather(sources)
        # The engine's thread has not waited for the rows.
        assert (cuda.count("copies"), cuda.count("pending"), gpu.kernels) == (2, 1, {"index_select": LAYER_COUNT})
        wait_for_copy()
        assert cuda.count("pending") == 0
        cache.scatter(staging, targets)
    assert (cuda.count("copies"), cuda.count("pageable_copies"), gpu.kernels["index_copy_"]) == (4, 0, LAYER_COUNT)
    assert all(torch.equal(layers[name], layer) for name, layer in expected.items())


@pytest.fixture
def selected(monkeypatch):
    """Stands for CUDA in the process of rank 1. As there, a thread has device 0 until it selects one."""
    thread = threading.local()
    monkeypatch.setattr(torch.cuda, "is_initialized", lambda: True)
    monkeypatch.setattr(torch.cuda, "memory_reserved", lambda device: 1 << 30 if device == 1 else 0)
    monkeypatch.setattr(torch.cuda, "current_device", lambda: getattr(thread, "device", 0))
    monkeypatch.setattr(torch.cuda, "set_device", lambda device: setattr(thread, "device", device))
    monkeypatch.setattr(torch.cuda, "current_stream", lambda device: SimpleNamespace(device=device))
    monkeypatch.setattr(torch.cuda, "set_stream", lambda stream: None)
    return lambda: getattr(thread, "device", None)


def test_each_thread_that_uses_or_frees_a_buffer_or_an_event_has_the_device_of_its_rank(selected, cache_url, tmp_path, monkeypatch):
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
    spy(PagedCache, "gather", lambda result: (result[0], lambda: note("wait")))
    for owner, name in ((BlockStore, "load"), (BlockStore, "store"), (Client, "get_ranges_into"), (Client, "put_from")):
        spy(owner, name)
    torch.cuda.set_device(1)
    model = model_folder(tmp_path)
    for reused in (0, CHUNK_TOKENS):
        with Engine(model, f"{cache_url}/kv") as replica:
            assert replica.reused(prompt(1, CHUNK_TOKENS + 1)) == reused
    assert devices == {action: {1} for action in ("new_staging", "gather", "wait", "load", "store", "get_ranges_into", "put_from", "free")}


def test_a_store_works_with_the_device_of_each_caller_but_not_with_one_that_the_process_does_not_use(selected, options, monkeypatch):
    """LMCache reconnects from a thread that has selected none."""
    devices = []
    monkeypatch.setattr(Client, "put_from", lambda *_: devices.append(selected()))
    with BlockStore(**options) as store:
        store.store(["key"], [[b"block"]])
        torch.cuda.set_device(1)
        store.store(["key"], [[b"block"]])
    assert devices == [None, 1]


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
    staging, _ = PagedCache(source, 6).gather([4, 1])
    PagedCache(target, 6).scatter(staging, [0, 5])
    assert all(map(torch.equal, blocks(target), expected))
