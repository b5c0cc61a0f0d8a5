"""Whole jobs in several processes: a real language model, and ranks that lose a node. Each test covers all transports at once."""

import json
import multiprocessing
import os
import subprocess
import sys
import threading

import pytest
import torch
import torch._dynamo  # DTensor would import it in each rank.
import torch.distributed as dist
import torch.distributed.checkpoint as dcp
from language_model import MODEL
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.tensor import Shard, distribute_tensor

from openlake import Client
from openlake.torch import StorageReader, StorageWriter, _checkpoint_writer, save_model

# A forked rank need not import PyTorch again.
FORK = multiprocessing.get_context("fork")

pytestmark = pytest.mark.filterwarnings("ignore:This process .* is multi-threaded")


@pytest.fixture
def start_ranks(tmp_path):
    """Runs `job(mesh, *args)` in each rank of a new process group."""
    processes = []

    def run(rendezvous, rank, world_size, job, args):
        # OpenMP's threads do not survive a fork.
        torch.set_num_threads(1)
        os.environ["GLOO_SOCKET_IFNAME"] = "lo"
        dist.init_process_group("gloo", init_method=f"file://{rendezvous}", rank=rank, world_size=world_size)
        job(init_device_mesh("cpu", (world_size,)), *args)
        dist.barrier()
        dist.destroy_process_group()

    def start(world_size, job, *args):
        rendezvous = tmp_path / f"group-{len(processes)}"
        for rank in range(world_size):
            processes.append(FORK.Process(target=run, args=(rendezvous, rank, world_size, job, args)))
            processes[-1].start()
        return processes[-world_size:]

    yield start
    for process in processes:
        process.kill()
        process.join()


def assert_succeed(processes):
    for process in processes:
        process.join()
        assert process.exitcode == 0


def whole_tensors():
    """Half of `rows` needs a multipart upload."""
    torch.manual_seed(1)
    return {"rows": torch.randn(2051, 4096), "columns": torch.randn(512, 1027), "cube": torch.randn(5, 7, 11)}, torch.randn(100)


class Pausing:
    """A client whose first upload pauses at its first bytes, before it completes, until the pipe has a message."""

    def __init__(self, client, pipe):
        self._client, self._pipe, self._first = client, pipe, threading.Lock()

    def __getattr__(self, method):
        return getattr(self._client, method)

    def put_from(self, url, buffers, progress=None):
        return self._client.put_from(url, buffers, progress=self._pause)

    def _pause(self, _count):
        if self._first.acquire(blocking=False):
            self._pipe.send("writing")
            self._pipe.recv()


def save(mesh, url, transport, pipes):
    # Several objects, so that each rank also starts uploads after the node is gone.
    _checkpoint_writer._OBJECT_BYTES = 1 << 20
    whole, bias = whole_tensors()
    state = {name: distribute_tensor(tensor, mesh, [Shard(0)], src_data_rank=None) for name, tensor in whole.items()}
    client = Pausing(Client(transport), pipes[mesh.get_rank()])
    dcp.save({**state, "bias": bias, "step": 1200}, storage_writer=StorageWriter(url, client=client))


def load(mesh, urls):
    whole, bias = whole_tensors()
    dims = {"rows": 0, "columns": 1, "cube": 2}
    for transport, url in urls.items():
        state = {
            name: distribute_tensor(torch.zeros_like(whole[name]), mesh, [Shard(dim)], src_data_rank=None) for name, dim in dims.items()
        }
        state.update(bias=torch.zeros(100), step=0)
        dcp.load(state, storage_reader=StorageReader(url, client=Client(transport)))
        for name, dim in dims.items():
            assert torch.equal(state[name].to_local(), whole[name].chunk(mesh.size(), dim)[mesh.get_rank()]), (transport, name)
        assert torch.equal(state["bias"], bias)
        assert state["step"] == 1200


def test_two_ranks_save_while_a_node_is_killed_and_three_load(start_ranks, cluster, prefix, transports):
    urls, savers, pipes = {transport: f"{prefix}{transport}/" for transport in transports}, [], []
    for transport, url in urls.items():
        own, theirs = zip(FORK.Pipe(), FORK.Pipe(), strict=True)
        savers += start_ranks(2, save, url, transport, theirs)
        pipes += own
        for pipe in theirs:
            pipe.close()
    assert all(pipe.recv() == "writing" for pipe in pipes)
    assert not any(Client("http").exists([url + ".metadata" for url in urls.values()]))
    cluster.kill_node(2)
    for pipe in pipes:
        pipe.send("continue")
    assert_succeed(savers)
    assert_succeed(start_ranks(3, load, urls))


def test_a_model_that_another_process_loads_generates_the_same_tokens(prefix, transports):
    import generate
    from transformers import AutoModelForCausalLM, AutoTokenizer

    assert (MODEL / "ready").exists(), "run: node test/provision/provision.mjs 'language model'"
    model, tokenizer = AutoModelForCausalLM.from_pretrained(MODEL), AutoTokenizer.from_pretrained(MODEL)
    with Client(transports[-1]) as client:
        save_model(model, prefix, max_shard_bytes=100_000_000, client=client)
        assert len(list(client.list(prefix))) > 3
    prompt = tokenizer("One, two, three, four,").input_ids
    expected = generate.tokens_of(model, prompt)
    assert "five" in tokenizer.decode(expected)
    command = [sys.executable, generate.__file__, json.dumps([str(MODEL), prefix, prompt, transports])]
    output = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout
    assert json.loads(output.splitlines()[-1]) == expected
