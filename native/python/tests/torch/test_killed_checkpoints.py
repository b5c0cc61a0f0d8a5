"""Kills the save of a checkpoint at each of its requests. Afterwards the old or the new checkpoint loads, whole."""

import itertools
import json
from pathlib import Path

import pytest
import torch
import torch.distributed.checkpoint as dcp
from kills import run_until_request
from local_cluster import options_of
from proxy import Proxy
from transformers import TrainerControl, TrainerState, TrainingArguments

from openlake import Client
from openlake.lightning import CheckpointIO
from openlake.torch import StorageReader, StorageWriter, _checkpoint_writer
from openlake.trainer import BucketCheckpoints

pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is", "ignore:.* is not resumed from")

OLD, NEW = 1, 2


class Bucket:
    def __init__(self, url, cluster, proxy, remote=None):
        self.url, self.proxy, self.remote = url, proxy, remote
        self.options = options_of(cluster)
        self.client = Client("http", **self.options)

    def kill_at_each_request(self, save, load):
        """`save(client, url, version)` stores a checkpoint, and `load(client, url)` returns the version of each of its parts."""
        options = {name: value for name, value in self.options.items() if name != "endpoint_url"}
        folders = []
        for number in itertools.count():
            folders.append(url := f"{self.url}/{number}/")
            save(self.client, url, OLD)
            if not run_until_request(self.proxy, number, lambda client, url=url: save(client, url, NEW), **options):
                break
        found = [set(load(self.client, url)) for url in folders]
        switch = found.index({NEW})
        assert 0 < switch and found == [{OLD}] * switch + [{NEW}] * (len(found) - switch)
        if self.remote is not None:
            self.client.flush(self.url)
            with Client("http") as origin:
                assert [set(load(origin, url.replace(self.url, self.remote))) for url in folders] == found

        # The next save succeeds, whatever the killed one has left.
        for url in folders[switch - 1 : switch + 1]:
            save(self.client, url, NEW + 1)
            assert set(load(self.client, url)) == {NEW + 1}
        return folders[-1]


@pytest.fixture(params=["plain", "versioned", "linked"])
def target(request, cluster, s3, bucket, bucket_url):
    url, remote = bucket_url, None
    if request.param == "versioned":
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    elif request.param == "linked":
        cluster = request.getfixturevalue("linking_cluster")
        url, remote = request.getfixturevalue("link")("WriteBack"), bucket_url
    with Proxy(cluster.env["AWS_ENDPOINT_URL"], "openlake") as proxy:
        yield Bucket(url, cluster, proxy, remote)
        proxy.shutdown()


def state_of(version):
    return {name: torch.tensor(version) for name in "ab"}


@pytest.mark.parametrize("is_async", [False, True])
def test_a_distributed_checkpoint(target, monkeypatch, is_async):
    def save(client, url, version):
        writer = StorageWriter(url, client=client)
        if is_async:
            dcp.async_save(state_of(version), storage_writer=writer).result()
        else:
            dcp.save(state_of(version), storage_writer=writer)

    def load(client, url):
        dcp.load(state := state_of(0), storage_reader=StorageReader(url, client=client))
        return [tensor.item() for tensor in state.values()]

    # One object for each tensor.
    monkeypatch.setattr(_checkpoint_writer, "_OBJECT_BYTES", 1)
    finished = target.kill_at_each_request(save, load)
    assert len(list(target.client.list(finished))) == 3


@pytest.mark.parametrize("is_same_step", [False, True], ids=["rotated", "replaced"])
def test_a_checkpoint_of_the_trainer(target, tmp_path, is_same_step):
    names = ["model-00001-of-00001.safetensors", "optimizer.pt", "trainer_state.json"]
    saving, loading = (TrainingArguments(tmp_path / name, use_cpu=True, save_total_limit=1) for name in ("saving", "loading"))

    def save(client, url, version):
        step = 1 if is_same_step else version
        folder = Path(saving.output_dir, f"checkpoint-{step}")
        folder.mkdir(parents=True, exist_ok=True)
        for name in names:
            (folder / name).write_text(json.dumps({"version": version}))
        BucketCheckpoints(url, client=client).on_save(saving, TrainerState(global_step=step), TrainerControl())

    def load(client, url):
        folder = Path(BucketCheckpoints(url, client=client).download(loading))
        assert sorted(path.name for path in folder.iterdir()) == names
        return [json.loads((folder / name).read_text())["version"] for name in names]

    finished = target.kill_at_each_request(save, load)
    stored = [info.url.removeprefix(finished).partition("/")[2] for info in target.client.list(finished)]
    assert stored == [".openlake-upload", "_SUCCESS", *names]


def test_a_checkpoint_of_lightning(target):
    def save(client, url, version):
        CheckpointIO(client).save_checkpoint(state_of(version), url + "last.ckpt")

    def load(client, url):
        return [tensor.item() for tensor in CheckpointIO(client).load_checkpoint(url + "last.ckpt").values()]

    target.kill_at_each_request(save, load)
