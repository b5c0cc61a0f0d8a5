"""The datasets, alone and below a DataLoader whose workers are forked or spawned."""

import copy
import multiprocessing
import operator
import pickle
import threading
import warnings

import numpy
import pytest
import torch
from torch.utils.data import DataLoader, Subset

from openlake import Client
from openlake.torch import IterableDataset, MapDataset, write_index

COUNT = 50
URL = operator.attrgetter("url")


@pytest.fixture
def samples(prefix):
    client = Client("http")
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
    dataset.set_epoch(0)
    assert epochs[0] == list(dataset), "the order does not depend on the workers"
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


def test_the_rank_is_determined_at_each_use(prefix, samples, monkeypatch):
    dataset = IterableDataset(prefix, URL)
    loader = DataLoader(dataset, batch_size=None, num_workers=2, persistent_workers=True, multiprocessing_context="fork")
    assert list(loader) == list(samples)
    monkeypatch.setenv("WORLD_SIZE", "2")
    with pytest.warns(RuntimeWarning, match="no RANK"):
        assert len(dataset) == COUNT
    monkeypatch.setenv("RANK", "1")
    assert list(dataset) == list(loader) == list(samples)[1::2]
    pickled = pickle.dumps(dataset)
    monkeypatch.delenv("RANK")
    monkeypatch.delenv("WORLD_SIZE")
    assert list(pickle.loads(pickled)) == list(dataset) == list(samples)


@pytest.mark.filterwarnings("ignore:WORLD_SIZE is 2")
def test_ranks_that_certainly_repeat_samples_are_refused(prefix, samples, monkeypatch):
    dataset = IterableDataset(prefix, URL)
    monkeypatch.setenv("WORLD_SIZE", "2")
    for loader in (dataset, DataLoader(dataset, num_workers=1, multiprocessing_context="fork")):
        with pytest.raises(ValueError, match="WORLD_SIZE is 2, but there is no RANK"):
            next(iter(loader))
    assert list(IterableDataset(prefix, URL, rank=0, world_size=1)) == list(samples)
    # A process that Lightning has launched looks at a sample before `fit`.
    monkeypatch.setenv("LOCAL_RANK", "1")
    monkeypatch.setenv("NODE_RANK", "0")
    assert next(iter(dataset)) in samples
    monkeypatch.setenv("RANK", "2")
    with pytest.raises(ValueError, match="RANK is 2 and WORLD_SIZE is 2"):
        iter(dataset)


@pytest.mark.parametrize("sibling", ["train2/", "train-old/"])
def test_a_prefix_that_also_matches_a_sibling_folder_is_refused(origin, prefix, sibling):
    own = [origin.put_from(f"{prefix}train/{name}", b"").url for name in ("a", "b/c")]
    write_index(prefix + "train", prefix + "index")
    assert list(IterableDataset(prefix + "train", URL)) == own

    other = origin.put_from(f"{prefix}{sibling}a", b"").url
    for call in (IterableDataset, MapDataset, lambda source: write_index(source, prefix + "index")):
        with pytest.raises(ValueError, match=f"also matches the folder '{prefix}{sibling}'"):
            call(prefix + "train")
    assert list(IterableDataset(prefix + "train", URL, index=prefix + "index")) == own
    assert list(IterableDataset(prefix + "train/", URL)) == own
    assert list(IterableDataset(prefix + "train", URL, select=lambda url: "/train/" in url)) == own
    assert list(IterableDataset(prefix + "tra", URL)) == sorted([*own, other]), "the start of names, which is no folder"


def test_a_set_of_urls_has_the_same_order_in_every_process(samples):
    assert list(IterableDataset(set(samples), URL)) == list(samples)


def test_a_repeated_order_is_a_warning(prefix, samples):
    dataset = IterableDataset(prefix, URL, shuffle=True)
    with warnings.catch_warnings():
        warnings.simplefilter("error", RuntimeWarning)
        first = list(dataset)
        dataset.set_epoch(0)
        assert list(dataset) == first
    with pytest.warns(RuntimeWarning, match="call set_epoch"):
        assert list(dataset) == first


@pytest.mark.parametrize("shuffle", [False, True])
@pytest.mark.parametrize(("batch_size", "drop_last"), [(8, False), (8, True), (64, False)])
@pytest.mark.filterwarnings("ignore:This DataLoader will create", "ignore:the dataset repeats")
def test_the_length_of_a_loader_with_workers_is_its_batches(prefix, samples, shuffle, batch_size, drop_last):
    dataset = IterableDataset(prefix, URL, shuffle=shuffle, rank=1, world_size=2)
    loader = DataLoader(dataset, batch_size, drop_last=drop_last, num_workers=3, multiprocessing_context="fork")
    assert len(found := list(loader)) == len(loader)
    assert found == list(DataLoader(dataset, batch_size, drop_last=drop_last))


@pytest.mark.parametrize("duplicate", [copy.deepcopy, lambda dataset: pickle.loads(pickle.dumps(dataset))], ids=["deepcopy", "pickle"])
def test_a_copy_has_its_own_epoch_which_reaches_its_workers(prefix, samples, duplicate):
    assert duplicate(MapDataset(prefix, URL))[3] == list(samples)[3]
    original = IterableDataset(prefix, URL, shuffle=True)
    original.set_epoch(5)
    copied = duplicate(original)
    loader = DataLoader(copied, batch_size=None, num_workers=1, persistent_workers=True, multiprocessing_context="fork")
    fifth = list(loader)
    copied.set_epoch(6)
    assert list(original) == fifth != list(loader)


def test_a_pickle_of_release_0_2_0_keeps_its_share(prefix, samples):
    dataset = IterableDataset(prefix, URL, shuffle=True, rank=1, world_size=3, remainder="drop")
    dataset.set_epoch(4)
    state = {name: vars(dataset)[name] for name in ("_objects", "_shuffle", "_seed", "_read_ahead_bytes")}
    old = IterableDataset.__new__(IterableDataset)
    old.__setstate__({**state, "_positions": range(1, 48, 3), "_epoch": torch.tensor(4)})
    assert list(old) == list(dataset)
    for each in (old, dataset):
        each.set_epoch(5)
    assert list(copy.deepcopy(old)) == list(dataset)


def test_a_forked_process_has_its_own_epoch_and_cannot_continue_an_iterator(prefix, samples):
    dataset = IterableDataset(prefix, URL, shuffle=True, read_ahead_bytes=1)
    unfinished = iter(dataset)
    first = next(unfinished)
    dataset.set_epoch(0)

    def child():
        with pytest.raises(RuntimeError, match="before a fork"):
            next(unfinished)
        dataset.set_epoch(1)
        assert sorted(dataset) == list(samples)

    process = multiprocessing.get_context("fork").Process(target=child)
    process.start()
    process.join()
    assert process.exitcode == 0
    assert list(dataset) == [first, *unfinished]


@pytest.mark.parametrize(("sizes_mib", "most_ahead"), [([2] * 12, 4), ([0] + [2] * 11, 4), ([0] * 40, 8)])
def test_reads_ahead_within_its_limit_without_knowing_the_sizes(prefix, sizes_mib, most_ahead):
    client, requested, changed = Client("http"), [], threading.Condition()
    urls = [client.put_from(f"{prefix}{number}", bytes(size << 20)).url for number, size in enumerate(sizes_mib)]

    class Recording(Client):
        def get_many(self, urls):
            with changed:
                requested.extend(urls)
                changed.notify()
            return super().get_many(urls)

    ahead = []
    for consumed, _ in enumerate(IterableDataset(urls, read_ahead_bytes=8 << 20, client=Recording("http"))):
        with changed:
            assert changed.wait_for(lambda consumed=consumed: len(requested) >= min(consumed + 4, len(urls)), 600)
            ahead.append(len(requested) - consumed)
    assert max(ahead) <= most_ahead


def test_a_loader_uses_the_methods_of_a_subclass(prefix, samples):
    class Labelled(MapDataset):
        def __getitem__(self, index):
            return len(super().__getitem__(index).data) + 1

    class Batched(MapDataset):
        def __getitems__(self, indices):
            return [len(sample.data) + 1 for sample in super().__getitems__(indices)]

    class Both(Labelled, Batched):
        def __getitems__(self, indices):
            return Batched.__getitems__(self, indices)

    class Delegating(MapDataset):
        def __getitem__(self, index):
            return len(self.__getitems__([index])[0].data) + 1

    for dataset in (Labelled(prefix), Batched(prefix), Both(prefix), Delegating(prefix), Subset(Labelled(prefix), range(3))):
        assert next(iter(DataLoader(dataset, batch_size=3))).tolist() == [dataset[index] for index in range(3)] == [1, 101, 201]


def test_a_map_dataset_fetches_a_batch_with_one_call(client, observed, prefix, samples):
    dataset = MapDataset(prefix, client=observed)
    assert len(list(DataLoader(dataset, batch_size=10, shuffle=True))) == 5
    assert [call[0] for call in observed.calls] == ["list", "is_cache"] + ["get_many"] * 5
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


def test_a_seed_of_numpy_gives_the_order_of_its_value(prefix, samples):
    assert list(IterableDataset(prefix, shuffle=True, seed=numpy.int32(5))) == list(IterableDataset(prefix, shuffle=True, seed=5))
