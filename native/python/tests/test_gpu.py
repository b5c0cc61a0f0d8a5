"""GPU memory, against a stand-in for the CUDA driver that enforces its rules. test_gpu_direct.py has the paths that need a NIC."""

import asyncio
import ctypes
import os
import random
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from cuda_stand_in import CANNOT_FLUSH, NEEDS_FLUSH, ORDERS_WRITES, Cuda, Stream, Tensor, build_driver
from local_cluster import wait_until
from proxy import flip_middle_bit
from test_direct_load import WIDE_SET, cluster_with

from openlake import AsyncClient, BlockStore, Client, OpenLakeError, _native
from openlake._buffers import export

MIB = 1 << 20
DATA = random.Random(3).randbytes(25 * MIB + 7)


@pytest.fixture(scope="session")
def driver(new_folder):
    # The virtual machine has no compiler, so its test builds the library beforehand.
    prebuilt = os.environ.get("OPENLAKE_TEST_CUDA_FOLDER")
    return Cuda(f"{prebuilt}/libcuda.so.1" if prebuilt else build_driver(new_folder()))


@pytest.fixture
def cuda(driver):
    driver.set(violations=0)
    yield driver
    driver.set(is_capturing=False, cannot_pin=False)
    driver.assert_rules_kept()


def test_without_a_nic_a_tensor_round_trips_through_pinned_memory(cuda, client, transport, bucket_url):
    url, tensor = client.put_from(f"{bucket_url}/object", DATA).url, Tensor(cuda, ORDERS_WRITES, len(DATA) + 3)
    assert client.get_into(url, tensor) == len(DATA)
    assert tensor.content() == DATA + bytes(3)
    assert client.get(client.put_from(url, [b"head", tensor]).url) == b"head" + DATA + bytes(3)
    stats = client.stats()
    assert (stats["gpu_direct_bytes"], stats["unverified_bytes"]) == (0, 0)
    if transport not in ("http", "direct"):
        [gpu] = [each["gpus"][ORDERS_WRITES] for each in stats["devices"].values()]
        assert gpu["path"] == "pinned host memory" and "needs an RDMA NIC" in gpu["unavailable"][-1]


def test_the_async_client_exports_a_tensor_on_the_thread_that_has_its_gpu_and_stream(cuda, cluster, bucket_url):
    class Watched(Tensor):
        def __dlpack__(self, *, stream=None):
            threads.append(threading.current_thread())
            return super().__dlpack__(stream=stream)

    async def transfer():
        async with AsyncClient("http") as client:
            await client.put_from(url, [b"ab", Watched(cuda, ORDERS_WRITES, 2, kernel_value=ord("c"))])
            await client.get_into(url, buffer=whole)
            await client.get_ranges_into(url, [(1, part)])

    url, threads = f"{bucket_url}/object", []
    whole, part = Watched(cuda, ORDERS_WRITES, 4), Watched(cuda, ORDERS_WRITES, 2)
    asyncio.run(transfer())
    assert (whole.content(), part.content()) == (b"abcc", b"bc")
    assert threads == [threading.current_thread()] * 3


def test_transfers_leave_the_graph_capture_of_another_thread_valid(cuda, client, bucket_url):
    url, tensor = client.put_from(f"{bucket_url}/object", DATA[:MIB]).url, Tensor(cuda, NEEDS_FLUSH, MIB)
    cuda.set(is_capturing=True)
    client.get_into(url, tensor)
    client.close()
    assert tensor.content() == DATA[:MIB]


def test_one_request_fills_tensors_and_host_buffers(cuda, client, bucket_url):
    info = client.put_from(f"{bucket_url}/object", DATA)
    first, host, second = Tensor(cuda, NEEDS_FLUSH, 2 * MIB + 1), bytearray(10), Tensor(cuda, NEEDS_FLUSH, 11 * MIB)
    client.get_ranges_into(info, [(5, first), (2 * MIB + 99, host), (2 * MIB + 109, second)])
    assert first.content() == DATA[5 : 2 * MIB + 6]
    assert host + second.content() == DATA[2 * MIB + 99 : 13 * MIB + 109]


def test_transfers_wait_for_the_kernels_of_the_producer(cuda, client, bucket_url):
    url = client.put_from(f"{bucket_url}/object", Tensor(cuda, NEEDS_FLUSH, 1000, kernel_value=7)).url
    target = Tensor(cuda, NEEDS_FLUSH, 1001, kernel_value=9)
    client.get_into(url, target)
    assert target.content() == b"\7" * 1000 + b"\x09"


def test_memory_is_allocated_and_pinned_once(cuda, client, bucket_url):
    url, tensor = client.put_from(f"{bucket_url}/object", DATA[:MIB]).url, Tensor(cuda, NEEDS_FLUSH, MIB - 9)
    client.get_into(url, tensor)
    before = (cuda.count("allocations"), cuda.count("pageable_copies"))
    for offset in range(1, 9):
        client.get_into(url, tensor, offset)
        assert tensor.content() == DATA[offset : offset + MIB - 9]
    assert (cuda.count("allocations"), cuda.count("pageable_copies")) == before


def test_no_transfer_after_the_first_pins_unpins_or_copies_pageable_memory(cuda, bucket_url):
    small, large = Tensor(cuda, NEEDS_FLUSH, MIB), Tensor(cuda, NEEDS_FLUSH, 24 * MIB)
    with Client("direct") as client:
        client.put_from(f"{bucket_url}/small", small)
    before = [cuda.count(name) for name in ("allocations", "unpins", "pageable_copies")]
    with Client("direct", concurrency=32) as client:
        assert client.put_from(f"{bucket_url}/object", [large] * 16).etag.endswith("-16")
        client.get_into(f"{bucket_url}/object", large)
    assert [cuda.count(name) for name in ("allocations", "unpins", "pageable_copies")] == before


def test_rows_of_many_objects_reach_a_gpu_with_one_request_and_one_submission(cuda, bucket_url):
    client, offsets = Client("direct"), range(7, 6 * MIB, 70_000)
    infos = [client.put_from(f"{bucket_url}/{number}", DATA[number:]) for number in range(2)]
    ranges = [(index % 2, offset, Tensor(cuda, NEEDS_FLUSH, 512)) for index, offset in enumerate(offsets)]
    for is_many in (True, False):
        cuda.set(submissions=0)
        before, host = client.stats()["requests"], bytearray(9)
        if is_many:
            client.get_many_into([(infos[0].url, 1, host), *((infos[number].url, *rest) for number, *rest in ranges)])
        else:
            client.get_ranges_into(infos[0], [(1, host), *((offset, tensor) for _, offset, tensor in ranges)])
        assert (client.stats()["requests"] - before, cuda.count("submissions"), host) == (1, 1, DATA[1:10])
        assert all(tensor.content() == DATA[offset + number * is_many :][:512] for number, offset, tensor in ranges)


def test_small_tensors_are_copied_in_batches_with_reused_streams_and_events(cuda, bucket_url):
    client, tensors = Client("direct"), [Tensor(cuda, NEEDS_FLUSH, 4096) for _ in range(1000)]
    info = client.put_from(f"{bucket_url}/object", DATA[: 4096 * 1000])
    for _ in range(2):
        cuda.set(submissions=0, handles=0)
        client.get_ranges_into(info, [(4096 * number, tensor) for number, tensor in enumerate(tensors)])
        copy = client.put_from(f"{bucket_url}/copy", tensors)
    assert client.get(copy.url) == DATA[: 4096 * 1000]
    # Two steps for the read, and one batch for the upload.
    assert (cuda.count("submissions"), cuda.count("handles")) == (3, 0)


def test_a_step_of_a_wide_set_holds_whole_stripes(cuda, new_folder):
    """Then no stripe is received into a buffer and copied from there."""
    with cluster_with(new_folder(), **WIDE_SET) as (_, client, _):
        tensor = Tensor(cuda, NEEDS_FLUSH, 24 * MIB)
        client.put_from("s3://load/object", DATA[: 24 * MIB])
        cuda.set(copies=0, longest_copy=0)
        client.get_into("s3://load/object", tensor)
        assert tensor.content() == DATA[: 24 * MIB] and client.stats()["transports"]["direct"]["received_bytes"] == 24 * MIB
        assert (cuda.count("copies"), cuda.count("longest_copy")) == (16, 12 * 128 * 1024)


def test_transfers_work_if_memory_cannot_be_pinned_and_the_statistics_say_so(cuda, bucket_url):
    client, tensor = Client("http"), Tensor(cuda, CANNOT_FLUSH, len(DATA))
    client.get_into(client.put_from(f"{bucket_url}/object", DATA[:1]).url, Tensor(cuda, NEEDS_FLUSH, 1))
    cuda.set(cannot_pin=True)
    client.get_into(client.put_from(f"{bucket_url}/object", DATA).url, tensor)
    assert client.get(client.put_from(f"{bucket_url}/copy", tensor).url) == DATA
    gpus = client.stats()["gpus"]
    assert gpus[CANNOT_FLUSH]["pinned_bytes"] == 0 and "CUDA_ERROR_OUT_OF_MEMORY" in gpus[CANNOT_FLUSH]["pin_error"]
    assert gpus[NEEDS_FLUSH]["pinned_bytes"] >= 512 * MIB and gpus[NEEDS_FLUSH]["pin_error"] is None


def test_a_task_follows_the_stream_that_was_current_at_the_call(cuda, bucket_url):
    async def upload():
        async with AsyncClient("http") as client:
            with Stream(cuda, NEEDS_FLUSH):
                tensor.fill(7)
                task = asyncio.create_task(client.put_from(f"{bucket_url}/object", tensor))
            return await client.get((await task).url)

    tensor = Tensor(cuda, NEEDS_FLUSH, 4)
    assert asyncio.run(upload()) == b"\7" * 4


def test_the_threads_of_a_block_store_follow_the_stream_of_their_caller(cuda, bucket_url):
    source, target = Tensor(cuda, NEEDS_FLUSH, 4), Tensor(cuda, NEEDS_FLUSH, 4)
    with BlockStore(bucket_url) as store, Stream(cuda, NEEDS_FLUSH) as stream:
        source.fill(7)
        assert store.store(["key"], [[source]]) == [True]
        target.fill(9)
        assert store.load(["key"], [[target]]) == [True]
    assert stream.can_finish() and target.content() == b"\7" * 4


def test_a_transfer_neither_waits_for_another_stream_nor_delays_one(cuda, client, bucket_url):
    url = client.put_from(f"{bucket_url}/object", DATA[:MIB]).url
    default, busy, idle = Stream(cuda, NEEDS_FLUSH, is_default=True), Stream(cuda, NEEDS_FLUSH), Stream(cuda, NEEDS_FLUSH)

    def read(stream):
        with stream:
            client.get_into(url, tensor := Tensor(cuda, NEEDS_FLUSH, MIB))
        return tensor.content() == DATA[:MIB]

    with default.held():
        assert read(idle)
    cuda.set(blocked_queries=0)
    with ThreadPoolExecutor(1) as thread, busy.held():
        waiting = thread.submit(read, busy)
        wait_until("the read to wait for its stream", lambda: cuda.count("blocked_queries"))
        assert read(idle) and read(default) and default.can_finish() and not waiting.done()
    assert waiting.result()


def test_ctrl_c_ends_the_wait_for_a_stream_and_later_calls_do_not_inherit_it(cuda, bucket_url):
    client, tensor = Client("http"), Tensor(cuda, NEEDS_FLUSH, 4)
    url = client.put_from(f"{bucket_url}/object", b"data").url

    def interrupt():
        wait_until("the read to wait for its stream", lambda: cuda.count("blocked_queries"))
        os.kill(os.getpid(), signal.SIGINT)

    cuda.set(blocked_queries=0)
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    with ThreadPoolExecutor(1) as thread, Stream(cuda, NEEDS_FLUSH).held() as busy:
        thread.submit(interrupt)
        with pytest.raises(KeyboardInterrupt), busy:
            client.get_into(url, tensor)
        assert tensor.content() == bytes(4)
        assert client.get_into(url, tensor) == 4
    signal.signal(signal.SIGINT, previous)


def test_a_fence_follows_its_stream_and_refuses_one_that_is_capturing(cuda):
    """As for a tensor of PyTorch."""
    tensor = Tensor(cuda, NEEDS_FLUSH, 4)
    with Stream(cuda, NEEDS_FLUSH) as stream:
        tensor.fill(7)
    _native.Fence(NEEDS_FLUSH, stream.handle).wait(int)
    assert tensor.content() == b"\7" * 4
    stream.set(is_capturing=True)
    with pytest.raises(OpenLakeError, match="capturing a CUDA graph"):
        _native.Fence(NEEDS_FLUSH, stream.handle)


@pytest.mark.parametrize("is_pinned", [True, False])
def test_copies_between_the_host_and_a_gpu_use_only_pinned_memory(cuda, is_pinned):
    size = 2 * len(DATA)
    memory = _native.HostBuffer(2 * size, NEEDS_FLUSH if is_pinned else None)
    source, target = ((ctypes.c_char * size).from_address(memory.address + offset) for offset in (0, size))
    source.raw, tensor = DATA * 2, Tensor(cuda, NEEDS_FLUSH, size, kernel_value=1)
    cuda.set(pageable_copies=0, copies=0)
    _native.copy(int, NEEDS_FLUSH, [(export(tensor), source)])
    _native.copy(int, NEEDS_FLUSH, [(target, export(tensor))])
    assert target.raw == DATA * 2 and cuda.count("pageable_copies") == 0
    # In batches of 32 MiB, or else through the steps of the ring.
    assert cuda.count("copies") == (4 if is_pinned else 52)


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_corruption_on_the_way_to_a_gpu_is_found(cuda, proxy, proxied, bucket_url):
    url = proxied.put_from(f"{bucket_url}/object", DATA[: 3 * MIB]).url
    proxy.after = lambda exchange: setattr(exchange, "reply", flip_middle_bit(exchange.reply))
    with pytest.raises(OpenLakeError, match="ChecksumMismatch"):
        proxied.get_into(url, Tensor(cuda, NEEDS_FLUSH, 3 * MIB))


def test_one_call_uses_one_gpu(cuda, bucket_url):
    with pytest.raises(ValueError, match="CUDA devices 0 and 1"):
        Client("http").put_from(f"{bucket_url}/object", [Tensor(cuda, 0, 1), Tensor(cuda, 1, 1)])
