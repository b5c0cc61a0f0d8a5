"""Each Python example of a release's manual runs. main.py puts this file among the tests of that release, whose fixtures it uses."""

import re
import sys
import types
from pathlib import Path

import pytest
import torch
from local_cluster import ROOT
from sources import examples_of

import openlake
from openlake.torch import load_file, save_model

# The tests of a release run some examples themselves, with the models and libraries that these need.
TESTS = "".join(path.read_text() for path in Path(__file__).parents[1].rglob("test_*.py"))
EXAMPLES = [
    pytest.param(code, id=f"{page.name}: {heading}")
    for page in [ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))]
    # Its blocks are signatures.
    if page != ROOT / "docs/reference/python.md"
    for heading, language, code in examples_of(page.read_text())
    if language == "python" and f'run_example("{heading}"' not in TESTS and f'"# {heading}\\n"' not in TESTS
]


def on_this_machine(code, bucket):
    """It has neither a GPU nor an RDMA NIC."""
    code = re.sub(r"s3://(first|models|datasets|checkpoints|kv-cache)/", rf"s3://{bucket}/\1/", code)
    return code.replace('"cuda:0"', '"cpu"').replace('"verbs"', '"http"').replace('Bucket="kv-cache"', f'Bucket="{bucket}-cache"')


@pytest.fixture
def one_rank(monkeypatch):
    monkeypatch.setenv("GLOO_SOCKET_IFNAME", "lo")
    torch.distributed.init_process_group("gloo", store=torch.distributed.HashStore(), rank=0, world_size=1)
    yield
    torch.distributed.destroy_process_group()


@pytest.mark.parametrize("code", EXAMPLES)
def test_example(code, bucket, s3, one_rank, monkeypatch):
    model = torch.nn.ModuleDict({"model": torch.nn.ModuleDict({"layers": torch.nn.Sequential(torch.nn.Linear(4, 4))})})
    saved = {name: tensor.clone() for name, tensor in model.state_dict().items()}
    save_model(model, f"s3://{bucket}/models/llama/")
    for key in ("first/README.md", "datasets/images/train/0", "datasets/images/train/1"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"data")
    monkeypatch.setitem(sys.modules, "PIL", types.SimpleNamespace(Image=types.SimpleNamespace(open=lambda file: file.read())))
    # What the pages take as given.
    names = {"model": model, "state": model.state_dict(), "weight": torch.ones(2), "preprocess": len, "rank": 0, "world_size": 1}
    names |= {"s3": s3, "openlake": openlake, "torch": torch, "load_model": openlake.torch.load_model}
    exec(on_this_machine(code, bucket), names)
    for found in (model.state_dict(), load_file(f"s3://{bucket}/models/llama/")):
        torch.testing.assert_close(found, saved)
