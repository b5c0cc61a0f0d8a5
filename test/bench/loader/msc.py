"""One step of the workload `msc` of `npm run bench:loader`. The step's library is `openlake`, or `msc://` and a profile of the manual."""

import json
import os

import torch
import torch.distributed.checkpoint as dcp
from multistorageclient.contrib.torch import MultiStorageFileSystemReader, MultiStorageFileSystemWriter
from tensors import verify, weights
from timing import figures, measured, peak_memory, step

import openlake.torch

IS_OURS = step["library"] == "openlake"
ROOT = f"s3://{os.environ['BUCKET']}" if IS_OURS else step["library"]
# New for each step that saves, so that no writer replaces a checkpoint.
URL = f"{ROOT}/{step['library'].removeprefix('msc://')}/round-{step['round']}"
STATE = weights(step["checkpointMib"], step["round"])


def writer() -> dcp.StorageWriter:
    if IS_OURS:
        return openlake.torch.StorageWriter(URL, client=openlake.Client(step["transport"]))
    return MultiStorageFileSystemWriter(URL)


def reader() -> dcp.StorageReader:
    if IS_OURS:
        return openlake.torch.StorageReader(URL, client=openlake.Client(step["transport"]))
    return MultiStorageFileSystemReader(URL)


def save_msc() -> None:
    with measured(), peak_memory():
        dcp.save(STATE, storage_writer=writer())


def load_msc() -> None:
    loaded = {name: torch.zeros_like(tensor) for name, tensor in STATE.items()}
    with measured(), peak_memory():
        dcp.load(loaded, storage_reader=reader())
    verify(loaded, STATE)


{"save_msc": save_msc, "load_msc": load_msc}[step["action"]]()
print(json.dumps(figures))
