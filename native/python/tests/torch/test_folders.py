"""A folder of weights means the same here as to transformers and vLLM."""

import json
import types

import pytest
import safetensors.torch
import torch
import transformers

from openlake import Client
from openlake.torch import SafetensorsError, load_file, load_model, read_metadata, save_file, save_model

INDEX = "model.safetensors.index.json"

pytestmark = pytest.mark.filterwarnings("error::RuntimeWarning")


@pytest.fixture
def client(cluster):
    """Nothing here depends on the transport."""
    with Client("http") as client:
        yield client


SIZES = {"vocab_size": 32, "hidden_size": 16, "intermediate_size": 8, "num_hidden_layers": 1, "num_attention_heads": 2}


def llama():
    return transformers.LlamaForCausalLM(transformers.LlamaConfig(**SIZES, tie_word_embeddings=True))


def names(client, prefix):
    return [entry.url.removeprefix(prefix) for entry in client.list(prefix)]


def upload(client, folder, prefix):
    for file in folder.iterdir():
        client.put_from(prefix + file.name, file.read_bytes())


def from_pretrained(client, prefix, folder):
    folder.mkdir()
    for name in names(client, prefix):
        (folder / name).write_bytes(client.get(prefix + name))
    return transformers.LlamaForCausalLM.from_pretrained(folder)


def filled(value):
    return {name: torch.full((10,), float(value)) for name in "abc"}


def remove_save_id_from_index(client, prefix):
    """As release 0.2.0 wrote it."""
    client.put_from(prefix + INDEX, json.dumps({**json.loads(client.get(prefix + INDEX)), "metadata": {}}).encode())


@pytest.mark.parametrize(("old_shard_bytes", "new_shard_bytes"), [(10**9, 10**9), (2000, 10**9), (2000, 5000)])
def test_a_save_replaces_the_weights_of_transformers(client, prefix, tmp_path, old_shard_bytes, new_shard_bytes):
    llama().save_pretrained(tmp_path / "old", max_shard_size=old_shard_bytes)
    upload(client, tmp_path / "old", prefix)
    model = llama()
    save_model(model, prefix, max_shard_bytes=new_shard_bytes, client=client)
    saved = ["model.safetensors"] if old_shard_bytes == 10**9 else [*shards(client, prefix), INDEX]
    assert names(client, prefix) == ["config.json", "generation_config.json", *saved]
    ours = llama()
    load_model(ours, prefix, client=client)
    for loaded in (ours, from_pretrained(client, prefix, tmp_path / "copy")):
        torch.testing.assert_close(loaded.state_dict(), model.state_dict(), rtol=0, atol=0)


def test_weights_in_other_formats_stay_unless_readers_prefer_them(client, prefix):
    for name in ("pytorch_model.bin", "model-00001-of-00009.safetensors/nested", "model.fp16.safetensors"):
        client.put_from(prefix + name, b"old")
    before = names(client, prefix)
    with pytest.warns(RuntimeWarning, match="vLLM loads model.fp16.safetensors together"):
        save_file(filled(1), prefix + "model.safetensors", client=client)
    assert set(before) < set(names(client, prefix))
    save_file(filled(2), prefix + "consolidated.safetensors", client=client)
    for url in (prefix, prefix + "model.safetensors"):
        with pytest.raises(FileExistsError, match="the old consolidated.safetensors.* would stay in effect"):
            save_file(filled(3), url, client=client)
    assert load_file(prefix + "model.safetensors", client=client)["a"][0] == 1


def test_a_save_says_what_it_may_not_list_or_delete(client, prefix, s3, bucket):
    save_file(filled(1), prefix, client=client)

    def anonymous(*actions):
        resources = [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]
        statement = {"Effect": "Allow", "Principal": "*", "Action": actions, "Resource": resources}
        s3.delete_public_access_block(Bucket=bucket)
        s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
        return Client("http", anonymous=True)

    for url in (prefix, prefix.rstrip("/")):
        assert load_file(url, client=anonymous("s3:GetObject"))["a"][0] == 1
    with pytest.warns(RuntimeWarning, match="s3:ListBucket is denied"):
        save_file(filled(2), prefix, client=anonymous("s3:PutObject"))
    with pytest.warns(RuntimeWarning, match="the model is saved, but the older .* cannot be deleted"):
        save_file(filled(3), prefix, client=anonymous("s3:PutObject", "s3:ListBucket"))
    previous = shards(client, prefix)
    with pytest.warns(RuntimeWarning, match="s3:ListBucket is denied"):
        save_file(filled(4), prefix, client=anonymous("s3:PutObject", "s3:GetObject", "s3:DeleteObject"))
    assert set(previous).isdisjoint(names(client, prefix))
    assert load_file(prefix, client=client)["a"][0] == 4


def test_a_load_chooses_as_transformers_does(client, prefix):
    def put(name, tensors):
        client.put_from(prefix + name, safetensors.torch.save(tensors))

    put("consolidated.safetensors", {"other": torch.ones(1)})
    assert list(load_file(prefix, client=client)) == ["other"]
    put("model-00001-of-00001.safetensors", filled(1))
    assert list(load_file(prefix, client=client)) == list("abc")
    put("model.safetensors", filled(2))
    with pytest.warns(RuntimeWarning, match="and not model-00001-of-00001.safetensors$"):
        assert load_file(prefix, client=client)["a"][0] == 2
    save_file(filled(3), prefix, replace=True, client=client)
    put("model.safetensors", filled(4))
    remove_save_id_from_index(client, prefix)
    with pytest.warns(RuntimeWarning, match="other programs may load the older"):
        assert load_file(prefix, client=client)["a"][0] == 3
    client.delete(prefix + shards(client, prefix)[0])
    with pytest.warns(RuntimeWarning, match="whose shards are gone"):
        assert load_file(prefix, client=client)["a"][0] == 4


def shards(client, prefix):
    return sorted(set(json.loads(client.get(prefix + INDEX))["weight_map"].values()))


def test_a_model_that_an_earlier_release_left_unfinished_fails_until_it_is_saved_again(client, prefix):
    client.put_from(prefix + "model-00001-of-00001.safetensors", safetensors.torch.save(filled(1)))
    client.put_from(prefix + INDEX, json.dumps({"weight_map": {"a": "save-in-progress-or-interrupted.safetensors"}}).encode())
    with pytest.raises(SafetensorsError, match="interrupted"):
        load_file(prefix, client=client)
    save_file(filled(2), prefix, client=client)
    assert names(client, prefix) == [*shards(client, prefix), INDEX]


def test_a_shard_of_another_save_fails_the_load(client, prefix):
    save_file(filled(1), prefix, max_shard_bytes=40, client=client)
    old = client.get(prefix + shards(client, prefix)[0])
    save_file(filled(2), prefix, max_shard_bytes=40, client=client)
    shard = prefix + shards(client, prefix)[0]
    client.put_from(shard, old)
    with pytest.raises(SafetensorsError, match="different saves"):
        load_file(prefix, names=["a"], client=client)
    remove_save_id_from_index(client, prefix)
    with pytest.raises(SafetensorsError, match="different saves"):
        load_file(prefix, names=["c"], client=client)


def test_shards_that_another_program_has_rewritten_still_load(client, prefix):
    save_file(filled(1), prefix, max_shard_bytes=40, client=client)
    for name, file in json.loads(client.get(prefix + INDEX))["weight_map"].items():
        client.put_from(prefix + file, safetensors.torch.save({name: torch.zeros(1)}))
    assert load_file(prefix, names=["b"], client=client)["b"].tolist() == [0]


def test_tied_weights_that_differ_in_the_file_are_an_error(client, prefix):
    model = llama()
    state = {name: tensor.clone() for name, tensor in model.state_dict().items()}
    save_file(state, prefix, client=client)
    load_model(model, prefix, client=client)
    state["lm_head.weight"] += 1
    save_file(state, prefix, client=client)
    with pytest.raises(RuntimeError, match="ties 'lm_head.weight' to 'model.embed_tokens.weight'"):
        load_model(model, prefix, client=client)


@pytest.mark.filterwarnings("ignore:`torch.jit.script` is")
def test_models_need_not_be_ordinary_modules(client, prefix):
    scripted, other = (torch.jit.script(torch.nn.Sequential(torch.nn.Linear(2, 2))) for _ in range(2))
    for model in (scripted, types.SimpleNamespace(state_dict=scripted.state_dict)):
        save_model(model, prefix, client=client)
        load_model(other, prefix, client=client)
        torch.testing.assert_close(other.state_dict(), scripted.state_dict(), rtol=0, atol=0)


def test_tied_weights_have_the_names_of_save_pretrained(client, prefix, tmp_path):
    t5 = transformers.T5Config(vocab_size=32, d_model=8, d_kv=4, d_ff=8, num_layers=1, num_heads=2)
    for model in (llama(), transformers.T5ForConditionalGeneration(t5), transformers.BertForMaskedLM(transformers.BertConfig(**SIZES))):
        model.save_pretrained(tmp_path)
        save_model(model, prefix, client=client)
        assert load_file(prefix, client=client).keys() == safetensors.torch.load_file(tmp_path / "model.safetensors").keys()
        assert load_model(model, prefix, client=client) == ([], [])
    model = torch.nn.ModuleDict([("second", torch.nn.Linear(2, 2, bias=False)), ("first", torch.nn.Linear(2, 2, bias=False))])
    model.first.weight = model.second.weight
    for declared, kept in ((None, "second"), (["second.weight"], "first")):
        model._tied_weights_keys = declared
        save_model(model, prefix + "model.safetensors", replace=True, client=client)
        assert list(load_file(prefix, client=client)) == [f"{kept}.weight"]
    assert read_metadata(prefix + "model.safetensors", client=client) == {"format": "pt", "second.weight": "first.weight"}


def test_names_that_the_hub_does_not_use_are_a_warning(client, prefix):
    experts = transformers.MixtralForCausalLM(transformers.MixtralConfig(**SIZES, num_key_value_heads=2, num_local_experts=2))
    for model in (experts, torch.nn.DataParallel(llama())):
        with pytest.warns(RuntimeWarning, match="save_pretrained would not write"):
            save_model(model, prefix, client=client)


def test_buffers_that_no_file_holds_are_a_warning_unless_they_are_initialized(client, prefix):
    save_model(llama(), prefix, client=client)
    load_model(llama().bfloat16(), prefix, client=client)
    with torch.device("meta"):
        model = llama()
    model.to_empty(device="cpu").tie_weights()
    # Recycled memory could hold the right values.
    model.model.rotary_emb.inv_freq.zero_()
    with pytest.warns(RuntimeWarning, match="non-persistent buffers model.rotary_emb.inv_freq"):
        load_model(model, prefix, client=client)
    plain = torch.nn.Module()
    plain.register_buffer("mask", torch.ones(2), persistent=False)
    with pytest.warns(RuntimeWarning, match="non-persistent buffers mask"):
        load_model(plain, prefix, strict=False, client=client)


def test_a_single_file_above_max_shard_bytes_warns(client, prefix):
    with pytest.warns(RuntimeWarning, match="max_shard_bytes is 40"):
        save_file(filled(1), prefix + "weights.safetensors", max_shard_bytes=40, client=client)
