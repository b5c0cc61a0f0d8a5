"""Programs that need more of a filesystem than reading and writing: loggers that append, DuckDB, and the cache of datasets."""

import csv

import datasets
import duckdb
import fsspec
import pandas
import pytest
from lightning.pytorch.loggers import CSVLogger, TensorBoardLogger
from tensorboard.backend.event_processing.event_accumulator import EventAccumulator


@pytest.fixture
def fs(cluster):
    return fsspec.filesystem("openlake")


def test_the_loggers_of_lightning_keep_every_step(fs, bucket, tmp_path):
    url = f"openlake://{bucket}"
    for logger in (CSVLogger(url, "csv", flush_logs_every_n_steps=4), TensorBoardLogger(url, "board", default_hp_metric=False)):
        logger.log_hyperparams({"rate": 0.1})
        logger.save()
        for step in range(30):
            logger.log_metrics({"loss": step}, step)
        logger.finalize("success")
    with fs.open(f"{bucket}/csv/version_0/metrics.csv", "r") as file:
        assert [int(row["loss"]) for row in csv.DictReader(file)] == list(range(30))
    fs.get(f"{bucket}/board/version_0/", str(tmp_path), recursive=True)
    assert [event.value for event in EventAccumulator(str(tmp_path)).Reload().Scalars("loss")] == list(range(30))
    assert len(fs.glob(f"{bucket}/*/version_0/hparams.yaml")) == 2 and CSVLogger(url, "csv").version == 1


def test_duckdb_reads_and_writes(fs, bucket):
    with duckdb.connect() as database:
        database.register_filesystem(fs)
        database.sql(f"COPY (SELECT * FROM range(100) t(n)) TO 'openlake://{bucket}/t/1.parquet'")
        assert database.sql(f"SELECT sum(n) FROM 'openlake://{bucket}/t/*.parquet'").fetchall() == [(4950,)]


def test_datasets_streams_compressed_files_and_notices_a_replaced_one(bucket, tmp_path, monkeypatch):
    monkeypatch.setattr(datasets.config, "HF_DATASETS_CACHE", tmp_path)
    monkeypatch.setattr(datasets.config, "HF_UPDATE_DOWNLOAD_COUNTS", False)
    url = f"openlake://{bucket}/rows.jsonl.gz"
    for number in (1, 2):
        pandas.DataFrame({"n": [number]}).to_json(url, orient="records", lines=True)
        for options in ({"streaming": True}, {"download_config": datasets.DownloadConfig(cache_dir=tmp_path / "downloads")}):
            assert list(datasets.load_dataset("json", data_files=url, split="train", **options)) == [{"n": number}]
