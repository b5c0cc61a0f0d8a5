"""A load that overlaps a save starts again, or says that the model has changed."""

import pickle

import pytest
import torch
import torch.distributed as dist
from examples import run_example
from model_folders import INDEX, SHARD_BYTES, Model, Replica, llama, numbers_in, numbers_of, stored
from ranks import on_ranks

from openlake import Client, ModelChangedError
from openlake.torch import SafetensorsError, iter_tensors, load_file, load_model, save_file, save_model
from openlake.transformers import from_pretrained, save_pretrained

pytestmark = pytest.mark.filterwarnings("ignore:This process .* is multi-threaded", "ignore:torch.distributed is")


class Interrupted(Client):
    """Calls `change` before each read of tensors from a file with `part` in its name, as long as that returns true."""

    def __init__(self, change, part=".safetensors"):
        super().__init__("http")
        self._change, self._part = change, part

    def get_ranges_into(self, obj, ranges, **options):
        if self._change and self._part in obj.url and ranges[0][0] > 0 and not self._change():
            self._change = None
        return super().get_ranges_into(obj, ranges, **options)


def into_model(url, **options):
    load_model(model := llama(0), url, **options)
    return numbers_of(model)


LOADS = {
    "load_file": lambda url, **options: numbers_in(load_file(url, names=iter(llama(0).state_dict()), **options).values()),
    "load_model": into_model,
    "iter_tensors": lambda url, **options: numbers_in(tensor for _, tensor in iter_tensors(url, **options)),
    "from_pretrained": lambda url, **options: numbers_of(from_pretrained(Model, url, **options)),
}


def save(url, number, count, **fields):
    save_pretrained(llama(number, **fields), url, max_shard_size=SHARD_BYTES[count], replace=True)


@pytest.mark.parametrize(("count", "part"), [(1, "model."), (2, "00002-of")], ids=["single", "shards"])
@pytest.mark.parametrize("load", LOADS)
def test_a_load_gets_the_new_model(prefix, load, count, part):
    save(prefix, 1, count)
    assert LOADS[load](prefix, client=Interrupted(lambda: save(prefix, 2, count), part)) == {2}


def test_from_pretrained_never_pairs_a_configuration_with_later_weights(prefix):
    class Late(Client):
        def stat(self, url):
            if url.endswith(INDEX) and pending:
                save(prefix, pending.pop(), 2, step=2)
            return super().stat(url)

    pending = [2]
    save(prefix, 1, 2, step=1)
    assert numbers_of(from_pretrained(Model, prefix, client=Late())) == {2}


@pytest.mark.parametrize(("load", "is_modified"), [("load_file", False), ("load_model", True), ("from_pretrained", False)])
def test_a_load_gives_up_with_one_kind_of_error(origin, prefix, load, is_modified):
    numbers = iter(range(2, 1000))

    def delete():
        for name in stored(origin, prefix):
            origin.delete(prefix + name)

    for change in (lambda: not save_model(llama(next(numbers)), prefix), delete):
        save(prefix, 1, 1)
        with pytest.raises(ModelChangedError, match="was modified" if is_modified else "was not modified") as raised:
            LOADS[load](prefix, client=Interrupted(change))
        assert pickle.loads(pickle.dumps(raised.value)).target_modified is is_modified


def test_a_new_model_that_does_not_fit_leaves_a_modified_target(prefix):
    save(prefix, 1, 2)
    with pytest.raises(ModelChangedError, match="does not match") as raised:
        into_model(prefix, client=Interrupted(lambda: save_file({"other": torch.ones(1)}, prefix), "00002-of"))
    assert raised.value.target_modified


def test_an_iterator_that_has_yielded_does_not_go_on_with_another_model(prefix):
    save(prefix, 1, 2)
    tensors = iter_tensors(prefix, read_ahead_bytes=1)
    next(tensors)
    save(prefix, 2, 2)
    with pytest.raises(ModelChangedError) as raised:
        list(tensors)
    assert raised.value.target_modified


@pytest.mark.parametrize("load", LOADS)
def test_a_damaged_model_is_not_taken_for_a_changed_one(origin, prefix, load):
    save(prefix, 1, 2)
    origin.delete(prefix + "model-00002-of-00002.safetensors")
    with pytest.raises(FileNotFoundError, match="00002-of"):
        LOADS[load](prefix)


@pytest.mark.parametrize("load", ["load_model", "from_pretrained"])
def test_all_ranks_start_again_if_one_meets_the_change(prefix, load):
    class Overtaken(Client):
        def get_ranges_into(self, obj, ranges, **options):
            if pending:
                save_model(llama(pending.pop()), prefix)
            return super().get_ranges_into(obj, ranges, **options)

    def job(rank):
        return LOADS[load](prefix, client=Overtaken() if rank else Client(), group=dist.group.WORLD)

    pending = [2]
    save(prefix, 1, 2)
    assert on_ranks(2, job) == [{2}, {2}]


def test_a_single_file_beside_shards_fails_in_each_of_our_loaders(origin, prefix, tmp_path):
    """As after the restore of a deleted folder, which also brings back what a save had deleted."""
    save(prefix + "1/", 1, 1)
    save(prefix + "2/", 2, 2)
    replica = Replica(origin, prefix + "restored/", tmp_path)
    replica.become(stored(origin, prefix + "1/") | stored(origin, prefix + "2/"))
    assert replica.loads() == {"transformers": {1}, "vLLM": {2}}
    for load in LOADS.values():
        with pytest.raises(SafetensorsError, match="delete the outdated one"):
            load(replica.prefix)
    assert LOADS["load_model"](replica.prefix + INDEX) == {2}


def test_the_examples_pass_a_version_from_a_trainer_to_a_worker(bucket):
    run_example("Publish a version", bucket, model=llama(7))
    names = run_example("Load the next version", bucket, model=llama(0))
    assert (names["version"].number, numbers_of(names["model"])) == (1, numbers_of(llama(7)))
