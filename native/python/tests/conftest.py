"""Fixtures of all Python tests: one real cluster for each run, and a new bucket and client for each test."""

import json
import os
import shutil
import subprocess
import tempfile
import uuid
from pathlib import Path

import botocore.session
import pytest
from local_cluster import OPENLAKE, ROOT, TRANSPORTS, LocalCluster, RunningCluster, options_of
from proxy import Proxy

from openlake import Client


def pytest_terminal_summary(terminalreporter):
    """Reports skips in the form that the test runner counts."""
    for report in terminalreporter.stats.get("skipped", []):
        terminalreporter.write_line(f"SKIPPED: {report.longrepr[2]} ({report.nodeid})")


@pytest.fixture(scope="session", autouse=True)
def environment():
    """Hides the AWS settings of the user and the machine."""
    with pytest.MonkeyPatch.context() as patch:
        for name in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
            patch.delenv(name)
        for name in ("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE", "BOTO_CONFIG"):
            patch.setenv(name, os.devnull)
        patch.setenv("AWS_EC2_METADATA_DISABLED", "true")
        yield patch


@pytest.fixture(scope="session")
def new_folder():
    """Makes folders with short paths, because the path of a Unix socket has at most 107 bytes."""
    parent = tempfile.mkdtemp(prefix="openlake-")
    yield lambda: Path(tempfile.mkdtemp(dir=parent))
    shutil.rmtree(parent, ignore_errors=True)


@pytest.fixture(scope="session")
def shared_cluster(environment, new_folder):
    running = os.environ.get("OPENLAKE_TEST_CLUSTER_ENV")
    with RunningCluster(Path(running)) if running else LocalCluster(new_folder()) as cluster:
        for name, value in cluster.env.items():
            environment.setenv(name, value)
        yield cluster


@pytest.fixture
def cluster(shared_cluster):
    yield shared_cluster
    shared_cluster.start_killed_nodes()


@pytest.fixture(scope="session")
def s3(shared_cluster):
    """An independent client."""
    return botocore.session.Session().create_client("s3")


@pytest.fixture
def bucket(cluster, s3):
    name = f"test-{uuid.uuid4().hex}"
    s3.create_bucket(Bucket=name)
    return name


@pytest.fixture
def bucket_url(bucket):
    return f"s3://{bucket}"


@pytest.fixture
def cache_url(cluster, s3):
    """A cache bucket that is large enough never to evict."""
    name = f"cache-{uuid.uuid4().hex}"
    s3.create_bucket(Bucket=name, CreateBucketConfiguration={"Tags": [{"Key": "openlake:cache", "Value": "1GiB"}]})
    assert "x-openlake-cache-max-bytes" in s3.head_bucket(Bucket=name)["ResponseMetadata"]["HTTPHeaders"]
    return f"s3://{name}"


@pytest.fixture
def declining_url(cluster, s3):
    """A cache bucket that declines objects above 1 MiB."""
    name = f"cache-{uuid.uuid4().hex}"
    s3.create_bucket(Bucket=name, CreateBucketConfiguration={"Tags": [{"Key": "openlake:cache", "Value": "1MiB"}]})
    return f"s3://{name}"


@pytest.fixture
def transports():
    """For a test whose setup is too slow to repeat for each."""
    return TRANSPORTS


@pytest.fixture(params=TRANSPORTS)
def transport(request):
    return request.param


@pytest.fixture
def client(cluster, transport):
    with Client(transport) as client:
        yield client


@pytest.fixture(params=["openlake", "s3"])
def proxy(request, cluster):
    with Proxy(cluster.env["AWS_ENDPOINT_URL"], request.param) as proxy:
        yield proxy
        proxy.shutdown()


@pytest.fixture
def proxied(proxy):
    with Client("http", endpoint_url=proxy.url, max_attempts=3, timeout_seconds=3600) as client:
        yield client


@pytest.fixture(scope="module")
def shared_remote(shared_cluster):
    with Proxy(shared_cluster.env["AWS_ENDPOINT_URL"], "s3") as proxy:
        yield proxy
        proxy.shutdown()


@pytest.fixture
def remote(shared_remote):
    yield shared_remote
    shared_remote.before = shared_remote.after = lambda exchange: None


@pytest.fixture(scope="module")
def linking_cluster(shared_cluster, shared_remote, new_folder):
    """One node whose remote is the shared cluster, behind a proxy."""
    declared = {"name": "origin", "provider": "Other", "endpoint": shared_remote.url, "region": "us-east-1"}
    remotes = [{**declared, "credentials": {"secretRef": {"name": "origin"}}}]
    keys = {name: shared_cluster.env[name] for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "origin"}, "stringData": keys}
    resource = new_folder() / "cluster.yaml"
    resource.write_text(
        f"{(ROOT / 'helm/examples/one-node.yaml').read_text()}  remotes: {json.dumps(remotes)}\n---\n{json.dumps(secret)}\n"
    )
    with LocalCluster(new_folder(), resource) as cluster:
        yield cluster


@pytest.fixture
def link(linking_cluster, bucket):
    """Links a new bucket to `bucket` of the shared cluster, and returns its URL."""

    def run(mode, *options):
        name = f"linked-{uuid.uuid4().hex}"
        command = [*OPENLAKE, "remote", "link", name, "--to", f"origin/{bucket}", "--mode", mode, *options]
        done = subprocess.run(command, env={**os.environ, **linking_cluster.env}, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr
        return f"s3://{name}"

    return run


@pytest.fixture
def local(linking_cluster):
    with Client(**options_of(linking_cluster)) as client:
        yield client


@pytest.fixture
def origin(cluster):
    with Client("http") as client:
        yield client
