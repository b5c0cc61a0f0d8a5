"""What frameworks find in the local folder of a model, and the tensors that an index omits."""

import json
import pickle
from pathlib import Path

import pytest
import safetensors.torch
import torch
from transformers import AutoConfig, AutoModelForCausalLM, AutoTokenizer, LlamaConfig

from openlake import Client
from openlake._engine_weights import stream_weights
from openlake._model_mirror import mirror_model
from openlake.torch import Chunk, iter_tensors, load_file, load_model, save_file
from openlake.transformers import from_pretrained, save_pretrained

FIRST, SECOND, INDEX = "model-00001-of-00002.safetensors", "model-00002-of-00002.safetensors", "model.safetensors.index.json"


def weights(**values):
    return safetensors.torch.save({name: torch.full((2,), float(value)) for name, value in values.items()})


def values(tensors):
    return {name: int(tensor[0]) for name, tensor in dict(tensors).items()}


def index(**files):
    return json.dumps({"metadata": {}, "weight_map": files}).encode()


@pytest.fixture
def client(cluster):
    """One transport is enough here."""
    with Client() as client:
        yield client


@pytest.fixture
def put(client, prefix):
    def put(files):
        for name, data in files.items():
            client.put_from(prefix + name, data)
        return files

    return put


def test_tensors_that_the_index_omits_are_loaded(client, prefix, put):
    put({FIRST: weights(v=1), SECOND: weights(w=2, w_scale=3), INDEX: index(v=FIRST, w=SECOND)})
    assert values(load_file(prefix)) == values(iter_tensors(prefix + INDEX)) == {"v": 1, "w": 2, "w_scale": 3}
    for names in (["w_scale"], lambda name: name.endswith("_scale")):
        assert values(load_file(prefix, names=names, slices={"w_scale": slice(1)})) == {"w_scale": 3}
    model = torch.nn.ParameterDict({name: torch.zeros(2) for name in ("v", "w", "w_scale")})
    assert load_model(model, prefix) == ([], []) and model["w_scale"][0] == 3
    client.delete(prefix + SECOND)
    with pytest.warns(RuntimeWarning, match=f"cannot read .*{SECOND}"):
        assert values(load_file(prefix, names=lambda name: name == "v")) == {"v": 1}


def test_the_index_decides_between_duplicates_and_otherwise_the_last_shard(prefix, put):
    put({FIRST: weights(v=1, scale=1), SECOND: weights(v=2, w=2, scale=2), INDEX: index(v=FIRST, w=SECOND)})
    with pytest.warns(RuntimeWarning, match=f"'v' from .*{FIRST}, .* transformers loads .*{SECOND}"):
        assert values(load_file(prefix)) == {"v": 1, "w": 2, "scale": 2}
    assert [values(load_file(prefix, names=[name])) for name in ("v", "scale")] == [{"v": 1}, {"scale": 2}]


def test_arguments_without_an_effect_are_refused(prefix):
    tensors, url = {"v": torch.ones(8), "w": torch.ones(8)}, prefix + "small.safetensors"
    save_file(tensors, url)
    assert list(load_file(url, names=["v"], slices={"w": slice(1)})) == ["v"]
    for names in (["v"], lambda _: True):
        with pytest.raises(KeyError, match="typo"):
            load_file(url, names=names, slices={"typo": slice(1)})
    with pytest.raises(TypeError, match="slices is"):
        load_file(url, slices=Chunk(0, 0, 2))
    save_pretrained(LlamaConfig(), prefix)
    assert from_pretrained(AutoConfig, prefix, revision="main", token=False).model_type == "llama"
    for name in ("revision", "version_id", "ServerSideEncryption"):
        with pytest.raises(ValueError, match=f"{name} is"):
            from_pretrained(AutoConfig, prefix, **{name: "v2"})
    for name in ("revision", "subfolder", "repo_id", "distributed_checkpoint"):
        with pytest.raises(ValueError, match=f"{name} is"):
            save_pretrained(LlamaConfig(), prefix, **{name: "v2"})


def test_an_engine_finds_heads_whole_and_only_the_headers_of_streamed_files(client, prefix, put, tmp_path):
    heads = ["2_Dense/model.safetensors", "dense/pytorch_model.bin", "adapters/a/adapter_model.safetensors", "head.safetensors", "head.pt"]
    whole = put({"config.json": b"{}", "modules.json": b'[{"path": "dense"}]', INDEX: index(v=FIRST, w=SECOND)})
    whole |= put(dict.fromkeys(heads, weights(head=7)))
    streamed = put(dict.fromkeys((FIRST, SECOND, "consolidated.safetensors", "vision/model.safetensors"), weights(v=1, w=2)))
    put(dict.fromkeys(("pytorch_model.bin", "optimizer.pt", "checkpoint-5/head.pt", "onnx/model.onnx", "data/0.json"), b"large"))
    folder = Path(mirror_model(client, prefix, tmp_path))
    found = {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}
    assert found.keys() == {*whole, *streamed, "pytorch_model.bin"} and whole.items() <= found.items()
    for name, data in streamed.items():
        assert found[name] == data[:-16]
        with pytest.raises(safetensors.SafetensorError, match="incomplete metadata"):
            safetensors.torch.load_file(folder / name)
    with pytest.raises(pickle.UnpicklingError):
        torch.load(folder / "pytorch_model.bin")

    unchanged = (folder / "head.safetensors").stat().st_ino
    damaged = {"config.json": b"", "head.pt": bytes(len(whole["head.pt"])), FIRST: bytes(len(found[FIRST]))}
    for name, data in damaged.items():
        (folder / name).write_bytes(data)
    assert Path(mirror_model(client, prefix, tmp_path)) == folder and (folder / "head.safetensors").stat().st_ino == unchanged
    assert [name for name in damaged if (folder / name).read_bytes() != found[name]] == []


def test_the_files_that_an_engine_selects_are_streamed_whole(client, prefix, put, tmp_path):
    def streamed(*names, is_default=True):
        folder = mirror_model(client, prefix, tmp_path)
        return stream_weights(prefix, folder, lambda: [f"{folder}/{name}" for name in names], is_default, lambda name: name != "unused", {})

    put({"pytorch_model.bin": b"pickle"})
    assert streamed("pytorch_model.bin") is None
    assert Path(mirror_model(client, prefix, tmp_path), "pytorch_model.bin").read_bytes() == b"pickle"
    put({FIRST: weights(v=1, unused=1), SECOND: weights(v=2, w_scale=3), INDEX: index(v=FIRST, absent=SECOND)})
    put({"mtp.safetensors": weights(mtp=4)})
    assert values(streamed(FIRST, SECOND, "mtp.safetensors")) == {"v": 2, "w_scale": 3, "mtp": 4}
    assert values(streamed("mtp.safetensors", is_default=False)) == {"mtp": 4}


CODE = """
from transformers import LlamaConfig, LlamaForCausalLM
class OwnConfig(LlamaConfig):
    model_type = "own"
    extra_files = ("head.safetensors",)
class OwnModel(LlamaForCausalLM):
    config_class = OwnConfig
"""


def test_a_model_with_code_in_the_root_named_weights_a_head_and_its_own_generate(prefix, put, tmp_path, monkeypatch):
    monkeypatch.setattr("transformers.dynamic_module_utils.HF_MODULES_CACHE", str(tmp_path))
    torch.manual_seed(0)
    config = LlamaConfig(vocab_size=8, hidden_size=8, intermediate_size=8, num_hidden_layers=1, num_attention_heads=2)
    state = AutoModelForCausalLM.from_config(config).state_dict()
    own = {"model_type": "own", "auto_map": {"AutoConfig": "own.OwnConfig", "AutoModelForCausalLM": "own.OwnModel"}}
    put({"own.py": CODE.encode(), "custom_generate/generate.py": b"def generate(model, **_):\n    return 'own'\n"})
    put({"v1/config.json": json.dumps(config.to_dict() | own | {"transformers_weights": "model.v1.safetensors"}).encode()})
    put({"v1/head.safetensors": safetensors.torch.save({"lm_head.weight": state["lm_head.weight"]})})
    put({"v1/model.v1.safetensors": safetensors.torch.save({name: state[name] for name in state if name != "lm_head.weight"})})
    model = from_pretrained(AutoModelForCausalLM, prefix, subfolder="v1", trust_remote_code=True)
    torch.testing.assert_close(model.state_dict(), state)
    assert type(model).__name__ == "OwnModel"
    save_pretrained(model, prefix)
    assert from_pretrained(AutoModelForCausalLM, prefix, trust_remote_code=True).generate() == "own"


def test_a_tokenizer_has_the_same_files_in_each_run(client, prefix, put, tmp_path):
    put({"bpe.codes": b"w a 1\n"})
    put({"tokenizer_config.json": b'{"tokenizer_class": "PhobertTokenizer"}', "vocab.txt": b"walrus 1\n"})
    first = from_pretrained(AutoTokenizer, prefix, cache_dir=tmp_path / "cache")
    put({"predictions.jsonl": b"{}", "train.log": b"step 1"})
    second = from_pretrained(AutoTokenizer, prefix, cache_dir=tmp_path / "cache")
    assert first.vocab_file == second.vocab_file and Path(first.vocab_file).is_relative_to(tmp_path / "cache")
    save_pretrained(pickle.loads(pickle.dumps(first)), prefix + "saved")
    assert client.get(prefix + "saved/bpe.codes") == b"w a 1\n" and first.name_or_path == prefix
