"""A directory of `makedirs` vanishes with its last file, whichever client of the process has written or deleted that."""

import fsspec
import pytest

from openlake import Client


@pytest.fixture
def fs(cluster, bucket):
    filesystem = fsspec.filesystem("openlake", skip_instance_cache=True)
    filesystem.pipe(f"{bucket}/run/log", b"")
    filesystem.makedirs(f"{bucket}/run/step-1")
    return filesystem


@pytest.mark.parametrize("method", ["put_from", "upload_file", "open", "delete"])
def test_a_made_directory_vanishes_with_a_file_that_only_a_client_has_seen(fs, s3, bucket, method):
    url = f"s3://{bucket}/{(key := 'run/step-1/deep/file')}"
    with Client() as client:
        if method == "delete":
            s3.put_object(Bucket=bucket, Key=key, Body=b"")
        calls = {
            "put_from": lambda: client.put_from(url, b""),
            "upload_file": lambda: client.upload_file(__file__, url),
            "open": lambda: client.open(url, "wb").close(),
            "delete": lambda: client.delete(url),
        }
        calls[method]()
    s3.delete_object(Bucket=bucket, Key=key)
    assert fs.ls(f"{bucket}/run", detail=False) == [f"{bucket}/run/log"]
    assert not fs.exists(f"{bucket}/run/step-1")


def test_a_made_directory_outlasts_other_keys_and_the_deletion_of_a_missing_one(fs, bucket):
    with Client() as client:
        client.put_from(f"s3://{bucket}/run/step-10/file", b"")
        client.delete(f"s3://{bucket}/run/step-1/missing")
    assert fs.isdir(f"{bucket}/run/step-1")
