"""`from_pretrained` streams the weights into their devices, and gives whole files to all code that reads them itself."""

import os

import pytest
import safetensors.torch
import torch
from transformers import AutoModel, AutoModelForCausalLM, LlamaConfig, LlamaForCausalLM

from openlake import Client, ModelChangedError, _streamed_weights
from openlake._pretrained_folder import PretrainedFolder
from openlake.transformers import from_pretrained, save_pretrained


@pytest.fixture
def client(cluster):
    with Client("http") as client:
        yield client


@pytest.fixture
def model(client, prefix):
    sizes = {"vocab_size": 2048, "hidden_size": 64, "intermediate_size": 256, "num_hidden_layers": 12}
    model = LlamaForCausalLM(LlamaConfig(**sizes, num_attention_heads=2))
    save_pretrained(model, prefix, max_shard_size="2MB")
    return model


@pytest.fixture
def filled(monkeypatch):
    """The files that got their content."""
    names, fill = [], PretrainedFolder._fill
    monkeypatch.setattr(PretrainedFolder, "_fill", lambda folder, weights, ranks: names.extend(weights) or fill(folder, weights, ranks))
    return names


def assert_same(loaded, model):
    torch.testing.assert_close(loaded.state_dict(), model.state_dict(), rtol=0, atol=0)


@pytest.mark.parametrize("options", [{}, {"device_map": "cpu"}, {"device_map": "auto", "dtype": "auto"}])
def test_no_file_gets_the_weights(client, prefix, model, filled, monkeypatch, options):
    monkeypatch.setattr(_streamed_weights, "READ_AHEAD_BYTES", 200_000)
    assert_same(from_pretrained(AutoModelForCausalLM, prefix, client=client, **options), model)
    assert filled == []


def test_tensors_that_the_model_lacks_or_asks_for_late_stall_nothing(client, prefix, model, monkeypatch):
    monkeypatch.setattr(_streamed_weights, "READ_AHEAD_BYTES", 200_000)
    monkeypatch.setattr(_streamed_weights, "_MAX_PASSED_BYTES", 0)
    assert_same(from_pretrained(AutoModel, prefix, client=client), model.model)
    monkeypatch.setattr("transformers.core_model_loading.dot_natural_key", Reversing())
    assert_same(from_pretrained(AutoModelForCausalLM, prefix, client=client), model)


class Reversing:
    """Sorts the tensors backwards the first time, which is for the read-ahead."""

    def __init__(self):
        self._seen = set()

    def __call__(self, name):
        is_first = name not in self._seen
        self._seen.add(name)
        return [-byte if is_first else byte for byte in name.encode()]


def test_a_failed_read_is_the_error_of_the_load(client, prefix, model, monkeypatch):
    def delete_shards(*arguments):
        for info in list(client.list(prefix)):
            client.delete(info.url)
        return needs_files(*arguments)

    needs_files = _streamed_weights._needs_files
    monkeypatch.setattr(_streamed_weights, "_needs_files", delete_shards)
    with pytest.raises(ModelChangedError, match="has no objects"):
        from_pretrained(AutoModelForCausalLM, prefix, client=client)


def test_a_class_that_opens_the_files_finds_the_weights(client, prefix, model):
    class Reading(LlamaForCausalLM):
        @classmethod
        def from_pretrained(cls, folder):
            files = [os.path.join(folder, name) for name in os.listdir(folder) if name.endswith(".safetensors")]
            return {name: tensor.clone() for file in files for name, tensor in safetensors.torch.load_file(file).items()}

    torch.testing.assert_close(from_pretrained(Reading, prefix, client=client), dict(model.state_dict()), rtol=0, atol=0)


def test_a_load_that_bypasses_the_stream_is_refused_and_its_remedy_works(client, prefix, model, monkeypatch):
    monkeypatch.setattr(LlamaForCausalLM, "_load_pretrained_model", staticmethod(LlamaForCausalLM._load_pretrained_model.__wrapped__))
    with pytest.raises(RuntimeError, match="reads its weights itself: pass disable_mmap=True"):
        from_pretrained(AutoModelForCausalLM, prefix, client=client)
    assert_same(from_pretrained(AutoModelForCausalLM, prefix, client=client, disable_mmap=True), model)


def test_layers_that_a_lack_of_memory_puts_on_the_disk_get_files(client, prefix, model, filled):
    loaded = from_pretrained(AutoModelForCausalLM, prefix, client=client, device_map="auto", max_memory={"cpu": "2MB"})
    assert "disk" in loaded.hf_device_map.values() and filled
    with torch.no_grad():
        assert torch.equal(loaded(tokens := torch.arange(8)[None]).logits, model(tokens).logits)
