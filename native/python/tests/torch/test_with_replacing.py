"""A save replaces a model in one write, or raises before it writes. What people do every day is one write."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
import torch
from model_folders import INDEX, SHARD_BYTES, Model, Pipeline, Replica, llama, numbers_in, numbers_of, stored
from peft import LoraConfig, PeftModel, get_peft_model
from tokenizers import Tokenizer, models, pre_tokenizers
from transformers import AutoTokenizer, PreTrainedTokenizerFast, Trainer, TrainingArguments

from openlake import Client
from openlake._invalidated_files import invalid_content
from openlake.torch import load_file, save_file, save_model
from openlake.transformers import from_pretrained, save_pretrained


def tokenizer(words="a b", **options):
    backend = Tokenizer(models.WordLevel({word: number for number, word in enumerate(["?", *words.split()])}, unk_token="?"))
    backend.pre_tokenizer = pre_tokenizers.Whitespace()
    return PreTrainedTokenizerFast(tokenizer_object=backend, unk_token="?", pad_token="?", **options)


def adapter(rank=2):
    return get_peft_model(llama(1), LoraConfig(r=rank, target_modules=["q_proj", "k_proj", "v_proj", "up_proj"]))


# The first save, the second, and the files that the error names.
CONFLICTS = {
    "configuration": (lambda: llama(1, step=1), lambda: llama(2, step=2), {}, "config.json, model.safetensors would change"),
    "shards": (lambda: llama(1), lambda: llama(2), {"max_shard_size": SHARD_BYTES[2]}, "the old model.safetensors would stay"),
    "adapter": (adapter, lambda: adapter(4), {}, "adapter_config.json, adapter_model.safetensors would change"),
    "merged": (adapter, lambda: llama(2), {}, "the old adapter_config.json would stay"),
    "tokenizer": (tokenizer, lambda: tokenizer("c", eos_token="c"), {}, "tokenizer.json, tokenizer_config.json would change"),
    "template": (lambda: tokenizer(chat_template="x"), lambda: tokenizer(eos_token="?"), {}, "the old chat_template.jinja would stay"),
}


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
@pytest.mark.parametrize("case", CONFLICTS)
def test_a_conflict_writes_nothing_and_both_remedies_work(proxy, proxied, origin, prefix, case):
    old, new, options, named = CONFLICTS[case]
    save_pretrained(old(), prefix + "m/")
    with pytest.raises(FileExistsError, match=f"{named}.* Use a new prefix, or replace=True to delete the old model first"):
        save_pretrained(new(), prefix + "m/", client=proxied, **options)
    assert {exchange.method for exchange in proxy.exchanges}.isdisjoint({"PUT", "DELETE"})

    saved = new()
    save_pretrained(saved, prefix + "new/", **options)
    saved.save_pretrained(prefix + "m/", replace=True, **options)
    replaced, fresh = (stored(origin, prefix + name) for name in ("m/", "new/"))
    assert len(replaced.keys() - {"README.md"}) == len(fresh.keys() - {"README.md"})
    assert all(replaced[name] == data for name, data in fresh.items() if "-of-" not in name and name not in (INDEX, "README.md"))


def test_replace_deletes_only_the_part_that_it_saves(origin, prefix):
    origin.put_from(prefix + "head.pt", b"the user's own")
    for first in (tokenizer(), llama(1, step=1), adapter()):
        save_pretrained(first, prefix)
    before = stored(origin, prefix)
    save_pretrained(tokenizer("c", eos_token="c"), prefix, replace=True)
    save_pretrained(adapter(4), prefix, replace=True)
    assert stored(origin, prefix).keys() == before.keys() and origin.get(prefix + "model.safetensors") == before["model.safetensors"]
    save_pretrained(llama(2, step=2), prefix, replace=True)
    assert before.keys() - stored(origin, prefix).keys() == {"adapter_config.json", "adapter_model.safetensors"}


def test_the_components_of_a_pipeline_are_one_model(prefix):
    class TwoParts(Pipeline):
        def save_pretrained(self, folder):
            super().save_pretrained(folder)
            llama(self.number).save_pretrained(f"{folder}/text_encoder")

    save_pretrained(TwoParts(1), prefix)
    with pytest.raises(FileExistsError, match="text_encoder/model.safetensors, unet/diffusion_pytorch_model.safetensors.index.json"):
        save_pretrained(TwoParts(2), prefix)


def test_a_trainer_saves_again_also_after_a_resume(prefix, tmp_path):
    def trainer_of(model, words):
        arguments = TrainingArguments(tmp_path, max_steps=1, learning_rate=0.1, use_cpu=True, report_to=[], save_strategy="no")
        samples = [{"input_ids": [1, 2], "labels": [1, 2]}]
        return Trainer(model, arguments, train_dataset=samples, processing_class=words)

    trainer = trainer_of(llama(1), tokenizer())
    for _ in range(2):
        for _ in range(2):
            trainer.train()
            trainer.processing_class(["a b a"], truncation=True, max_length=2, padding=True)
            trainer.save_model(prefix)
            torch.testing.assert_close(load_file(prefix), trainer.model.state_dict())
        trainer = trainer_of(from_pretrained(Model, prefix), from_pretrained(AutoTokenizer, prefix))


def test_a_trainer_saves_before_and_after_its_training(prefix, tmp_path):
    arguments = TrainingArguments(tmp_path, max_steps=1, learning_rate=0.1, use_cpu=True, report_to=[], save_strategy="no")
    trainer = Trainer(llama(1), arguments, train_dataset=[{"input_ids": [1, 2], "labels": [1, 2]}], processing_class=tokenizer())
    trainer.save_model(prefix)
    trainer.train()
    trainer.save_model(prefix)
    torch.testing.assert_close(load_file(prefix), trainer.model.state_dict())


def test_an_adapter_is_saved_again_although_its_modules_have_another_order(origin, prefix):
    save_pretrained(adapter(), prefix)
    config = json.loads(origin.get(prefix + "adapter_config.json"))
    origin.put_from(prefix + "adapter_config.json", json.dumps(config | {"target_modules": config["target_modules"][::-1]}).encode())
    for model in (adapter(), from_pretrained(PeftModel, llama(1), prefix, is_trainable=True)):
        for name, parameter in model.named_parameters():
            parameter.data.add_("lora" in name)
        save_pretrained(model, prefix)
        assert numbers_in(tensor for name, tensor in load_file(prefix).items() if "lora_B" in name) == {int(parameter_of(model))}


def parameter_of(model):
    return next(parameter for name, parameter in model.named_parameters() if "lora_B" in name).detach().flatten()[0]


@pytest.mark.parametrize("generation", [None, {"bos_token_id": 1, "temperature": 0.5, "do_sample": True}])
def test_a_model_that_an_older_transformers_has_saved_takes_new_weights(origin, prefix, generation):
    save_pretrained(llama(1), prefix)
    config = json.loads(origin.get(prefix + "config.json"))
    older = {name: value for name, value in config.items() if name not in ("dtype", "rope_parameters", "head_dim", "mlp_bias")}
    origin.put_from(prefix + "config.json", json.dumps(older | {"torch_dtype": "float32", "rope_theta": 500.0}).encode())
    origin.delete(prefix + "generation_config.json")
    if generation:
        origin.put_from(prefix + "generation_config.json", json.dumps(generation).encode())

    with pytest.raises(FileExistsError, match="config.json"):
        save_pretrained(llama(2), prefix)
    model = from_pretrained(Model, prefix)
    model.load_state_dict(llama(2).state_dict())
    save_pretrained(model, prefix)
    assert numbers_of(from_pretrained(Model, prefix)) == {2}


def test_a_loaded_model_leaves_no_local_folder(prefix, tmp_path, monkeypatch):
    save_pretrained(llama(1), prefix)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    model = from_pretrained(Model, prefix)
    assert (numbers_of(model), [*tmp_path.glob("openlake-*")]) == ({1}, [])


def test_a_tokenizer_and_a_configuration_can_be_added(origin, prefix):
    save_model(llama(1), prefix)
    save_pretrained(llama(2), prefix)
    save_pretrained(tokenizer(), prefix)
    save_pretrained(tokenizer(chat_template="x"), prefix)
    assert numbers_of(from_pretrained(Model, prefix)) == {2} and from_pretrained(AutoTokenizer, prefix).chat_template == "x"


@pytest.mark.parametrize("is_first", [False, True])
def test_a_save_whose_shards_a_faster_one_has_deleted_starts_again(origin, prefix, is_first):
    class Slow(Client):
        def put_from(self, url, *arguments, **options):
            if "00002-of" in url and faster:
                save_model(faster.pop(), prefix, max_shard_bytes=SHARD_BYTES[2])
            return super().put_from(url, *arguments, **options)

    faster = [llama(2)]
    if not is_first:
        save_model(llama(1), prefix, max_shard_bytes=SHARD_BYTES[2])
    save_model(llama(3), prefix, max_shard_bytes=SHARD_BYTES[2], client=Slow())
    assert numbers_in(load_file(prefix).values()) == {3} and len(stored(origin, prefix)) == 3


def test_simultaneous_saves_leave_one_model(origin, prefix):
    def save(number):
        save_file({name: torch.tensor([number]) for name in "abc"}, prefix, max_shard_bytes=1)

    with ThreadPoolExecutor(4) as pool:
        for _ in range(3):
            list(pool.map(save, range(4)))
            assert len(numbers_in(load_file(prefix).values())) == 1


@pytest.mark.parametrize("count", [1, 2])
@pytest.mark.parametrize("has_config", [False, True], ids=["save_model", "save_pretrained"])
def test_a_folder_whose_configuration_names_an_index_loads_and_can_be_replaced(origin, prefix, tmp_path, count, has_config):
    """As release 0.6.0 wrote it in a linked bucket."""
    save_pretrained(llama(1), prefix + "m/", max_shard_size=SHARD_BYTES[count])
    files, bound = stored(origin, prefix + "m/"), f"model-r1-{'0' * 16}.safetensors.index.json"
    index = (
        files.get(INDEX) or json.dumps({"metadata": {}, "weight_map": dict.fromkeys(llama(1).state_dict(), "model.safetensors")}).encode()
    )
    config = json.dumps(json.loads(files["config.json"]) | {"transformers_weights": bound}).encode()
    replica = Replica(origin, prefix + "replica/", tmp_path)
    replica.become(files | {INDEX: index, bound: index, "config.json": config})
    assert list(replica.loads().values()) == [{1}] * 5

    for name, data in replica.files.items():
        origin.put_from(prefix + "m/" + name, data)
    if has_config:
        save_pretrained(llama(2), prefix + "m/", max_shard_size=SHARD_BYTES[count])
    else:
        save_model(llama(2), prefix + "m/", max_shard_bytes=SHARD_BYTES[count])
    replica.become(stored(origin, prefix + "m/"))
    assert list(replica.loads().values()) == [{2}] * 5 and sum(name.endswith(".safetensors") for name in replica.files) == count


@pytest.mark.parametrize(("count", "notice"), [(1, INDEX), (2, "model.safetensors")])
def test_the_notice_that_an_earlier_release_has_left_at_a_remote_is_skipped(origin, prefix, count, notice):
    save_pretrained(llama(1), prefix, max_shard_size=SHARD_BYTES[count])
    origin.put_from(prefix + notice, invalid_content(notice))
    assert numbers_in(load_file(prefix).values()) == numbers_of(from_pretrained(Model, prefix)) == {1}
