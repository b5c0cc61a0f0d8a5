"""The staging memory of asynchronous saves is reused, but never while anyone reads it. gpu/ has the copies themselves."""

import collections
import dataclasses
import importlib
import pickle
import re
import threading
from concurrent.futures import Future, ThreadPoolExecutor

import pytest
import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp
from local_cluster import ROOT, wait_until
from torch.distributed.tensor import DTensor, Shard, init_device_mesh
from torch.distributed.tensor._shards_wrapper import LocalShardsWrapper

from openlake.torch import StorageReader, StorageWriter, _minimum_release, _staging, release_staging_memory

pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is")


@pytest.fixture(autouse=True)
def allocations(cluster, monkeypatch):
    """Their sizes. No test depends on the time after which a state counts as kept."""
    sizes, allocate = [], _staging.HostBuffer
    release_staging_memory()
    monkeypatch.setattr(_staging, "HostBuffer", lambda size, gpu: sizes.append(size) or allocate(size, gpu))
    monkeypatch.setattr(_staging, "_BEGIN_SECONDS", 3600)
    return sizes


def stored(url, count=256):
    dcp.load(state := {"a": torch.zeros(count)}, storage_reader=StorageReader(url))
    return state["a"].unique().tolist()


def save(url, value, count=256, **options):
    return dcp.async_save({"a": torch.full((count,), float(value))}, storage_writer=StorageWriter(url), **options)


def test_the_memory_grows_but_is_otherwise_allocated_once(prefix, allocations):
    counts = [256, 256, 64, 512, 256]
    for future in [save(f"{prefix}{step}", step, count) for step, count in enumerate(counts)]:
        future.result()
    assert [stored(f"{prefix}{step}", count) for step, count in enumerate(counts)] == [[step] for step in range(5)]
    assert allocations == [1024, 2048]
    release_staging_memory()
    save(prefix, 1).result()
    assert allocations == [1024, 2048, 1024]


def test_a_save_waits_until_the_previous_one_has_ended(prefix, allocations):
    class Stalling(dcp.DefaultSavePlanner):
        def resolve_data(self, item):
            released.wait()
            return super().resolve_data(item)

    released = threading.Event()
    first = save(prefix + "first", 1, planner=Stalling())
    with ThreadPoolExecutor(1) as thread:
        second = thread.submit(save, prefix + "second", 2)
        wait_until("the second save to wait", lambda: _staging._memory.lock.locked() or second.done())
        assert not second.done()
        released.set()
    first.result(), second.result().result()
    assert (stored(prefix + "first"), stored(prefix + "second"), allocations) == ([1], [2], [1024])


@pytest.mark.parametrize("step", ["set_up_planner", "resolve_data"])
def test_a_failed_save_frees_the_memory_although_its_exception_is_kept(prefix, allocations, step):
    def fail(*arguments, **options):
        raise ValueError("planned")

    failed = save(prefix, 1, planner=type("Failing", (dcp.DefaultSavePlanner,), {step: fail})())
    assert "planned" in str(failed.exception())
    save(prefix, 2).result()
    assert (stored(prefix), allocations) == ([2], [1024])


def test_a_state_that_the_caller_keeps_is_not_overwritten(prefix, allocations, monkeypatch):
    monkeypatch.setattr(_staging, "_BEGIN_SECONDS", 0)
    kept = (writer := StorageWriter(prefix + "kept")).stage({"a": torch.ones(256)})
    with ThreadPoolExecutor(1) as thread:
        thread.submit(dcp.save, kept, storage_writer=writer).result()
        save(prefix, 2).result()
    assert kept["a"].eq(1).all() and allocations == [1024, 1024]


def test_the_staged_state_is_a_deep_copy_of_any_content(prefix, allocations):
    weight, pair = torch.nn.Parameter(torch.randn(8, 8)), collections.namedtuple("Pair", "one other")
    tensors = [weight, weight.detach(), weight.t()[1:], torch.empty(0, 2), torch.tensor(1j).conj(), torch.eye(3).to_sparse()]
    state = {"nested": collections.OrderedDict(pair=pair(tensors, {1: torch.tensor(True)})), "steps": [1, 2]}
    expected = [tensor.detach().clone() for tensor in tensors]
    staged = StorageWriter(prefix).stage(state)
    weight.data.zero_(), tensors[-1].zero_(), state["steps"].clear()
    torch.testing.assert_close(staged["nested"]["pair"].one, expected, rtol=0, atol=0)
    assert staged["steps"] == [1, 2] and staged["nested"]["pair"].other[1].item() is True
    # The tied weight has one place.
    assert allocations == [4 * 256]


def test_the_examples_of_the_manual(prefix):
    section = (ROOT / "docs/operating/pytorch.md").read_text().partition("### Saving while training continues")[2].partition("\n###")[0]
    for code in re.findall(r"^```python\n(.*?)^```", section, re.DOTALL | re.MULTILINE):
        exec(code.replace("s3://checkpoints/run-7/", prefix), {"state": {"a": torch.ones(256)}})
    assert stored(prefix + "step-1300") == stored(prefix + "step-1400") == [1]


def test_a_writer_can_read_the_state_until_its_save_ends_and_can_be_reused(prefix):
    class Repeating(StorageWriter):
        def write_data(self, plan, planner):
            super().write_data(plan, planner)
            wait_until("the next save to wait", lambda: _staging._memory.lock.locked() or len(saves) == 2)
            return super().write_data(plan, planner)

    writer, saves = Repeating(), []
    for step in range(2):
        saves.append(dcp.async_save({"a": torch.full((256,), float(step))}, storage_writer=writer, checkpoint_id=f"{prefix}{step}"))
    assert [each.result() and stored(f"{prefix}{step}") for step, each in enumerate(saves)] == [[0], [1]]


def test_the_callback_of_a_failed_save_can_start_the_next(prefix):
    class Failing(dcp.DefaultSavePlanner):
        def create_local_plan(self):
            has_callback.wait()
            raise ValueError("planned")

    has_callback, started = threading.Event(), Future()
    save(prefix, 1, planner=Failing()).add_done_callback(lambda _: started.set_result(save(prefix, 2)))
    has_callback.set()
    started.result().result()
    assert stored(prefix) == [2]


def test_another_process_gets_the_staged_state_as_a_plain_dict(prefix):
    assert type(pickle.loads(pickle.dumps(StorageWriter(prefix).stage({"a": torch.ones(1)})))) is dict


@dataclasses.dataclass
class Holder:
    value: torch.Tensor


def test_attributes_of_tensors_and_tensors_in_other_objects_are_staged(prefix, allocations):
    shard = torch.ones(4)
    shard.global_shape = (8,)
    staged = StorageWriter(prefix).stage({"shard": shard, "holder": Holder(torch.ones(2, requires_grad=True) * 2)})
    assert staged["shard"].global_shape == (8,) and staged["holder"].value.tolist() == [2, 2] and allocations == [2 * 256]


def test_a_dtensor_over_another_subclass_is_left_to_pytorch(prefix):
    dist.init_process_group("gloo", store=dist.HashStore(), rank=0, world_size=1)
    try:
        local, mesh = torch.ones(4, 2), init_device_mesh("cpu", (1,))
        tensor = DTensor.from_local(LocalShardsWrapper([local], [(0, 0)]), mesh, [Shard(0)], shape=local.shape, stride=(2, 1))
        saving = dcp.async_save({"a": tensor}, storage_writer=StorageWriter(prefix))
        local.zero_()
        saving.result()
    finally:
        dist.destroy_process_group()
    dcp.load(state := {"a": torch.zeros(4, 2)}, storage_reader=StorageReader(prefix))
    assert state["a"].eq(1).all()


def test_a_pytorch_that_would_not_copy_the_state_is_refused(monkeypatch):
    monkeypatch.setattr(torch, "__version__", "2.3.1+cpu")
    with pytest.raises(ImportError, match=r"2\.3\.1\+cpu: expected 2\.4 or newer"):
        importlib.reload(_minimum_release)
    monkeypatch.setattr(torch, "__version__", "2.4.0a0+f70bd71")
    importlib.reload(_minimum_release)
