"""Interruptions, bad arguments, missing buckets and cache buckets: none may crash the process or pass silently."""

import mmap
import multiprocessing
import os
import pickle
import signal
import threading
import time
import warnings
from pathlib import Path

import pytest
import tomllib
import torch
import torch.distributed.checkpoint as dcp

import openlake.torch
from openlake import Client, OpenLakeError, _threads
from openlake.torch import (
    Chunk,
    IterableDataset,
    MapDataset,
    SafetensorsError,
    Sample,
    StorageReader,
    StorageWriter,
    _transfer,
    delete_incomplete,
    load_file,
    load_model,
    save_file,
    save_model,
)

pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is", "error::RuntimeWarning")


@pytest.fixture
def sigint():
    """A process that runs in the background inherits that SIGINT is ignored."""
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield lambda: os.kill(os.getpid(), signal.SIGINT)
    signal.signal(signal.SIGINT, previous)


def join_readers(others):
    for thread in set(threading.enumerate()) - others:
        if thread.name.startswith("openlake-read"):
            thread.join()


def test_ctrl_c_ends_a_stalled_load_of_shards(sigint, proxy, proxied, prefix):
    save_model(torch.nn.Linear(4, 4), prefix, max_shard_bytes=1)
    model, released, stalled = torch.nn.Linear(4, 4), threading.Event(), threading.Barrier(2, action=sigint)
    before = {name: tensor.clone() for name, tensor in model.state_dict().items()}

    def stall(exchange):
        stalled.wait()
        released.wait()

    read = proxied.get_ranges_into

    def stall_at_tensors(source, ranges, **options):
        if isinstance(ranges[0][1], torch.Tensor):
            proxy.before = stall
        return read(source, ranges, **options)

    proxied.get_ranges_into, others = stall_at_tensors, set(threading.enumerate())
    with pytest.raises(KeyboardInterrupt):
        load_model(model, prefix, client=proxied)
    join_readers(others)
    released.set()
    torch.testing.assert_close(model.state_dict(), before, rtol=0, atol=0)


def test_an_abandoned_iterator_cancels_its_stalled_reads(proxy, proxied, prefix):
    urls = [proxied.put_from(f"{prefix}{number}", b"sample").url for number in range(2)]
    stalled, released = threading.Event(), threading.Event()

    class Stalling:
        def get_many(self, batch):
            if batch == urls[:1]:
                stalled.wait()
                return [b"sample"]
            return proxied.get_many(batch)

    def stall(exchange):
        stalled.set()
        released.wait()

    proxy.before, others = stall, set(threading.enumerate())
    samples = iter(IterableDataset(urls, client=Stalling()))
    next(samples)
    samples.close()
    # The interpreter joins these threads when it exits.
    join_readers(others)
    released.set()


def test_cpu_tensors_never_ask_cuda(prefix, monkeypatch):
    """In a forked worker of a process that uses a GPU, the question fails."""
    monkeypatch.setattr(torch.Tensor, "is_pinned", lambda tensor: pytest.fail("CUDA is not available after a fork"))
    model, other = torch.nn.Linear(4, 4), torch.nn.Linear(4, 4).double()
    save_model(model, prefix)
    load_model(other, prefix)
    for loaded in (load_file(prefix), other.float().state_dict()):
        torch.testing.assert_close(loaded, dict(model.state_dict()), rtol=0, atol=0)


def test_the_extra_installs_numpy_for_the_collectives_of_a_checkpoint():
    project = tomllib.loads((Path(__file__).parents[2] / "pyproject.toml").read_text())["project"]
    assert "numpy" in project["optional-dependencies"]["torch"]


def test_a_second_ctrl_c_waits_for_the_threads_too(sigint):
    finished = []

    def work(is_slow):
        if is_slow:
            sigint()
            _threads.cancellation.get().wait()
            sigint()
            time.sleep(0.2)
            finished.append(True)

    with pytest.raises(KeyboardInterrupt):
        _threads.in_parallel(work, [False, True])
    assert finished


def test_a_staged_copy_is_complete_before_the_call_returns(prefix, monkeypatch):
    save_file({"a": torch.ones(4, 4)}, prefix + "file")
    events = []
    monkeypatch.setattr(_transfer, "copy_into", lambda target, source: events.append(("copy", target.data_ptr())))
    monkeypatch.setattr(_transfer, "synchronize", lambda tensors: events.extend(("wait", each.data_ptr()) for each in tensors))
    address = load_file(prefix + "file", slices={"a": Chunk(1, 0, 2)})["a"].data_ptr()
    assert events == [("copy", address), ("wait", address)]


@pytest.mark.parametrize("view", [lambda tensor: tensor, torch.t, torch.conj], ids=["contiguous", "transposed", "conjugate"])
def test_a_freed_storage_is_an_error(prefix, view):
    model = torch.nn.Module()
    model.register_buffer("a", view(torch.ones(300, 300, dtype=torch.complex64)))
    save_model(model, prefix)
    dcp.save(model.state_dict(), storage_writer=StorageWriter(prefix))
    model.a.untyped_storage().resize_(0)
    for call in (lambda: save_file({"a": model.a}, prefix), lambda: save_model(model, prefix), lambda: load_model(model, prefix)):
        with pytest.raises(ValueError, match="'a': .* without memory"):
            call()
    with pytest.raises(dcp.CheckpointException, match="'a': .* without memory"):
        dcp.load({"a": model.a}, storage_reader=StorageReader(prefix))

    # PyTorch's own planning would crash on it, before the writer is asked.
    class Freed(dcp.DefaultSavePlanner):
        def resolve_data(self, item):
            return model.a

    with pytest.raises(dcp.CheckpointException, match="'a': .* without memory"):
        dcp.save({"a": torch.ones(1)}, storage_writer=StorageWriter(prefix), planner=Freed())


@pytest.mark.filterwarnings("ignore:The given buffer is not writable")
def test_a_read_only_target_is_an_error(prefix):
    state, model = {"a": torch.ones(4, dtype=torch.float64)}, torch.nn.Module()
    save_file(state, prefix)
    dcp.save(state, storage_writer=StorageWriter(prefix))
    # With another dtype, PyTorch writes the memory, not the client.
    model.register_buffer("a", torch.frombuffer(mmap.mmap(-1, 16, prot=mmap.PROT_READ), dtype=torch.float32))
    with pytest.raises(ValueError, match="'a' is in read-only memory"):
        load_model(model, prefix)
    with pytest.raises(dcp.CheckpointException, match="'a' is in read-only memory"):
        dcp.load({"a": model.a}, storage_reader=StorageReader(prefix))


def test_errors_name_their_cause(prefix):
    missing, wrong = "s3://no-such-bucket/", Client(aws_access_key_id=os.environ["AWS_ACCESS_KEY_ID"], aws_secret_access_key="wrong")
    for base, client, code in ((missing, None, "NoSuchBucket"), (prefix, wrong, "SignatureDoesNotMatch")):
        reader = StorageReader(base + "step", client=client)
        calls = [lambda name=name, base=base, client=client: load_file(base + name, client=client) for name in ("", "m", "m.safetensors")]
        for call in (*calls, reader.exists, reader.read_metadata):
            with pytest.raises(OSError, match=code) as raised:
                call()
            assert raised.value.code == code


def test_rewritten_metadata_keeps_its_data(prefix):
    client, state = Client(), {"a": torch.zeros(3)}
    dcp.save({"a": torch.ones(3)}, storage_writer=StorageWriter(prefix))
    client.put_from(prefix + ".metadata", pickle.dumps(pickle.loads(client.get(prefix + ".metadata"))))
    with pytest.raises(ValueError, match="no list of data objects"):
        delete_incomplete(prefix)
    dcp.load(state, storage_reader=StorageReader(prefix))
    assert state["a"].tolist() == [1, 1, 1]


def test_a_cache_does_not_pass_for_durable(cache_url):
    tensors = {"a": torch.ones(3)}
    for call in (
        lambda: save_file(tensors, f"{cache_url}/file"),
        lambda: save_model(torch.nn.Linear(2, 2), f"{cache_url}/model/"),
        lambda: dcp.save(tensors, storage_writer=StorageWriter(f"{cache_url}/step")),
        lambda: dcp.async_save(tensors, storage_writer=StorageWriter(f"{cache_url}/step")).result(),
        lambda: IterableDataset(f"{cache_url}/"),
    ):
        with pytest.warns(RuntimeWarning, match="is in a cache bucket"):
            call()


def test_a_save_does_not_ask_whether_its_bucket_is_a_cache(proxy, proxied, bucket_url):
    save_file({"a": torch.ones(3)}, f"{bucket_url}/file", client=proxied)
    assert [exchange.method for exchange in proxy.exchanges if exchange.method != "GET"] == ["PUT"]


def test_a_declined_write_fails_the_save(s3, bucket):
    s3.create_bucket(Bucket=f"small-{bucket}", CreateBucketConfiguration={"Tags": [{"Key": "openlake:cache", "Value": "1MiB"}]})
    url, tensors = f"s3://small-{bucket}/large/", {"a": torch.ones(1 << 20)}
    with pytest.raises(OpenLakeError, match="WriteDeclined"):
        save_file(tensors, url)
    with pytest.raises(dcp.CheckpointException, match="WriteDeclined"):
        dcp.save(tensors, storage_writer=StorageWriter(url))
    assert list(Client().list(url)) == []


@pytest.mark.filterwarnings("ignore:This process .* is multi-threaded")
def test_every_class_works_after_a_fork_and_a_pickle(prefix):
    client = Client()
    sample = Sample(client.put_from(prefix + "data/0", b"0").url, b"0")
    instances = [
        StorageWriter(prefix, client=client),
        StorageReader(prefix, client=client),
        IterableDataset(prefix + "data/", client=client),
        MapDataset(prefix + "data/", client=client),
        sample,
        Chunk(0, 1, 2),
        SafetensorsError("invalid"),
    ]
    stager = pickle.loads(pickle.dumps(openlake.torch.BackgroundStager()))
    assert {type(each).__name__ for each in (*instances, stager)} == {name for name in openlake.torch.__all__ if name[0].isupper()}

    def use(value, writer, reader, iterable, indexed, *values):
        state = {"a": torch.zeros(1)}
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", UserWarning)
            dcp.save({"a": torch.full((1,), value)}, storage_writer=writer)
            dcp.load(state, storage_reader=reader)
        assert state["a"].item() == value
        assert list(iterable) == [indexed[0]] == [sample]
        assert repr(values) == repr(tuple(instances[4:]))

    use(1.0, *instances)
    use(2.0, *pickle.loads(pickle.dumps(instances)))
    process = multiprocessing.get_context("fork").Process(target=use, args=(3.0, *instances))
    process.start()
    process.join()
    assert process.exitcode == 0
