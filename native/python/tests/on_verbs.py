"""Tests that need an RDMA device. test/rdma/machine/python.test.ts runs them with the other tests of the transports."""

import multiprocessing
import random
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from openlake import Client, OpenLakeError

MIB = 1 << 20
DATA = random.Random(5).randbytes(MIB)


def pinned_bytes():
    return 1024 * int(re.search(r"VmPin:\s*(\d+) kB", Path("/proc/self/status").read_text())[1])


def read(client, url):
    """With `auto`, `get` would read an object of this size over HTTP."""
    buffer = bytearray(len(DATA))
    return buffer[: client.get_into(url, buffer)]


def test_pinned_memory_is_bounded_and_released(bucket_url):
    before = pinned_bytes()
    with Client("verbs") as client, ThreadPoolExecutor(12) as pool:
        url = client.put_from(f"{bucket_url}/object", DATA).url
        assert all(data == DATA for data in pool.map(client.get, [url] * 12))
        # An endpoint of 36 MiB, and one to eight slots of 12 MiB.
        assert 12 * MIB < pinned_bytes() - before <= (36 + 8 * 12) * MIB
    assert pinned_bytes() <= before


def test_auto_uses_verbs_except_for_small_transfers(bucket_url):
    with Client() as client:
        for data in (DATA, b"small"):
            buffer = bytearray(len(data))
            client.get_into(client.put_from(f"{bucket_url}/object", data).url, buffer)
            assert buffer == data
        transports = client.stats()["transports"]
    assert (transports["verbs"], transports["http"]["sent_bytes"]) == ({"received_bytes": MIB, "sent_bytes": MIB}, 5)


def in_forked_child(client, url):
    assert read(client, url) == DATA
    assert "forked" in client.stats()["unavailable"]["verbs"]
    with pytest.raises(OpenLakeError, match="forked"):
        Client("verbs").get(url)


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_a_forked_child_uses_http_and_its_parent_keeps_verbs(bucket_url):
    with Client() as client:
        url = client.put_from(f"{bucket_url}/object", DATA).url
        child = multiprocessing.get_context("fork").Process(target=in_forked_child, args=(client, url))
        child.start()
        assert read(client, url) == DATA
        child.join()
        assert (child.exitcode, read(client, url)) == (0, DATA)
        assert client.stats()["transports"]["verbs"]["received_bytes"] == 2 * MIB
