"""What the remote of a linked bucket has of our saves loads as one save, or not at all. All weights of save N are N."""

import contextlib
import itertools
import json
import threading
import time
import warnings
from pathlib import Path
from unittest import mock
from urllib.parse import unquote, urlsplit

import pytest
import safetensors.torch
import torch
import transformers

from openlake import _copy
from openlake._engine_weights import stream_weights
from openlake._model_mirror import mirror_model
from openlake.torch import load_file, save_file, save_model
from openlake.transformers import from_pretrained, save_pretrained

INDEX = "model.safetensors.index.json"
Model = transformers.LlamaForCausalLM
# The largest shard for a number of files.
SHARD_BYTES = {1: 10**9, 2: 6000, 3: 4200}

pytestmark = pytest.mark.filterwarnings("error:the files are stored")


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


def states_between(before, after):
    """A link without `uploadLast` sends the writes in any order, and then the deletes. Gray code keeps the steps small."""

    def subsets(names):
        for number in range(1 << len(names)):
            yield {name for bit, name in enumerate(names) if (number ^ number >> 1) >> bit & 1}

    for arrived in subsets([name for name in after if before.get(name) != after[name]]):
        yield before | {name: after[name] for name in arrived}
    for deleted in sorted(before.keys() - after.keys()):
        yield {name: data for name, data in (before | after).items() if name != deleted}


class Replica:
    """A state of the remote, in a bucket for our loaders and in a folder for the others."""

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


@pytest.fixture
def replica(origin, prefix, tmp_path):
    return Replica(origin, prefix, tmp_path)


def check_every_order(replica, saves, loaders, **options):
    """`saves` has the folder after each save. The remote follows each, and then skips all between the first and the last."""
    for before, after in [*itertools.pairwise(saves), (saves[0], saves[-1])]:
        for files in states_between(before, after):
            replica.become(files)
            assert all(len(numbers) == 1 for numbers in replica.loads(**options).values()), (replica.loads(**options), sorted(files))
    for number, files in enumerate(saves, 1):
        replica.become(files)
        assert list(replica.loads(**options).values()) == [{number}] * loaders


@pytest.mark.parametrize(
    ("counts", "changes_config"), [([2, 2, 3], False), ([1, 2, 1], False), ([1, 1, 2, 2, 1], True)], ids=["shards", "forms", "config"]
)
def test_no_order_of_uploads_mixes_saves_of_save_pretrained(link, local, replica, counts, changes_config):
    url, saves = link("Backup", "--upload-last=") + "/model/", []
    for number, count in enumerate(counts, 1):
        model = llama(number, **({"step": number} if changes_config else {}))
        save_pretrained(model, url, client=local, max_shard_size=SHARD_BYTES[count])
        saves.append(stored(local, url))
        assert sum(name.endswith(".safetensors") for name in saves[-1]) == count
        assert ("model.safetensors" in saves[-1]) == (count == 1 and (number == 1 or not changes_config))
    check_every_order(replica, saves, 5)


def test_no_order_of_uploads_mixes_saves_of_save_model_beside_a_configuration(link, local, replica):
    url = link("Backup") + "/model/"
    save_pretrained(llama(1), url, client=local)
    saves = [stored(local, url)]
    for number, file in enumerate(["", "", "model.safetensors"], 2):
        save_model(llama(number), url + file, max_shard_bytes=10**9 if file else SHARD_BYTES[2], client=local)
        saves.append(stored(local, url))
    check_every_order(replica, saves, 5)


def test_no_order_of_uploads_mixes_saves_of_a_variant(link, local, replica):
    url, saves = link("Backup") + "/model/", []
    for number, count in enumerate([2, 2, 1, 2], 1):
        save_pretrained(llama(number), url, client=local, max_shard_size=SHARD_BYTES[count], variant="half")
        saves.append(stored(local, url))
    check_every_order(replica, saves, 2, variant="half")
    save_pretrained(llama(5), url, client=local)
    assert numbers_of(from_pretrained(Model, url, client=local, variant="half")) == {4}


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


def test_the_shards_of_other_libraries_are_never_overwritten(link, local):
    url = link("Backup") + "/pipeline/"
    save_pretrained(Pipeline(1), url, client=local)
    before = stored(local, url + "unet/")
    save_pretrained(Pipeline(2), url, client=local)
    after = stored(local, url + "unet/")
    assert len(after) == 3 and before.keys() & after.keys() == {"diffusion_pytorch_model.safetensors.index.json"}
    assert numbers_in(load_file(url + "unet/", client=local).values()) == {2}


def test_a_save_succeeds_while_the_remote_is_down(link, local, remote):
    url = link("WriteBack") + "/model/"
    remote.before = lambda exchange: setattr(exchange, "status", 503)
    for number, count in enumerate([2, 1], 1):
        save_pretrained(llama(number), url, client=local, max_shard_size=SHARD_BYTES[count])
    save_file({"a": torch.ones(1)}, url + "other/model.safetensors", client=local)
    assert local.stats()["retries"] == 0


def record(remote, bucket):
    """Returns the states of the remote after each request. Shards are slow, so whatever does not wait for them overtakes them."""
    states, lock = [{}], threading.Lock()

    def before(exchange):
        if exchange.method == "PUT" and "-of-" in exchange.path:
            time.sleep(0.3)

    def after(exchange):
        _, own_bucket, key = unquote(urlsplit(exchange.path).path).partition(f"/{bucket}/")
        # The links of earlier tests share this remote, and may still be uploading.
        if not own_bucket:
            return
        with lock:
            if exchange.method == "PUT":
                states.append(states[-1] | {key: exchange.body})
            elif exchange.method == "DELETE":
                states.append({name: data for name, data in states[-1].items() if name != key})

    remote.before, remote.after = before, after
    return states


def folder_of(state, prefix):
    return {name.removeprefix(prefix): data for name, data in state.items() if name.startswith(prefix)}


@pytest.mark.parametrize("is_copy", [False, True], ids=["save_pretrained", "cp"])
def test_with_default_options_a_model_in_a_new_prefix_is_complete_once_it_has_an_index(link, local, remote, bucket, tmp_path, is_copy):
    url, states = link("WriteBack"), record(remote, bucket)
    for number in (1, 2):
        if is_copy:
            llama(number).save_pretrained(tmp_path, max_shard_size=SHARD_BYTES[3])
            _copy.copy(local, str(tmp_path), f"{url}/{number}/", False)
        else:
            save_pretrained(llama(number), f"{url}/{number}/", client=local, max_shard_size=SHARD_BYTES[3])
    local.flush(url)
    for number in (1, 2):
        complete = stored(local, f"{url}/{number}/")
        assert folder_of(states[-1], f"{number}/") == complete
        data = {name for name in complete if name != "config.json" and not name.endswith(".index.json")}
        assert all(data <= files.keys() for state in states if (files := folder_of(state, f"{number}/")).keys() - data)


def test_with_default_options_the_remote_always_has_a_model_that_loads(link, local, remote, bucket, replica):
    url = link("WriteBack") + "/model/"
    states = record(remote, bucket)
    for number, count in enumerate([3, 3, 2, 1, 3, 2], 1):
        save_pretrained(llama(number), url, client=local, max_shard_size=SHARD_BYTES[count])
        if number == 1:
            local.flush(url)
            first = len(states) - 1
    local.flush(url)
    for state in states[first:]:
        replica.become(folder_of(state, "model/"))
        assert [len(numbers) for numbers in replica.loads().values()] == [1] * 5, (replica.loads(), sorted(state))
    assert list(replica.loads().values()) == [{6}] * 5
