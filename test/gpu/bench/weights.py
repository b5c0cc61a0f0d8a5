"""The loaders of safetensors files, compared with `load_file` of the model."""

from collections.abc import Callable

import torch
from device import DEVICE, Tensors, poison, random_bytes, size_of, sized, verify, verify_loaded
from floors import tcp_floor
from llama import MODEL, load, load_file_row, module_of, random_weights, store_model
from rows import Ratio, throughput
from store import BUCKET, warm_client

import openlake.torch
from openlake.torch._iterate import iter_as_engines


def loads() -> None:
    client, weights = warm_client(), random_weights()
    reference, shards, size = load_file_row(client, weights), store_model(client, weights), size_of(weights)

    def into_parameters(name: str, fill: Callable[[torch.nn.Module, Tensors], object], dtype: torch.dtype, goal: float) -> None:
        parameters = {key: torch.empty_like(tensor, dtype=dtype) for key, tensor in weights.items()}
        model = module_of(parameters)

        def check(_: object) -> None:
            for key, tensor in weights.items():
                verify({key: parameters[key]}, {key: tensor.to(dtype)})

        throughput(
            name,
            size,
            lambda: fill(model, parameters),
            prepare=lambda: poison(parameters.values()),
            check=check,
            ratios=[Ratio(reference, at_least=goal)],
            with_host_memory=True,
        )

    def load_model(model: torch.nn.Module, _: Tensors) -> None:
        openlake.torch.load_model(model, MODEL, client=client, progress=False)

    def load_as_engine(_: torch.nn.Module, parameters: Tensors) -> None:
        for name, tensor in iter_as_engines(client, shards, lambda _: True, progress=False):
            parameters[name].copy_(tensor)

    into_parameters("load_model", load_model, torch.bfloat16, 0.9)
    throughput(
        "iter_tensors",
        size,
        lambda: dict(openlake.torch.iter_tensors(MODEL, DEVICE, client=client, progress=False)),
        check=lambda loaded: verify_loaded(loaded, weights),
        ratios=[Ratio(reference, at_least=0.9)],
        with_host_memory=True,
    )
    into_parameters("the engines' loader", load_as_engine, torch.bfloat16, 0.9)
    into_parameters("load_model, bf16 into fp32", load_model, torch.float32, 0.8)


def small() -> None:
    client, url, count = warm_client(), f"{BUCKET}/small.safetensors", sized(20_000, 100)
    reference = load_file_row(client, random_weights())
    tensors = {f"experts.{number}": random_bytes(100_000) for number in range(count)}
    throughput(
        f"save_file, {count} tensors of 100 kB",
        size_of(tensors),
        lambda: openlake.torch.save_file(tensors, url, client=client, progress=False),
        prepare=lambda: client.delete(url),
        check=lambda _: verify_loaded(load(client, url), tensors),
        ratios=[Ratio(tcp_floor())],
    )
    throughput(
        f"load_file, {count} tensors of 100 kB",
        size_of(tensors),
        lambda: load(client, url),
        check=lambda loaded: verify_loaded(loaded, tensors),
        ratios=[Ratio(reference, at_least=0.5)],
    )
    client.delete(url)
