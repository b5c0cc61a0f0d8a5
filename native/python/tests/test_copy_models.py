"""A copy replaces a model in one write or raises before it writes, and takes no incomplete model."""

import io
import json
import zipfile

import pytest
from test_copy import contents, cp
from test_copy_losses import codes, put
from test_copy_options import INDEX, SHARDS, SINGLE, filters, sharded, stored, weights

from openlake import _copy
from openlake._cp import executor
from openlake._invalidated_files import invalid_content

OLD, NEW = weights(b"old"), weights(b"new")
CONFIG = {"config.json": b"{}"}
OTHER_CONFIG = {"config.json": b'{"layers": 2}'}
POINTER = b"version https://git-lfs.github.com/spec/v1\noid sha256:%b\nsize 123456\n" % (b"0" * 64)
REPLACE = _copy.Options(replace=True)


def pickled():
    with zipfile.ZipFile(buffer := io.BytesIO(), "w") as archive:
        archive.writestr("data.pkl", bytes(100_000))
    return buffer.getvalue()


def without(files, *names):
    return {name: data for name, data in files.items() if name not in names}


class Places:
    """A source and a target, of which one may be a local folder."""

    def __init__(self, client, direction, url, folder):
        self.client = client
        self.source = f"{folder}/" if direction == "upload" else f"{url}/new/"
        self.target = f"{folder}/" if direction == "download" else f"{url}/m/"
        self._folder = folder

    def fill(self, new, old):
        for place, files in ((self.source, new), (self.target, old)):
            if "://" in place:
                put(self.client, place, files)
                continue
            for name, data in files.items():
                (self._folder / name).parent.mkdir(exist_ok=True)
                (self._folder / name).write_bytes(data)

    def copy(self, options=_copy.Options()):  # noqa: B008
        return _copy.copy(self.client, self.source, self.target, False, options)

    def read(self):
        return stored(self.client, self.target) if "://" in self.target else contents(self._folder)


@pytest.fixture(params=["upload", "download", "copy"])
def places(request, origin, bucket_url, tmp_path):
    return Places(origin, request.param, bucket_url, tmp_path)


@pytest.mark.parametrize(
    ("new", "problem"),
    [
        (without(sharded(b"new"), SHARDS[1]), f"names {SHARDS[1]}, which the source lacks"),
        (without(sharded(b"new"), *SHARDS), "which the source lacks"),
        ({"model-00001-of-00002.safetensors": NEW}, "is one of 2 shards"),
        (sharded(b"new") | {SHARDS[1]: b""}, "is empty"),
        (sharded(b"new") | {SHARDS[1]: POINTER}, "is a pointer of Git LFS"),
        (sharded(b"new") | {INDEX: b'{"weight_'}, "is no valid index"),
        *((sharded(b"new") | {SHARDS[1]: NEW[:size]}, "is truncated") for size in (4, 20, -1)),
        ({"pytorch_model.bin": pickled()[:-30]}, "is truncated"),
        ({SINGLE: NEW, "config.json": invalid_content("config.json")}, "is of an interrupted save"),
    ],
)
def test_an_incomplete_source_is_refused_even_with_replace(places, new, problem):
    places.fill(new | {"README.md": b"text"}, sharded(b"old"))
    with pytest.raises(OSError, match=problem):
        places.copy(REPLACE)
    assert places.read() == sharded(b"old")


@pytest.mark.parametrize(
    ("old", "new", "named"),
    [
        (sharded(b"old"), sharded(b"new") | OTHER_CONFIG, f"config.json, {SHARDS[0]}, {SHARDS[1]} would change"),
        (CONFIG | {SINGLE: OLD}, sharded(b"new"), f"the old {SINGLE} would stay"),
        (sharded(b"old"), CONFIG | {SINGLE: NEW}, f"the old {INDEX} would stay"),
        ({SINGLE: OLD}, {"pytorch_model.bin": pickled()}, f"the old {SINGLE} would stay"),
        ({"consolidated.safetensors": OLD}, {SINGLE: NEW}, "the old consolidated.safetensors would stay"),
        (CONFIG | {SINGLE: OLD}, CONFIG | {SINGLE: NEW, "generation_config.json": b"{}"}, f"generation_config.json, {SINGLE} would"),
        ({"a.onnx": b"1", "a.onnx_data": b"1"}, {"a.onnx": b"2", "a.onnx_data": b"2"}, "a.onnx, a.onnx_data would change"),
        (CONFIG | {"a.h5": b"1"}, OTHER_CONFIG | {"a.h5": b"2"}, "a.h5, config.json would change"),
        ({".metadata": b"1", "__0_0.distcp": b"1"}, {".metadata": b"2", "__0_0.distcp": b"2"}, ".metadata, __0_0.distcp would change"),
    ],
)
def test_a_conflict_writes_nothing_and_replace_leaves_the_source(places, old, new, named):
    own = {"notes.md": b"the user's own", "other/model.safetensors": OLD}
    places.fill(new | {"README.md": b"text"}, old | own)
    with pytest.raises(FileExistsError, match=f"{named}.* Use a new prefix, or --replace to delete the old model first"):
        places.copy()
    assert places.read() == old | own
    assert not codes(places.copy(REPLACE)) and places.read() == new | own | {"README.md": b"text"}


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (CONFIG | {SINGLE: OLD}, CONFIG | {SINGLE: NEW, "tokenizer.json": b"{}", "tokenizer_config.json": b"{}"}),
        (sharded(b"old"), sharded(b"old") | {SHARDS[1]: NEW}),
        (sharded(b"old"), sharded(b"old") | OTHER_CONFIG),
        (without(sharded(b"old"), SHARDS[1], INDEX), sharded(b"new") | OTHER_CONFIG),
        ({SINGLE: OLD, "pytorch_model.bin": b"old pickle"}, {SINGLE: NEW, "pytorch_model.bin": pickled()}),
        (CONFIG | {"best.pt": b"1", "last.pt": b"1"}, CONFIG | {"best.pt": b"2", "last.pt": b"2"}),
        ({"a.safetensors": b"1", "tsconfig.json": b"1"}, {"a.safetensors": b"2", "tsconfig.json": b"2"}),
        ({f"1/{SINGLE}": OLD, f"2/{SINGLE}": OLD}, {f"1/{SINGLE}": NEW, f"2/{SINGLE}": NEW}),
    ],
    ids=["tokenizer", "one shard", "configuration", "interrupted", "two formats", "checkpoints", "samples", "two models"],
)
def test_what_mixes_no_model_needs_no_option(places, old, new):
    places.fill(new, old)
    assert not codes(places.copy()) and places.read() == new


def test_a_single_file_takes_the_place_of_an_index_whose_shards_are_gone(places):
    places.fill({SINGLE: NEW}, {SINGLE: OLD, INDEX: sharded(b"old")[INDEX]})
    places.copy()
    assert places.read() == {SINGLE: NEW}


def loaded(files):
    return [files[name] for name in json.loads(files[INDEX])["weight_map"].values()]


def test_shards_with_the_names_of_the_old_ones_are_renamed_and_not_copied_again(places):
    places.fill(sharded(b"new"), sharded(b"old"))
    assert places.copy().count(True) == 3
    first = places.read()
    assert loaded(first) == [NEW] * 2 and len(first) == 4 and first.keys().isdisjoint(SHARDS)
    assert places.copy() == [False] * 4 and places.read() == first
    places.fill(sharded(b"new") | {SHARDS[1]: weights(b"3rd")}, {})
    assert places.copy().count(True) == 2 and loaded(places.read()) == [NEW, weights(b"3rd")] and len(places.read()) == 4


def test_a_copy_that_another_has_overtaken_leaves_no_second_set_of_shards(places, monkeypatch):
    def write(self, files, original=executor.Copy._write):
        if pending and [file.name for file in files] == [INDEX]:
            pending.pop()()
        return original(self, files)

    places.fill(sharded(b"new"), sharded(b"old"))
    other = put(places.client, places.source.replace("/new/", "/other/"), sharded(b"3rd")) if "://" in places.source else places.source
    pending = [lambda: _copy.copy(places.client, other, places.target, False)]
    monkeypatch.setattr(executor.Copy, "_write", write)
    assert not codes(places.copy()) and loaded(places.read()) == [NEW] * 2 and len(places.read()) == 4


def test_filters_assemble_a_model_but_do_not_mix_two(places):
    places.fill(sharded(b"old"), {})
    for rules in (["-*", "+*.json"], ["-*", f"+{SHARDS[0]}"], ["-*.json"]):
        assert not codes(places.copy(filters(*rules)))
    places.fill(sharded(b"new"), {})
    for options in (filters(f"-{SHARDS[1]}"), filters(f"-{SHARDS[1]}")._replace(replace=True)):
        with pytest.raises(FileExistsError, match=f"without a filter that keeps {SHARDS[1]}"):
            places.copy(options)
    assert places.read() == sharded(b"old")


def saved(letter, index=INDEX):
    shard = f"model-{letter * 16}-00001-of-00001.safetensors"
    return {shard: weights(letter.encode()), index: json.dumps({"weight_map": {"w": shard}}).encode()}


BOUND = [f"model-r{revision}-{'0' * 16}.safetensors.index.json" for revision in (1, 2)]
CURRENT = saved("b") | saved("b", BOUND[1]) | {"config.json": json.dumps({"transformers_weights": BOUND[1]}).encode()}


@pytest.mark.parametrize(
    ("model", "stale"),
    [
        ({SINGLE: NEW}, {INDEX: saved("a")[INDEX]}),
        ({SINGLE: NEW}, saved("a") | {INDEX: invalid_content(INDEX)}),
        (saved("b"), {SINGLE: invalid_content(SINGLE)} | without(saved("a"), INDEX)),
        (CURRENT, saved("a", BOUND[0])),
    ],
)
def test_what_earlier_saves_left_in_the_source_is_skipped(origin, bucket_url, capsys, model, stale):
    source, target = put(origin, f"{bucket_url}/new/", model | stale), f"{bucket_url}/m/"
    assert _copy.copy(origin, source, target, False) == [True] * len(model) and stored(origin, target) == model
    [skipped] = capsys.readouterr().err.splitlines()
    assert all(source + name in skipped for name in stale)


@pytest.mark.parametrize("proxy", ["s3"], indirect=True)
def test_a_shard_that_fails_keeps_the_old_model(proxy, proxied, origin, bucket_url):
    def deny(exchange):
        if exchange.method == "PUT" and exchange.path.endswith("-2-of-2.safetensors"):
            exchange.status, exchange.reply = 403, b"<Error><Code>AccessDenied</Code></Error>"

    source, target = put(origin, f"{bucket_url}/new/", sharded(b"new")), put(origin, f"{bucket_url}/m/", sharded(b"old"))
    proxy.before = deny
    assert codes(_copy.copy(proxied, source, target, False))[:2] == ["AccessDenied", "IncompleteFolder"]
    assert sharded(b"old").items() < stored(origin, target).items()


def test_a_truncated_file_is_copied_alone_only_where_it_replaces_nothing(origin, bucket_url, tmp_path):
    (tmp_path / SINGLE).write_bytes(NEW[:-1])
    target = put(origin, f"{bucket_url}/m/", {SINGLE: OLD})
    status, output = cp(tmp_path / SINGLE, target)
    assert status == 1 and "is truncated, and would replace" in output and origin.get(target + SINGLE) == OLD
    assert cp(tmp_path / SINGLE, f"{bucket_url}/damaged/")[0] == 0


def test_the_command_names_its_option_and_takes_it(origin, bucket_url):
    new = OTHER_CONFIG | {SINGLE: NEW}
    source, target = put(origin, f"{bucket_url}/new/", new), put(origin, f"{bucket_url}/m/", sharded(b"old"))
    status, output = cp(source, target)
    assert status == 1 and output.startswith(f"error: {target} has a model that one write cannot replace")
    assert cp(source, target, "--replace") == (0, "2 copied, 0 already there, 0 failed") and stored(origin, target) == new
