"""Checkpoints have the state of the moment of their call, and asynchronous ones share one staging buffer."""

import pytest
import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp
from local_cluster import wait_until
from torch.distributed.tensor import Shard, distribute_tensor, init_device_mesh

from openlake.torch import BackgroundStager, StorageReader, StorageWriter, release_staging_memory


def assert_stored(url, expected):
    found = {name: torch.full_like(tensor, 99) for name, tensor in expected.items()}
    dcp.load(found, storage_reader=StorageReader(url))
    torch.testing.assert_close(found, expected, rtol=0, atol=0)


def test_a_save_follows_the_kernels_before_it(prefix, weights, stream, delay):
    with stream:
        delay()
        dcp.save({name: tensor.neg_() for name, tensor in weights.items()}, storage_writer=StorageWriter(prefix))
    assert_stored(prefix, weights)


def test_tensors_may_change_when_async_save_returns(prefix, weights, stream, delay):
    state = {**weights, "tied": weights["w5"].detach(), "strided": weights["w4"].t(), "host": torch.ones(3)}
    expected, saves = [], []
    with stream:
        for step in range(3):
            delay()
            torch._foreach_add_([*weights.values()], 1)
            saves.append(dcp.async_save(state, storage_writer=StorageWriter(f"{prefix}{step}")))
            expected.append({name: tensor.clone() for name, tensor in state.items()})
            state["host"] += 1
        torch._foreach_zero_([*weights.values()])
    for step, save in enumerate(saves):
        save.result()
        assert_stored(f"{prefix}{step}", expected[step])


def test_in_the_background_only_large_tensors_must_wait_for_the_staging(prefix, weights, stream, delay):
    expected, writer = {name: -tensor for name, tensor in weights.items()}, StorageWriter(prefix)
    with stream:
        delay()
        torch._foreach_neg_([*weights.values()])
        response = dcp.async_save(weights, storage_writer=writer, async_stager=BackgroundStager())
        weights["w2"].zero_()
        response.staging_completion.result()
        torch._foreach_zero_([*weights.values()])
    response.upload_completion.result()
    assert_stored(prefix, expected)


def test_a_dtensor_is_staged(prefix, weights, device):
    dist.init_process_group("cpu:gloo,cuda:nccl" if device.type == "cuda" else "gloo", store=dist.HashStore(), rank=0, world_size=1)
    try:
        sharded = distribute_tensor(weights["w5"].clone(), init_device_mesh(device.type, (1,)), [Shard(0)])
        save = dcp.async_save({"w5": sharded}, storage_writer=StorageWriter(prefix))
        sharded.zero_()
        save.result()
    finally:
        dist.destroy_process_group()
    assert_stored(prefix, {"w5": weights["w5"]})


@pytest.mark.cuda
def test_the_staging_memory_is_pinned_once_until_it_is_released(client, prefix, weights, device):
    def pinned_bytes():
        return client.stats()["gpus"][device.index]["pinned_bytes"]

    client.put_from(prefix + "ring", weights["w2"])
    release_staging_memory()
    ring_bytes, size = pinned_bytes(), sum(tensor.nbytes for tensor in weights.values())
    for step in range(3):
        dcp.async_save(weights, storage_writer=StorageWriter(f"{prefix}{step}"))
        assert size <= pinned_bytes() - ring_bytes <= size + 256 * len(weights)
    dcp.async_save(weights, storage_writer=StorageWriter(prefix)).result()
    release_staging_memory()
    wait_until("the save's thread to drop the staged tensors", lambda: pinned_bytes() == ring_bytes == 512 << 20, seconds=30)
