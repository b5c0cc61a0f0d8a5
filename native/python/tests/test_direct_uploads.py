"""How uploads are cut into parts, and in which order a direct upload serves its holders."""

import contextlib
import random
import re
import socket
import socketserver
import threading
from urllib.parse import urlsplit

import pytest
from proxy import Proxy
from test_descriptors import connected

from openlake import Client
from openlake._local_files import has_same_content

MIB = 1 << 20
DATA = random.Random(6).randbytes(24 * MIB)
# The smallest object whose parts grow.
LARGE = [DATA] * 16
BLOCKS = re.compile(rb"^PUT /-/shard .*x-openlake-blocks: (\d+) (\d+)", re.DOTALL)
LAST_CHUNK = b"0\r\n\r\n"
# It only ends a test that fails.
HOLD_SECONDS = 30


class Relay(socketserver.ThreadingTCPServer):
    """Stands in front of one node. `inspect` gets what a client sends and the last request for blocks on its connection, and may block.

    The node's responses pass through `reply`, with its address. That returns the parts in which they are sent on.
    """

    daemon_threads = True

    def __init__(self, address, inspect, reply):
        super().__init__(("127.0.0.1", 0), Relayed)
        self.node, self.inspect, self.reply = urlsplit(f"//{address}"), inspect, reply
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()


class Relayed(socketserver.BaseRequestHandler):
    blocks = None

    def handle(self):
        with socket.create_connection((self.server.node.hostname, self.server.node.port)) as node, contextlib.suppress(OSError):
            threading.Thread(target=self.return_responses, args=(node,), daemon=True).start()
            while data := self.request.recv(MIB):
                if found := BLOCKS.match(data):
                    self.blocks = (int(found[1]), int(found[2]))
                self.server.inspect(data, self.blocks)
                node.sendall(data)
            node.shutdown(socket.SHUT_RDWR)

    def return_responses(self, node):
        with contextlib.suppress(OSError):
            while data := node.recv(MIB):
                for part in self.server.reply(self.server.node.netloc, data):
                    self.request.sendall(part)


@contextlib.contextmanager
def inspected(cluster, url, inspect, reply=lambda address, data: [data], **options):
    """A client that reaches every node through a relay."""
    with contextlib.ExitStack() as stack:
        proxy = stack.enter_context(Proxy(cluster.env["AWS_ENDPOINT_URL"], "openlake"))
        stack.callback(proxy.shutdown)
        with connected(url) as client:
            nodes = client.stats()["nodes"]
        for name, node in nodes.items():
            relay = stack.enter_context(Relay(node["address"], inspect, reply))
            stack.callback(relay.shutdown)
            proxy.nodes.append({"name": name, "endpoint": f"http://127.0.0.1:{relay.server_address[1]}"})
        yield stack.enter_context(connected(url, endpoint_url=proxy.url, **options))


def sent_bytes(client):
    return [client.stats()["transports"][transport]["sent_bytes"] for transport in ("direct", "http")]


def test_a_holder_that_admits_blocks_gets_them_while_another_has_not_answered(cluster, bucket_url):
    served, others_served, waits = set(), threading.Event(), []

    def hold_the_first_shard(data, blocks):
        if BLOCKS.match(data):
            if blocks == (0, 0):
                waits.append(others_served.wait(HOLD_SECONDS))
        elif blocks is not None:
            served.add(blocks)
            if served >= {(1, 0), (2, 0), (3, 0)}:
                others_served.set()

    with inspected(cluster, url := f"{bucket_url}/object", hold_the_first_shard, concurrency=1, timeout_seconds=3600) as client:
        client.put_from(url, DATA)
        assert (waits, sent_bytes(client)) == ([True, True], [len(DATA), 0])
        assert client.get(url) == DATA


def test_a_part_is_sent_while_another_is_committed(cluster, bucket_url):
    begun, all_begun, waits = [], threading.Event(), []

    def hold_the_commits(data, blocks):
        if data == LAST_CHUNK:
            waits.append(all_begun.wait(HOLD_SECONDS))
        elif BLOCKS.match(data) and blocks == (0, 0):
            begun.append(blocks)
            if len(begun) == 10:
                all_begun.set()

    # Holders get 48 connections, and a part of 2 + 2 takes five: nine parts fit.
    with inspected(cluster, url := f"{bucket_url}/object", hold_the_commits, concurrency=10, timeout_seconds=3600) as client:
        client.put_from(url, [DATA] * 5)
        assert (waits, sent_bytes(client)) == ([True] * 10, [5 * len(DATA), 0])


def test_a_part_is_relayed_if_several_holders_never_answer(cluster, bucket_url):
    ended = threading.Event()

    def hold_two_shards(data, blocks):
        if BLOCKS.match(data) and blocks[0] in (1, 2):
            ended.wait()

    with inspected(cluster, url := f"{bucket_url}/object", hold_two_shards, concurrency=1, timeout_seconds=12) as client:
        try:
            client.put_from(url, DATA)
        finally:
            ended.set()
        assert sent_bytes(client) == [0, len(DATA)] and "no 100 Continue" in client.stats()["unavailable"]["direct"]
        assert client.get(url) == DATA


def test_all_transports_cut_a_large_object_alike(cluster, transports, bucket_url):
    etags, buffer = set(), bytearray(len(DATA))
    for transport, concurrency in zip(transports, (1, 32, 4, 4), strict=False):
        with Client(transport, concurrency=concurrency) as client:
            info = client.put_from(f"{bucket_url}/object", LARGE)
            etags.add(info.etag)
            assert client.stats()["transports"][transport]["sent_bytes"] == info.size
            assert client.get_into(info.url, buffer, info.size - len(DATA) - 1) and buffer == DATA[-1:] + DATA[:-1]
    assert [etag[32:] for etag in etags] == ["-16"]


@pytest.mark.parametrize("proxy", ["s3"], indirect=True)
def test_another_store_gets_parts_of_12_mib_and_cp_sees_the_same_content_in_both(proxy, proxied, bucket_url, tmp_path):
    proxy.after = lambda exchange: setattr(exchange, "body", b"")
    with open(tmp_path / "file", "wb") as file:
        file.writelines(LARGE)
    with Client("direct") as client:
        infos = [proxied.put_from(f"{bucket_url}/small-parts", LARGE), client.put_from(f"{bucket_url}/large-parts", LARGE)]
        assert [info.etag[32:] for info in infos] == ["-32", "-16"]
        assert all(has_same_content(client._engine(), info.url, str(tmp_path / "file")) for info in infos)
