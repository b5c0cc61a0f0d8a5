"""Adapters, offloading and pipelines with a model from a bucket, each compared with the same files in a local folder."""

import contextlib
import copy
import importlib
import json
import os
import pickle
import subprocess
import sys
import warnings
from pathlib import Path

import pytest
import safetensors.torch
import torch
import transformers
from examples import run_example
from peft import AutoPeftModelForCausalLM, LoraConfig, PeftModel, get_peft_model
from peft.utils.hotswap import hotswap_adapter
from tokenizers import Tokenizer, models, pre_tokenizers
from transformers import (
    AutoConfig,
    AutoModelForCausalLM,
    AutoModelForSeq2SeqLM,
    BertTokenizer,
    LlamaConfig,
    LlamaForCausalLM,
    PreTrainedTokenizerFast,
    pipeline,
)

from openlake import Client, _local_twins
from openlake._internals import PACKAGES, check
from openlake.torch import load_file
from openlake.transformers import from_pretrained, load_adapter, save_pretrained

TOKENS = torch.tensor([[3, 9, 27]])
pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


@pytest.fixture
def client(cluster):
    """One transport is enough here."""
    with Client() as client:
        yield client


def upload(client, folder, prefix):
    for path in filter(Path.is_file, folder.rglob("*")):
        client.upload_file(path, f"{prefix}{path.relative_to(folder)}")
    return prefix


@pytest.fixture
def folder(tmp_path):
    torch.manual_seed(0)
    sizes = {"vocab_size": 64, "hidden_size": 16, "intermediate_size": 16, "num_hidden_layers": 2, "num_attention_heads": 2}
    model = LlamaForCausalLM(LlamaConfig(**sizes))
    model.generation_config.max_new_tokens = 3
    model.save_pretrained(tmp_path / "base", max_shard_size="10KB")
    words = Tokenizer(models.WordLevel({f"w{number}": number for number in range(64)}, unk_token="w0"))
    words.pre_tokenizer = pre_tokenizers.Whitespace()
    PreTrainedTokenizerFast(tokenizer_object=words).save_pretrained(tmp_path / "base")
    return tmp_path / "base"


@pytest.fixture
def base(client, folder, prefix):
    return upload(client, folder, prefix + "base/")


def logits(model):
    with torch.no_grad():
        return model.eval()(TOKENS).logits


def lora(model):
    torch.manual_seed(1)
    return get_peft_model(model, LoraConfig(task_type="CAUSAL_LM", target_modules=["q_proj"], init_lora_weights=False))


def test_resized_embeddings_are_saved_by_either_function(base, folder, prefix, tmp_path):
    tuned = {}
    for name, model in {"local": AutoModelForCausalLM.from_pretrained(folder), "ours": from_pretrained(AutoModelForCausalLM, base)}.items():
        torch.manual_seed(2)
        model.resize_token_embeddings(72, mean_resizing=False)
        tuned[name] = lora(pickle.loads(pickle.dumps(copy.deepcopy(model))))
        # As the Trainer saves a checkpoint.
        tuned[name].save_pretrained(tmp_path / name)
    save_pretrained(tuned["ours"], prefix + "adapter")
    expected = safetensors.torch.load_file(tmp_path / "local/adapter_model.safetensors")
    assert "base_model.model.lm_head.weight" in expected
    torch.testing.assert_close(safetensors.torch.load_file(tmp_path / "ours/adapter_model.safetensors"), expected)
    torch.testing.assert_close(load_file(prefix + "adapter/adapter_model.safetensors"), expected)
    assert json.loads((tmp_path / "ours/adapter_config.json").read_text())["base_model_name_or_path"] == base


IN_A_NEW_PROCESS = """
import pickle, sys, torch
from openlake.transformers import from_pretrained
from peft import AutoPeftModelForCausalLM
from transformers import AutoModelForCausalLM, AutoTokenizer
url, checkpoint, result = sys.argv[1:]
models = [from_pretrained(AutoModelForCausalLM, url), AutoPeftModelForCausalLM.from_pretrained(checkpoint)]
tokenizer = AutoTokenizer.from_pretrained(models[0].name_or_path)
with open(result, "wb") as file, torch.no_grad():
    pickle.dump(([model(torch.tensor([[3, 9, 27]])).logits for model in models], tokenizer), file)
"""


def test_an_adapter_loads_in_every_way(client, base, prefix, tmp_path):
    def fresh():
        return from_pretrained(AutoModelForCausalLM, base)

    def after(load):
        load(model := fresh())
        return model

    tuned, url = lora(fresh()), prefix + "adapter"
    save_pretrained(tuned, url)
    expected = logits(tuned)
    assert not torch.allclose(expected, logits(fresh()))
    loaded = [from_pretrained(cls, url) for cls in (AutoModelForCausalLM, LlamaForCausalLM, AutoPeftModelForCausalLM)]
    loaded += [from_pretrained(PeftModel, fresh(), url), from_pretrained(PeftModel, url, fresh()), PeftModel.from_pretrained(fresh(), url)]
    loaded += [after(lambda model: load_adapter(model, url)), after(lambda model: model.load_adapter(url, "named"))]
    loaded += [from_pretrained(PeftModel, prefix, model=fresh(), subfolder="adapter"), pipeline("text-generation", url).model]
    for number, model in enumerate(loaded):
        torch.testing.assert_close(logits(model), expected, msg=f"way {number}")
        assert {model.name_or_path, *(each.base_model_name_or_path for each in model.peft_config.values())} == {base}
    loaded[2].load_adapter(url, "second")
    save_pretrained(loaded[3].merge_and_unload(), prefix + "merged")
    torch.testing.assert_close(logits(from_pretrained(AutoModelForCausalLM, prefix + "merged")), expected)

    tuned.save_pretrained(tmp_path / "checkpoint")
    subprocess.run([sys.executable, "-c", IN_A_NEW_PROCESS, url, tmp_path / "checkpoint", tmp_path / "result"], check=True)
    found, tokenizer = pickle.loads((tmp_path / "result").read_bytes())
    torch.testing.assert_close(found, [expected] * 2)
    assert tokenizer.name_or_path == base


def test_the_example_for_adapters(client, folder, bucket):
    upload(client, folder, f"s3://{bucket}/models/llama/")
    model = from_pretrained(AutoModelForCausalLM, f"s3://{bucket}/models/llama/")
    assert "default" in run_example("Adapters", bucket, model=model)["model"].peft_config


@pytest.mark.parametrize("way", ["map", "folder", "auto"])
def test_offloaded_layers_run_and_are_saved(base, folder, prefix, tmp_path, way):
    layers = {"model.layers.0": "disk", "model.layers.1": "cpu", "lm_head": "disk"}
    options = {"device_map": dict.fromkeys(("model.embed_tokens", "model.norm", "model.rotary_emb"), "cpu") | layers}
    if way == "auto":
        options = {"device_map": "auto", "max_memory": {"cpu": 14_000}}
    if way == "folder":
        options["offload_folder"] = tmp_path / "offload"
    model, expected = from_pretrained(AutoModelForCausalLM, base, **options), logits(AutoModelForCausalLM.from_pretrained(folder))
    assert "disk" in model.hf_device_map.values()
    assert torch.equal(logits(model), expected)
    assert bool(list(tmp_path.glob("offload/**/*.safetensors"))) == (way == "folder")
    save_pretrained(model, prefix + "saved")
    assert torch.equal(logits(from_pretrained(AutoModelForCausalLM, prefix + "saved")), expected)


def test_a_pipeline_and_the_name_of_a_model(client, base, folder, observed):
    expected = pipeline("text-generation", str(folder))("w3 w9", do_sample=False)
    model = from_pretrained(AutoModelForCausalLM, base, client=observed)
    assert model.generation_config.max_new_tokens == 3
    assert {model.name_or_path, model.model.name_or_path, model.config.name_or_path} == {base}
    observed.calls.clear()
    assert AutoConfig.from_pretrained(model.name_or_path).vocab_size == 64 and observed.calls
    assert pipeline("text-generation", model, tokenizer=base)("w3 w9", do_sample=False) == expected
    assert pipeline("text-generation", base)("w3 w9", do_sample=False) == expected


def test_the_own_methods_save_to_the_bucket(client, base, prefix, tmp_path, monkeypatch):
    class WithNotes(LlamaForCausalLM):
        def save_pretrained(self, save_directory, **options):
            super().save_pretrained(save_directory, **options)
            Path(save_directory, "notes.txt").write_text("kept")

    monkeypatch.chdir(tmp_path)
    model, generator = WithNotes.from_pretrained(base), pipeline("text-generation", base)
    model.save_pretrained(prefix + "model", max_shard_size="10KB")
    assert prefix + "model/tokenizer.json" in generator.tokenizer.save_pretrained(save_directory=prefix + "model")
    assert client.get(prefix + "model/notes.txt") == b"kept"
    generator.save_pretrained(prefix + "pipeline")
    (tuned := lora(LlamaForCausalLM.from_pretrained(base))).save_pretrained(prefix + "adapter")
    for name, saved in {"model": model, "pipeline": model, "adapter": tuned}.items():
        torch.testing.assert_close(logits(AutoModelForCausalLM.from_pretrained(prefix + name)), logits(saved))
    for place in (Path(prefix), prefix.replace("s3:", "openlake:")):
        with pytest.raises(ValueError, match="save_directory is"):
            model.save_pretrained(place)
    with pytest.raises(ValueError, match="push_to_hub is"):
        model.config.save_pretrained(prefix, True)
    assert os.listdir() == ["base"]

    # As SentenceTransformer does before it saves its parts, into the folder itself or below it.
    os.makedirs(url := prefix + "outer")
    Path(url, "modules.json").touch()
    for part, place in ((model, url), (generator.tokenizer, url + "/"), (tuned, url + "/part")):
        with pytest.raises(ValueError, match="whose files would not reach the bucket"):
            part.save_pretrained(place)
    assert list(client.list(url)) == []
    os.makedirs(prefix + "model/pooling")
    Path(prefix, "model/pooling/config.json").touch()
    with pytest.warns(RuntimeWarning) as warned:
        _local_twins._warn_of_local_twins()
    assert any(f"{prefix}model lacks the files" in str(each.message) for each in warned)
    with pytest.raises(ValueError, match=r"output_dir is .*BucketCheckpoints"):
        transformers.Trainer(model, transformers.TrainingArguments(prefix + "run", use_cpu=True)).train()


def test_a_local_folder_of_the_url_without_new_files_does_not_stop_a_save(base, prefix, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(_local_twins, "_saved_urls", set())
    model = LlamaForCausalLM.from_pretrained(base)

    def save(*urls):
        for url in urls:
            model.save_pretrained(url)
            torch.testing.assert_close(logits(AutoModelForCausalLM.from_pretrained(url)), logits(model))

    os.makedirs(prefix + "a/logs")
    save(prefix + "a", prefix + "a/final")
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        _local_twins._warn_of_local_twins()
    Path(prefix, "a/logs/events").touch()
    save(prefix + "a/final")
    # What an earlier run has left.
    (old := Path(prefix, "a/config.json")).write_text("{}")
    monkeypatch.setattr(_local_twins, "_STARTED_AT", old.stat().st_ctime + 1)
    save(prefix + "a")


def test_a_second_adapter_loads_and_is_swapped_in(base, prefix):
    tuned = lora(from_pretrained(AutoModelForCausalLM, base))
    tuned.add_adapter("second", copy.deepcopy(tuned.peft_config["default"]))
    tuned.set_adapter("second")
    save_pretrained(tuned, url := prefix + "adapters")
    loaded = from_pretrained(AutoModelForCausalLM, url, adapter_kwargs={"subfolder": "second"})
    hotswap_adapter(swapped := lora(from_pretrained(AutoModelForCausalLM, base)), url + "/second", "default", torch_device="cpu")
    torch.testing.assert_close([logits(loaded), logits(swapped)], [logits(tuned)] * 2)
    with pytest.raises(ValueError, match="revision is"):
        from_pretrained(AutoModelForCausalLM, url, adapter_kwargs={"revision": "v2"})
    assert LlamaConfig.get_config_dict(base)[0]["vocab_size"] == 64


@pytest.mark.parametrize("subfolder", ["checkpoint-5", "runs/first", "lora"])
def test_an_adapter_in_a_subfolder_of_its_base_is_applied(base, subfolder):
    tuned = get_peft_model(from_pretrained(AutoModelForCausalLM, base), LoraConfig(task_type="CAUSAL_LM", init_lora_weights=False))
    save_pretrained(tuned, f"{base.rstrip('/')}/{subfolder}")
    for cls in (AutoModelForCausalLM, LlamaForCausalLM):
        torch.testing.assert_close(logits(from_pretrained(cls, base, adapter_kwargs={"subfolder": subfolder})), logits(tuned))
    with pytest.raises(FileNotFoundError, match="absent/ has no objects"):
        from_pretrained(AutoModelForCausalLM, base, adapter_kwargs={"subfolder": "absent"})


def test_the_own_methods_apply_a_client_and_refuse_its_settings(base, prefix, observed):
    config = LlamaForCausalLM.from_pretrained(base, client=observed, progress=False).config
    observed.calls.clear()
    config.save_pretrained(prefix + "config", client=observed)
    assert observed.calls
    with pytest.raises(ValueError, match="endpoint_url is set"):
        config.save_pretrained(prefix + "config", endpoint_url=os.environ["AWS_ENDPOINT_URL"])


def test_a_failed_load_leaves_the_client_of_earlier_ones(base):
    model = from_pretrained(AutoModelForCausalLM, base)
    with Client(aws_access_key_id="wrong", aws_secret_access_key="wrong") as wrong, pytest.raises(PermissionError):
        from_pretrained(AutoModelForCausalLM, base, client=wrong)
    type(model.config).from_pretrained(model.name_or_path)


def test_a_save_keeps_the_text_of_the_model_card(client, base, prefix):
    client.put_from(card := prefix + "adapter/README.md", b"# Written by hand\n")
    save_pretrained(lora(from_pretrained(AutoModelForCausalLM, base)), prefix + "adapter")
    assert b"Written by hand" in client.get(card)
    assert b"library_name: peft" in client.get(card)


def test_a_model_class_loads_a_local_adapter_whose_base_is_a_url(base, tmp_path):
    tuned = get_peft_model(from_pretrained(AutoModelForCausalLM, base), LoraConfig(task_type="CAUSAL_LM", init_lora_weights=False))
    tuned.save_pretrained(tmp_path / "run/lora")
    torch.testing.assert_close(logits(LlamaForCausalLM.from_pretrained(tmp_path / "run/lora")), logits(tuned))
    loaded = LlamaForCausalLM.from_pretrained(str(tmp_path / "run"), adapter_kwargs={"subfolder": "lora"})
    torch.testing.assert_close(logits(loaded), logits(tuned))


def test_arguments_name_files_and_folders_as_local_paths_do(client, base, prefix):
    assert AutoConfig.from_pretrained(base + "config.json").vocab_size == 64
    assert AutoConfig.from_pretrained(prefix, subfolder=Path("base")).vocab_size == 64
    assert AutoConfig.from_pretrained(prefix, subfolder="./base").vocab_size == 64
    words = ["[PAD]", "[UNK]", "[CLS]", "[SEP]", "[MASK]", "lake"]
    client.put_from(prefix + "bert/tokenizer_config.json", b"{}")
    client.put_from(prefix + "other/vocab.txt", "\n".join(words).encode())
    assert BertTokenizer.from_pretrained(prefix + "bert", vocab_file=prefix + "other/vocab.txt")("lake").input_ids == [2, 5, 3]
    with pytest.raises(FileNotFoundError):
        BertTokenizer.from_pretrained(prefix + "bert", vocab_file=prefix + "other/absent.txt")


def test_a_vocabulary_in_a_bucket_needs_no_folder_there(client, observed, prefix, tmp_path):
    client.put_from(url := prefix + "vocab.txt", b"[PAD]\n[UNK]\n[CLS]\n[SEP]\n[MASK]\nlake")
    (tmp_path / "tokenizer_config.json").write_text("{}")
    assert BertTokenizer.from_pretrained(tmp_path, vocab_file=url)("lake").input_ids == [2, 5, 3]
    assert "client" not in BertTokenizer.from_pretrained(tmp_path, vocab_file=url, client=observed).init_kwargs
    assert observed.calls
    assert BertTokenizer.from_pretrained(url)("lake").input_ids == [2, 5, 3]
    client.put_from(prefix + "words", client.get(url))
    assert BertTokenizer.from_pretrained(prefix + "words")("lake").input_ids == [2, 5, 3]
    with pytest.raises(ValueError, match="use save_pretrained"):
        BertTokenizer.from_pretrained(url).save_vocabulary(prefix + "saved")
    with pytest.raises(ValueError, match="expected s3://BUCKET/KEY"):
        BertTokenizer.from_pretrained(tmp_path, vocab_file=url.replace("s3", "openlake", 1))


def test_from_config_finds_the_code_of_a_model(client, base, tmp_path, monkeypatch):
    monkeypatch.setattr("transformers.dynamic_module_utils.HF_MODULES_CACHE", str(tmp_path / "modules"))
    monkeypatch.syspath_prepend(tmp_path / "modules")
    client.put_from(base + "own.py", b"from .parts import Base\nclass Own(Base): pass\n")
    client.put_from(base + "parts.py", b"from transformers import LlamaForCausalLM as Base\n")
    config = json.loads(client.get(base + "config.json")) | {"auto_map": {"AutoModelForSeq2SeqLM": "own.Own"}}
    client.put_from(base + "config.json", json.dumps(config).encode())
    assert type(AutoModelForSeq2SeqLM.from_config(AutoConfig.from_pretrained(base), trust_remote_code=True)).__name__ == "Own"


def test_the_table_of_internals_matches_the_libraries_and_a_renamed_function_is_a_warning(monkeypatch):
    for name in ("accelerate", "fsspec", "lightning", "pandas", "peft", "transformers"):
        package = PACKAGES[name]
        assert package.releases == (".".join(importlib.import_module(name).__version__.split(".")[:2]),)
        for module in (*package.read, *package.patched):
            # It needs torchvision.
            with contextlib.suppress(*[ImportError] * ("video" in module)):
                importlib.import_module(module)
        with warnings.catch_warnings():
            warnings.simplefilter("error", RuntimeWarning)
            check(name)
    # A new import of this module, as of a release that has renamed the function.
    monkeypatch.setitem(PACKAGES["peft"].patched, name := "peft.utils.hotswap", "renamed_since")
    monkeypatch.setattr("peft.utils.hotswap", sys.modules[name])
    monkeypatch.delitem(sys.modules, name)
    with pytest.warns(RuntimeWarning, match=f"{name}.renamed_since, which is missing"):
        importlib.import_module(name)


def test_a_save_is_refused_below_a_local_folder_but_not_beside_one(prefix, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(_local_twins, "_saved_urls", set())
    Path(f"{prefix}runs/old/other").mkdir(parents=True)
    config = transformers.LlamaConfig()
    config.save_pretrained(f"{prefix}runs/old/parts/encoder")
    Path(f"{prefix}runs/old/head.json").touch()
    config.save_pretrained(f"{prefix}runs/new/parts/encoder")
    with pytest.raises(ValueError, match="local folder .*runs/old,"):
        config.save_pretrained(f"{prefix}runs/old/parts/encoder")
