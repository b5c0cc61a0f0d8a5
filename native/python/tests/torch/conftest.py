"""Fixtures of the PyTorch tests. This folder must have no __init__.py, or it would hide the package torch."""

import os
import tempfile
import uuid

import pytest

# Idle OpenMP threads spin, on CPUs that the nodes need.
os.environ.update(HF_HUB_OFFLINE="1", HF_HUB_DISABLE_TELEMETRY="1", OMP_NUM_THREADS="1")
# Tokenizers from a bucket are cached there.
_assets = tempfile.TemporaryDirectory(prefix="assets-")
os.environ["HF_ASSETS_CACHE"] = _assets.name


@pytest.fixture
def prefix(bucket_url):
    return f"{bucket_url.rstrip('/')}/{uuid.uuid4().hex}/"


class Observed:
    """A real client that records calls, and can run a hook before each."""

    def __init__(self, client):
        self._client = client
        self.calls = []
        self.before = lambda method, *args: None

    def __getattr__(self, method):
        def call(*args, **kwargs):
            self.before(method, *args)
            self.calls.append((method, *args))
            return getattr(self._client, method)(*args, **kwargs)

        return call

    def ranges(self):
        return [pair for method, *args in self.calls if method == "get_ranges_into" for pair in args[1]]


@pytest.fixture
def observed(client):
    return Observed(client)
