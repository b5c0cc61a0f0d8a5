"""The model through transformers."""

import uuid

import torch
import transformers
from device import DEVICE, elapsed_seconds, size_of, synchronize, verify_loaded
from floors import tcp_floor
from llama import CONFIG, MODEL, load, load_file_row, random_weights, store_model
from rows import GB, Ratio, attempt, durations, report, throughput, values
from store import BUCKET, delete_all, warm_client
from transformers import AutoModelForCausalLM, LlamaConfig, LlamaForCausalLM

import openlake.transformers

_FLOOR = "floor: load_file + transformers"
_SAVED = f"{BUCKET}/pretrained/"
_PLACEMENT = {"device_map": str(DEVICE), "dtype": torch.bfloat16}


def pretrained() -> None:
    transformers.logging.disable_progress_bar()
    client, weights = warm_client(), random_weights()
    reference, size = load_file_row(client, weights), size_of(weights)
    store_model(client, weights)

    def from_tensors() -> LlamaForCausalLM:
        model = LlamaForCausalLM.from_pretrained(None, config=LlamaConfig.from_dict(dict(CONFIG)), state_dict=dict(weights), **_PLACEMENT)
        synchronize()
        return model

    durations("transformers", lambda: {"from tensors on the GPU": elapsed_seconds(from_tensors)})
    with attempt(_FLOOR):
        seconds = size / GB / values[reference] + values["transformers: from tensors on the GPU"]
        report(_FLOOR, size / GB / seconds, f"{size / GB / seconds:6.2f} GB/s {seconds:6.3f} s")
    throughput(
        "from_pretrained",
        size,
        lambda: openlake.transformers.from_pretrained(AutoModelForCausalLM, MODEL, client=client, progress=False, **_PLACEMENT),
        check=lambda model: verify_loaded(model.state_dict(), weights),
        ratios=[Ratio(reference, at_least=0.9), Ratio(_FLOOR)],
        with_host_memory=True,
    )
    model = from_tensors()
    throughput(
        "save_pretrained",
        size,
        lambda: openlake.transformers.save_pretrained(model, _SAVED, client=client, progress=False),
        prepare=lambda: delete_all(client, _SAVED),
        check=lambda _: verify_loaded(load(client, _SAVED), weights),
        ratios=[Ratio(tcp_floor(), at_least=0.45)],
        with_host_memory=True,
    )
    throughput(
        "save_pretrained over another model",
        size,
        lambda: openlake.transformers.save_pretrained(model, _SAVED, client=client, progress=False),
        prepare=lambda: model.config.update({"revision_id": uuid.uuid4().hex}),
        check=lambda _: verify_loaded(load(client, _SAVED), weights),
        ratios=[Ratio(tcp_floor(), at_least=0.45)],
    )
    delete_all(client, _SAVED)
