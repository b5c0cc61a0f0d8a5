"""Deletions at the URL of a distributed checkpoint, above all during a save."""

import json
import time

import pytest
import torch
import torch.distributed.checkpoint as dcp

from openlake.torch import StorageReader, StorageWriter, delete_checkpoint, delete_incomplete, save_file

pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is")


@pytest.fixture
def client(origin):
    return origin


@pytest.fixture
def deny(s3, bucket):
    def run(*actions):
        resources = [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]
        statement = {"Effect": "Deny", "Principal": "*", "Action": actions, "Resource": resources}
        s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))

    return run


def save(url, step, client=None, before_finish=lambda names: None):
    class Writer(StorageWriter):
        def finish(self, metadata, results):
            before_finish({result.storage_data.relative_path for result in results[0]})
            super().finish(metadata, results)

    dcp.save({"step": torch.tensor(step)}, storage_writer=Writer(url, client=client))


def loaded_step(url):
    dcp.load(state := {"step": torch.tensor(0)}, storage_reader=StorageReader(url))
    return state["step"].item()


def before_commit(observed, action):
    pending = [action]
    observed.before = lambda method, *args: method == "put_from" and args[0].endswith(".metadata") and pending and pending.pop()()


def test_cleaning_up_spares_a_running_save(prefix):
    save(prefix, 1)
    deleted = []
    save(prefix, 2, before_finish=lambda _: deleted.extend(delete_incomplete(prefix)))
    assert (loaded_step(prefix), deleted) == (2, [])


def test_the_data_of_an_interrupted_save_goes_after_a_day(client, prefix, monkeypatch):
    save(prefix, 1)
    with pytest.raises(dcp.CheckpointException):
        save(prefix, 2, before_finish=lambda _: 1 / 0)
    now = time.time()
    for hours, count in ((23, 0), (25, 1)):
        monkeypatch.setattr(time, "time", lambda hours=hours: now + hours * 3600)
        assert len(delete_incomplete(prefix, client=client)) == count
    assert loaded_step(prefix) == 1
    with pytest.raises(ValueError, match="min_age_seconds is -1"):
        delete_incomplete(prefix, min_age_seconds=-1)


@pytest.mark.parametrize("has_previous", [False, True])
@pytest.mark.parametrize("denied", ["s3:GetBucketTagging", "s3:ListBucket", "s3:GetObject"])
def test_a_save_that_has_lost_data_fails_and_keeps_the_previous_checkpoint(client, s3, bucket, prefix, deny, denied, has_previous):
    if has_previous:
        save(prefix, 1)
    before = list(client.list(prefix))
    deny(denied)
    with pytest.raises(dcp.CheckpointException, match="was deleted during the save"):
        save(prefix, 2, before_finish=lambda names: client.delete(prefix + min(names)))
    s3.delete_bucket_policy(Bucket=bucket)
    assert list(client.list(prefix)) == before


@pytest.mark.parametrize("denied", [["s3:ListBucket"], ["s3:GetObject"], ["s3:ListBucket", "s3:GetObject", "s3:DeleteObject"]])
def test_a_job_that_may_not_read_or_list_saves(s3, bucket, prefix, deny, denied):
    deny(*denied)
    for step in (1, 2):
        save(prefix, step)
    s3.delete_bucket_policy(Bucket=bucket)
    assert loaded_step(prefix) == 2


def test_a_commit_is_reverted_if_data_goes_after_its_check(observed, prefix):
    save(prefix, 1)
    before_commit(observed, lambda: delete_incomplete(prefix, min_age_seconds=0))
    with pytest.raises(dcp.CheckpointException, match="was deleted during the save"):
        save(prefix, 2, observed)
    assert loaded_step(prefix) == 1

    before_commit(observed, lambda: delete_checkpoint(prefix))
    with pytest.raises(dcp.CheckpointException, match="was deleted during the save"):
        save(prefix, 3, observed)
    assert not StorageReader(prefix).exists()


def test_a_save_that_is_replaced_right_after_its_commit_succeeds(observed, prefix):
    def replace(method, *_):
        if method == "exists" and StorageReader(prefix).exists():
            save(prefix, 2)

    observed.before = replace
    save(prefix, 1, observed)
    assert loaded_step(prefix) == 2


def test_a_deletion_leaves_no_checkpoint_without_data(client, observed, prefix):
    """The save commits between the listing of the deletion and its deletes."""
    save(prefix, 1)
    metadata = client.get(prefix + ".metadata")
    client.delete(prefix + ".metadata")

    def commit(method, *_):
        if observed.calls and observed.calls[-1][0] == "list_folder":
            observed.before = lambda *_: None
            client.put_from(prefix + ".metadata", metadata)

    observed.before = commit
    delete_checkpoint(prefix, client=observed)
    assert not list(client.list(prefix))


def test_a_deletion_that_finds_no_checkpoint_raises(client, prefix):
    save(prefix + "run/step-1", 1)
    save_file({"weight": torch.ones(1)}, prefix + "model/")
    client.put_from(prefix + "checkpoint-1/trainer_state.json", b"{}")
    before = list(client.list(prefix))
    found = {"run/step1": "no objects", "run": "step-1/", "model": "model.*safetensors", "checkpoint-1": "trainer_state.json"}
    for folder, description in found.items():
        with pytest.raises(FileNotFoundError, match=f"{folder}/ has {description}"):
            delete_checkpoint(prefix + folder)
    assert delete_checkpoint(prefix + "run/step1", missing_ok=True) == []
    assert list(client.list(prefix)) == before


def test_a_checkpoint_with_metadata_for_each_rank_is_deleted_whole(client, prefix, tmp_path):
    dcp.save({"step": torch.tensor(1)}, storage_writer=dcp.FileSystemWriter(tmp_path), use_collectives=False)
    for path in tmp_path.iterdir():
        client.upload_file(path, prefix + path.name)
    assert len(delete_checkpoint(prefix)) == 2
    assert not list(client.list(prefix))
