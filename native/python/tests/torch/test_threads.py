"""Only the caller's thread has its GPU and its streams, and knows when it captures a CUDA graph. No other may allocate or copy."""

import subprocess
import sys
import threading

import pytest
import torch
import torch.distributed.checkpoint as dcp

from openlake.torch import Chunk, StorageReader, StorageWriter, _checkpoint_writer, iter_tensors, load_file, load_model, save_model

pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is")
# They only describe or view a tensor on the host.
HARMLESS = {"numel", "element_size", "detach", "as_strided", "view", "is_contiguous", "is_conj", "is_neg"}


def test_the_threads_of_loads_and_saves_neither_allocate_nor_copy_tensors(prefix, monkeypatch):
    def profile(frame, event, function):
        owner = getattr(function, "__self__", None)
        is_of_torch = isinstance(owner, torch.Tensor) or (getattr(function, "__module__", None) or "").startswith("torch")
        # The client exports tensors on the host.
        if event == "c_call" and is_of_torch and frame.f_globals["__name__"] != "openlake._buffers":
            calls.add(function.__name__)

    calls, model = set(), torch.nn.Sequential(*(torch.nn.Linear(8, 8) for _ in range(3)))
    monkeypatch.setattr(_checkpoint_writer, "_OBJECT_BYTES", 300)
    threading.setprofile(profile)
    try:
        save_model(model, prefix, max_shard_bytes=300)
        load_model(model.double(), prefix)
        for load in (load_file, iter_tensors):
            assert len(dict(load(prefix, slices=lambda *_: Chunk(-1, 0, 2)))) == 6
        dcp.save({name: tensor.t() for name, tensor in model.state_dict().items()}, storage_writer=StorageWriter(prefix + "step"))
        dcp.load(model.float().state_dict(), storage_reader=StorageReader(prefix + "step"))
        assert calls <= HARMLESS
        (thread := threading.Thread(target=lambda: torch.empty(1))).start()
        thread.join()
        assert "empty" in calls
    finally:
        threading.setprofile(None)


def test_a_save_that_outlasts_the_main_thread_completes(prefix):
    program = f"""
import threading, torch, torch.distributed.checkpoint as dcp, concurrent.futures.thread as pools, time
from openlake.torch import StorageWriter

class Late(StorageWriter):
    def prepare_local_plan(self, plan):
        while not pools._shutdown:
            time.sleep(0.01)
        return plan

dcp.async_save({{"a": torch.ones(3)}}, storage_writer=Late({prefix!r}))
"""
    subprocess.run([sys.executable, "-c", program], check=True)
    dcp.load(state := {"a": torch.zeros(3)}, storage_reader=StorageReader(prefix))
    assert state["a"].eq(1).all()
