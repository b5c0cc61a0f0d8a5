"""Saves of a model and of a distributed checkpoint of 5.6 GB, alone and beside a training loop."""

import shutil
from collections.abc import Callable
from pathlib import Path

import torch
import torch.distributed.checkpoint as dcp
from device import ON_GPU, poison, size_of, sized, verify, verify_loaded
from floors import copy_floor, tcp_floor
from llama import load, module_of, random_weights
from rows import Ratio, durations, throughput
from store import BUCKET, delete_all, warm_client
from timing import step
from training_loop import TrainingLoop

import openlake.torch
from openlake.torch import BackgroundStager, StorageReader, StorageWriter

_URL = f"{BUCKET}/saved/"
_LAYERS = sized(8, 1)


def saves() -> None:
    client, ratios, weights = warm_client(), [Ratio(tcp_floor(), at_least=0.45)], random_weights()
    model = module_of(weights)
    throughput(
        "save_model",
        size_of(weights),
        lambda: openlake.torch.save_model(model, _URL, client=client, progress=False),
        prepare=lambda: delete_all(client, _URL),
        check=lambda _: verify_loaded(load(client, _URL), weights),
        ratios=ratios,
    )
    state = random_weights(_LAYERS)
    loaded = {name: torch.empty_like(tensor) for name, tensor in state.items()}

    def load_checkpoint() -> None:
        dcp.load(loaded, storage_reader=StorageReader(_URL, client=client, progress=False))

    def read_back(_: object) -> None:
        poison(loaded.values())
        load_checkpoint()
        verify(loaded, state)

    throughput(
        "dcp.save",
        size_of(state),
        lambda: dcp.save(state, storage_writer=StorageWriter(_URL, client=client, progress=False)),
        prepare=lambda: delete_all(client, _URL),
        check=read_back,
        ratios=ratios,
    )
    throughput(
        "dcp.load",
        size_of(state),
        load_checkpoint,
        prepare=lambda: poison(loaded.values()),
        check=lambda _: verify(loaded, state),
        ratios=[Ratio(tcp_floor())],
    )
    delete_all(client, _URL)


def training() -> None:
    client, state, folder = warm_client(), random_weights(_LAYERS), Path(step["folder"], "checkpoint")
    floor, loop = copy_floor("state", list(state.values())), TrainingLoop(state)
    loaded = {name: torch.empty_like(tensor) for name, tensor in state.items()}

    def once(options: Callable[[], dict[str, object]], reader: dcp.StorageReader) -> dict[str, float]:
        expected = {name: tensor.clone() for name, tensor in state.items()}
        try:
            figures = loop.beside(lambda: dcp.async_save(state, **options()))
            poison(loaded.values())
            dcp.load(loaded, storage_reader=reader)
        finally:
            delete_all(client, _URL)
            shutil.rmtree(folder, ignore_errors=True)
        verify(loaded, expected)
        return figures

    def default() -> dict[str, object]:
        return {"storage_writer": StorageWriter(_URL, client=client, progress=False)}

    def recipe() -> dict[str, object]:
        return {**default(), "async_stager": BackgroundStager()}

    def our_reader() -> StorageReader:
        return StorageReader(_URL, client=client, progress=False)

    # One writer for all saves, because it holds the pinned memory. PyTorch cannot pin any without a GPU.
    files = dcp.FileSystemWriter(folder, thread_count=8, sync_files=False, cache_staged_state_dict=ON_GPU)
    peer = "FileSystemWriter: training lost"
    durations("FileSystemWriter", lambda: once(lambda: {"storage_writer": files}, dcp.FileSystemReader(folder)), {"stall": [Ratio(floor)]})
    durations("async_save", lambda: once(default, our_reader()), {"stall": [Ratio(floor, at_most=1.2)], "training lost": [Ratio(peer)]})
    durations("async_save, BackgroundStager", lambda: once(recipe, our_reader()), {"training lost": [Ratio(peer, at_most=0.25)]})
