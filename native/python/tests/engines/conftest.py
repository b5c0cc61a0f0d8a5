"""Settings for the released packages of vLLM, SGLang and LMCache, which test/provision/inference-engines.mjs installs."""

import importlib
import os
import tempfile

import pytest

# Before the engines are imported: no usage reports, no downloads, no compiler, and no files in the user's home.
_folder = tempfile.TemporaryDirectory(prefix="engines-")
os.environ.update(DO_NOT_TRACK="1", VLLM_NO_USAGE_STATS="1", LMCACHE_TRACK_USAGE="false", HF_HUB_OFFLINE="1")
os.environ.update(TVM_FFI_DISABLE_TORCH_C_DLPACK="1", OMP_NUM_THREADS="1", HOME=_folder.name)

# conda-forge's PyTorch makes the symbols of its libprotobuf global. NIXL bundles another version, and crashes if it binds to those.
# So NIXL's libraries load first, and not through the package `nixl`, which imports PyTorch.
importlib.import_module("nixl_cu12")


@pytest.fixture
def options(cache_url):
    """Those of BlockStore."""
    return {"url": f"{cache_url}/blocks", "timeout_seconds": 3600}
