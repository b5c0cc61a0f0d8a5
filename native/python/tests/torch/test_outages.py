"""Checkpoints on a cluster with two erasure sets, one of which is unavailable."""

import uuid

import botocore.session
import pytest
import torch
import torch.distributed.checkpoint as dcp
from local_cluster import RESOURCE, LocalCluster, options_of

from openlake import Client, OpenLakeError
from openlake.torch import StorageReader, StorageWriter, _checkpoint_writer, delete_checkpoint, delete_incomplete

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


def is_writable(client, url):
    while True:
        try:
            client.delete(client.put_from(url, b"").url)
            return True
        except OpenLakeError as error:
            # Another error is that of a node that was killed.
            if error.code == "ServiceUnavailable":
                return False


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
            raise OpenLakeError(f"{raised.value}; multipart upload {upload_id} could not be aborted", raised.value.code)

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
    assert counting.uploads == OBJECTS + 2, "no upload has gone to the unavailable set"
    assert_loads(client, url, 3)
    with pytest.raises(dcp.CheckpointException, match="OpenLakeError"):
        save(hasty, stuck, 2)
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
    assert delete_incomplete(stuck, client=client) and delete_checkpoint(old, client=client) and delete_checkpoint(older, client=client)
    assert [stored(each) for each in (url, stuck, old, older)] == [(OBJECTS + 2, 0), (OBJECTS + 2, 0), (0, 0), (0, 0)]
    assert_loads(client, url, 5)
