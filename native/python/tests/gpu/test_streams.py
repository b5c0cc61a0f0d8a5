"""A transfer follows the stream of its caller and no other, and leaves the capture of a CUDA graph valid."""

import asyncio
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import torch
import torch.distributed.checkpoint as dcp

from openlake import AsyncClient, BlockStore, OpenLakeError
from openlake.torch import BackgroundStager, Chunk, StorageWriter, iter_tensors, load_file, save_file

pytestmark = pytest.mark.cuda
SIZE = 8 << 20


@pytest.fixture
def tensor(device):
    tensor = torch.zeros(SIZE, dtype=torch.uint8, device=device)
    torch.cuda.synchronize()
    return tensor


@pytest.fixture
def url(client, prefix, tensor):
    """Of threes. The ring is pinned."""
    return client.put_from(prefix + "threes", tensor + 3).url


def test_an_upload_follows_the_kernels_before_it(client, url, tensor, stream, delay):
    with stream:
        delay()
        client.put_from(url, tensor.fill_(7))
    assert client.get(url) == b"\7" * SIZE


def test_a_read_follows_the_kernels_before_it(client, url, tensor, stream, delay):
    with stream:
        delay()
        client.get_into(url, tensor.fill_(7))
    torch.cuda.synchronize()
    assert tensor.eq(3).all()


def test_a_task_follows_the_stream_of_its_call(client, url, tensor, stream, delay):
    async def upload():
        async with AsyncClient() as waiting:
            await waiting.put_from(url, tensor)
            with stream:
                delay()
                task = asyncio.create_task(waiting.put_from(url, tensor.fill_(7)))
            await task

    asyncio.run(upload())
    assert client.get(url) == b"\7" * SIZE


def test_a_block_store_follows_the_stream_of_cupy(client, url, prefix, tensor, stream, delay):
    cupy = pytest.importorskip("cupy")
    array = cupy.from_dlpack(tensor)
    with BlockStore(prefix) as store:
        store.store(["first"], [[array]])
        with stream, cupy.cuda.ExternalStream(stream.stream.cuda_stream):
            delay()
            tensor.fill_(7)
            assert store.store(["second"], [[array]]) == [True]
    assert client.get(prefix + "second") == b"\7" * SIZE


def test_an_upload_follows_the_computation_of_a_jax_array(client, url):
    jax = pytest.importorskip("jax")

    @jax.jit
    def slowly(matrix):
        return jax.lax.fori_loop(0, 200, lambda _, product: product @ matrix, matrix).astype("uint8") + 6

    identity = jax.numpy.eye(4096)
    for _ in range(2):
        client.put_from(url, slowly(identity))
    assert client.get(url)[:4098] == b"\7" + b"\6" * 4096 + b"\7"


def ends_first(call, delay):
    """Whether it can end while the current stream is still busy, however slow this machine is."""
    for seconds in (0.5, 2, 8):
        delay(seconds)
        (busy := torch.cuda.Event()).record()
        call()
        if not busy.query():
            return True
    return False


def test_a_read_does_not_wait_for_another_stream(client, url, tensor, stream, delay):
    def read():
        with stream:
            client.get_into(url, tensor)

    assert ends_first(read, delay)
    assert tensor.eq(3).all()


def test_a_read_that_waits_delays_no_other_stream_and_no_other_read(client, url, tensor, stream, delay):
    other, default = torch.zeros_like(tensor), torch.cuda.default_stream()

    async def read_twice():
        async with AsyncClient() as waiting:
            # The call orders it after the busy stream.
            first = waiting.get_into(url, tensor)
            with torch.cuda.stream(default):
                client.get_into(url, other)
                other.fill_(3)
                default.synchronize()
            first.close()

    with stream:
        assert ends_first(lambda: asyncio.run(read_twice()), delay)


def test_ctrl_c_ends_the_wait_for_a_stream(client, url, tensor, delay):
    def interrupted():
        threading.Timer(0.1, os.kill, (os.getpid(), signal.SIGINT)).start()
        with pytest.raises(KeyboardInterrupt):
            client.get_into(url, tensor)

    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    assert ends_first(interrupted, delay)
    signal.signal(signal.SIGINT, previous)
    assert not tensor.any()


def capture_beside(call, device):
    """The result of a call that another thread makes during a capture, in PyTorch's default mode."""
    counter, graph = torch.zeros(1, device=device), torch.cuda.CUDAGraph()
    with ThreadPoolExecutor(1) as thread, torch.cuda.graph(graph):
        counter.add_(1)
        result = thread.submit(call).result()
    graph.replay()
    assert counter.item() == 1
    return result


def test_loads_and_saves_leave_a_capture_valid(client, prefix, weights, device):
    def transfer():
        save_file(weights, prefix, client=client)
        dcp.save({"strided": weights["w5"].t()}, storage_writer=StorageWriter(prefix + "sync"))
        dcp.async_save(weights, storage_writer=StorageWriter(prefix + "async")).result()
        columns = load_file(prefix, device, names=["w5"], slices={"w5": Chunk(1, 1, 4)})
        return load_file(prefix, device), dict(iter_tensors(prefix, device)), columns["w5"]

    loaded, iterated, columns = capture_beside(transfer, device)
    torch.testing.assert_close([loaded, iterated, columns], [weights, weights, weights["w5"].chunk(4, 1)[1]], rtol=0, atol=0)


def test_work_in_the_background_leaves_the_capture_of_its_callers_stream_valid(prefix, weights, device, stream):
    save_file(weights, prefix)
    counter, graph, writer = torch.zeros(1, device=device), torch.cuda.CUDAGraph(), StorageWriter(prefix + "step")
    with stream:
        tensors = iter_tensors(prefix, device, read_ahead_bytes=64 << 20)
        first = next(tensors)
        saving = dcp.async_save(weights, storage_writer=writer, async_stager=BackgroundStager())
        # Unlike `torch.cuda.graph`, this does not wait for the GPU first.
        graph.capture_begin()
        counter.add_(1)
        saving.upload_completion.result()
        graph.capture_end()
        graph.replay()
        torch.testing.assert_close(dict([first, *tensors]), weights, rtol=0, atol=0)
        assert counter.item() == 1


def test_a_transfer_on_a_capturing_stream_is_refused(client, url, tensor):
    graph = torch.cuda.CUDAGraph()
    with torch.cuda.graph(graph):
        tensor.add_(1)
        with pytest.raises(OpenLakeError, match="capturing a CUDA graph"):
            client.get_into(url, tensor)
    graph.replay()
    assert tensor.eq(1).all()
