"""The libraries that reach a bucket through fsspec, and the state of a dataset under torchdata."""

import datasets
import fsspec
import pandas
import pyarrow.parquet
import pytest
import torch
import torch.distributed.checkpoint as dcp
from examples import run_example
from torchdata.stateful_dataloader import StatefulDataLoader

from openlake import Client
from openlake.torch import IterableDataset, MapDataset, StorageReader, StorageWriter, delete_checkpoint

TABLE = pandas.DataFrame({"number": range(1000), "label": ["a", "b"] * 500})


@pytest.fixture
def client(cluster):
    with Client() as client:
        yield client


def test_the_example_for_fsspec_and_partitioned_tables(client, bucket, tmp_path, monkeypatch):
    monkeypatch.setattr(datasets.config, "HF_DATASETS_CACHE", tmp_path)
    monkeypatch.setattr(datasets.config, "HF_UPDATE_DOWNLOAD_COUNTS", False)
    names = run_example("fsspec", bucket, table=TABLE)
    assert names["again"].equals(TABLE) and [row["number"] for row in names["rows"]] == list(range(1000))
    TABLE.to_parquet(f"openlake://{bucket}/parts", partition_cols=["label"])
    assert sorted(pandas.read_parquet(f"openlake://{bucket}/parts")["number"]) == list(range(1000))
    datasets.Dataset.from_pandas(TABLE).save_to_disk(f"openlake://{bucket}/saved")
    assert datasets.load_from_disk(f"openlake://{bucket}/saved")[7] == {"number": 7, "label": "b"}
    with client.open(f"s3://{bucket}/file", "wb") as file:
        pyarrow.parquet.write_table(pyarrow.Table.from_pandas(TABLE), file)
    with client.open(f"s3://{bucket}/file") as file:
        assert pyarrow.parquet.read_table(file).to_pandas().equals(TABLE)


def test_checkpoints_by_id_under_the_scheme_s3_and_their_deletion(client, bucket, monkeypatch):
    monkeypatch.setattr("os.sync", lambda: None)
    run_example("Use it for s3://", bucket)
    assert type(fsspec.filesystem("s3")).__name__ == "OpenLakeFileSystem"
    state, loaded = {"weight": torch.rand(100, 100)}, {"weight": torch.zeros(100, 100)}
    first, second = f"s3://{bucket}/step-1", f"s3://{bucket}/step-10"
    dcp.save(state, checkpoint_id=first)
    dcp.save(state, storage_writer=StorageWriter(second))
    dcp.load(loaded, checkpoint_id=first)
    assert torch.equal(loaded["weight"], state["weight"])
    notes = client.put_from(f"{first}/notes.txt", b"kept").url
    assert delete_checkpoint(first)[0] == f"{first}/.metadata" and StorageReader(second).exists()
    assert len(delete_checkpoint(second)) == 2 and [info.url for info in client.list(f"s3://{bucket}")] == [notes]


def test_a_checkpoint_in_a_bucket_with_dots_under_a_name_like_a_pattern(s3, bucket, monkeypatch):
    monkeypatch.setattr("os.sync", lambda: None)
    s3.create_bucket(Bucket=f"a.{bucket}")
    state, loaded = {"weight": torch.rand(10)}, {"weight": torch.zeros(10)}
    for _ in range(2):
        dcp.save(state, checkpoint_id=f"openlake://a.{bucket}/run[1] ü+%41")
    dcp.load(loaded, checkpoint_id=f"openlake://a.{bucket}/run[1] ü+%41")
    assert torch.equal(loaded["weight"], state["weight"])


@pytest.fixture
def images(client, bucket):
    for number in range(50):
        client.put_from(f"s3://{bucket}/datasets/images/{number:02}", bytes([number]))
    return f"s3://{bucket}/datasets/images/"


def first_byte(sample):
    return sample.data[0]


@pytest.mark.parametrize("workers", [0, 2])
@pytest.mark.parametrize("stop", [3, 13])
def test_a_loader_resumes_within_an_epoch_without_reading_earlier_samples(client, images, workers, stop):
    def start(source=images, seed=0):
        dataset = IterableDataset(source, first_byte, shuffle=True, seed=seed)
        return dataset, StatefulDataLoader(dataset, batch_size=4, num_workers=workers, collate_fn=list)

    listed = list(client.list(images))
    dataset, loader = start()
    epochs = [dataset.set_epoch(epoch) or list(loader) for epoch in (5, 6)]
    dataset.set_epoch(5)
    batches = iter(loader)
    used, state = [next(batches) for _ in range(stop)], loader.state_dict()
    del batches, loader
    _, other = start(seed=1)
    other.load_state_dict(state)
    with pytest.raises(ValueError, match="seed 0 instead of 1"):
        list(other)
    for number in sum(used, []):
        client.delete(listed[number].url)
    dataset, loader = start(listed)
    loader.load_state_dict(state)
    assert used + list(loader) == epochs[0]
    for number in sum(used, []):
        client.put_from(listed[number].url, bytes([number]))
    dataset.set_epoch(6)
    assert list(loader) == epochs[1]


def test_the_example_for_a_resume(bucket, images):
    assert len(run_example("Resume within an epoch", bucket)["rest"]) == 6


class Doubled(IterableDataset):
    def __iter__(self):
        return (record for number in super().__iter__() for record in (number, -number))


def test_a_subclass_with_several_records_for_each_object_loses_none(images):
    first, second = (StatefulDataLoader(Doubled(images, first_byte), batch_size=3, collate_fn=list) for _ in range(2))
    used = next(iter(first))
    second.load_state_dict(first.state_dict())
    assert used + sum(second, []) == [record for number in range(50) for record in (number, -number)]


def test_a_dataset_reads_the_versions_that_it_is_given(client, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    url = f"s3://{bucket}/sample"
    first, empty, _ = (client.put_from(url, data) for data in (b"first", b"", b"newest"))
    source = [first, url, empty]
    assert [sample.data for sample in IterableDataset(source)] == [b"first", b"newest", b""]
    assert MapDataset(source)[-3].data == b"first"
