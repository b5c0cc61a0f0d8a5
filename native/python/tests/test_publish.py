"""Random saves and copies to one folder in memory, read after every change: here, and at a remote that gets the uploads in any order."""

import contextlib
import functools
import itertools
import json
import random

import pytest
from seed import SEED

from openlake._invalidation import invalid_content
from openlake._publish.checkpoints import plan_commit
from openlake._publish.executor import Executor
from openlake._publish.facts import Change, Folder, Remote
from openlake._publish.layout import lay_out, with_id
from openlake._publish.one_model import find_stale, models_to_observe
from openlake._publish.plan import plan_publish
from openlake._publish.target import Target
from openlake._weight_names import saved_models

SINGLE, INDEX, PICKLED = "model.safetensors", "model.safetensors.index.json", "pytorch_model.bin"
SETTINGS = ("config.json", "generation_config.json")
LINKS = {"none": Remote(), "sends deletes": Remote(True, True), "keeps deleted": Remote(True, False)}
HISTORIES = 60
parse = functools.cache(json.loads)


def weights(number, count):
    header = json.dumps({"__metadata__": {"save": number, "count": count}, "w": {"data_offsets": [0, 0]}}).encode()
    return len(header).to_bytes(8, "little") + header


def new_files(number, form, settings, save_id=None):
    """`form` is a number of shards, or the name of a file."""
    files = {
        name: json.dumps({"transformers_version": "5", "value": value}).encode() for name, value in zip(SETTINGS, settings, strict=True)
    }
    if isinstance(form, str):
        return files | {form: weights(number, 1)}
    names = [f"model-{part + 1:05}-of-{form:05}.safetensors" for part in range(form)]
    names = [with_id(name, save_id) for name in names] if save_id else names
    return (
        files | dict.fromkeys(names, weights(number, form)) | {INDEX: json.dumps({"weight_map": {name: name for name in names}}).encode()}
    )


def indexed(files, index):
    return set(parse(files[index])["weight_map"].values())


def as_transformers(files):
    entry = parse(files["config.json"]).get("transformers_weights") or next(name for name in (SINGLE, INDEX, PICKLED) if name in files)
    return indexed(files, entry) if entry.endswith(".json") else [entry]


def as_streamer(files):
    return [name for name in files if name.endswith(".safetensors")] or [PICKLED]


def as_vllm(files):
    return indexed(files, INDEX) if INDEX in files else as_streamer(files)


def load(files, reader):
    """The saves whose weights a reader takes, and its settings. None if it fails."""
    with contextlib.suppress(AttributeError, LookupError, ValueError, TypeError, StopIteration):
        headers = [parse(files[name][8:])["__metadata__"] for name in reader(files)]
        if len(headers) >= min(header["count"] for header in headers):
            return {header["save"] for header in headers}, tuple(parse(files[name])["value"] for name in SETTINGS)
    return None


class Bucket(Target):
    def __init__(self, link, chance):
        super().__init__(None, "memory")
        self.link, self.chance, self.files, self.states = link, chance, {}, []
        # Each write and delete, and for each name the position up to which the remote has them.
        self.log, self.arrived = [], {}

    def place(self, name):
        return name

    def names_with(self, start):
        return {name for name in self.files if name.startswith(start)}

    def read(self, name):
        return self.files.get(name)

    def write(self, name, data):
        self.files = {each: content for each, content in (self.files | {name: data}).items() if content is not None}
        self.log += [(name, data)] if data is not None or self.link.sends_deletes else []
        self.states.append((self.files, [self.at_remote() for _ in range(3 * self.link.uploads)]))

    def set_aside(self, name):
        self.write(aside := f"{name}.{len(self.log)}.superseded", self.files[name])
        return aside

    def flush(self, names=None):
        self.arrived |= {name: position for position, (name, _) in enumerate(self.log) if names is None or name in names}

    def at_remote(self):
        """A write may arrive at any time, and a delete after the writes that precede it."""
        round_end, files = self.chance.choice([0, self.chance.randint(0, len(self.log))]), {}
        for position, (name, data) in enumerate(self.log):
            is_due = position <= self.arrived.get(name, -1) or data is not None and position < round_end
            if is_due or (data is not None or position < round_end) and self.chance.random() < 0.5:
                files[name] = data
        return {name: data for name, data in files.items() if data is not None}


class InMemory(Executor):
    def __init__(self, bucket, files, change):
        super().__init__(bucket)
        self.files, self.change = files, change

    def write(self, names):
        for name in self.target.chance.sample(list(names), len(names)):
            if self.begin(name) or not self.change.is_copy or self.change.files[name] != "same":
                self.before_commit(name)
                self.target.write(name, self.files[name])

    def delete(self, name):
        self.target.write(name, None)

    def _reach_remote(self, step):
        for name in step.names if step.action != "await" else ():
            self.target.write(name, invalid_content(name))
        self.target.flush(step.names)


def publish(bucket, files, is_copy, planner):
    folder = bucket.observe(saved_models(files))
    states = {
        name: "added" if name not in bucket.files else "same" if bucket.files[name] == data else "changed" for name, data in files.items()
    }
    remote = bucket.link._replace(may_hold_save=bucket.link.uploads and not bucket.link.sends_deletes)
    if is_copy:
        change = Change(states, list(states), saved_models(files), {INDEX: indexed(files, INDEX)} if INDEX in files else {}, True)
    else:
        states = {name: state for name, state in states.items() if "-of-" not in name}
        parts, change = lay_out({name: [data] for name, data in files.items()}, states, folder, remote, f"{len(bucket.log):016x}")
        files = {name: data for name, [data] in parts.items()}
    InMemory(bucket, files, change).run(planner(folder, change, remote))
    return change


def check_history(link, seed, planner=plan_publish):
    chance, saves = random.Random(seed), [(0, 0)]
    bucket, loaded = Bucket(LINKS[link], chance), None
    for number in range(1, 6):
        is_copy, form = chance.random() < 0.5, chance.choice([SINGLE, SINGLE, PICKLED, 2, 2, 3])
        saves.append(tuple(value + (chance.random() < 0.3) for value in saves[-1]))
        files = new_files(number, form, saves[-1], f"{number:016x}".replace("0", "f") if is_copy and chance.random() < 0.5 else None)
        before, bucket.states = bucket.files, []
        change, where = publish(bucket, files, is_copy, planner), f"{link}, seed {seed}, save {number}"
        for here, at_remote in bucket.states:
            for state in (here, *at_remote):
                for numbers, settings in filter(None, (load(state, reader) for reader in (as_transformers, as_vllm))):
                    assert [saves[each] for each in numbers] == [settings], f"a mixture: {where}: {sorted(state)}"
        # As with 0.4.0, a stop costs no model if only weights change and no shard is replaced, nor before a bucket without a link changes.
        overwrites = any("-of-" in name and state == "changed" for name, state in change.files.items())
        for here, _ in bucket.states if loaded else ():
            if saves[-1] == saves[-2] and not overwrites and PICKLED not in before | files and (link == "none" or not is_copy):
                assert load(here, as_transformers), f"no model: {where}: {sorted(here)}"
            if link == "none" and any("-of-" in name and name not in here for name in change.files) and not overwrites:
                assert load(here, as_transformers) == loaded or PICKLED in before, f"the previous model is lost: {where}: {sorted(here)}"
        loaded = ({number}, saves[-1])
        assert [load(bucket.files, reader) for reader in (as_transformers, as_vllm, as_streamer)] == [loaded] * 3, where
        if number == 1 and link != "keeps deleted":
            assert bucket.files.keys() == files.keys() and len(bucket.log) == len(files), where
        bucket.flush()


@pytest.mark.parametrize("link", LINKS)
def test_no_stop_leaves_a_mixture_and_the_end_has_one_model(link):
    for history in range(HISTORIES):
        check_history(link, f"{SEED}/{history}")


@pytest.mark.parametrize(
    ("link", "action"),
    [
        ("none", "gate"),
        ("none", "guard"),
        ("none", "discard"),
        ("none", "delete"),
        ("sends deletes", "invalidate"),
        ("sends deletes", "await"),
    ],
)
def test_a_plan_that_lacks_one_kind_of_step_is_found_out(link, action):
    with pytest.raises(AssertionError):
        for history in range(30 * HISTORIES):
            check_history(link, f"{SEED}/{history}", lambda *facts: [step for step in plan_publish(*facts) if step.action != action])


def copy_of(bucket, source, is_wanted=lambda name: True):
    """Returns the warnings about what stays."""
    indexes = {name: indexed(source, name) for name in source if name.endswith(".index.json")}
    stale = find_stale(source, indexes, [parse(source["config.json"]).get("transformers_weights")])
    files = {name: data for name, data in source.items() if name not in stale and is_wanted(name)}
    models = saved_models([name for name in files if indexes.get(name, set()) <= files.keys()])
    states = {name: "changed" if name in bucket.files else "added" for name in files}
    change = Change(states, list(files), models, {name: indexes[name] for name in indexes if name in files}, True, is_wanted)
    executor = InMemory(bucket, files, change)
    executor.run(plan_publish(bucket.observe(models | models_to_observe(files)), change, Remote()))
    return [warning for warning in executor.warnings if not warning.startswith("renamed")]


def test_a_copy_of_any_source_leaves_its_model_or_warns():
    for history in range(5 * HISTORIES):
        chance = random.Random(f"{SEED}/{history}")
        bucket = Bucket(Remote(), chance)
        forms = [chance.choice([SINGLE, 2, 3]) for _ in range(3)]
        ids = [chance.choice([None, letter * 16]) for letter in "abc"]
        old, other, source = (new_files(number, forms[number], (0, 0), ids[number]) for number in range(3))
        copy_of(bucket, old)
        kind = chance.choice(["stale index", "kept shards", "no index", "filter", "both forms"])
        bound = f"model-r1-{'0' * 16}.safetensors.index.json"
        if kind == "stale index" and INDEX in old and (SINGLE in source or ids[0]):
            source = {INDEX: old[INDEX], bound: old[INDEX]} | source
        elif kind == "kept shards" and INDEX in source:
            kept = new_files(1, 2, (0, 0), "d" * 16)
            source = kept | {bound: kept[INDEX]} | source
        elif kind == "no index":
            source.pop(INDEX, None)
        elif kind == "both forms" and (SINGLE in source) != (SINGLE in other):
            source = other | source
        excluded = chance.choice([".json", "index.json", "2-of-00003.safetensors"]) if kind == "filter" else "?"
        warnings = copy_of(bucket, source, lambda name, excluded=excluded: not name.endswith(excluded))
        loaded = [load(bucket.files, reader) for reader in (as_transformers, as_vllm, as_streamer)]
        where = f"{kind}, seed {SEED}/{history}: {sorted(bucket.files)}, {warnings}"
        if kind in ("stale index", "kept shards"):
            assert loaded == [({2}, (0, 0))] * 3, where
        if any(each and each[0] != {2} for each in loaded):
            assert warnings, where
        elif all(loaded):
            assert not warnings, where


OLD = [f"model-0000{number}-of-00002.safetensors" for number in (1, 2)]
NEW, ORPHAN, FOLD = "model-00001-of-00001.safetensors", with_id(OLD[0], "a" * 16), "model-1-of-3.safetensors"
HALF = "model.safetensors.index.half.json"


@pytest.mark.parametrize(
    ("others", "copied", "excluded", "deleted", "renamed"),
    [
        ({}, [NEW, INDEX], [], OLD, []),
        ({}, [NEW, INDEX], OLD[:1], OLD[1:], []),
        ({}, [OLD[0], INDEX], [], OLD[1:], []),
        ({HALF: OLD[:1]}, [NEW, INDEX], [], OLD[1:], []),
        ({ORPHAN: None, FOLD: None, PICKLED: None, "model.fp16.safetensors": None}, [NEW, INDEX], [], OLD, [ORPHAN]),
        ({SINGLE: None, "consolidated.safetensors": None}, [NEW, INDEX], [], OLD, [SINGLE, "consolidated.safetensors"]),
        ({FOLD: None}, [SINGLE], [], [*OLD, INDEX], []),
        ({}, [SINGLE], OLD[:1], [], []),
        ({FOLD: None}, [PICKLED], [], [], [*OLD, INDEX]),
        ({}, [PICKLED, NEW, INDEX], [], OLD, []),
        ({}, [NEW, "model.bin", f"a/{SINGLE}", "adapter_model.bin", "LICENSE"], [], [], []),
    ],
)
def test_a_copy_deletes_only_what_the_replaced_index_names(others, copied, excluded, deleted, renamed):
    folder = Folder({*OLD, INDEX, *others}, {INDEX: OLD} | {name: shards for name, shards in others.items() if shards})
    states, indexes = (
        {name: "changed" if name in folder.names else "added" for name in copied},
        {INDEX: copied[-2:-1]} if INDEX in copied else {},
    )
    steps = plan_publish(folder, Change(states, copied, saved_models(copied), indexes, True, lambda name: name not in excluded), Remote())
    aside, removed = (
        {name for step in steps if step.action in kinds for name in step.names} for kinds in (["set_aside"], ["delete", "discard"])
    )
    assert (removed - aside, aside) == (set(deleted), set(renamed))


def test_no_fact_changes_the_commit_of_a_distributed_checkpoint():
    marker, unused = ".metadata", [f"{'a' * 32}-0.tensors"]
    folders = [Folder(), Folder(is_listed=False), Folder({*OLD, INDEX, SINGLE}, {INDEX: OLD})]
    remotes = itertools.starmap(Remote, itertools.product([False, True], repeat=len(Remote._fields)))
    for folder, remote, state in itertools.product(folders, remotes, ["added", "changed"]):
        change = Change({marker: state}, together=[marker], unused=unused)
        assert plan_publish(folder, change, remote) == plan_commit(marker, unused), (folder, remote, state)
