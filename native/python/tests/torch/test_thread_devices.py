"""Our threads work on a tensor with the caller's GPU and stream. A stand-in has PyTorch's thread-local state, and host memory."""

import contextlib
import threading
from typing import NamedTuple

import pytest
import torch

from openlake import Client
from openlake.torch import _load, iter_tensors, load_file, save_file

GPU = torch.device("cuda:1")


class Stream(NamedTuple):
    device: torch.device
    name: str


class Cuda(threading.local):
    """Each thread begins with GPU 0 and the default streams."""

    def __init__(self):
        self.selected, self.streams = torch.device("cuda:0"), {}

    def set_device(self, device):
        self.selected = device

    def set_stream(self, stream):
        self.streams[stream.device] = stream

    def current_stream(self, device):
        return self.streams.get(device, Stream(device, "default"))

    def device(self, device):
        """PyTorch returns to the previous GPU at the end of the block, so that is the one to record."""
        return contextlib.nullcontext()


class GpuTensor(torch.Tensor):
    device = GPU


@pytest.mark.parametrize("load", [load_file, iter_tensors])
def test_the_threads_of_a_load_have_the_gpu_and_the_stream_of_its_tensors(client, prefix, monkeypatch, load):
    cuda, caller, states = Cuda(), threading.current_thread(), set()

    def record():
        if threading.current_thread() is not caller:
            states.add((cuda.selected, cuda.current_stream(GPU).name))

    def allocate(shape, dtype, device):
        record()
        return torch.empty(tuple(shape), dtype=dtype).as_subclass(GpuTensor)

    def get_ranges_into(self, source, ranges, **options):
        if any(isinstance(buffer, GpuTensor) for _, buffer in ranges):
            record()
            ranges = [(offset, buffer.as_subclass(torch.Tensor)) for offset, buffer in ranges]
        return original(self, source, ranges, **options)

    saved, original = {name: torch.rand(4) for name in "abc"}, Client.get_ranges_into
    save_file(saved, prefix, max_shard_bytes=16, client=client)
    for name in ("set_device", "set_stream", "current_stream", "device"):
        monkeypatch.setattr(torch.cuda, name, getattr(cuda, name))
    for name in ("allocate", "allocate_unpooled"):
        monkeypatch.setattr(_load, name, allocate)
    monkeypatch.setattr(Client, "get_ranges_into", get_ranges_into)
    cuda.set_stream(Stream(GPU, "side"))
    loaded = dict(load(prefix, GPU, client=client))
    torch.testing.assert_close({name: tensor.as_subclass(torch.Tensor) for name, tensor in loaded.items()}, saved)
    assert states == {(GPU, "side")}
