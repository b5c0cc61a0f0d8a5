"""Each Python example in the manual of the last release runs with today's package, unless the changelog has its upgrade step."""

import subprocess
import sys
from types import SimpleNamespace

import datasets
import lightning
import pandas
import pytest
import tokenizers
import torch
import torch.distributed.checkpoint as dcp
import transformers
from examples import code_blocks, in_bucket
from local_cluster import ROOT
from small_training import DATASET, new_model

import openlake
from openlake.torch import StorageWriter, load_model
from openlake.transformers import save_pretrained

RELEASE_COMMIT = "9a85f234"
# For each example that fails, such as "files.md: Writing": the first words of its step under "Action required".
UPGRADE_STEPS = {}


def git(*words):
    return subprocess.run(["git", *words], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout


def released_examples():
    for path in git("grep", "--files-with-matches", "^```python", RELEASE_COMMIT, "--", "README.md", "docs/operating").split():
        page = path.partition(":")[2].removeprefix("docs/operating/")
        for heading, language, code in code_blocks(git("show", path)):
            if language == "python":
                name = f"{page}: {heading}"
                marks = [pytest.mark.xfail(reason=UPGRADE_STEPS[name], strict=True)] if name in UPGRADE_STEPS else []
                yield pytest.param(heading, code, id=name, marks=marks)


EXAMPLES = list(released_examples())


class Regression(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layer = torch.nn.Linear(4, 1)

    def training_step(self, batch):
        return self.layer(batch).sum()

    def configure_optimizers(self):
        return torch.optim.Adam(self.parameters())


@pytest.fixture
def machine(tmp_path, monkeypatch):
    """One rank in an empty folder, with a stand-in for Pillow."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(datasets.config, "HF_DATASETS_CACHE", tmp_path)
    monkeypatch.setattr(datasets.config, "HF_UPDATE_DOWNLOAD_COUNTS", False)
    monkeypatch.setitem(sys.modules, "PIL", SimpleNamespace(Image=SimpleNamespace(open=lambda file: file.read())))
    monkeypatch.setenv("GLOO_SOCKET_IFNAME", "lo")
    torch.distributed.init_process_group("gloo", store=torch.distributed.HashStore(), rank=0, world_size=1)
    yield
    torch.distributed.destroy_process_group()


@pytest.fixture
def given(bucket, s3, machine):
    """Stores the objects that the pages take for granted, and returns such variables."""
    url = f"s3://{bucket}/models/llama/"
    save_pretrained(new_model(), url)
    save_pretrained(transformers.PreTrainedTokenizerFast(tokenizer_object=tokenizers.Tokenizer(tokenizers.models.BPE())), url)
    for key in ("first/README.md", "datasets/images/train/0", "datasets/images/train/1"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"data")
    model = new_model()
    model.name_or_path = url
    names = {"openlake": openlake, "torch": torch, "load_model": load_model, "preprocess": len, "rank": 0, "world_size": 1}
    names |= {"model": model, "state": model.state_dict(), "weight": torch.ones(2)}
    return names | {"dataset": DATASET, "table": pandas.DataFrame({"number": range(10)})}


@pytest.mark.parametrize(("heading", "code"), EXAMPLES)
def test_the_example_runs(heading, code, bucket, given, request, monkeypatch):
    if heading == "Lightning":
        given |= {"model": Regression(), "loader": torch.utils.data.DataLoader(torch.ones(2, 4))}
    if heading == "Checkpoints in a linked bucket":
        linked = request.getfixturevalue("link")("WriteBack")
        for name, value in request.getfixturevalue("linking_cluster").env.items():
            monkeypatch.setenv(name, value)
        given |= {"url": f"{linked}/step-2", "previous_url": f"{linked}/step-1"}
        dcp.save(given["state"], storage_writer=StorageWriter(given["previous_url"]))
    exec(in_bucket(code, bucket).replace('"cuda:0"', '"cpu"'), given)


def test_each_exception_names_an_example_and_an_upgrade_step():
    unreleased = (ROOT / "CHANGELOG.md").read_text().partition("## Unreleased\n")[2].partition("\n## ")[0]
    steps = unreleased.partition("### Action required\n")[2].partition("\n### ")[0]
    assert EXAMPLES
    assert UPGRADE_STEPS.keys() <= {example.id for example in EXAMPLES}
    assert [step for step in UPGRADE_STEPS.values() if step not in steps] == []
