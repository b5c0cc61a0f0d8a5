"""The connections of all clients stay within the process's limit of open files."""

import contextlib
import multiprocessing
import os
import random
import resource
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from local_cluster import wait_until

from openlake import Client, OpenLakeError

MIB = 1 << 20
DATA = random.Random(9).randbytes(13 * MIB)
# With a concurrency of at most 32: docs/reference/client-limits.md.
ALLOWED_CONNECTIONS = max(64, 16 * min(16, len(os.sched_getaffinity(0))))


def count_sockets():
    count = 0
    for name in os.listdir("/proc/self/fd"):
        with contextlib.suppress(FileNotFoundError):
            count += os.readlink(f"/proc/self/fd/{name}").startswith("socket:")
    return count


def in_new_process(function, *arguments):
    process = multiprocessing.get_context("spawn").Process(target=function, args=arguments)
    process.start()
    process.join()
    assert process.exitcode == 0


def connected(url, **options):
    client = Client("direct", **options)
    wait_until("the probes", lambda: client.exists([url]) and all(node["up"] for node in client.stats()["nodes"].values()))
    return client


def share_a_small_limit(url):
    resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))
    clients, counts = [connected(url, concurrency=32) for _ in range(4)], []

    def work(client):
        assert client.get_many([url] * 32) == [DATA[:MIB]] * 32
        client.put_from(f"{url}.large", DATA)

    with ThreadPoolExecutor() as threads:
        futures = [threads.submit(work, client) for client in clients]
        wait_until("the transfers", lambda: counts.append(count_sockets()) or all(future.done() for future in futures))
    assert [future.result() for future in futures] == [None] * 4
    # A listing is no snapshot, so it may have a connection and its replacement.
    assert max(counts) <= 40 and count_sockets() <= 32
    assert all(client.stats()["transports"]["direct"]["received_bytes"] == 32 * MIB for client in clients)


def test_clients_share_half_of_the_limit(origin, bucket_url):
    in_new_process(share_a_small_limit, origin.put_from(f"{bucket_url}/object", DATA[:MIB]).url)


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_each_client_has_its_own_bound(proxy, origin, bucket_url):
    proxied = Client("http", endpoint_url=proxy.url, concurrency=8, timeout_seconds=3600)
    url, released = origin.put_from(f"{bucket_url}/object", b"data").url, threading.Event()
    proxy.before = lambda exchange: released.wait()
    with Client("http") as _unused, ThreadPoolExecutor(100) as threads:
        try:
            futures = [threads.submit(proxied.get, url) for _ in range(100)]
            wait_until("the requests to hang", lambda: len(proxy.exchanges) >= 48)
            assert origin.get(url) == b"data"
        finally:
            released.set()
        assert [future.result() for future in futures] == [b"data"] * 100
    assert proxied.stats()["connections"] <= 64


def run_out_of_descriptors(url):
    resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))
    client = connected(url, max_attempts=2)
    client.close()
    with contextlib.ExitStack() as files:
        with pytest.raises(OSError, match="Too many open files"):
            while True:
                files.callback(os.close, os.open(os.devnull, os.O_RDONLY))
        with pytest.raises(OpenLakeError, match="Too many open files") as raised:
            client.get(url)
    assert raised.value.code == "OutOfResources"
    assert [(node["up"], node["last_error"]) for node in client.stats()["nodes"].values()] == [(True, None)] * 4
    assert client.get(url) == DATA[:MIB]


def test_a_process_without_descriptors_blames_no_node(origin, bucket_url):
    in_new_process(run_out_of_descriptors, origin.put_from(f"{bucket_url}/object", DATA[:MIB]).url)


def call_from_callbacks(info):
    resource.setrlimit(resource.RLIMIT_NOFILE, (16, 16))
    client = Client("http")
    engine, inside = client._engine(), threading.Barrier(3)

    def write(chunk):
        inside.wait()
        assert client.stat(info.url) == info

    with ThreadPoolExecutor(3) as threads:
        list(threads.map(lambda _: engine.native.read_whole(engine.start(), info.url, info.etag, write), range(3)))


def test_requests_that_wait_for_other_requests_do_not_deadlock(origin, bucket_url):
    in_new_process(call_from_callbacks, origin.put_from(f"{bucket_url}/object", b"data"))
