"""The plan of a copy, against models of the programs that read a folder. The content of a file is the number of its model."""

import itertools
import random

from seed import SEED

from openlake._publish.facts import Change, Folder
from openlake._publish.plan import Request, plan_publish

INDEX = "model.safetensors.index.json"


def random_model(chance, number, earlier):
    """Each setting may be that of the earlier model. An index has the names of its shards for content."""
    files = {name: earlier.get(name, number) if chance.random() < 0.8 else number for name in ("config.json", "generation_config.json")}
    if chance.random() < 0.2:
        del files["generation_config.json"]
    form = chance.choice(["single", "pickle", "shards", "shards", "shards with ID"])
    if form in ("single", "pickle"):
        return files | {"model.safetensors" if form == "single" else "pytorch_model.bin": number}
    count, stem = chance.randint(1, 3), "model" if form == "shards" else f"model-{number:016}"
    shards = [f"{stem}-{position + 1:05}-of-{count:05}.safetensors" for position in range(count)]
    return files | dict.fromkeys(shards, number) | {INDEX: frozenset(shards)}


def contents(files, names):
    return frozenset(files[name] for name in names) if names and all(name in files for name in names) else None


def as_transformers(files):
    names = next(([name] for name in ("model.safetensors", INDEX, "pytorch_model.bin") if name in files), [])
    return contents(files, files[INDEX] if names == [INDEX] else names)


def as_vllm(files):
    tensors = [name for name in files if name.endswith(".safetensors")]
    is_cut = INDEX not in files and any(
        name.endswith(f"-of-{count:05}.safetensors") for name in tensors for count in range(len(tensors) + 1, 4)
    )
    return None if is_cut else contents(files, files.get(INDEX) or tensors or ["pytorch_model.bin"])


def loaded(files, reader):
    weights = reader(files) if "config.json" in files else None
    return weights and (weights, files["config.json"], files.get("generation_config.json"))


def plan_of(old, new, replace):
    def indexes(files):
        return {INDEX: files[INDEX]} if INDEX in files else {}

    states = {name: "added" if name not in old else "same" if old[name] == new[name] else "changed" for name in new}
    return plan_publish(
        Folder(set(old), indexes(old)), Change(states, indexes(new), is_copy=True), Request("/", replace, "", lambda: False)
    )


def states_of(old, new, plan, chance):
    files = dict(old)
    writes = [name for names in plan.writes for name in chance.sample(names, len(names))]
    for name, is_write in itertools.chain(((each, False) for each in plan.deleted_first), ((each, True) for each in writes)):
        files = files | {name: new[name]} if is_write else {each: data for each, data in files.items() if each != name}
        yield files
    for name in plan.deleted_last:
        yield (files := {each: data for each, data in files.items() if each != name})


def test_each_reader_loads_the_old_or_the_new_model_at_each_step():
    chance, accepted = random.Random(SEED), 0
    for _ in range(1500):
        old = random_model(chance, 1, {})
        new = random_model(chance, 2, old)
        try:
            plan = plan_of(old, new, replace=False)
        except FileExistsError:
            continue
        accepted += 1
        assert not plan.deleted_first
        # A setting that the source lacks stays beside an unchanged configuration.
        result = {name: data for name, data in old.items() if name == "generation_config.json"} | new
        states = list(states_of(old, new, plan, chance))
        for reader in (as_transformers, as_vllm):
            assert {loaded(files, reader) for files in states} <= {loaded(old, reader), loaded(result, reader)}, (old, new)
            assert loaded(states[-1], reader) == loaded(result, reader), (old, new)
    assert accepted > 200


def test_with_replace_no_reader_loads_a_mixture_and_an_interrupted_copy_can_be_repeated():
    chance = random.Random(SEED)
    for _ in range(500):
        old = random_model(chance, 1, {})
        new = random_model(chance, 2, old)
        for files in states_of(old, new, plan_of(old, new, replace=True), chance):
            *_, finished = states_of(files, new, plan_of(files, new, replace=True), chance)
            for reader in (as_transformers, as_vllm):
                assert loaded(files, reader) in (None, loaded(old, reader), loaded(new, reader)), (old, new, files)
                assert loaded(finished, reader) == loaded(new, reader), (old, new, files)
