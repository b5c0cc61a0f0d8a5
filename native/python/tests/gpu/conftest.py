"""Fixtures of the tests that `npm run test:gpu` runs on a real GPU. A rehearsal runs those without the mark `cuda` on the CPU."""

import os

import pytest
import torch

from openlake import Client

os.environ.update(HF_HUB_OFFLINE="1", HF_HUB_DISABLE_TELEMETRY="1", XLA_PYTHON_CLIENT_PREALLOCATE="false")
DEVICE = torch.device(os.environ.get("OPENLAKE_TEST_DEVICE", "cuda:0"))


def pytest_configure(config):
    config.addinivalue_line("markers", "cuda: needs a GPU")
    config.addinivalue_line("filterwarnings", "ignore:torch.distributed is")


def pytest_collection_modifyitems(config, items):
    if DEVICE.type != "cuda":
        config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("cuda")])
        items[:] = [item for item in items if not item.get_closest_marker("cuda")]


@pytest.fixture
def device():
    yield DEVICE
    if DEVICE.type == "cuda":
        torch.cuda.synchronize()


@pytest.fixture
def client(cluster):
    with Client() as client:
        yield client


@pytest.fixture
def prefix(bucket_url):
    return f"{bucket_url}/"


@pytest.fixture
def weights(device):
    """Of all sizes around a stripe, a step of the ring and a piece."""
    generator = torch.Generator(device).manual_seed(1)
    shapes = [(), (0, 3), (7,), (300, 1001), (1536, 512), (4097, 4096), (3, 5, 70_000)]
    return {f"w{n}": torch.randn(shape, dtype=torch.bfloat16, device=device, generator=generator) for n, shape in enumerate(shapes)}


@pytest.fixture
def stream(device):
    """Becomes current with `with`. On the CPU, there is none."""
    return torch.cuda.stream(torch.cuda.Stream(device) if device.type == "cuda" else None)


@pytest.fixture(params=["cold", "warm"] if DEVICE.type == "cuda" else ["cold"])
def delay(device):
    """Keeps the current stream busy for about so many seconds, so that a transfer which does not follow it gets old bytes.

    Its tests run twice, because a kernel's first launch can wait for the whole GPU, and would hide a missing wait.
    """
    return lambda seconds=0.2: torch.cuda._sleep(int(seconds * 2e9)) if device.type == "cuda" else None
