"""Run:ai Model Streamer at its defaults, from MinIO and from the cluster, compared with `load_file` from the cluster."""

import os

import torch
from device import DEVICE, Tensors, size_of, verify_loaded
from llama import load, load_file_row, random_weights, store_model
from rows import Ratio, throughput
from runai_model_streamer import SafetensorsStreamer
from store import warm_client
from timing import step


def _stream(name: str, shards: list[str], weights: Tensors, ratio: Ratio) -> None:
    os.environ.update(RUNAI_STREAMER_S3_USE_VIRTUAL_ADDRESSING="0", RUNAI_STREAMER_S3_ENDPOINT=os.environ["AWS_ENDPOINT_URL"])

    def stream() -> dict[str, torch.Tensor]:
        with SafetensorsStreamer() as streamer:
            streamer.stream_files(shards, device=str(DEVICE))
            return {key: tensor.to(DEVICE) for key, tensor in streamer.get_tensors()}

    throughput(name, size_of(weights), stream, check=lambda loaded: verify_loaded(loaded, weights), ratios=[ratio])


def runai() -> None:
    client, weights = warm_client(), random_weights()
    _stream("Run:ai from the cluster", store_model(client, weights), weights, Ratio(load_file_row(client, weights), is_inverse=True))


def minio() -> None:
    weights = random_weights()
    with warm_client() as of_cluster:
        reference = load_file_row(of_cluster, weights)
    os.environ.update(step["minio"])
    client = warm_client()
    _stream("Run:ai from MinIO", store_model(client, weights), weights, Ratio(reference, 2 if step["tls"] else 2.5, is_inverse=True))
    throughput(
        "load_file from MinIO",
        size_of(weights),
        lambda: load(client),
        check=lambda loaded: verify_loaded(loaded, weights),
        ratios=[Ratio(reference, is_inverse=True)],
    )
