"""GPU memory, against a stand-in for the CUDA driver that enforces its rules."""

import os
import random
import subprocess
import sys
from pathlib import Path

import pytest
from cuda_stand_in import CANNOT_FLUSH, LOSES_WRITES, NEEDS_FLUSH, NO_GPUDIRECT, ORDERS_WRITES, Cuda, Tensor
from proxy import flip_middle_bit

from openlake import Client, OpenLakeError

MIB = 1 << 20
DATA = random.Random(3).randbytes(25 * MIB + 7)


@pytest.fixture(scope="session")
def driver(new_folder):
    # The virtual machine has no compiler, so its test builds the library beforehand.
    return Cuda(Path(os.environ.get("OPENLAKE_TEST_CUDA_FOLDER") or new_folder()))


@pytest.fixture
def cuda(driver):
    yield driver
    assert (driver.count("violations"), driver.count("pending")) == (0, 0)


@pytest.mark.parametrize(
    ("device", "obstacle"),
    [
        (NEEDS_FLUSH, None),
        (ORDERS_WRITES, None),
        (NO_GPUDIRECT, "does not support GPUDirect RDMA"),
        (CANNOT_FLUSH, "neither orders nor flushes"),
        (LOSES_WRITES, "delivered other bytes"),
    ],
)
def test_a_tensor_round_trips_over_the_best_path_that_works(cuda, client, transport, bucket_url, device, obstacle):
    url, tensor = client.put_from(f"{bucket_url}/object", DATA).url, Tensor(cuda, device, len(DATA) + 3)
    assert client.get_into(url, tensor) == len(DATA)
    assert tensor.content() == DATA + bytes(3)
    assert client.get(client.put_from(url, [b"head", tensor]).url) == b"head" + DATA + bytes(3)
    stats = client.stats()
    assert stats["gpu_direct_bytes"] == (0 if obstacle or transport == "http" else len(DATA))
    if transport != "http":
        [gpu] = [each["gpus"][device] for each in stats["devices"].values() if each["gpus"]]
        assert gpu["path"] == ("pinned host memory" if obstacle else "peer memory")
        assert (obstacle or "dma-buf") in gpu["unavailable"][-1]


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


@pytest.mark.parametrize("device", [NEEDS_FLUSH, NO_GPUDIRECT])
def test_memory_is_allocated_and_pinned_once(cuda, client, bucket_url, device):
    url, tensor = client.put_from(f"{bucket_url}/object", DATA[:MIB]).url, Tensor(cuda, device, MIB - 9)
    client.get_into(url, tensor)
    before = (cuda.count("allocations"), cuda.count("pageable_copies"))
    for offset in range(1, 9):
        client.get_into(url, tensor, offset)
        assert tensor.content() == DATA[offset : offset + MIB - 9]
    stats = client.stats()
    assert (cuda.count("allocations"), cuda.count("pageable_copies")) == before
    assert stats["unverified_bytes"] == max(0, stats["gpu_direct_bytes"] - (MIB - 9))


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_corruption_on_the_way_to_a_gpu_is_found(cuda, proxy, proxied, bucket_url):
    url = proxied.put_from(f"{bucket_url}/object", DATA[: 3 * MIB]).url
    proxy.after = lambda exchange: setattr(exchange, "reply", flip_middle_bit(exchange.reply))
    with pytest.raises(OpenLakeError, match="ChecksumMismatch"):
        proxied.get_into(url, Tensor(cuda, NEEDS_FLUSH, 3 * MIB))


def test_one_call_uses_one_gpu(cuda, bucket_url):
    with pytest.raises(ValueError, match="CUDA devices 0 and 1"):
        Client("http").put_from(f"{bucket_url}/object", [Tensor(cuda, 0, 1), Tensor(cuda, 1, 1)])


def test_the_check_reports_each_path_and_leaves_nothing(cuda, client, bucket_url):
    def check(*words):
        command = [sys.executable, "-m", "openlake", "check", "--size-mib=1", *words]
        return subprocess.run(command, env={**os.environ, "LD_LIBRARY_PATH": str(cuda.folder)}, capture_output=True, text=True)

    done = check(bucket_url, "--transport=tcp", "--transport=http")
    assert (done.returncode, done.stdout.count("ok: read"), "violates" in done.stderr) == (0, 12, False), done
    assert "peer memory" in done.stdout and "IOMMU" in done.stdout
    assert list(client.list(bucket_url)) == []
    assert check("--transport=shm").returncode == 0
    refused = check("--transport=verbs", "--rdma-device=none")
    assert refused.returncode == 1 and "transport 'verbs' is unavailable" in refused.stdout
