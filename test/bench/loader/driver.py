"""One step of `npm run bench:loader`, described by a JSON argument. Prints what it measured as JSON, after it has verified the data."""

import json
from concurrent.futures import ThreadPoolExecutor

import torch
import workloads
from tensors import verify, weights
from timing import figures, measured, peak_memory, step

import openlake.torch

LARGE_GET_PASSES = 4


def library():
    peers = {"Run:ai Model Streamer": workloads.Streamer, "s3torchconnector": workloads.Connector, "boto3": workloads.Boto3}
    return workloads.OpenLake(step["transport"]) if step["library"] == "openlake" else peers[step["library"]]()


def fill_model():
    openlake.torch.save_file(weights(step["modelMib"], 0), workloads.ROOT + workloads.MODEL_KEY, client=library().client)


def fill_samples():
    client = library().client

    def put(number):
        client.put_from(f"{workloads.ROOT}{workloads.SAMPLES_PREFIX}{number:08}", workloads.sample(number))

    with ThreadPoolExecutor(32) as pool:
        list(pool.map(put, range(step["samples"])))


def load_model():
    with measured():
        tensors = library().load_model()
    verify(tensors, weights(step["modelMib"], 0))


def stream_model():
    """Each tensor is summed and dropped, as an engine copies and drops it."""
    reader = library()
    with measured(), peak_memory():
        sums = {name: int(tensor.view(torch.int64).sum()) for name, tensor in reader.stream_model(step["readAheadMib"] << 20)}
    assert sums == {name: int(tensor.view(torch.int64).sum()) for name, tensor in weights(step["modelMib"], 0).items()}


def save_checkpoint():
    """The load that follows verifies it. Each round has other weights, so a stale checkpoint fails."""
    state = weights(step["checkpointMib"], step["round"])
    with measured():
        library().save_checkpoint(state, f"{step['library']}/")


def load_checkpoint():
    expected = weights(step["checkpointMib"], step["round"])
    state = {name: torch.zeros_like(tensor) for name, tensor in expected.items()}
    with measured():
        library().load_checkpoint(state, f"{step['library']}/")
    verify(state, expected)


def read_samples():
    with measured():
        numbers = library().read_samples()
    assert sorted(numbers) == list(range(step["samples"]))


def large_get():
    """Into one buffer, after a pass that opens the connections."""
    client, url = library().client, workloads.ROOT + workloads.MODEL_KEY
    expected = weights(step["modelMib"], 0)
    buffer = torch.empty(client.stat(url).size, dtype=torch.uint8)
    client.get_into(url, buffer)
    for _ in range(LARGE_GET_PASSES):
        buffer.zero_()
        with measured():
            client.get_into(url, buffer)
        data = buffer[8 + int(buffer[:8].view(torch.int64)) :].view(torch.bfloat16)
        names = sorted(expected)
        parts = data.split([expected[name].numel() for name in names])
        verify({name: part.view(expected[name].shape) for name, part in zip(names, parts, strict=True)}, expected)
    figures.update({name: total / LARGE_GET_PASSES for name, total in figures.items()})


ACTIONS = (fill_model, fill_samples, load_model, stream_model, save_checkpoint, load_checkpoint, read_samples, large_get)
{action.__name__: action for action in ACTIONS}[step["action"]]()
print(json.dumps(figures))
