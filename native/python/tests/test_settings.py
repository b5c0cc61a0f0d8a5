"""Endpoints, credentials, regions and TLS."""

import base64
import contextlib
import datetime
import hashlib
import json
import os
import ssl
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import botocore.session
import pytest
from certificates import tls_cluster
from local_cluster import wait_until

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


def test_a_bad_variable_is_named(monkeypatch):
    monkeypatch.setenv("AWS_MAX_ATTEMPTS", "")
    with pytest.raises(ValueError, match="AWS_MAX_ATTEMPTS is ''"):
        Client(endpoint_url="http://127.0.0.1:1", anonymous=True)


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
        ({"trust_rdma_networks": "false"}, "trust_rdma_networks is 'false'"),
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


def test_tls_reaches_every_node_and_verifies_the_certificate(new_folder, monkeypatch):
    folder = new_folder()
    with tls_cluster(folder) as cluster:
        for name, value in cluster.env.items():
            monkeypatch.setenv(name, value)
        botocore.session.Session().create_client("s3").create_bucket(Bucket="secure")
        client, data = Client("http"), os.urandom(17 << 20)
        url = client.put_from("s3://secure/object", data).url
        assert client.get(url) == data
        wait_until("all nodes", lambda: client.stat(url) and sum(node["up"] for node in client.stats()["nodes"].values()) == 4)
        with pytest.raises(OpenLakeError) as raised:
            Client("http", ca_bundle=folder / "other.crt").get(url)
        assert raised.value.code == "TlsError"


def openssl(*words, stdin=b""):
    return subprocess.run(["openssl", *words], input=stdin, check=True, capture_output=True).stdout


def self_signed(path, address="127.0.0.1"):
    """Writes a certificate that is marked as a CA, and its key, to one file."""
    key = openssl("genrsa", "2048")
    path.write_bytes(key)
    extensions = ["-addext", f"subjectAltName=IP:{address}", "-addext", "basicConstraints=critical,CA:TRUE"]
    path.write_bytes(openssl("req", "-x509", "-config", os.devnull, "-key", path, "-subj", "/CN=server", *extensions) + key)
    return path


@contextlib.contextmanager
def https_server(certificate, documents):
    class Handler(BaseHTTPRequestHandler):
        def log_message(self, *args):
            pass

        def do_GET(self):
            body = json.dumps(documents.get(self.path)).encode()
            self.send_response(200)
            self.send_header("ETag", '"1"')
            self.send_header("content-length", len(body))
            self.send_header("connection", "close")
            self.end_headers()
            self.wfile.write(body)

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate)
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield f"https://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def test_a_self_signed_certificate_must_be_in_the_bundle_and_name_the_server(tmp_path, monkeypatch):
    own, misnamed = self_signed(tmp_path / "own.pem"), self_signed(tmp_path / "misnamed.pem", "127.0.0.2")
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", str(own))
    with https_server(own, {"/bucket/key": 7}) as url:
        assert Client(endpoint_url=url, anonymous=True).get("s3://bucket/key") == b"7"
        with pytest.raises(OpenLakeError, match="UnknownIssuer"):
            Client(endpoint_url=url, anonymous=True, ca_bundle=misnamed).get("s3://bucket/key")
    with https_server(misnamed, {}) as url, pytest.raises(OpenLakeError, match="not valid for name"):
        Client(endpoint_url=url, anonymous=True, ca_bundle=misnamed).get("s3://bucket/key")


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def policy(**statement):
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **statement}]})


@pytest.fixture
def identity_provider(cluster, tmp_path):
    """A registered OIDC provider: its ARN, and a token of it."""
    key, documents = self_signed(tmp_path / "provider.pem"), {}
    modulus = bytes.fromhex(openssl("rsa", "-in", key, "-noout", "-modulus").decode().split("=")[1])
    thumbprint = hashlib.sha1(openssl("x509", "-in", key, "-outform", "DER")).hexdigest()
    with https_server(key, documents) as issuer:
        documents["/.well-known/openid-configuration"] = {"issuer": issuer, "jwks_uri": f"{issuer}/keys"}
        documents["/keys"] = {"keys": [{"kty": "RSA", "n": base64url(modulus), "e": "AQAB"}]}
        iam = botocore.session.Session().create_client("iam")
        provider = iam.create_open_id_connect_provider(Url=issuer, ClientIDList=["openlake"], ThumbprintList=[thumbprint])
        now = int(datetime.datetime.now().timestamp())
        claims = {"iss": issuer, "aud": "openlake", "sub": "trainer", "iat": now, "exp": now + 3600}
        signed = ".".join(base64url(json.dumps(part).encode()) for part in ({"alg": "RS256"}, claims))
        signature = openssl("dgst", "-sha256", "-sign", key, stdin=signed.encode())
        yield provider["OpenIDConnectProviderArn"], f"{signed}.{base64url(signature)}"


def test_a_web_identity_reads_the_prefix_of_its_role(identity_provider, s3, bucket, bucket_url, tmp_path, monkeypatch):
    (provider, token), iam, data = identity_provider, botocore.session.Session().create_client("iam"), os.urandom(13 << 20)
    is_trainer = {"StringEquals": {f"{provider.partition('/')[2]}:sub": "trainer"}}
    trust = policy(Principal={"Federated": provider}, Action="sts:AssumeRoleWithWebIdentity", Condition=is_trainer)
    role = iam.create_role(RoleName=bucket, AssumeRolePolicyDocument=trust)["Role"]["Arn"]
    reading = policy(Action="s3:GetObject", Resource=f"arn:aws:s3:::{bucket}/open/*")
    iam.put_role_policy(RoleName=bucket, PolicyName="read", PolicyDocument=reading)
    for key, body in {"open/large": data, "open/small": b"data", "closed": b"secret"}.items():
        s3.put_object(Bucket=bucket, Key=key, Body=body)
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    monkeypatch.setenv("AWS_ROLE_ARN", role)
    monkeypatch.setenv("AWS_WEB_IDENTITY_TOKEN_FILE", str(tmp_path / "token"))
    client, large = Client("http", concurrency=2), f"{bucket_url}/open/large"
    with pytest.raises(OpenLakeError, match="CredentialsError"):
        client.get(large)
    (tmp_path / "token").write_text(token.rsplit(".", 1)[0] + ".AAAA")
    with pytest.raises(PermissionError, match="InvalidIdentityToken"):
        client.get(large)
    (tmp_path / "token").write_text(token)
    assert client.get(large) == data
    results = client.get_many([f"{bucket_url}/open/small", f"{bucket_url}/closed"] * 4, return_exceptions=True)
    assert results[::2] == [b"data"] * 4 and all(isinstance(result, PermissionError) for result in results[1::2])
    assert len(client.stats()["nodes"]) == 4
