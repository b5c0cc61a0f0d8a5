"""GPU memory, against a stand-in for the CUDA driver that enforces its rules. test_gpu_direct.py has the paths that need a NIC."""

import asyncio
import os
import random
import threading

import pytest
from cuda_stand_in import NEEDS_FLUSH, ORDERS_WRITES, Cuda, Tensor, build_driver
from proxy import flip_middle_bit

from openlake import AsyncClient, Client, OpenLakeError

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
    driver.set(is_capturing=False)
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


def test_large_parts_pin_at_most_eight_slots(cuda, bucket_url):
    tensor = Tensor(cuda, NEEDS_FLUSH, 24 * MIB)
    with Client("direct", concurrency=32) as client:
        before = cuda.count("allocations")
        assert client.put_from(f"{bucket_url}/object", [tensor] * 16).etag.endswith("-16")
        assert 0 < cuda.count("allocations") - before <= 8


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_corruption_on_the_way_to_a_gpu_is_found(cuda, proxy, proxied, bucket_url):
    url = proxied.put_from(f"{bucket_url}/object", DATA[: 3 * MIB]).url
    proxy.after = lambda exchange: setattr(exchange, "reply", flip_middle_bit(exchange.reply))
    with pytest.raises(OpenLakeError, match="ChecksumMismatch"):
        proxied.get_into(url, Tensor(cuda, NEEDS_FLUSH, 3 * MIB))


def test_one_call_uses_one_gpu(cuda, bucket_url):
    with pytest.raises(ValueError, match="CUDA devices 0 and 1"):
        Client("http").put_from(f"{bucket_url}/object", [Tensor(cuda, 0, 1), Tensor(cuda, 1, 1)])
