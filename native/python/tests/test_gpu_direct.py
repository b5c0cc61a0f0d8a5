"""GPUDirect RDMA and its fallbacks, against stand-ins for the CUDA driver and the NICs. Each test has a process that preloads them."""

import multiprocessing
import random
from concurrent.futures import ProcessPoolExecutor

import pytest
from cuda_stand_in import CANNOT_FLUSH, LOSES_WRITES, NEEDS_FLUSH, NO_GPUDIRECT, ORDERS_WRITES, Cuda, StandIn, Tensor
from nic_stand_in import build_host, nearest_nic

from openlake import Client

MIB = 1 << 20
DATA = random.Random(3).randbytes(25 * MIB + 7)
PINNED = "pinned host memory"


@pytest.fixture(scope="module")
def preload(new_folder):
    return build_host(new_folder())


@pytest.fixture(scope="module")
def url(shared_cluster, s3):
    s3.create_bucket(Bucket="gpu-direct")
    return Client("http").put_from("s3://gpu-direct/object", DATA).url


@pytest.fixture
def on_host(preload, url, monkeypatch):
    monkeypatch.setenv("LD_PRELOAD", preload)
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        yield lambda scenario, *arguments: pool.submit(run, scenario, url, *arguments).result()


def run(scenario, url, device, *arguments):
    """Returns the path into the GPU, and the reasons against better ones."""
    cuda, nics = Cuda("libcuda.so.1"), StandIn("libfabric.so.1")
    with Client("verbs") as client:
        scenario(cuda, nics, client, url, device, *arguments)
        devices = client.stats()["devices"]
    cuda.assert_rules_kept()
    assert [(name, each["last_error"]) for name, each in devices.items() if each["gpus"]] == [(nearest_nic(device), None)]
    gpu = devices[nearest_nic(device)]["gpus"][device]
    return gpu["path"], "; ".join(gpu["unavailable"])


def read(cuda, client, url, device, offset=0, size=MIB):
    tensor = Tensor(cuda, device, size)
    assert client.get_into(url, tensor, offset) == size
    assert tensor.content() == DATA[offset : offset + size]
    return tensor


def round_trip(cuda, nics, client, url, device, host, path):
    nics.set(**host)
    tensor = read(cuda, client, url, device, size=len(DATA))
    assert Client("http").get(client.put_from(f"{url}.copy", tensor).url) == DATA
    assert client.stats()["gpu_direct_bytes"] == (0 if path == PINNED else len(DATA))
    # The probe registers one region.
    assert (nics.count("dma_buf_regions") > 1, nics.count("peer_memory_regions") > 1) == (path == "dma-buf", path == "peer memory")


@pytest.mark.parametrize(
    ("device", "host", "path", "obstacle"),
    [
        (ORDERS_WRITES, {"has_peer_memory": False}, "dma-buf", ""),
        (ORDERS_WRITES, {"has_dma_buf": False}, "peer memory", "dma-buf: registering memory"),
        (ORDERS_WRITES, {"minor_version": 17}, "peer memory", "dma-buf needs libfabric 1.20"),
        (NEEDS_FLUSH, {}, "peer memory", "open kernel modules"),
        (NEEDS_FLUSH, {"has_peer_memory": False}, PINNED, "peer memory: registering memory"),
        (NO_GPUDIRECT, {}, PINNED, "does not support GPUDirect RDMA"),
        (CANNOT_FLUSH, {}, PINNED, "neither orders nor flushes"),
        (LOSES_WRITES, {}, PINNED, "dma-buf: a test transfer delivered other bytes"),
    ],
)
def test_a_tensor_round_trips_over_the_best_path_of_the_nearest_nic(on_host, device, host, path, obstacle):
    taken, reasons = on_host(round_trip, device, host, path)
    assert taken == path and obstacle in reasons and bool(reasons) == bool(obstacle)


def reuse_a_slot(cuda, nics, client, url, device):
    def counts():
        return cuda.count("allocations"), cuda.count("pageable_copies"), nics.count("dma_buf_regions"), nics.count("peer_memory_regions")

    read(cuda, client, url, device)
    before = counts()
    for offset in range(1, 9):
        read(cuda, client, url, device, offset)
    assert counts() == before
    assert client.stats()["unverified_bytes"] == 8 * MIB


@pytest.mark.parametrize("device", [NEEDS_FLUSH, ORDERS_WRITES])
def test_a_slot_is_allocated_registered_and_verified_once(on_host, device):
    on_host(reuse_a_slot, device)


def read_with_a_fault_after_the_probe(cuda, nics, client, url, device, fault, direct_bytes):
    read(cuda, client, url, device)
    client.close()
    cuda.set(**{fault: True})
    read(cuda, client, url, device, offset=1)
    cuda.set(**{fault: False})
    read(cuda, client, url, device, offset=2)
    assert client.stats()["gpu_direct_bytes"] == direct_bytes


def test_a_path_that_corrupts_the_transfer_of_a_node_is_given_up(on_host):
    path, reasons = on_host(read_with_a_fault_after_the_probe, NEEDS_FLUSH, "is_losing_writes", MIB)
    assert path == PINNED and "did not match its checksum" in reasons


def test_reads_pass_through_the_host_while_the_gpu_is_full(on_host):
    path, reasons = on_host(read_with_a_fault_after_the_probe, ORDERS_WRITES, "is_full", 2 * MIB)
    assert path == "dma-buf" and "CUDA_ERROR_OUT_OF_MEMORY" in reasons
