"""Older weights never win over a newer save or copy: in a bucket, in a local folder, or at a remote that keeps deleted files."""

import contextlib
import json

import pytest
import torch
from test_fixed_names import SHARDED, Files, copy, write
from test_remote_order import INDEX, SHARD_BYTES, Model, folder_of, llama, numbers_in, numbers_of, record, stored

from openlake import _copy, _invalidation
from openlake.torch import load_file, read_metadata, save_file, save_model
from openlake.torch._header import serialize
from openlake.torch._store import store_files
from openlake.transformers import save_pretrained

SINGLE = "model.safetensors"

pytestmark = pytest.mark.filterwarnings("error:the files are stored")


class Pickled:
    def __init__(self, number):
        self.model = llama(number, step=number)

    def save_pretrained(self, folder):
        self.model.config.save_pretrained(folder)
        torch.save(self.model.state_dict(), f"{folder}/pytorch_model.bin")


def form(name, number):
    return (Pickled(number) if name == "pickled" else llama(number, step=number)), SHARDED if name == "shards" else {}


def load(folder):
    # Without it, the class would take its default configuration, of 7 billion parameters.
    if (folder / "config.json").exists():
        with contextlib.suppress(Exception):
            return numbers_of(Model.from_pretrained(folder))
    return None


@pytest.mark.parametrize(("old", "new"), [("single", "shards"), ("shards", "single"), ("shards", "pickled")])
def test_a_copy_removes_or_renames_superseded_weights_and_says_so(origin, prefix, tmp_path, capsys, old, new):
    for number, name in enumerate((old, new), 1):
        saved, options = form(name, number)
        copy(saved, prefix, origin, tmp_path / name, **options)
        _copy.copy(origin, prefix, str(tmp_path / "target"), False)
    aside = {f"{path.name}.superseded": path.read_bytes() for path in (tmp_path / old).glob("model*") if new != "single"}
    expected = aside | {path.name: path.read_bytes() for path in (tmp_path / new).iterdir()}
    assert {**stored(origin, prefix), "generation_config.json": None} == {**expected, "generation_config.json": None}
    assert load(tmp_path / "target") == load(write(tmp_path / "bucket", stored(origin, prefix))) == {2}
    said, name = capsys.readouterr().err, SINGLE if old == "single" else INDEX
    verb = "renamed" if aside else "deleted"
    assert f"{verb} {prefix}{name}" in said and f"{verb} {tmp_path}/target/{name}" in said


def test_three_versions_leave_one_model_and_their_metadata_has_known_urls(origin, prefix, tmp_path):
    for number, (source, count) in enumerate([("a/", 2), ("a/", 3), ("b/", 2)], 1):
        save_file(
            {str(part): torch.tensor(number) for part in range(count)},
            prefix + source,
            {"step": str(number)},
            max_shard_bytes=1,
            client=origin,
        )
        for name in ("", INDEX, f"model-00001-of-{count:05}.safetensors"):
            assert read_metadata(prefix + source + name, client=origin)["step"] == str(number)
        for target in (prefix + "prod/", str(tmp_path)):
            assert set(_copy.copy(origin, prefix + source, target, False)) == {True}
        assert (
            stored(origin, prefix + "prod/")
            == {path.name: path.read_bytes() for path in tmp_path.iterdir()}
            == stored(origin, prefix + source)
        )


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
@pytest.mark.parametrize("size", [1, 4 << 20])
def test_weights_that_fail_to_upload_leave_the_previous_configuration(proxy, proxied, prefix, size):
    def files(number):
        return {"config.json": [b'{"a": %d}' % number], SINGLE: serialize({"w": torch.full((size,), float(number))}, None)}

    store_files(proxied, prefix, files(1), False)
    before = stored(proxied, prefix)
    proxy.before = lambda exchange: exchange.method == "PUT" and SINGLE in exchange.path and setattr(exchange, "status", 403)
    with pytest.raises(PermissionError):
        store_files(proxied, prefix, files(2), False)
    assert stored(proxied, prefix) == before
    proxy.before = lambda exchange: None
    store_files(proxied, prefix, files(2), False)
    assert (proxied.get(prefix + "config.json"), load_file(prefix, client=proxied)["w"].unique().item()) == (b'{"a": 2}', 2)


@pytest.mark.parametrize("options", [["WriteBack"], ["Backup", "--deletes", "Mirror"]], ids=["WriteBack", "Mirror"])
def test_the_remote_is_asked_whether_a_prefix_is_new(link, local, origin, remote, bucket, bucket_url, tmp_path, options):
    url, states = link(*options), record(remote, bucket)
    llama(1).save_pretrained(tmp_path, **SHARDED)
    usual = {path.name for path in tmp_path.iterdir()}
    save_pretrained(llama(1), url + "/new/", client=local, **SHARDED)
    local.flush(url)
    assert stored(local, url + "/new/").keys() == usual
    assert not any(data == _invalidation.invalid_content(name) for state in states for name, data in state.items())
    _copy.copy(origin, str(tmp_path), bucket_url + "/unseen/", False)
    remote.before = lambda exchange: exchange.method == "DELETE" and setattr(exchange, "status", 503)
    for folder in ("/unseen/", "/new/"):
        for name in usual if folder == "/new/" else ():
            local.delete(url + folder + name)
        save_model(llama(2), url + folder, client=local, max_shard_bytes=SHARD_BYTES[2])
        assert [name for name in json.loads(local.get(url + folder + INDEX))["weight_map"].values() if name in usual] == []


def test_a_failed_copy_and_the_copy_of_one_file_delete_nothing(origin, prefix, tmp_path, capsys):
    copy(llama(1, step=1), prefix, origin, tmp_path / "old")
    old = origin.get(prefix + SINGLE)
    (tmp_path / "new").mkdir()
    (tmp_path / "new/tokenizer.json").symlink_to("missing")
    with pytest.raises(FileNotFoundError):
        copy(llama(2, step=2), prefix, origin, tmp_path / "new", **SHARDED)
    assert load(write(tmp_path / "bucket", stored(origin, prefix))) == {1}
    Pickled(3).save_pretrained(tmp_path)
    _copy.copy(origin, str(tmp_path / "pytorch_model.bin"), prefix, False)
    assert "readers may load these in place of" in capsys.readouterr().err and origin.get(prefix + SINGLE) == old


@pytest.mark.parametrize("damage", ["missing shard", "invalidated shard", "unrelated broken link", "invalidated leftover"])
def test_only_a_complete_source_supersedes_weights(origin, prefix, tmp_path, damage):
    copy(llama(1, step=1), prefix, origin, tmp_path / "old")
    old, source = origin.get(prefix + SINGLE), tmp_path / "new"
    llama(2, step=2).save_pretrained(source, **SHARDED)
    shard = min(source.glob("model-*"))
    if damage == "missing shard":
        shard.unlink()
    elif damage == "unrelated broken link":
        (source / "latest-run").symlink_to("missing")
    else:
        (shard if damage == "invalidated shard" else source / SINGLE).write_bytes(_invalidation.invalid_content(SINGLE))
    has_failed = not all(isinstance(outcome, bool) for outcome in _copy.copy(origin, str(source), prefix, False))
    assert has_failed == (damage in ("invalidated shard", "unrelated broken link"))
    if damage.endswith("shard"):
        assert origin.get(prefix + SINGLE) == old
    else:
        assert load(write(tmp_path / "bucket", stored(origin, prefix))) == {2}


def test_a_pickled_save_supersedes_safetensors(origin, prefix):
    for number in (1, 2):
        save_pretrained(Files(number, "adapter_model.safetensors"), prefix, client=origin)
        with pytest.warns(RuntimeWarning, match="renamed .*adapter_model.safetensors to"):
            save_pretrained(Files(number, "adapter_model.bin"), prefix, client=origin)
    files = stored(origin, prefix)
    assert files.keys() == {"adapter_model.bin", "adapter_model.safetensors.superseded", "adapter_model.safetensors.2.superseded"}
    assert files["adapter_model.safetensors.superseded"] != files["adapter_model.safetensors.2.superseded"]


def test_a_remote_that_keeps_deleted_files_never_loads_them(link, local, origin, remote, bucket, bucket_url, tmp_path, capsys):
    url, states = link("Backup") + "/model/", record(remote, bucket)
    for options in ({}, SHARDED):
        save_pretrained(llama(2 if options else 1), url, client=local, **options)
        local.flush(url)
    assert numbers_in(load_file(bucket_url + "/model/", client=origin).values()) == {2}
    first = len(states) - 1
    for number, options in ((3, SHARDED), (4, {})):
        copy(llama(number, step=number), url, local, tmp_path / f"source{number}", **options)
        local.flush(url)
        assert f"delete these there: {url}{SINGLE}" in capsys.readouterr().err
    found = [load(write(tmp_path / str(position), folder_of(state, "model/"))) for position, state in enumerate(states[first:])]
    assert (found[0], found[-1]) == ({2}, {4}) and all(numbers is None or len(numbers) == 1 for numbers in found), found
    assert numbers_in(load_file(bucket_url + "/model/", client=origin).values()) == {4}


def test_shards_of_save_model_supersede_the_single_file_at_the_remote(link, local, origin, bucket_url):
    url = link("Backup") + "/model/"
    for number, file in enumerate((SINGLE, ""), 1):
        save_model(llama(number), url + file, client=local)
        local.flush(url)
    assert numbers_in(load_file(bucket_url + "/model/", client=origin).values()) == {2}


def test_a_superseded_file_is_invalidated_at_a_remote_that_was_down(link, local, origin, remote, bucket_url, monkeypatch):
    monkeypatch.setattr(_invalidation, "_WAIT_SECONDS", 0.5)
    url = link("Backup") + "/model/"
    save_pretrained(llama(1), url, client=local)
    local.flush(url)
    remote.before = lambda exchange: setattr(exchange, "status", 503)
    with pytest.warns(RuntimeWarning, match="delete these at the remote"):
        save_pretrained(llama(2), url, client=local, **SHARDED)
    remote.before = lambda exchange: None
    local.flush(url)
    assert numbers_in(load_file(bucket_url + "/model/", client=origin).values()) == {2}


def test_a_superseded_file_may_be_deleted_while_a_save_waits_for_the_remote(link, local, monkeypatch):
    def delete_and_time_out(client, waited_for, deadline):
        local.delete(url + SINGLE)
        raise TimeoutError("the remote is late")

    url = link("Backup") + "/model/"
    save_pretrained(llama(1), url, client=local)
    local.flush(url)
    monkeypatch.setattr(_invalidation, "_wait_for_upload", delete_and_time_out)
    with pytest.warns(RuntimeWarning, match="the remote is late"):
        save_pretrained(llama(2), url, client=local, **SHARDED)
    assert numbers_in(load_file(url, client=local).values()) == {2}


def test_a_copy_of_weights_alone_is_not_hidden_by_the_stored_configuration(link, local, tmp_path):
    url = link("Backup") + "/model/"
    save_pretrained(llama(1), url, client=local, **SHARDED)
    llama(2).save_pretrained(tmp_path / "new", **SHARDED)
    (tmp_path / "new/config.json").unlink()
    _copy.copy(local, str(tmp_path / "new"), url, False)
    assert load(write(tmp_path / "bucket", stored(local, url))) == {2}
