"""The datasets, alone and below a DataLoader whose workers are forked or spawned."""

import operator
import threading

import pytest
from torch.utils.data import DataLoader

from openlake.torch import IterableDataset, MapDataset

COUNT = 50
URL = operator.attrgetter("url")


@pytest.fixture
def samples(client, prefix):
    objects = {f"{prefix}{number:02} ü+%.bin": bytes([number]) * (number * 100) for number in range(COUNT)}
    for url, data in objects.items():
        client.put_from(url, data)
    client.put_from(prefix + "folder/", b"")
    return objects


@pytest.mark.parametrize("method", ["fork", "spawn"])
def test_workers_read_each_sample_once_and_follow_the_epoch(client, prefix, samples, method):
    dataset = IterableDataset(prefix, shuffle=True, read_ahead_bytes=20_000, client=client)
    # The parent has used the client, and has requests in flight when it forks.
    unfinished = iter(dataset)
    next(unfinished)
    loader = DataLoader(dataset, batch_size=4, num_workers=2, persistent_workers=True, multiprocessing_context=method)
    epochs = []
    for epoch in (0, 1, 0):
        dataset.set_epoch(epoch)
        epochs.append([pair for batch in loader for pair in zip(batch.url, batch.data, strict=True)])
        assert sorted(epochs[-1]) == list(samples.items())
    assert epochs[0] == epochs[2] != epochs[1]
    assert len(list(unfinished)) == COUNT - 1


@pytest.mark.parametrize(
    ("remainder", "lengths", "distinct"), [("pad", [17, 17, 17], 50), ("drop", [16, 16, 16], 48), ("uneven", [17, 17, 16], 50)]
)
def test_ranks_divide_the_samples(client, prefix, samples, remainder, lengths, distinct):
    for shuffle in (False, True):
        options = {"shuffle": shuffle, "world_size": 3, "remainder": remainder, "client": client}
        datasets = [IterableDataset(prefix, URL, rank=rank, **options) for rank in range(3)]
        shares = [list(iter(dataset)) for dataset in datasets]
        assert [len(share) for share in shares] == [len(dataset) for dataset in datasets] == lengths
        assert len({url for share in shares for url in share}) == distinct


def test_the_rank_comes_from_the_launcher(client, prefix, samples, monkeypatch):
    monkeypatch.setenv("RANK", "1")
    monkeypatch.setenv("WORLD_SIZE", "2")
    assert list(IterableDataset(prefix, URL, client=client)) == list(samples)[1::2]


def test_reads_ahead_within_its_limit(observed, samples):
    requested, enough = [], threading.Event()

    def record(method, urls):
        requested.extend(urls)
        if len(requested) >= 8:
            enough.set()

    observed.before = record
    # Objects that are not listed count as 1 MiB.
    iterator = iter(IterableDataset(list(samples), read_ahead_bytes=8 << 20, client=observed))
    next(iterator)
    assert enough.wait(600)
    assert sorted(requested) == list(samples)[:8]


def test_a_map_dataset_fetches_a_batch_with_one_call(client, observed, prefix, samples):
    dataset = MapDataset(prefix, client=observed)
    assert len(list(DataLoader(dataset, batch_size=10, shuffle=True))) == 5
    assert [call[0] for call in observed.calls] == ["list"] + ["get_many"] * 5
    assert dataset[-1] == list(samples.items())[-1]
    assert MapDataset(client.list(prefix), client=client)[1] == dataset[1]
    with pytest.raises(IndexError):
        dataset[COUNT]
    loader = DataLoader(MapDataset(prefix, client=client), batch_size=7, num_workers=2, multiprocessing_context="fork")
    assert [pair for batch in loader for pair in zip(batch.url, batch.data, strict=True)] == list(samples.items())


def test_missing_objects_are_errors(client, prefix, samples):
    with pytest.raises(FileNotFoundError, match="no objects that select accepts"):
        MapDataset(prefix, select=lambda url: url.endswith(".jpg"), client=client)
    dataset = IterableDataset(prefix, client=client)
    client.delete(list(samples)[30])
    with pytest.raises(FileNotFoundError):
        list(dataset)


def test_a_transform_that_raises_stop_iteration_omits_no_sample(client, prefix, samples):
    with pytest.raises(RuntimeError, match="StopIteration"):
        list(IterableDataset(prefix, lambda sample: next(iter(sample.data)), client=client))
