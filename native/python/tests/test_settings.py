"""Endpoints, credentials, regions and TLS."""

import datetime
import json
import os
import subprocess

import botocore.session
import pytest
from local_cluster import RESOURCE, LocalCluster, wait_until

from openlake import Client, OpenLakeError


@pytest.fixture
def write_config(cluster, bucket, monkeypatch, tmp_path):
    """Replaces the cluster's environment variables by a configuration file."""
    for name in cluster.env:
        monkeypatch.delenv(name)
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "config"))
    header = f"[profile lake]\nendpoint_url = {cluster.env['AWS_ENDPOINT_URL']}\nregion = {cluster.env['AWS_REGION']}\n"
    return lambda lines: (tmp_path / "config").write_text(header + lines)


def test_temporary_credentials_of_a_profile_are_refreshed(cluster, bucket_url, write_config, tmp_path):
    def offer(key, secret, token, minutes):
        expiration = (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(minutes=minutes)).isoformat()
        document = {"Version": 1, "AccessKeyId": key, "SecretAccessKey": secret, "SessionToken": token, "Expiration": expiration}
        (tmp_path / "credentials").write_text(json.dumps(document))

    write_config(f"credential_process = cat {tmp_path / 'credentials'}\n")
    client = Client(profile="lake")
    assert client.stats()["endpoint_url"] == cluster.env["AWS_ENDPOINT_URL"]
    # botocore refreshes credentials that expire within ten minutes at each use.
    offer("unknown", "wrong", "token", 9)
    with pytest.raises(PermissionError):
        client.put_from(f"{bucket_url}/object", b"data")
    root = {"aws_access_key_id": cluster.env["AWS_ACCESS_KEY_ID"], "aws_secret_access_key": cluster.env["AWS_SECRET_ACCESS_KEY"]}
    sts = botocore.session.Session().create_client("sts", cluster.env["AWS_REGION"], endpoint_url=cluster.env["AWS_ENDPOINT_URL"], **root)
    issued = sts.get_session_token()["Credentials"]
    offer(issued["AccessKeyId"], issued["SecretAccessKey"], issued["SessionToken"], 60)
    assert client.get(client.put_from(f"{bucket_url}/object", b"data").url) == b"data"


def test_missing_credentials_are_reported(bucket_url, write_config):
    write_config("")
    with pytest.raises(PermissionError, match="no AWS credentials"):
        Client(profile="lake").get(f"{bucket_url}/object")


@pytest.mark.parametrize("proxy", ["s3"], indirect=True)
def test_the_client_follows_a_bucket_to_its_region(proxy, cluster, bucket_url):
    region = cluster.env["AWS_REGION"]

    def redirect(exchange):
        if f"/{region}/" not in exchange.headers["authorization"]:
            exchange.status = 400
            exchange.reply = f"<Error><Code>AuthorizationHeaderMalformed</Code><Region>{region}</Region></Error>".encode()

    proxy.before = redirect
    client = Client(endpoint_url=proxy.url, region="elsewhere-1", max_attempts=1)
    assert client.get(client.put_from(f"{bucket_url}/object", b"data").url) == b"data"
    assert [exchange.status for exchange in proxy.exchanges] == [400, 200, 200]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"transport": "udp"}, "transport is 'udp'"),
        ({"transport": "tcp", "anonymous": True}, "expected auto or http"),
        ({"rdma_devices": "mlx5_0"}, "rdma_devices is 'mlx5_0'"),
        ({"endpoint_url": "lake:9000"}, "endpoint_url is 'lake:9000'"),
        ({"concurrency": 0}, "concurrency is 0"),
        ({"timeout_seconds": -1}, "timeout_seconds is -1"),
        ({"aws_access_key_id": "key"}, "expected both or neither"),
        ({"profile": "unknown"}, "unknown"),
        ({"endpoint_url": "https://127.0.0.1:1", "ca_bundle": "/no/such/file"}, "ca_bundle is '/no/such/file'"),
        ({"endpoint_url": "https://127.0.0.1:1", "ca_bundle": os.devnull}, "no CERTIFICATE block"),
    ],
)
def test_bad_options_are_named(options, message):
    with pytest.raises(ValueError, match=message):
        Client(**options)


def issue_certificates(folder):
    def request(name, *words):
        key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", f"{name}.key"]
        command = ["openssl", "req", "-x509", *key, "-subj", f"/CN={name}", "-out", f"{name}.crt", *words]
        subprocess.run(command, cwd=folder, check=True, capture_output=True)

    folder.mkdir(parents=True)
    names = ",".join(f"IP:127.0.0.{index}" for index in range(1, 255))
    request("ca", "-addext", "keyUsage=keyCertSign")
    request("other")
    request("tls", "-CA", "ca.crt", "-CAkey", "ca.key", "-addext", f"subjectAltName={names}", "-addext", "basicConstraints=CA:FALSE")


def test_tls_reaches_every_node_and_verifies_the_certificate(new_folder, tmp_path, monkeypatch):
    folder = new_folder()
    issue_certificates(folder / "secrets/lake-s3")
    for name in ("ca.key", "other.key", "other.crt"):
        (tmp_path / name).write_bytes((folder / "secrets/lake-s3" / name).read_bytes())
        (folder / "secrets/lake-s3" / name).unlink()
    resource = tmp_path / "resource.yaml"
    resource.write_text(RESOURCE.read_text().rstrip() + "\n  tls:\n    s3: {mode: Require, secretRef: {name: lake-s3}}\n")
    with LocalCluster(folder, resource) as cluster:
        for name, value in cluster.env.items():
            monkeypatch.setenv(name, value)
        botocore.session.Session().create_client("s3").create_bucket(Bucket="secure")
        client, data = Client("http"), os.urandom(17 << 20)
        url = client.put_from("s3://secure/object", data).url
        assert client.get(url) == data
        wait_until("all nodes", lambda: client.stat(url) and sum(node["up"] for node in client.stats()["nodes"].values()) == 4)
        with pytest.raises(OpenLakeError) as raised:
            Client("http", ca_bundle=tmp_path / "other.crt").get(url)
        assert raised.value.code == "TlsError"
