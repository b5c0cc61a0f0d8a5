"""StorageWriter and StorageReader in one process. test_processes.py has several ranks."""

import pickle
import threading

import pytest
import torch
import torch.distributed.checkpoint as dcp

from openlake.torch import StorageReader, StorageWriter, _checkpoint_writer, delete_incomplete

pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is")


def state(seed):
    torch.manual_seed(seed)
    return {
        "model": {"weight": torch.randn(300, 200), "transposed": torch.randn(20, 30).t(), "half": torch.randn(7).bfloat16()},
        "scalar": torch.tensor(seed),
        "empty": torch.empty(0, 2),
        "mask": torch.randn(33) > 0,
        "schedule": {"step": seed, "name": f"run {seed}"},
    }


def assert_loads(client, url, seed, **options):
    found, expected = state(0), state(seed)
    dcp.load(found, storage_reader=StorageReader(url, client=client), **options)
    assert found.pop("schedule") == expected.pop("schedule")
    torch.testing.assert_close(found, expected, rtol=0, atol=0)


def save(client, url, seed, **options):
    dcp.save(state(seed), storage_writer=StorageWriter(url, client=client), **options)


def urls(client, prefix):
    return {entry.url for entry in client.list(prefix)}


def test_tensors_and_other_state_in_several_objects(client, prefix, monkeypatch):
    monkeypatch.setattr(_checkpoint_writer, "_OBJECT_BYTES", 1000)
    dcp.save(state(1), storage_writer=pickle.loads(pickle.dumps(StorageWriter(client=client))), checkpoint_id=prefix.rstrip("/"))
    assert len(urls(client, prefix)) > 3
    assert_loads(client, prefix, 1)


def test_tensors_move_without_a_copy(observed, prefix):
    saved, loaded = torch.randn(1000), torch.zeros(1000)
    dcp.save({"a": saved}, storage_writer=StorageWriter(prefix, client=observed))
    dcp.load({"a": loaded}, storage_reader=StorageReader(prefix, client=observed))
    assert next(call for call in observed.calls if call[0] == "put_from")[2][1].data_ptr() == saved.data_ptr()
    assert [buffer.data_ptr() for _, buffer in observed.ranges()] == [loaded.data_ptr()]
    assert torch.equal(loaded, saved)


def test_loads_into_other_dtypes_and_tied_inference_tensors(client, prefix):
    weight = torch.randn(50, 3)
    dcp.save({"a": weight, "b": weight, "c": weight}, storage_writer=StorageWriter(prefix, client=client))
    with torch.inference_mode():
        tied, double = torch.zeros(50, 3), torch.zeros(50, 3, dtype=torch.float64)
        dcp.load({"a": tied, "b": tied, "c": double}, storage_reader=StorageReader(prefix, client=client))
    assert torch.equal(tied, weight)
    assert torch.equal(double, weight.double())


def test_a_planner_that_reuses_one_buffer(client, prefix):
    class Reusing(dcp.DefaultLoadPlanner):
        scratch = torch.empty(10)

        def resolve_tensor(self, item):
            return self.scratch

        def commit_tensor(self, item, tensor):
            super().resolve_tensor(item).copy_(tensor)

    saved = {name: torch.randn(10) for name in "abc"}
    loaded = {name: torch.zeros(10) for name in "abc"}
    dcp.save(saved, storage_writer=StorageWriter(prefix, client=client))
    dcp.load(loaded, storage_reader=StorageReader(prefix, client=client), planner=Reusing())
    torch.testing.assert_close(loaded, saved, rtol=0, atol=0)


def test_async_save_stores_the_state_at_the_time_of_the_call(client, observed, prefix):
    changed, current = threading.Event(), state(1)
    observed.before = lambda method, *args: changed.wait()
    try:
        future = dcp.async_save(current, storage_writer=StorageWriter(prefix, client=observed))
        current["model"]["weight"].zero_()
        assert not StorageReader(prefix, client=client).exists()
    finally:
        changed.set()
    future.result()
    assert StorageReader(prefix, client=client).exists()
    assert_loads(client, prefix, 1)


def test_an_overwrite_deletes_the_previous_data_even_with_cached_plans(client, prefix):
    client.put_from(prefix + "notes.txt", b"kept")
    writer, planner, seen = StorageWriter(prefix, client=client), dcp.DefaultSavePlanner(enable_plan_caching=True), set()
    for seed in (1, 2, 3):
        dcp.save(state(seed), storage_writer=writer, planner=planner)
        assert_loads(client, prefix, seed)
        assert len(urls(client, prefix)) == 3
        seen |= urls(client, prefix)
    assert len(seen) == 5


def test_an_overwrite_that_is_interrupted_at_any_request_leaves_a_whole_checkpoint(client, observed, prefix, monkeypatch):
    monkeypatch.setattr(_checkpoint_writer, "_OBJECT_BYTES", 100_000)
    save(client, prefix, 1)
    save(observed, prefix, 1)
    requests = len(observed.calls)
    commit = next(number for number, call in enumerate(observed.calls) if call[:2] == ("put_from", prefix + ".metadata"))
    objects, deleted = len(urls(client, prefix)), []
    for allowed in range(requests):

        def die(method, *args, allowed=allowed):
            if len(observed.calls) >= allowed:
                raise RuntimeError("the process is gone")

        observed.calls.clear()
        observed.before = die
        with pytest.raises(dcp.CheckpointException):
            save(observed, prefix, 2)
        deleted += delete_incomplete(prefix, min_age_seconds=0, client=client)
        assert len(urls(client, prefix)) == objects
        assert_loads(client, prefix, 2 if allowed > commit else 1)
    assert deleted


def test_a_save_that_finishes_during_another_does_not_delete_its_data(client, observed, prefix):
    observed.before = lambda method, *args: save(client, prefix, 1) if method == "get" else None
    save(observed, prefix, 2)
    assert_loads(client, prefix, 2)


def test_an_overwrite_during_a_load_is_an_error(client, observed, prefix):
    save(client, prefix, 1)
    observed.before = lambda method, *args: save(client, prefix, 2) if method == "get_ranges_into" else None
    with pytest.raises(dcp.CheckpointException, match="ModelChangedError.*The target was modified"):
        assert_loads(observed, prefix, 1)


def test_ranks_that_read_different_checkpoints_fail(client, prefix):
    plans = []
    for seed in (1, 2):
        save(client, prefix, seed)
        reader = StorageReader(prefix, client=client)
        reader.read_metadata()
        plans.append(reader.prepare_local_plan(dcp.LoadPlan([])))
    with pytest.raises(RuntimeError, match="different checkpoints"):
        reader.prepare_global_plan(plans)


def test_refusals(client, prefix):
    with pytest.raises(ValueError, match="s3://BUCKET/PREFIX"):
        StorageWriter("/checkpoints")
    with pytest.raises(dcp.CheckpointException, match="no complete checkpoint"):
        assert_loads(client, prefix, 1)
    with pytest.raises(ValueError, match="use_collectives"):
        save(client, prefix, 1, use_collectives=False)
    dcp.save(state(1), storage_writer=StorageWriter(prefix, overwrite=False, client=client))
    with pytest.raises(dcp.CheckpointException, match="overwrite is False"):
        dcp.save(state(2), storage_writer=StorageWriter(prefix, overwrite=False, client=client))
    assert_loads(client, prefix, 1)


@pytest.mark.parametrize("options", [{}, {"use_collectives": False}], ids=["collectives", "rank-local"])
def test_loads_a_checkpoint_of_the_file_system_writer(client, prefix, tmp_path, options):
    """The writer of s3torchconnector is a subclass that changes only where the files go."""
    dcp.save(state(1), storage_writer=dcp.FileSystemWriter(tmp_path, thread_count=3), **options)
    for file in tmp_path.iterdir():
        client.put_from(prefix + file.name, file.read_bytes())
    assert_loads(client, prefix, 1)
    save(client, prefix, 2)
    assert_loads(client, prefix, 2)


def test_the_file_system_reader_loads_a_copy(client, prefix, tmp_path):
    rare = {name: torch.arange(48, dtype=torch.uint8).view(getattr(torch, name)) for name in ("float8_e4m3fn", "uint16", "complex128")}
    dcp.save({**state(1), "rare": rare}, storage_writer=StorageWriter(prefix, client=client))
    for url in urls(client, prefix):
        (tmp_path / url.removeprefix(prefix)).write_bytes(client.get(url))
    found, expected = {**state(0), "rare": {name: torch.zeros_like(tensor) for name, tensor in rare.items()}}, state(1)
    dcp.load(found, storage_reader=dcp.FileSystemReader(tmp_path))
    assert all(tensor.view(torch.uint8).tolist() == list(range(48)) for tensor in found.pop("rare").values())
    assert found.pop("schedule") == expected.pop("schedule")
    torch.testing.assert_close(found, expected, rtol=0, atol=0)


def test_autograd_notices_a_load(client, prefix):
    weight = torch.nn.Parameter(torch.randn(3))
    dcp.save({"weight": torch.ones(3)}, storage_writer=StorageWriter(prefix, client=client))
    loss = (weight * weight).sum()
    dcp.load({"weight": weight}, storage_reader=StorageReader(prefix, client=client))
    with pytest.raises(RuntimeError, match="modified by an inplace operation"):
        loss.backward()
