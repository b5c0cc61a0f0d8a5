"""`python -m openlake cp`, as a user runs it."""

import os
import random
import shlex
import signal
import subprocess
import sys
import threading

import pytest
from examples import example

from openlake import Client

FILES = {"empty": b"", "a b/ü+%41.txt": b"text", "a b/deep/large": random.Random(8).randbytes(25 << 20)}
COMMAND = [sys.executable, "-m", "openlake", "cp"]


def cp(*words):
    done = subprocess.run([*COMMAND, *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert "Traceback" not in done.stdout, done.stdout
    return done.returncode, done.stdout.strip()


def contents(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.fixture
def folder(tmp_path):
    for name, data in FILES.items():
        (tmp_path / "llama" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "llama" / name).write_bytes(data)
    return tmp_path / "llama"


def test_the_example_copies_both_ways_and_then_only_what_differs(folder, bucket, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    upload, download = (shlex.split(line, comments=True)[4:] for line in example("Copy files", "sh", bucket).splitlines())
    Client().put_from(f"s3://{bucket}/models/llama2/other", b"another prefix")
    copy = tmp_path / download[1]
    for words in (upload, download):
        assert cp(*words) == (0, "3 copied, 0 already there, 0 failed")
        assert cp(*words) == (0, "0 copied, 3 already there, 0 failed")
    assert contents(copy) == FILES
    # Same size, and newer.
    (copy / "a b/ü+%41.txt").write_bytes(b"test")
    assert cp(download[0].rstrip("/"), copy) == (0, "1 copied, 2 already there, 0 failed") and contents(copy) == FILES
    assert cp(download[0], f"s3://{bucket}/second") == (0, "3 copied, 0 already there, 0 failed")
    assert cp(f"s3://{bucket}/second/a b/deep/large", tmp_path)[0] == 0 and (tmp_path / "large").read_bytes() == FILES["a b/deep/large"]
    assert cp(f"s3://{bucket}/second/a b/deep/large", tmp_path / "new/folder/file")[0] == 0
    assert (tmp_path / "new/folder/file").read_bytes() == FILES["a b/deep/large"]


def test_no_key_leads_out_of_the_target(bucket_url, tmp_path):
    client, target, outside = Client(), tmp_path / "in" / "target", tmp_path / "outside"
    target.mkdir(parents=True)
    outside.mkdir()
    (outside / "kept").write_bytes(b"kept")
    (target / "link").symlink_to(outside)
    (target / "file-link").symlink_to(outside / "kept")
    refused = ["../up", "a/../../../outside/up", f"{outside}/absolute", "link/through", "link/new/through", "x" * 300, "b//c"]
    for name in [*refused, "fine", "file-link"]:
        client.put_from(f"{bucket_url}/p/{name}", b"data")
    client.put_from(f"{bucket_url}/p/folder/", b"")
    status, output = cp(f"{bucket_url}/p/", target)
    assert (status, output.splitlines()[-1]) == (1, f"2 copied, 0 already there, {len(refused)} failed"), output
    assert contents(tmp_path) == {"outside/kept": b"kept", "in/target/fine": b"data", "in/target/file-link": b"data"}
    assert os.listdir(outside) == ["kept"]


@pytest.mark.parametrize("proxy", ["s3"], indirect=True)
@pytest.mark.parametrize("sent", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_a_signal_leaves_no_partial_file(proxy, bucket_url, tmp_path, sent):
    for name in ("first", "second"):
        Client().put_from(f"{bucket_url}/{name}", FILES["a b/deep/large"])
    has_begun, is_released = threading.Event(), threading.Event()
    proxy.before = lambda exchange: "range" in exchange.headers and (has_begun.set() or is_released.wait())
    with subprocess.Popen([*COMMAND, bucket_url, tmp_path], env={**os.environ, "AWS_ENDPOINT_URL_S3": proxy.url}) as process:
        has_begun.wait()
        process.send_signal(sent)
    is_released.set()
    assert (process.returncode, os.listdir(tmp_path)) == (128 + sent, [])


def test_mistakes_are_named(bucket_url, tmp_path):
    for words, status, text in [
        ((f"{bucket_url}/missing", tmp_path), 1, "is no object"),
        (("s3://no-such-bucket/", tmp_path), 1, "NoSuchBucket"),
        ((tmp_path / "missing", bucket_url), 1, "No such file"),
        ((tmp_path, "gs://bucket/"), 2, "expected s3://"),
    ]:
        found, output = cp(*words)
        assert found == status and text in output, output
