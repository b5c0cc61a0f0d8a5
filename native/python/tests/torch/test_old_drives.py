"""The models, the checkpoint and the dataset index that release 0.6.0 saved load from the drives on which it stored them, with 12 + 4.

In each folder, all weights of the last save are 7, and those of an earlier one are 1.
"""

import subprocess

import pytest
import torch
import torch.distributed.checkpoint as dcp
from local_cluster import ROOT, LocalCluster, options_of
from model_folders import numbers_in
from transformers import AutoModelForCausalLM

from openlake import Client
from openlake.torch import MapDataset, StorageReader, load_file
from openlake.transformers import from_pretrained

TENSOR_COUNT = 21


@pytest.fixture(scope="module")
def old(new_folder):
    folder = new_folder()
    subprocess.run(["tar", "--zstd", "-xf", ROOT / "test/fixtures/old-data/9a85f234-wide.tar.zst", "-C", folder], check=True)
    with LocalCluster(folder, resource=None) as cluster, Client(**options_of(cluster)) as client:
        yield client


def check_weights(tensors):
    assert (len(tensors), numbers_in(tensors.values())) == (TENSOR_COUNT, {7})


@pytest.mark.parametrize("folder", ["once", "twice", "single-then-shards"])
def test_a_model_has_the_weights_of_its_last_save(old, folder):
    check_weights(load_file(f"s3://models/{folder}/", client=old))


def test_a_pretrained_model_that_replaced_a_larger_one(old):
    check_weights(from_pretrained(AutoModelForCausalLM, "s3://models/pretrained/", client=old).state_dict())


@pytest.mark.filterwarnings("ignore:torch.distributed is")
def test_a_checkpoint_that_replaced_another(old):
    model = {name: torch.zeros_like(tensor) for name, tensor in load_file("s3://models/once/", client=old).items()}
    state = {"model": model, "step": 0}
    dcp.load(state, storage_reader=StorageReader("s3://models/checkpoint", client=old), no_dist=True)
    check_weights(state["model"])
    assert state["step"] == 7


def test_the_index_of_a_dataset(old):
    dataset = MapDataset("s3://sizes/many/", index="s3://models/many.index", client=old)
    assert [bytes(dataset[number].data) for number in range(len(dataset))] == [str(number).encode() for number in range(200)]
