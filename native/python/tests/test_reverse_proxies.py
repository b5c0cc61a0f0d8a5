"""The client behind real proxies: as its endpoint, and in front of each node as the sidecars of a service mesh are."""

import gzip
import hashlib
import random

import pytest
import reverse_proxies
from local_cluster import wait_until
from proxy import Proxy

from openlake import Client

MIB = 1 << 20
DATA = random.Random(7).randbytes(26 * MIB + 3)
TEXT = b"a line that compresses well\n" * 10_000


@pytest.fixture(scope="module")
def addresses(shared_cluster):
    with Client("http") as client, pytest.raises(FileNotFoundError):
        try:
            client.get("s3://no-such-bucket/key")
        finally:
            found = {name: node["address"] for name, node in client.stats()["nodes"].items()}
    return found


@pytest.fixture(scope="module", params=["nginx", "streaming_nginx", "haproxy", "caddy"])
def routes(request, shared_cluster, addresses, new_folder):
    """The proxy's URL for each node, and one for a cluster whose nodes the client cannot reach."""
    with Proxy(shared_cluster.env["AWS_ENDPOINT_URL"], "openlake") as hidden:
        upstreams = [*addresses.values(), hidden.url.removeprefix("http://")]
        with reverse_proxies.running(getattr(reverse_proxies, request.param), new_folder(), upstreams) as urls:
            yield dict(zip(addresses, urls, strict=False)), urls[-1]
        hidden.shutdown()


@pytest.fixture(params=["endpoint", "sidecars"])
def behind(request, routes, cluster):
    nodes, endpoint_url = routes
    with Proxy(cluster.env["AWS_ENDPOINT_URL"], "openlake") as directory:
        directory.nodes = [{"name": name, "endpoint": url} for name, url in nodes.items()]
        with Client("direct", endpoint_url=endpoint_url if request.param == "endpoint" else directory.url) as client:

            def has_reached_all():
                with pytest.raises(FileNotFoundError):
                    client.get("s3://no-such-bucket/key")
                return all(node["up"] for node in client.stats()["nodes"].values())

            wait_until("the probes", has_reached_all)
            yield client
        directory.shutdown()


@pytest.mark.parametrize("is_encrypted", [False, True])
def test_every_call_gets_its_own_response(behind, s3, bucket, bucket_url, is_encrypted):
    if is_encrypted:
        rules = [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]
        s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": rules})
    large, small = behind.put_from(f"{bucket_url}/large", DATA), behind.put_from(f"{bucket_url}/small", TEXT)
    assert small.etag == hashlib.md5(TEXT).hexdigest()
    for _ in range(8):
        with pytest.raises(FileNotFoundError):
            behind.put_from("s3://no-such-bucket/key", b"x")
        assert behind.stat(small.url) == small
    assert s3.get_object(Bucket=bucket, Key="large")["Body"].read() == DATA
    assert behind.get(large.url) == DATA
    assert behind.get_many([small.url] * 20) == [TEXT] * 20
    assert [info.url for info in behind.list(f"{bucket_url}/")] == [large.url, small.url]
    transports = behind.stats()["transports"].values()
    assert sum(counts["sent_bytes"] for counts in transports) == len(DATA) + len(TEXT)
    assert sum(counts["received_bytes"] for counts in transports) == len(DATA) + 20 * len(TEXT)
    if behind.stats()["nodes"] and not is_encrypted:
        assert behind.stats()["transports"]["direct"]["received_bytes"] == len(DATA)


def test_an_object_that_is_stored_compressed_stays_so(behind, s3, bucket):
    packed = gzip.compress(TEXT)
    s3.put_object(Bucket=bucket, Key="page", Body=packed, ContentEncoding="gzip", ContentType="text/html")
    assert behind.get(f"s3://{bucket}/page") == packed
