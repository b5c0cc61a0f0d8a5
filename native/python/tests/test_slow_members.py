"""A member that is slow but never silent, so that no timeout can end the wait for it."""

import re
import time

import pytest
from test_descriptors import connected
from test_direct_uploads import DATA, MIB, inspected, sent_bytes

from openlake import Client

LATE = re.compile(rb"\r\nx-openlake-late: (\d+):")


class SlowLink:
    """Once it is `limited`, the link of node 1 carries 200 KB/s to the client."""

    def __init__(self, url):
        with connected(url) as client:
            self.address = client.stats()["nodes"]["node-1"]["address"]
        self.limited, self.reported = False, set()

    def inspect(self, data, blocks):
        self.reported.update(int(node) for node in LATE.findall(data[:4096]))

    def reply(self, address, data):
        if not self.limited or address != self.address:
            yield data
            return
        for start in range(0, len(data), 4096):
            yield data[start : start + 4096]
            time.sleep(0.02)


def name_as_slow(ids, data):
    return re.sub(rb"^HTTP/1.1 2.*?\r\n", lambda line: line[0] + b"x-openlake-slow-nodes: %b\r\n" % ids, data) if ids else data


@pytest.fixture
def url(s3, bucket):
    s3.put_object(Bucket=bucket, Key="object", Body=DATA)
    return f"s3://{bucket}/object"


def received_bytes(client):
    return [client.stats()["transports"][transport]["received_bytes"] for transport in ("direct", "http")]


def test_a_read_goes_on_with_another_shard_and_reports_the_holder(cluster, url):
    link, buffer = SlowLink(url), bytearray(len(DATA))
    with inspected(cluster, url, link.inspect, link.reply, concurrency=1) as client:
        link.limited = True
        # The rounds of one read take all shards in turn.
        client.get_into(url, buffer)
        client.exists([url])
        assert buffer == DATA and received_bytes(client) == [len(DATA), 0]
        assert client.stats()["retries"] > 0 and 1 in link.reported


def test_a_range_that_cuts_stripes_is_relayed_if_a_holder_of_its_data_is_slow(cluster, bucket_url):
    # The shards of another key are in another order, so some of these have data on the slow node.
    with Client("http") as client:
        urls = [client.put_from(f"{bucket_url}/{number}", DATA[: 4 * MIB]).url for number in range(32)]
    link, buffer = SlowLink(urls[0]), bytearray(3 * MIB)

    def reply(address, data):
        return link.reply(address, name_as_slow(b"1", data))

    with inspected(cluster, urls[0], link.inspect, reply, concurrency=1) as reader:
        link.limited = True
        for url in urls:
            reader.get_into(url, buffer, 1)
            assert buffer == DATA[1 : 1 + len(buffer)]
            if received_bytes(reader)[1] > 0:
                break
        assert "of node-1: it is much slower" in reader.stats()["unavailable"]["direct"] and 1 in link.reported


def test_a_client_behind_a_slow_link_blames_no_holder(cluster, bucket_url):
    """All connections share the link, but those of node 1 get next to nothing of it."""
    with Client("http") as client:
        url = client.put_from(f"{bucket_url}/object", [DATA] * 4).url
    link, buffer = SlowLink(url), bytearray(4 * len(DATA))

    def inspect(data, blocks):
        link.inspect(data, blocks)
        # The relayed read need not be slow.
        link.limited &= not (data.startswith(b"GET /test-") and b"x-openlake-direct" not in data)

    def reply(address, data):
        for start in range(0, len(data), 4096):
            yield data[start : start + 4096]
            time.sleep(link.limited * (2 if address == link.address else 0.03))

    with inspected(cluster, url, inspect, reply) as client:
        link.limited = True
        client.get_into(url, buffer)
        client.exists([url])
        assert buffer == DATA * 4 and not link.reported
        assert "own link" in client.stats()["unavailable"]["direct"]


def test_a_part_is_relayed_if_one_holder_holds_it_up(cluster, url):
    link = SlowLink(url)

    def inspect(data, blocks):
        link.inspect(data, blocks)
        if blocks is not None and blocks[0] == 3 and not link.reported:
            time.sleep(len(data) / 500_000)

    with inspected(cluster, url, inspect, concurrency=1) as client:
        client.put_from(url, DATA[::-1])
        assert sent_bytes(client)[1] > 0 and "it is much slower" in client.stats()["unavailable"]["direct"]
        assert link.reported and client.get(url) == DATA[::-1]


def test_a_node_gets_no_requests_while_responses_name_it_as_slow(cluster, url):
    named = [b"1 2"]

    def idle_nodes(client):
        client.exists([url])
        before = client.stats()["nodes"]
        for _ in range(8):
            client.get_into(url, bytearray(10))
        return {name for name, node in client.stats()["nodes"].items() if node["requests"] == before[name]["requests"]}

    with inspected(cluster, url, lambda data, blocks: None, lambda address, data: [name_as_slow(named[0], data)]) as client:
        assert idle_nodes(client) == {"node-1", "node-2"}
        named[0] = b""
        assert idle_nodes(client) == set()
