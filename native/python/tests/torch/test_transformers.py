"""A real model from and to a bucket, compared with a local folder, and tensors one by one."""

import re
import tempfile
import weakref
from pathlib import Path

import pytest
import torch
from examples import run_example
from language_model import MODEL
from transformers import AutoConfig, AutoModelForCausalLM, AutoTokenizer, MixtralConfig

from openlake import Client
from openlake.torch import _iterate, iter_tensors, load_file, save_file
from openlake.transformers import from_pretrained, save_pretrained


@pytest.fixture
def client(cluster):
    with Client() as client:
        yield client


def stored(client, prefix):
    return {info.url[len(prefix) :]: client.get(info.url) for info in client.list(prefix)}


def local(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_the_example_equals_a_local_folder_and_writes_no_weights_to_disk(client, bucket, tmp_path, monkeypatch):
    for path in MODEL.glob("*.*"):
        if path.is_file():
            client.upload_file(path, f"s3://{bucket}/models/llama/{path.name}")
    monkeypatch.setattr(tempfile, "tempdir", tempfile.mkdtemp(dir=tmp_path))
    names = run_example("transformers", bucket)
    assert sum(path.lstat().st_size for path in Path(tempfile.tempdir).rglob("*")) < 10 << 20
    model, tokenizer = AutoModelForCausalLM.from_pretrained(MODEL), AutoTokenizer.from_pretrained(MODEL)
    prompt = "The capital of France is"
    with torch.no_grad():
        logits = names["model"](**names["tokenizer"](prompt, return_tensors="pt")).logits
        assert torch.equal(logits, model(**tokenizer(prompt, return_tensors="pt")).logits)
    assert names["model"].name_or_path == f"s3://{bucket}/models/llama/"
    model.save_pretrained(tmp_path / "saved")
    tokenizer.save_pretrained(tmp_path / "saved")
    saved, expected = stored(client, f"s3://{bucket}/models/llama-tuned/"), local(tmp_path / "saved")
    assert {name: saved[name] == expected.get(name) for name in saved} == dict.fromkeys(expected, True)


CUSTOM_CONFIG = """
from transformers import PretrainedConfig
class CustomConfig(PretrainedConfig):
    model_type = "custom"
"""


def test_a_model_keeps_its_code_and_a_tokenizer_its_text_files(client, prefix, tmp_path, monkeypatch):
    monkeypatch.setattr("transformers.dynamic_module_utils.HF_MODULES_CACHE", str(tmp_path))
    client.put_from(f"{prefix}configuration_custom.py", CUSTOM_CONFIG.encode())
    client.put_from(f"{prefix}config.json", b'{"model_type": "custom", "auto_map": {"AutoConfig": "configuration_custom.CustomConfig"}}')
    assert type(from_pretrained(AutoConfig, prefix, trust_remote_code=True)).__name__ == "CustomConfig"
    vocabulary_and_merges = AutoTokenizer.from_pretrained(MODEL).backend_tokenizer.model.save(str(tmp_path))
    for path in [MODEL / "config.json", MODEL / "tokenizer_config.json", *vocabulary_and_merges]:
        client.upload_file(path, f"{prefix}plain/{Path(path).name}")
    assert from_pretrained(AutoTokenizer, prefix, subfolder="plain")("walrus") == AutoTokenizer.from_pretrained(MODEL)("walrus")


@pytest.fixture
def mixtral():
    """transformers renames its weights when it saves and loads them."""
    sizes = {"vocab_size": 64, "hidden_size": 32, "intermediate_size": 32, "num_hidden_layers": 2}
    return AutoModelForCausalLM.from_config(MixtralConfig(**sizes, num_attention_heads=2, num_key_value_heads=2, num_local_experts=2))


def test_shards_and_variants_equal_local_ones_and_replace_the_previous_model(client, prefix, mixtral, tmp_path):
    save_pretrained(mixtral, prefix)
    for options in ({"max_shard_size": "20KB"}, {"variant": "half"}):
        save_pretrained(mixtral, prefix.rstrip("/"), replace=True, **options)
        mixtral.save_pretrained(tmp_path, **options)
    saved, expected = {re.sub("-[0-9a-f]{16}", "", name): data for name, data in stored(client, prefix).items()}, local(tmp_path)
    assert saved.keys() == expected.keys()
    # Shards and their index also have the save's ID.
    assert all(saved[name] == data for name, data in expected.items() if "-of-" not in name and ".index." not in name)
    for options in ({}, {"variant": "half", "dtype": torch.bfloat16}):
        state = from_pretrained(AutoModelForCausalLM, prefix, **options).state_dict()
        assert all(torch.equal(state[name], tensor.to(state[name].dtype)) for name, tensor in mixtral.state_dict().items())
    with pytest.raises(FileNotFoundError, match="has no objects"):
        from_pretrained(AutoTokenizer, prefix + "missing")


def test_streamed_tensors_are_the_callers_and_stay_within_the_bound(prefix, monkeypatch):
    tensors = {f"t{number:02}": torch.rand(size) for number, size in enumerate([1000, 0, 90_000, 3, 20_000] * 8)}
    save_file(tensors, prefix, max_shard_bytes=1 << 20)
    alive, peaks, allocate = weakref.WeakValueDictionary(), [], _iterate.allocate_unpooled

    def counting(*arguments):
        alive[len(peaks)] = tensor = allocate(*arguments)
        peaks.append(sum(each.nbytes for each in list(alive.values())))
        return tensor

    monkeypatch.setattr(_iterate, "allocate_unpooled", counting)
    assert [name for name, tensor in iter_tensors(prefix, read_ahead_bytes=500_000) if torch.equal(tensor, tensors[name])] == list(tensors)
    assert max(peaks) <= 500_000 + 360_000
    kept = dict(iter_tensors(prefix, read_ahead_bytes=1, names=["t02", "t04"], slices={"t02": slice(5, 9)}))
    assert torch.equal(kept["t02"], tensors["t02"][5:9]) and torch.equal(kept["t04"], tensors["t04"])


def test_the_process_of_a_stream_needs_its_bound_and_one_tensor(client, prefix):
    def peak_mib():
        return int(re.search(r"VmHWM:\s*(\d+)", Path("/proc/self/status").read_text())[1]) >> 10

    save_file({f"t{number:02}": torch.full((2 << 20,), float(number)) for number in range(48)}, prefix)
    # Opens the connections, which have buffers of their own.
    load_file(prefix, names=["t00", "t01", "t02"], client=client)
    Path("/proc/self/clear_refs").write_text("5")
    before = peak_mib()
    assert [int(tensor[-1]) for _, tensor in iter_tensors(prefix, read_ahead_bytes=64 << 20, client=client)] == list(range(48))
    assert peak_mib() - before <= 64 + 8


def test_the_examples_for_tensors_and_files(client, bucket, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    model, prefix = torch.nn.Linear(3000, 3000), f"s3://{bucket}/models/llama/"
    save_file(model.state_dict(), prefix)
    other = torch.nn.Linear(3000, 3000)
    run_example("Tensors one by one", bucket, model=other)
    assert torch.equal(other.weight, load_file(prefix)["weight"])
    assert torch.equal(run_example("Files", bucket, model=model)["state"]["weight"], model.weight)
    assert torch.equal(torch.load("step-100.pt")["weight"], model.weight)
