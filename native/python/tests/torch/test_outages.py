"""Saves while a node is paused, or while one of two erasure sets is unavailable."""

import json
import tempfile
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import botocore.session
import pytest
import torch
import torch.distributed.checkpoint as dcp
from local_cluster import RESOURCE, LocalCluster, options_of
from proxy import forward

from openlake import Client, OpenLakeError
from openlake._copy import Options, copy
from openlake.torch import (
    StorageReader,
    StorageWriter,
    _checkpoint_writer,
    _store,
    delete_checkpoint,
    delete_incomplete,
    load_file,
    save_file,
)
from openlake.torch._late_requests import commit_once

pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is")

# The small objects of a checkpoint. The last tensor needs a multipart upload.
OBJECTS = 24


def state(seed):
    return {
        **{f"t{number}": torch.full((1000,), seed + number / 100) for number in range(OBJECTS)},
        "z": torch.full((7 << 20,), seed).half(),
    }


def save(client, url, seed):
    dcp.save(state(seed), storage_writer=StorageWriter(url, client=client))


def assert_loads(client, url, seed):
    dcp.load(found := state(0), storage_reader=StorageReader(url, client=client))
    assert all(torch.equal(found[name], tensor) for name, tensor in state(seed).items())


def refuse(exchange, message="set 0: no quorum"):
    exchange.status, exchange.reply = 503, f"<Error><Code>ServiceUnavailable</Code><Message>{message}</Message></Error>".encode()


def is_writable(client, url):
    while True:
        try:
            client.delete(client.put_from(url, b"").url)
            return True
        except OpenLakeError as error:
            # Another error is that of a node that was killed.
            if error.code == "ServiceUnavailable":
                return False


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_names_are_tested_only_after_a_set_has_refused_an_upload(proxy, proxied, prefix):
    def methods():
        proxy.exchanges.clear()
        dcp.save({"weight": torch.ones(4)}, storage_writer=StorageWriter(prefix + uuid.uuid4().hex, client=proxied))
        return [each.method for each in proxy.exchanges if ".tensors" in each.path]

    assert methods() == ["PUT"]
    proxy.before = lambda exchange: (exchange.method, exchange.path) == ("PUT", proxy.exchanges[0].path) and refuse(exchange)
    assert methods() == ["PUT", "PUT", "POST", "DELETE", "PUT", "DELETE"]


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
@pytest.mark.parametrize(("message", "number"), [("The outcome is unknown. set 12: no quorum", 12), ("cannot import data set 3: a", None)])
def test_an_error_has_the_set_and_the_open_upload(proxy, proxied, s3, bucket, message, number):
    proxy.before = lambda exchange: exchange.method != "POST" and refuse(exchange, message)
    with pytest.raises(OpenLakeError) as raised:
        proxied.put_from(f"s3://{bucket}/set 1: a", bytes(13 << 20))
    [upload] = s3.list_multipart_uploads(Bucket=bucket)["Uploads"]
    assert (raised.value.unavailable_set, raised.value.open_upload) == (number, upload["UploadId"])


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_a_commit_that_a_paused_node_repeats_does_not_undo_the_next_save(proxy, proxied, origin, prefix):
    for number, client in enumerate((proxied, origin)):
        dcp.save(tensors := {"a": torch.tensor(number), "b": torch.tensor(number)}, storage_writer=StorageWriter(prefix, client=client))
        save_file(tensors, prefix, max_shard_bytes=1, client=client)
    commits = [each for each in proxy.exchanges if ".metadata" in each.path or "index.json" in each.path]
    assert commits
    for exchange in commits:
        forward(proxy.upstream, exchange)
    dcp.load(found := {"a": torch.tensor(9), "b": torch.tensor(9)}, storage_reader=StorageReader(prefix))
    assert found == load_file(prefix) == tensors


def save_both(prefix, number, client=None, file=""):
    dcp.save(tensors := {"a": torch.tensor(number)}, storage_writer=StorageWriter(prefix, client=client))
    save_file(tensors | {"b": torch.tensor(0)}, prefix + file, max_shard_bytes=10**9 if file else 1, replace=True, client=client)


def load_both(prefix):
    dcp.load(found := {"a": torch.tensor(0)}, storage_reader=StorageReader(prefix))
    return found["a"].item(), load_file(prefix)["a"].item()


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
@pytest.mark.parametrize(("file", "other_file"), [("", "model.safetensors"), ("model.safetensors", "")])
def test_a_delete_that_a_paused_node_repeats_spares_the_next_save(proxy, proxied, prefix, file, other_file):
    save_both(prefix, 1, file=file)
    delete_checkpoint(prefix, client=proxied)
    assert not StorageReader(prefix).exists()
    save_both(prefix, 2, proxied, other_file)
    save_both(prefix, 3, file=file)
    saved = list(proxied.list(prefix))
    for exchange in [each for each in proxy.exchanges if each.method == "DELETE"]:
        forward(proxy.upstream, exchange)
    assert list(proxied.list(prefix)) == saved
    assert load_both(prefix) == (3, 3)


def test_concurrent_commits_each_leave_a_version(s3, bucket, bucket_url, origin):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    url = bucket_url + "/.metadata"
    with ThreadPoolExecutor(8) as pool:
        written = list(pool.map(lambda number: commit_once(lambda: origin.put_from(url, bytes([number]))), range(32)))
    etags = [each["ETag"] for each in s3.list_object_versions(Bucket=bucket)["Versions"]]
    assert len(etags) == len(set(etags)) == len(written)


def test_a_commit_needs_no_multipart_upload_and_a_deletion_no_read(s3, bucket, origin, prefix):
    def deny(**fields):
        statement = {"Effect": "Deny", "Principal": "*", "Resource": f"arn:aws:s3:::{bucket}/*", **fields}
        s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))

    deny(Action="s3:PutObject", Condition={"Bool": {"s3:ObjectCreationOperation": "false"}})
    save_both(prefix, 1)
    assert load_both(prefix) == (1, 1)
    deny(Action="s3:GetObject")
    delete_checkpoint(prefix)
    assert not list(origin.list(prefix + ".metadata"))


@pytest.fixture(scope="module")
def two_sets(new_folder):
    resource = new_folder() / "cluster.yaml"
    resource.write_text(RESOURCE.read_text().replace("count: 4", "count: 8") + "    cores: 1\n")
    with LocalCluster(new_folder(), resource) as cluster:
        yield cluster


def test_only_the_metadata_depends_on_one_set(two_sets, monkeypatch, caplog):
    monkeypatch.setattr(_checkpoint_writer, "_OBJECT_BYTES", 4000)
    options = options_of(two_sets)
    s3 = botocore.session.Session().create_client("s3", **options)
    s3.create_bucket(Bucket="runs")
    client, hasty = Client(**options), Client(**options, max_attempts=3)

    def stored(url):
        uploads = s3.list_multipart_uploads(Bucket="runs", Prefix=url.removeprefix("s3://runs/")).get("Uploads", [])
        return len(list(client.list(url))), len(uploads)

    def new_url(has_writable_metadata):
        urls = (f"s3://runs/{uuid.uuid4().hex}/" for _ in range(100))
        return next(url for url in urls if is_writable(hasty, url + ".metadata") == has_writable_metadata)

    def lose(*indexes):
        """The nodes from 4 on hold the second set."""
        for index in indexes:
            two_sets.kill_node(index)

    lose(7, 6)
    (url, old, older), stuck = [new_url(True) for _ in range(3)], new_url(False)
    names = (f"{uuid.uuid4().hex}-{OBJECTS}.tensors" for _ in range(100))
    doomed = next(name for name in names if not is_writable(hasty, url + name))
    two_sets.start_killed_nodes()
    for each in (url, old, older, stuck):
        save(client, each, 1)

    class Losing(Client):
        """Loses the set while a multipart upload is open in it."""

        def put_from(self, target, buffers, progress=None):
            if target != url + doomed:
                return super().put_from(target, buffers, progress=progress)
            upload_id = s3.create_multipart_upload(Bucket="runs", Key=target.removeprefix("s3://runs/"))["UploadId"]
            lose(7, 6)
            with pytest.raises(OpenLakeError) as raised:
                super().put_from(target, buffers)
            assert raised.value.unavailable_set is not None
            raised.value.open_upload = upload_id
            raise raised.value

    with monkeypatch.context() as patch:
        new_name, first = _checkpoint_writer._new_name, [doomed]
        patch.setattr(_checkpoint_writer, "_new_name", lambda number: first.pop() if number == OBJECTS and first else new_name(number))
        save(Losing(**options, max_attempts=4), url, 2)
    assert not first
    assert "stay until the next save" in caplog.text
    for each, seed in ((url, 2), (old, 1), (stuck, 1)):
        assert_loads(client, each, seed)

    class Counting(Client):
        uploads = 0

        def put_from(self, *arguments, **options):
            self.uploads += 1
            return super().put_from(*arguments, **options)

    save(counting := Counting(**options), url, 3)
    failed_uploads = counting.uploads - (OBJECTS + 2)
    assert 1 <= failed_uploads <= _checkpoint_writer._PARALLEL_OBJECTS, "no upload that begins after the first failure goes to that set"
    assert_loads(client, url, 3)
    with pytest.raises(dcp.CheckpointException, match="OpenLakeError"):
        save(hasty, stuck, 2)
    with pytest.raises(OpenLakeError, match="Nothing was deleted"):
        delete_incomplete(stuck, client=client)
    assert_loads(client, stuck, 1)
    assert 1 < len(delete_checkpoint(old, client=client)) < OBJECTS + 2
    assert not StorageReader(old, client=client).exists()

    # Without a read quorum, listings fail too.
    lose(5)
    save(client, url, 4)
    assert_loads(client, url, 4)
    assert older + ".metadata" in delete_checkpoint(older, client=hasty)

    two_sets.start_killed_nodes()
    save(client, url, 5)
    assert delete_incomplete(stuck, min_age_seconds=0, client=client)
    assert delete_checkpoint(old, client=client) and delete_checkpoint(older, client=client)
    assert [stored(each) for each in (url, stuck, old, older)] == [(OBJECTS + 2, 0), (OBJECTS + 2, 0), (0, 0), (0, 0)]
    assert_loads(client, url, 5)


def model(number):
    return {name: torch.tensor(number) for name in "abc"}


def make_unavailable(proxy, is_in_set):
    proxy.before = lambda each: each.method not in ("GET", "HEAD") and is_in_set(each.path.partition("?")[0]) and refuse(each)


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_shards_avoid_an_unavailable_set(proxy, proxied, origin, prefix):
    save_file(model(1), prefix, max_shard_bytes=1)
    stuck, first = next(iter(origin.list(prefix))).url.removeprefix(prefix), {}
    make_unavailable(proxy, lambda path: stuck in path or "00002-of" in path and first.setdefault("path", path) == path)
    with pytest.warns(RuntimeWarning, match=f"{stuck} cannot be deleted"):
        save_file(model(2), prefix, max_shard_bytes=1, client=proxied)
    assert load_file(prefix) == model(2)
    assert len(list(origin.list(prefix))) == 5


def save_files(client, prefix, files):
    _store.store_files(client, prefix, {name: [data] for name, data in files.items()}, "", _store.SaveOptions(False, replace=True))


def copy_files(client, prefix, files):
    with tempfile.TemporaryDirectory() as folder:
        for name, data in files.items():
            Path(folder, name).write_bytes(data)
        copy(client, folder, prefix, False, Options(replace=True))


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
@pytest.mark.parametrize("store", [save_files, copy_files])
def test_replace_deletes_nothing_if_a_new_file_cannot_be_written(proxy, proxied, origin, prefix, store):
    names = ("model.safetensors", "config.json")
    before = {origin.put_from(prefix + name, b"old content").etag for name in names}
    make_unavailable(proxy, lambda path: path.endswith("model.safetensors"))
    with pytest.raises(OpenLakeError, match="model.safetensors is in an unavailable erasure set"):
        store(proxied, prefix, dict.fromkeys(names, b"new content"))
    assert {info.etag for info in origin.list(prefix)} == before
