"""Tiny models whose weights all equal the number of their save, and the programs that read their folders."""

import contextlib
import json
import warnings
from pathlib import Path
from unittest import mock

import safetensors.torch
import torch
import transformers

from openlake._engine_weights import stream_weights
from openlake._model_mirror import mirror_model
from openlake.torch import load_file
from openlake.transformers import from_pretrained

INDEX = "model.safetensors.index.json"
Model = transformers.LlamaForCausalLM
# The largest shard for a number of files.
SHARD_BYTES = {1: 10**9, 2: 6000, 3: 4200}


def llama(number, **fields):
    sizes = {"vocab_size": 32, "hidden_size": 16, "intermediate_size": 8, "num_hidden_layers": 1, "num_attention_heads": 2}
    model = Model(transformers.LlamaConfig(**sizes, **fields))
    for parameter in model.parameters():
        parameter.data.fill_(number)
    return model


def numbers_in(tensors):
    return {int(tensor.flatten()[0]) for tensor in tensors}


def numbers_of(model):
    return numbers_in(model.parameters()) | ({model.config.step} if hasattr(model.config, "step") else set())


def stored(client, prefix):
    return {info.url[len(prefix) :]: client.get(info.url) for info in client.list(prefix)}


class Replica:
    """A state of a folder, in a bucket for our loaders and in a folder for the others."""

    def __init__(self, client, prefix, folder):
        self.client, self.prefix, self.folder, self.files = client, prefix, folder / "model", {}
        self.folder.mkdir()

    def become(self, files):
        for name in self.files.keys() - files.keys():
            self.client.delete(self.prefix + name)
            (self.folder / name).unlink()
        for name, data in files.items() - self.files.items():
            self.client.put_from(self.prefix + name, data)
            (self.folder / name).write_bytes(data)
        self.files = files

    def _as_vllm(self):
        names = [name for name in self.files if name.endswith(".safetensors")]
        names = set(json.loads(self.files[INDEX])["weight_map"].values()) if INDEX in self.files else names
        return numbers_in(tensor for name in names for tensor in safetensors.torch.load_file(self.folder / name).values())

    def _as_our_engine_loaders(self):
        folder = mirror_model(self.client, self.prefix, self.folder.parent)
        config = json.loads(Path(folder, "config.json").read_text())

        def choose():
            names = set(json.loads(self.files[INDEX])["weight_map"].values()) if INDEX in self.files else None
            return [Path(folder, name) for name in names] if names else list(Path(folder).glob("*.safetensors"))

        with mock.patch("openlake._engine_weights.Client", lambda _: contextlib.nullcontext(self.client)):
            tensors = list(stream_weights(self.prefix, folder, choose, True, lambda _: True, {}))
        return numbers_in(tensor for _, tensor in tensors) | ({config["step"]} if "step" in config else set())

    def loads(self, **options):
        """For each loader that succeeds, the saves from which it has weights or a configuration."""
        loaders = {
            "transformers": lambda: numbers_of(Model.from_pretrained(self.folder, **options)),
            "from_pretrained": lambda: numbers_of(from_pretrained(Model, self.prefix, client=self.client, **options)),
        }
        if "config.json" not in self.files:
            # The class would take its default configuration, of 7 billion parameters.
            loaders = {}
        if not options:
            loaders["load_file"] = lambda: numbers_in(load_file(self.prefix, client=self.client).values())
            loaders |= {"engines": self._as_our_engine_loaders, "vLLM": self._as_vllm}
        found = {}
        for name, load in loaders.items():
            with warnings.catch_warnings(action="ignore"), contextlib.suppress(OSError, ValueError):
                found[name] = load()
        return found


class Pipeline:
    """Saves as diffusers does: each component into a subfolder, and not through transformers."""

    def __init__(self, number):
        self.number = number

    def save_pretrained(self, folder):
        Path(folder, "model_index.json").write_text("{}")
        Path(folder, "unet").mkdir()
        files = {name: f"diffusion_pytorch_model-0000{number}-of-00002.safetensors" for number, name in enumerate("ab", 1)}
        for name, file in files.items():
            safetensors.torch.save_file({name: torch.full((1,), self.number)}, Path(folder, "unet", file))
        Path(folder, "unet/diffusion_pytorch_model.safetensors.index.json").write_text(json.dumps({"weight_map": files}))
