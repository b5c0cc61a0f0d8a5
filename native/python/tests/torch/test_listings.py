"""Datasets of many ranks: how often their prefix is listed, and what a rank holds."""

import copy
import operator
import os
import pickle
import re
import signal
import tempfile
import tracemalloc
from array import array
from pathlib import Path

import pytest
import torch
import torch.distributed as dist
from local_cluster import wait_until
from ranks import FORK, on_ranks
from torch.utils.data import DataLoader

from openlake import Client, ObjectInfo, OpenLakeError
from openlake.torch import IterableDataset, MapDataset, _datasets, _host_files, _listing, _order, _relay, write_index

RANKS = int(os.environ.get("OPENLAKE_TEST_RANKS", 3))
URL = operator.attrgetter("url")

pytestmark = pytest.mark.filterwarnings("ignore:This process .* is multi-threaded")


@pytest.fixture
def urls(prefix, monkeypatch):
    """Even this listing stays in its file."""
    monkeypatch.setattr(_listing, "_MAX_HELD_BYTES", 0)
    client = Client("http")
    return [client.put_from(f"{prefix}{number:02} ü", b"x" * number).url for number in range(70)]


def listings(proxy):
    return [each.path for each in proxy.exchanges if "list-type" in each.path]


def use_folder(folder):
    """Processes with different temporary folders behave as on different hosts."""
    folder.mkdir(exist_ok=True)
    tempfile.tempdir = str(folder)


class Slow(Client):
    """Its listing lasts until all other ranks wait for it, as that of a large dataset would."""

    def __init__(self, waiting, others, **options):
        super().__init__("http", **options)
        self._waiting, self._others = waiting, others

    def list(self, prefix):
        wait_until("the other ranks", lambda: self._waiting() >= self._others)
        return self.listed(prefix)

    def listed(self, prefix):
        return super().list(prefix)


@pytest.fixture
def waiting(monkeypatch):
    """Counts the processes that wait for a lock or for another host."""
    followers, follow = FORK.Value("i", 0), _relay._Round.follow

    def counted(*arguments):
        with followers.get_lock():
            followers.value += 1
        return follow(*arguments)

    def is_ours(line):
        return "->" in line and Path(f"/proc/{line.split()[5]}/cmdline").read_bytes() == Path("/proc/self/cmdline").read_bytes()

    monkeypatch.setattr(_relay._Round, "follow", counted)
    return lambda: followers.value + sum(map(is_ours, Path("/proc/locks").read_text().splitlines()))


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_the_ranks_of_two_hosts_list_once_and_see_later_objects(prefix, urls, proxy, waiting, tmp_path):
    def job(rank):
        use_folder(tmp_path / str(rank % 2))
        client = Slow(waiting, RANKS - 1, endpoint_url=proxy.url)
        dataset = IterableDataset(prefix, URL, select=lambda url: url != urls[0], remainder="uneven", client=client)
        shares = list(dataset)
        dist.barrier()
        # One rank alone, as for a validation set.
        if rank == 1:
            assert len(MapDataset(prefix)) == len(urls)
            client.put_from(prefix + "later", b"")
        dist.barrier()
        assert len(MapDataset(prefix)) == len(urls) + 1
        return shares

    assert on_ranks(RANKS, job) == [urls[1:][rank::RANKS] for rank in range(RANKS)]
    assert len(listings(proxy)) == 1
    assert [path for path in tmp_path.rglob("*") if path.is_file()] == []


@pytest.mark.parametrize("fault", ["error", "silence"])
def test_the_other_ranks_list_if_the_first_does_not(prefix, urls, waiting, tmp_path, monkeypatch, fault):
    monkeypatch.setattr(_relay, "_SILENCE_SECONDS", 3600 if fault == "error" else 0.2)
    first, finished = FORK.Lock(), FORK.Event()

    class Failing(Slow):
        def listed(self, prefix):
            is_first = first.acquire(block=False)
            if is_first and fault == "error":
                raise OpenLakeError("the network is gone", "ConnectionFailed")
            if is_first:
                finished.wait()
            return super().listed(prefix)

    def job(rank):
        use_folder(tmp_path / str(rank))
        try:
            return len(MapDataset(prefix, client=Failing(waiting, 1)))
        except OpenLakeError:
            return 0
        finally:
            finished.set()

    assert sorted(on_ranks(2, job)) == [0 if fault == "error" else len(urls), len(urls)]


def test_a_rank_without_a_process_group_takes_over_from_a_killed_one(prefix, urls, waiting, tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    for name, value in {"RANK": "0", "WORLD_SIZE": "2", "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": "1"}.items():
        monkeypatch.setenv(name, value)
    has_begun = FORK.Event()

    class Killed(Slow):
        def list(self, prefix):
            has_begun.set()
            yield from (ObjectInfo(f"{prefix}stale-{number}", 1, "") for number in range(50_000))
            super().list(prefix)
            os.kill(os.getpid(), signal.SIGKILL)

    (process := FORK.Process(target=lambda: MapDataset(prefix, client=Killed(waiting, 1)))).start()
    has_begun.wait()
    assert MapDataset(prefix, URL).__getitems__(range(len(urls))) == urls
    process.join()
    assert [path for path in tmp_path.rglob("*") if path.is_file()] == []


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_an_index_replaces_the_listing(bucket_url, prefix, urls, proxy, proxied):
    write_index(prefix, index := f"{bucket_url}/index")
    with pytest.raises(FileNotFoundError, match="has no objects"):
        write_index(prefix + "misspelled/", index)
    proxied.put_from(prefix + "later", b"")
    dataset = IterableDataset(prefix, URL, index=index, shuffle=True, client=proxied)
    assert list(dataset) == list(IterableDataset(urls, URL, shuffle=True))
    assert listings(proxy) == []
    for call, message in (
        (lambda: MapDataset(prefix + "0", index=index), "expected an index of"),
        (lambda: MapDataset(prefix, index=urls[3]), "expected an index that write_index"),
        (lambda: MapDataset(prefix, index=urls[0]), "expected an index that write_index"),
        (lambda: MapDataset(urls, index=index), "if source is a prefix"),
        (lambda: write_index(prefix, prefix + "index"), "would be a sample"),
    ):
        with pytest.raises(ValueError, match=message):
            call()


def test_a_listing_in_a_file_reaches_workers_and_copies(prefix, urls):
    dataset = MapDataset(prefix, URL)
    for method in ("fork", "spawn"):
        assert list(DataLoader(dataset, None, num_workers=1, multiprocessing_context=method)) == urls
    copies = [copy.deepcopy(dataset), pickle.loads(pickle.dumps(dataset))]
    del dataset
    assert [each[69] for each in copies] == [urls[69]] * 2


def test_without_a_temporary_folder_all_is_in_memory(prefix, urls, monkeypatch):
    expected = list(IterableDataset(prefix, URL, shuffle=True))
    monkeypatch.setattr(tempfile, "tempdir", "/nonexistent")
    monkeypatch.setattr(_order, "_MAX_PRIVATE_SAMPLES", 0)
    assert list(IterableDataset(prefix, URL, shuffle=True)) == expected


def test_select_sees_each_url_once_if_the_temporary_folder_is_full(prefix, urls, monkeypatch):
    monkeypatch.setattr(tempfile, "TemporaryFile", lambda: Path("/dev/full").open("r+b"))  # noqa: SIM115
    seen = []
    assert list(IterableDataset(prefix, URL, select=lambda url: seen.append(url) or len(seen) % 3 == 1)) == urls[::3]


def test_a_file_system_that_ignores_modes_gets_one_write(monkeypatch):
    monkeypatch.setattr(os, "fchmod", lambda *_: None)
    contents = [b"once"]
    with _host_files.host_file(os.getpid(), lambda file: file.write(contents.pop())) as file:
        assert os.pread(file.fileno(), 9, 0) == b"once"


def test_a_job_does_not_wait_for_another_that_reads_the_same_index(bucket_url, prefix, urls, monkeypatch):
    write_index(prefix, index := f"{bucket_url}/index")
    for name, value in {"RANK": "0", "WORLD_SIZE": "2", "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": "1"}.items():
        monkeypatch.setenv(name, value)

    class Suspended(Client):
        def get_ranges_into(self, *arguments):
            monkeypatch.setenv("MASTER_PORT", "2")
            (other := FORK.Process(target=lambda: MapDataset(prefix, index=index))).start()
            wait_until("the other job", lambda: other.exitcode == 0)
            return super().get_ranges_into(*arguments)

    assert len(MapDataset(prefix, index=index, client=Suspended())) == len(urls)


@pytest.mark.parametrize("private_samples", [0, 1000])
def test_the_order_the_state_and_the_pickle_of_release_0_3_0(prefix, urls, monkeypatch, private_samples):
    monkeypatch.setattr(_order, "_MAX_PRIVATE_SAMPLES", private_samples)
    monkeypatch.setattr(_order, "_CHUNK_SAMPLES", 5)
    order = torch.randperm(70, generator=torch.Generator().manual_seed((3 * 0x9E3779B1 + 4) % (1 << 32))).tolist()
    expected = [urls[index] for index in (order + order)[1:72:3]]
    dataset = IterableDataset(prefix, URL, shuffle=True, seed=3, rank=1, world_size=3)
    state = {"objects": 70, "shuffle": 1, "seed": 3, "first": 1, "ranks": 3, "end": 73, "worker": 0, "workers": 1, "batch": 1}
    dataset.load_state_dict({**state, "epoch": 4, "samples": 9})
    assert list(dataset) == expected[9:]
    size = len(urls[0].encode())
    old = {"_urls": bytearray("".join(urls).encode()), "_offsets": array("Q", range(0, 71 * size, size)), "sizes": array("Q", range(70))}
    dataset._objects = _datasets._Objects.__new__(_datasets._Objects)
    dataset._objects.__setstate__({**old, "_client": None, "_transform": URL})
    dataset.set_epoch(4)
    assert sum(DataLoader(dataset, 5, num_workers=2, collate_fn=list, multiprocessing_context="fork"), []) == expected


def test_a_rank_holds_neither_the_listing_nor_the_permutation(monkeypatch):
    class Large:
        def list(self, prefix):
            return (ObjectInfo(f"{prefix}{number:08}-{number * 2654435761 % (1 << 64):x}.jpg", 1, "") for number in range(200_000))

        def is_cache(self, url):
            return False

    def anonymous_bytes():
        return int(re.search(r"RssAnon:\s*(\d+)", Path("/proc/self/status").read_text())[1]) << 10

    tracemalloc.start()
    dataset = MapDataset("s3://bucket/train/", client=Large())
    peak_bytes = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak_bytes < 5 * len(dataset)
    samples, look_up = [], _order._permutation

    def sampled(*arguments):
        found = look_up(*arguments)
        samples.append(anonymous_bytes())
        return found

    monkeypatch.setattr(_order, "_permutation", sampled)
    count, before = 10_000_000, anonymous_bytes()
    positions = range(5, count, 512)
    assert len(set(_order.shuffled(count, 0, 0, positions, range(len(positions)), 1))) == len(positions)
    assert samples[0] - before < count
