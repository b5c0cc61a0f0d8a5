"""The samples of `npm run bench:loader`, and each workload as each library's documentation shows it."""

import os
import random
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import boto3
import safetensors.torch
import torch.distributed.checkpoint as dcp
from botocore.config import Config
from runai_model_streamer import SafetensorsStreamer
from s3torchconnector import S3Checkpoint, S3ClientConfig, S3MapDataset
from s3torchconnector.dcp import S3StorageReader, S3StorageWriter
from torch.utils.data import DataLoader, DistributedSampler

import openlake
import openlake.torch

BUCKET, REGION, ENDPOINT = (os.environ[name] for name in ("BUCKET", "AWS_REGION", "AWS_ENDPOINT_URL"))
ROOT = f"s3://{BUCKET}/"
MODEL_KEY, SAMPLES_PREFIX = "model.safetensors", "samples/"
SAMPLE_BYTES = 100 << 10
_POOL = memoryview(random.Random(0).randbytes(2 * SAMPLE_BYTES))
_BOTO3_THREADS = 16


def _sample_body(number):
    return _POOL[number % SAMPLE_BYTES :][: SAMPLE_BYTES - 8]


def sample(number):
    return number.to_bytes(8, "little") + _sample_body(number)


def checked(key, data):
    """The number of a sample whose bytes are all correct. It compares in place, which costs every library the same few microseconds."""
    number = int.from_bytes(data[:8], "little")
    if not (int(key.rpartition("/")[2]) == number and len(data) == SAMPLE_BYTES and data.endswith(_sample_body(number))):
        raise AssertionError(f"{key} has wrong bytes")
    return number


def _numbers(dataset, **options):
    return [number for batch in DataLoader(dataset, batch_size=100, collate_fn=list, **options) for number in batch]


class OpenLake:
    def __init__(self, transport):
        self.client = openlake.Client(transport)

    def load_model(self):
        return openlake.torch.load_file(ROOT + MODEL_KEY, client=self.client)

    def stream_model(self, bound_bytes):
        return openlake.torch.iter_tensors(ROOT + MODEL_KEY, read_ahead_bytes=bound_bytes, client=self.client)

    def save_checkpoint(self, state, prefix):
        dcp.save(state, storage_writer=openlake.torch.StorageWriter(ROOT + prefix, client=self.client))

    def load_checkpoint(self, state, prefix):
        dcp.load(state, storage_reader=openlake.torch.StorageReader(ROOT + prefix, client=self.client))

    def read_samples(self):
        dataset = openlake.torch.IterableDataset(ROOT + SAMPLES_PREFIX, lambda item: checked(item.url, item.data), client=self.client)
        return _numbers(dataset)


class Streamer:
    def load_model(self):
        with SafetensorsStreamer() as streamer:
            streamer.stream_file(ROOT + MODEL_KEY)
            # By default the caller owns the tensors, so they need no clone.
            return dict(streamer.get_tensors())

    def stream_model(self, bound_bytes):
        os.environ["RUNAI_STREAMER_MEMORY_LIMIT"] = str(bound_bytes)
        with SafetensorsStreamer() as streamer:
            streamer.stream_file(ROOT + MODEL_KEY)
            yield from streamer.get_tensors()


class Connector:
    config = S3ClientConfig(force_path_style=True)

    def load_model(self):
        with S3Checkpoint(REGION, endpoint=ENDPOINT, s3client_config=self.config).reader(ROOT + MODEL_KEY) as reader:
            return safetensors.torch.load(reader.read())

    # These two have no argument for the endpoint, and use AWS_ENDPOINT_URL.
    def save_checkpoint(self, state, prefix):
        dcp.save(state, storage_writer=S3StorageWriter(REGION, ROOT + prefix, s3client_config=self.config, thread_count=8))

    def load_checkpoint(self, state, prefix):
        dcp.load(state, storage_reader=S3StorageReader(REGION, ROOT + prefix, s3client_config=self.config))

    def read_samples(self):
        def transform(reader):
            return checked(reader.key, reader.read())

        options = {"region": REGION, "endpoint": ENDPOINT, "s3client_config": self.config}
        dataset = S3MapDataset.from_prefix(ROOT + SAMPLES_PREFIX, transform=transform, **options)
        # The sampler lists the prefix before the workers fork. Otherwise each of them would list it again.
        return _numbers(dataset, sampler=DistributedSampler(dataset, num_replicas=1, rank=0, shuffle=False), num_workers=4)


class Boto3:
    """Files pass through the page cache, with the managed transfers of boto3."""

    def __init__(self):
        self.s3 = boto3.client("s3", endpoint_url=ENDPOINT, config=Config(max_pool_connections=_BOTO3_THREADS))

    def _keys(self, prefix):
        pages = self.s3.get_paginator("list_objects_v2").paginate(Bucket=BUCKET, Prefix=prefix)
        return [entry["Key"] for page in pages for entry in page["Contents"]]

    def load_model(self):
        with tempfile.TemporaryDirectory() as folder:
            self.s3.download_file(BUCKET, MODEL_KEY, f"{folder}/{MODEL_KEY}")
            return safetensors.torch.load_file(f"{folder}/{MODEL_KEY}")

    def save_checkpoint(self, state, prefix):
        with tempfile.TemporaryDirectory() as folder:
            dcp.save(state, storage_writer=dcp.FileSystemWriter(folder, sync_files=False))
            for file in Path(folder).iterdir():
                self.s3.upload_file(str(file), BUCKET, prefix + file.name)

    def load_checkpoint(self, state, prefix):
        with tempfile.TemporaryDirectory() as folder:
            for key in self._keys(prefix):
                self.s3.download_file(BUCKET, key, f"{folder}/{key.removeprefix(prefix)}")
            dcp.load(state, storage_reader=dcp.FileSystemReader(folder))

    def read_samples(self):
        def read(key):
            return checked(key, self.s3.get_object(Bucket=BUCKET, Key=key)["Body"].read())

        with ThreadPoolExecutor(_BOTO3_THREADS) as pool:
            return list(pool.map(read, self._keys(SAMPLES_PREFIX)))
