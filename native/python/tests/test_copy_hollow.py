"""Files that have the name of weights but not their content cost the target no model."""

import json

import pytest
from test_copy import contents
from test_copy_losses import codes, pickled, put, safetensors
from test_copy_options import INDEX, SHARDS, SINGLE, filters, sharded, stored
from test_faults import once

from openlake import _copy

POINTER = b"version https://git-lfs.github.com/spec/v1\noid sha256:%b\nsize 123456\n" % (b"0" * 64)
HOLLOW = {"empty": b"", "pointer": POINTER, "only the length": safetensors()[:8], "cut": safetensors()[:-1]}
MODEL = {SINGLE: safetensors(), "config.json": b"{}", "tokenizer.json": b"{}"}


def write(folder, files):
    for name, content in files.items():
        (folder / name).write_bytes(content)
    return str(folder)


@pytest.mark.parametrize("size", [1, 8, 9])
def test_weights_that_end_before_their_header_supersede_nothing(origin, bucket_url, tmp_path, size):
    target = put(origin, f"{bucket_url}/m/", sharded(b"old"))
    cut = {SINGLE: safetensors()[:size]}
    assert _copy.copy(origin, write(tmp_path, cut), target, False) == [True]
    assert stored(origin, target) == sharded(b"old") | cut


def advises_to_keep(capsys, name):
    [warning] = (line for line in capsys.readouterr().err.splitlines() if "older weights in" in line)
    assert name in warning and ("keep them" in warning) != ("Remove them" in warning)
    return "keep them" in warning


@pytest.mark.parametrize(("source_name", "target_name"), [("", ""), (SINGLE, ""), (SINGLE, SINGLE)], ids=["folder", "file", "named file"])
@pytest.mark.parametrize("kind", HOLLOW)
def test_no_warning_advises_to_remove_the_only_whole_weights(origin, bucket_url, tmp_path, capsys, kind, source_name, target_name):
    target = put(origin, f"{bucket_url}/m/", sharded(b"old"))
    folder = write(tmp_path, {SINGLE: HOLLOW[kind]})
    assert _copy.copy(origin, f"{folder}/{source_name}", target + target_name, False) == [True]
    assert advises_to_keep(capsys, SHARDS[0])


@pytest.mark.parametrize(("names", "rules"), [([INDEX, SHARDS[0]], []), ([INDEX, *SHARDS], [f"-{SHARDS[1]}"])], ids=["absent", "excluded"])
def test_older_weights_are_to_be_kept_if_the_new_index_lacks_a_shard(origin, bucket_url, tmp_path, capsys, names, rules):
    target = put(origin, f"{bucket_url}/m/", MODEL)
    source = write(tmp_path, {name: sharded(safetensors())[name] for name in names})
    assert not codes(_copy.copy(origin, source, target, False, filters(*rules)))
    assert advises_to_keep(capsys, SINGLE)


@pytest.mark.parametrize("is_old_whole", [True, False])
def test_the_index_of_a_truncated_shard_does_not_replace_that_of_whole_weights(origin, bucket_url, tmp_path, is_old_whole):
    old = sharded(safetensors() if is_old_whole else POINTER)
    target = put(origin, f"{bucket_url}/m/", old)
    shards = {f"model-0000{number}-of-00003.safetensors": safetensors() for number in (1, 2)}
    shards["model-00003-of-00003.safetensors"] = HOLLOW["cut"]
    new = shards | {INDEX: json.dumps({"weight_map": dict(zip("abc", shards, strict=True))}).encode()}
    outcomes = _copy.copy(origin, write(tmp_path, new), target, False)
    assert stored(origin, target) == (old if is_old_whole else old | new)
    assert codes(outcomes) == (["IncompleteFolder"] * len(new) if is_old_whole else [])


@pytest.mark.parametrize("target_name", ["", INDEX])
def test_the_shards_of_an_index_that_is_copied_alone_are_not_older_weights(origin, bucket_url, tmp_path, capsys, target_name):
    new = sharded(safetensors())
    target = put(origin, f"{bucket_url}/m/", MODEL | {name: new[name] for name in SHARDS})
    assert _copy.copy(origin, f"{write(tmp_path, new)}/{INDEX}", target + target_name, False) == [True]
    assert f"older weights in {SINGLE}:" in capsys.readouterr().err


def test_older_weights_are_to_be_removed_beside_a_whole_file(origin, bucket_url, tmp_path, capsys):
    target = put(origin, f"{bucket_url}/m/", sharded(b"old"))
    _copy.copy(origin, f"{write(tmp_path, MODEL)}/{SINGLE}", target, False)
    assert not advises_to_keep(capsys, SHARDS[0])


@pytest.mark.parametrize("kind", HOLLOW)
def test_an_upload_does_not_replace_weights_with_a_hollow_file(origin, bucket_url, tmp_path, kind):
    target = put(origin, f"{bucket_url}/m/", MODEL)
    source = write(tmp_path, dict.fromkeys(MODEL, b"[]") | {SINGLE: HOLLOW[kind], "notes.md": b"text"})
    outcomes = _copy.copy(origin, source, target, False)
    assert stored(origin, target) == MODEL | {"notes.md": b"text"}
    assert codes(outcomes) == ["IncompleteFolder"] * len(MODEL)


def test_a_download_does_not_replace_weights_with_a_pointer(origin, bucket_url, tmp_path):
    source = put(origin, f"{bucket_url}/m/", MODEL | {SINGLE: POINTER})
    outcomes = _copy.copy(origin, source, write(tmp_path, MODEL), False)
    assert contents(tmp_path) == MODEL
    assert codes(outcomes) == ["IncompleteFolder"] * len(MODEL)


@pytest.mark.parametrize(("name", "whole"), [(SINGLE, safetensors()), ("pytorch_model.bin", pickled())], ids=["safetensors", "pickled"])
@pytest.mark.parametrize("is_download", [True, False])
def test_a_truncated_object_does_not_replace_weights(origin, bucket_url, tmp_path, name, whole, is_download):
    model = {name: whole, "config.json": b"{}"}
    source = put(origin, f"{bucket_url}/cut/", {name: whole[:-30], "config.json": b"[]"})
    target = write(tmp_path, model) if is_download else put(origin, f"{bucket_url}/m/", model)
    outcomes = _copy.copy(origin, source, target, False)
    assert (contents(tmp_path) if is_download else stored(origin, target)) == model
    assert codes(outcomes) == ["IncompleteFolder"] * len(model)


def test_a_truncated_object_supersedes_nothing_even_if_it_is_there_already(origin, bucket_url):
    cut = {SINGLE: safetensors()[:-1]}
    source, target = put(origin, f"{bucket_url}/cut/", cut), put(origin, f"{bucket_url}/m/", sharded(b"old"))
    for is_copied in (True, False):
        assert _copy.copy(origin, source, target, False) == [is_copied]
        assert stored(origin, target) == sharded(b"old") | cut


def test_an_object_whose_header_cannot_be_read_does_not_replace_weights(origin, proxy, proxied, bucket_url, tmp_path):
    source = put(origin, f"{bucket_url}/cut/", {SINGLE: safetensors()[:-1]})

    def refuse(exchange):
        exchange.status, exchange.reply = 403, b"<Error><Code>AccessDenied</Code></Error>"

    proxy.before = once(lambda exchange: exchange.method == "HEAD" and SINGLE in exchange.path, refuse)
    outcomes = _copy.copy(proxied, source, write(tmp_path, MODEL), False)
    assert contents(tmp_path) == MODEL
    assert codes(outcomes) == ["AccessDenied"]


def test_whole_objects_replace_weights_of_another_size(origin, bucket_url):
    model = {SINGLE: safetensors(), "pytorch_model.bin": pickled()}
    source = put(origin, f"{bucket_url}/new/", model)
    target = put(origin, f"{bucket_url}/m/", {name: content + b"more" for name, content in model.items()})
    assert _copy.copy(origin, source, target, False) == [True, True]
    assert stored(origin, target) == model


def test_a_hollow_file_is_copied_where_it_replaces_no_weights(origin, bucket_url, tmp_path):
    for kind, is_copied in (("empty", True), ("pointer", True), ("cut", True), ("cut", False)):
        source = write(tmp_path, {SINGLE: HOLLOW[kind]})
        assert _copy.copy(origin, source, f"{bucket_url}/m/", False) == [is_copied]


def test_a_hollow_file_replaces_weights_if_it_is_copied_alone(origin, bucket_url, tmp_path):
    target = put(origin, f"{bucket_url}/m/", MODEL)
    source = write(tmp_path, {SINGLE: POINTER})
    assert _copy.copy(origin, f"{source}/{SINGLE}", target, False) == [True]
