"""Direct transfers: which bytes take them, and that a failure only costs the fallback."""

import hashlib
import json
import random
import re
import subprocess
from urllib.request import urlopen

import pytest
from local_cluster import OPENLAKE, wait_until
from seed import SEED

from openlake import Client

MIB = 1 << 20
DATA = random.Random(5).randbytes(30 * MIB + 7)


@pytest.fixture
def direct(cluster):
    with Client("direct") as client:
        yield client


def counts(client, transport="direct"):
    transferred = client.stats()["transports"][transport]
    return transferred["received_bytes"], transferred["sent_bytes"]


def test_large_transfers_are_direct_and_other_clients_see_the_same_object(direct, s3, bucket):
    url = direct.put_from(f"s3://{bucket}/object", [DATA[:1000], DATA[1000 : 13 * MIB], DATA[13 * MIB :]]).url
    assert s3.get_object(Bucket=bucket, Key="object", ChecksumMode="ENABLED")["Body"].read() == DATA
    s3.put_object(Bucket=bucket, Key="foreign", Body=DATA)
    assert direct.get(url) == direct.get(f"s3://{bucket}/foreign") == DATA
    assert (counts(direct), counts(direct, "http")) == ((2 * len(DATA), len(DATA)), (0, 0))
    assert (direct.stats()["unavailable"], direct.stats()["retries"]) == ({}, 0)


def test_random_ranges_and_batches_are_direct_from_one_mib(direct, bucket_url):
    url, dice = direct.put_from(f"{bucket_url}/object", DATA).url, random.Random(SEED)
    ranges = [(dice.randrange(20 * MIB), bytearray(dice.randrange(MIB, 9 * MIB))) for _ in range(7)] + [(10 * MIB, bytearray(2 * MIB + 5))]
    for offset, buffer in ranges:
        direct.get_into(url, buffer, offset)
    assert all(buffer == DATA[offset : offset + len(buffer)] for offset, buffer in ranges)
    # A range is divided at the multiples of 12 MiB.
    pieces = [min(at + len(buffer), end) - max(at, end - 12 * MIB) for at, buffer in ranges for end in (12 * MIB, 24 * MIB, 36 * MIB)]
    assert counts(direct, "http")[0] == sum(size for size in pieces if 0 < size < MIB)
    assert counts(direct)[0] == sum(size for size in pieces if size >= MIB)
    sizes, before = [10, 2 * MIB, 4096, MIB - 1, 3 * MIB + 1], counts(direct)[0]
    urls = [direct.put_from(f"{bucket_url}/{size}", DATA[:size]).url for size in sizes]
    assert direct.get_many(urls) == [DATA[:size] for size in sizes]
    assert counts(direct)[0] - before == 5 * MIB + 1


def test_reads_stay_direct_and_writes_are_relayed_while_a_node_is_down(direct, cluster, bucket_url):
    url = direct.put_from(f"{bucket_url}/object", DATA).url
    assert direct.get(url) == DATA
    cluster.kill_node(2)
    assert direct.get(url) == DATA
    assert counts(direct) == (2 * len(DATA), len(DATA))
    direct.put_from(url, DATA[::-1])
    assert counts(direct, "http") == (0, len(DATA)) and "direct" in direct.stats()["unavailable"]
    assert direct.get(url) == DATA[::-1]


def test_an_encrypted_object_is_relayed(direct, s3, bucket):
    s3.put_object(Bucket=bucket, Key="object", Body=DATA, ServerSideEncryption="AES256")
    assert direct.get(f"s3://{bucket}/object") == DATA
    assert counts(direct) == (0, 0) and "encryption" in direct.stats()["unavailable"]["direct"]


def test_a_policy_denies_a_direct_transfer_like_any_other(direct, s3, bucket):
    url = direct.put_from(f"s3://{bucket}/object", DATA).url
    statement = {"Effect": "Deny", "Principal": "*", "Action": ["s3:GetObject", "s3:PutObject"], "Resource": f"arn:aws:s3:::{bucket}/*"}
    statement["Condition"] = {"Bool": {"aws:SecureTransport": "false"}}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
    for transfer in (lambda: direct.get(url), lambda: direct.put_from(url, DATA)):
        with pytest.raises(PermissionError):
            transfer()


@pytest.mark.parametrize("proxy", ["s3"], indirect=True)
def test_another_store_gets_ordinary_requests(proxy, bucket_url):
    with Client("direct", endpoint_url=proxy.url) as client:
        assert client.get(client.put_from(f"{bucket_url}/object", DATA).url) == DATA
        assert counts(client) == (0, 0) and "not an OpenLake cluster" in client.stats()["unavailable"]["direct"]
    assert not any(name.startswith("x-openlake-") for exchange in proxy.exchanges for name in exchange.headers)


def test_the_etag_depends_only_on_the_bytes(cluster, transports, bucket_url):
    etags = set()
    for transport in transports:
        with Client(transport, concurrency=1) as client:
            assert client.put_from(f"{bucket_url}/single", DATA[: 12 * MIB]).etag == hashlib.md5(DATA[: 12 * MIB]).hexdigest()
            etags.add(client.put_from(f"{bucket_url}/parts", DATA).etag)
    assert len(etags) == 1


def test_a_bucket_that_is_set_to_md5_has_the_etags_of_s3(direct, cluster, bucket):
    subprocess.run([*OPENLAKE, "bucket", bucket, "--etag", "md5"], check=True, capture_output=True)
    digests = [hashlib.md5(DATA[start : start + 12 * MIB]).digest() for start in range(0, len(DATA), 12 * MIB)]
    assert direct.put_from(f"s3://{bucket}/object", DATA).etag == f"{hashlib.md5(b''.join(digests)).hexdigest()}-3"


def metrics(cluster):
    configs = [path.read_text() for path in cluster.folder.glob("p0-*/config/p0-?.toml")]
    addresses = [re.search(r'^admin = "(.+)"', config, re.MULTILINE)[1] for config in configs]
    return "".join(urlopen(f"http://{address}/metrics").read().decode() for address in addresses)


def test_the_nodes_count_the_bytes_of_clients_by_their_path(cluster, bucket_url):
    def counted():
        text = metrics(cluster)
        patterns = [rf'^openlake_transfer_bytes_total{{[^}}]*flow="client",path="{path}"[^}}]*}} (\S+)' for path in ("direct", "http")]
        return [sum(map(float, re.findall(pattern, text, re.MULTILINE))) for pattern in patterns]

    before, client = counted(), Client("direct", concurrency=1)
    urls = [client.put_from(f"{bucket_url}/{name}", data).url for name, data in (("large", DATA), ("small", b"small"))]
    client.get_many(urls)
    client.get_into(urls[0], bytearray(len(DATA)))
    expected = [before[0] + 3 * len(DATA), before[1] + 10]
    wait_until("the requests to be counted", lambda: sum(counted()) >= sum(expected))
    assert counted() == expected


def downloads(cluster):
    """The GETs that the nodes have ended, and the bytes that they have counted for them."""
    text = metrics(cluster)
    patterns = [rf'^openlake_s3_{name}_total{{[^}}]*"GetObject"[^}}]*}} (\S+)' for name in ("requests", "response_bytes")]
    return [sum(map(float, re.findall(pattern, text, re.MULTILINE))) for pattern in patterns]


def test_the_nodes_count_the_bytes_that_they_send(cluster, s3, bucket):
    direct = Client("direct", concurrency=8)
    url = direct.put_from(f"s3://{bucket}/object", DATA).url

    def counted_bytes(read, requests):
        before = downloads(cluster)
        read()
        wait_until("the requests to be counted", lambda: downloads(cluster)[0] >= before[0] + requests)
        return downloads(cluster)[1] - before[1]

    assert counted_bytes(lambda: direct.get(url), 4) == len(DATA)
    assert counted_bytes(lambda: s3.get_object(Bucket=bucket, Key="object")["Body"].close(), 1) < len(DATA)
