"""`auto` with an HTTPS endpoint, on a host with the stand-in for two NICs: it uses RDMA only where the cluster declares that safe."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path
from urllib.request import urlopen

import botocore.session
import pytest
from certificates import tls_cluster
from local_cluster import ROOT, LocalCluster, options_of
from nic_stand_in import build_host
from proxy import Proxy

MIB = 1 << 20
SIZE = 26 * MIB
# The address by which the stand-in names its second NIC, and the one that its tokens really have.
NETWORKS = ["192.0.2.2/32", "127.0.0.1/32"]
# Python reads sysfs with calls that the stand-in does not redirect.
PRELUDE = f"""
import json, os, pickle, random, openlake, openlake._transports
openlake._transports._has_rdma_nic = lambda: True
DATA = random.Random(6).randbytes({MIB}) * {SIZE // MIB}

def round_trip(client, bucket):
    buffer = bytearray(len(DATA))
    client.get_into(client.put_from(f"s3://{{bucket}}/object", DATA).url, buffer)
    assert buffer == DATA
    report(client)

def report(client):
    has_libfabric = "libfabric" in open("/proc/self/maps").read()
    print(json.dumps({{**client.stats(), "has_libfabric": has_libfabric, "has_variables": "FI_MR_CACHE_MAX_COUNT" in os.environ}}))
"""


@pytest.fixture(scope="module")
def preload(new_folder):
    return build_host(new_folder())


@pytest.fixture(scope="module")
def trusting(new_folder):
    network = {"rdmaClientNetworks": NETWORKS, "rdmaClientNetworksTrusted": True}
    with tls_cluster(new_folder(), f"  network: {json.dumps(network)}\n") as cluster:
        with pytest.MonkeyPatch.context() as patch:
            for name, value in cluster.env.items():
                patch.setenv(name, value)
            s3 = botocore.session.Session().create_client("s3")
        for bucket in ("open", "strict"):
            s3.create_bucket(Bucket=bucket)
        deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::strict/*"}
        statement = {**deny, "Condition": {"Bool": {"aws:SecureTransport": "false"}}}
        s3.put_bucket_policy(Bucket="strict", Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
        yield cluster


@pytest.fixture
def job(preload):
    """Runs a program, and returns its reports and its log."""

    def run(program, variables):
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("FI_")}
        env = {**inherited, **variables, "LD_PRELOAD": preload}
        done = subprocess.run([sys.executable, "-c", PRELUDE + program], env=env, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return [json.loads(line) for line in done.stdout.splitlines()], done.stderr

    return run


@pytest.fixture
def terminating(cluster, trusting):
    """A proxy that terminates TLS for the shared cluster, which declares nothing, and the variables that lead to it."""
    secret = Path(trusting.folder) / "secrets/lake-s3"
    with Proxy(cluster.env["AWS_ENDPOINT_URL"], "openlake", (secret / "tls.crt", secret / "tls.key")) as proxy:
        yield proxy, {"AWS_ENDPOINT_URL_S3": proxy.url, "AWS_CA_BUNDLE": str(secret / "ca.crt")}
        proxy.shutdown()


def test_a_policy_that_requires_tls_costs_only_its_bucket_the_rdma(job, trusting):
    program = """
client = openlake.Client(concurrency=1)
for bucket in ("strict", "open", "strict"):
    round_trip(client, bucket)
"""
    (strict, both, again), log = job(program, trusting.env)
    assert (strict["paths"]["direct"]["reasons"], strict["paths"]["direct"]["share"]) == ({"tls_required": 2 * SIZE}, 1)
    assert strict["main_fallback"]["reason"] == "tls_required" and "aws:SecureTransport" in strict["main_fallback"]["remedy"]
    assert both["paths"]["rdma"] == {"bytes": 2 * SIZE, "share": 0.5, "reasons": {}}
    # Create, three parts, Complete, HEAD and three ranges.
    assert again["requests"] - both["requests"] == 9
    assert (again["retries"], log) == (0, "")


@pytest.mark.parametrize(("variables", "share"), [({}, 0), ({"FI_MR_CACHE_MAX_COUNT": "0"}, 1)])
def test_rdma_is_refused_if_another_library_has_loaded_libfabric_with_its_cache(job, trusting, variables, share):
    program = """
import ctypes
first = openlake.Client()
ctypes.CDLL("libfabric.so")
round_trip(first, "open")
round_trip(openlake.Client(), "open")
"""
    reports, _ = job(program, {**trusting.env, **variables})
    assert [each["paths"]["rdma"]["share"] for each in reports] == [share] * 2
    assert ["FI_MR_CACHE_MAX_COUNT=0" in each["unavailable"].get("verbs", "") for each in reports] == [not share] * 2


def test_an_interrupt_during_the_preparation_for_libfabric_reaches_the_caller(job, trusting):
    program = """
import signal, time
def interrupt():
    os.kill(os.getpid(), signal.SIGINT)
    time.sleep(0.1)
    return prepare()
prepare, openlake._engine.prepare_environment_late = openlake._engine.prepare_environment_late, interrupt
client = openlake.Client()
try:
    client.put_from("s3://open/interrupted", DATA[: 1 << 20])
    raise AssertionError("the interrupt was lost")
except KeyboardInterrupt:
    round_trip(client, "open")
"""
    (stats,), _ = job("import openlake._engine" + program, trusting.env)
    assert "verbs" not in stats["unavailable"]


def test_check_says_whether_the_default_client_gets_rdma(job, trusting):
    program = """
import sys, openlake._check, argparse
sys.stdout, parser = sys.stderr, argparse.ArgumentParser()
openlake._check.add_arguments(parser)
for trust in ("true", "false"):
    os.environ["OPENLAKE_TRUST_RDMA_NETWORKS"] = trust
    assert openlake._check.run(parser, parser.parse_args(["s3://open", "--transport=verbs", "--size-mib=1"])) == 0
"""
    trusted, refused = [line for line in job(program, trusting.env)[1].splitlines() if "Client()" in line]
    assert "declares this network trusted" in trusted and "still uses direct transfers or HTTP" in refused


def test_a_node_without_rdma_is_asked_once_and_its_response_is_used(job, new_folder):
    resource = new_folder() / "cluster.yaml"
    resource.write_text((ROOT / "helm/examples/one-node.yaml").read_text() + "  network: {rdma: 'Off'}\n")
    program = """
openlake.Client("http").put_from("s3://open/object", DATA)
client = openlake.Client(concurrency=1)
for _ in range(2):
    client.get_into("s3://open/object", bytearray(len(DATA)))
    report(client)
"""
    with LocalCluster(new_folder(), resource) as cluster:
        botocore.session.Session().create_client("s3", **options_of(cluster)).create_bucket(Bucket="open")
        (first, second), _ = job(program, cluster.env)
        text = urlopen(f"{cluster.status()['nodes'][0]['endpoints']['admin']}/metrics").read().decode()
    assert second["paths"]["direct"]["reasons"] == {"rdma_off": 2 * SIZE}
    # A HEAD and three ranges each, and at first the description from the endpoint and from the node.
    assert (first["requests"], second["requests"]) == (6, 10)
    assert re.search(r'^openlake_rdma_requests_total{.*outcome="declined".*} 1$', text, re.MULTILINE)


def test_a_refusal_reaches_fsspec_and_pickles(job, trusting):
    program = """
from openlake._fsspec.options import open_client
clients = [openlake.Client(trust_rdma_networks=False), open_client({"trust_rdma_networks": False}, {}, {})]
os.environ["OPENLAKE_TRUST_RDMA_NETWORKS"] = "false"
pickled = pickle.dumps([*clients, openlake.Client()])
del os.environ["OPENLAKE_TRUST_RDMA_NETWORKS"]
for client in pickle.loads(pickled):
    client.put_from("s3://open/refused", DATA[: 1 << 20])
    report(client)
"""
    reports, log = job(program, trusting.env)
    assert [("trust_rdma_networks" in each["unavailable"]["verbs"], each["has_libfabric"]) for each in reports] == [(True, False)] * 3
    assert (reports[0]["main_fallback"], log) == (None, "")


@pytest.mark.parametrize(
    ("rdma", "advice", "has_libfabric"),
    [
        (None, "set network.rdmaClientNetworks and network.rdmaClientNetworksTrusted", False),
        ({"trustedNetworks": ["10.2.0.0/16"]}, "trusts 10.2.0.0/16, but the NICs have 192.0.2.1, 192.0.2.2", True),
    ],
)
def test_without_the_declaration_a_process_says_once_why_its_nic_is_idle(job, terminating, bucket, rdma, advice, has_libfabric):
    proxy, variables = terminating
    proxy.description = {"rdma": rdma} if rdma else {}
    reports, log = job(f"for _ in range(2): round_trip(openlake.Client(), {bucket!r})", variables)
    assert not any("x-amz-rdma-token" in exchange.headers for exchange in proxy.exchanges)
    assert (reports[1]["has_libfabric"], reports[1]["has_variables"]) == (has_libfabric, has_libfabric)
    assert [advice in line for line in log.splitlines()] == [True], log
    assert "RDMA is not encrypted" in reports[1]["unavailable"]["verbs"]


def test_a_node_declines_a_client_that_relies_on_a_withdrawn_declaration(job, terminating, bucket):
    proxy, variables = terminating
    proxy.description = {"rdma": {"trustedNetworks": NETWORKS}}
    program = f"""
openlake.Client("http").put_from("s3://{bucket}/object", DATA)
client, buffer = openlake.Client(concurrency=1), bytearray(len(DATA))
client.get_into("s3://{bucket}/object", buffer)
assert buffer == DATA
report(client)
"""
    (stats,), _ = job(program, variables)
    assert (stats["paths"]["http"]["bytes"], stats["unverified_bytes"]) == (SIZE, 0)
    reads = [exchange for exchange in proxy.exchanges if "range" in exchange.headers]
    # The body of each declined request is used, and the second decline suspends the NIC.
    assert [each.reply_headers.get("x-openlake-rdma-declined") for each in reads[:2]] == ["network_not_allowed"] * 2
    assert len(reads) == 3
    assert [name for name, device in stats["devices"].items() if device["last_error"]] == ["nic1"]
