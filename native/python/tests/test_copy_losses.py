"""What a copy must not overwrite or delete, and local paths that must not stop or misdirect it."""

import contextlib
import io
import json
import os
import subprocess
import zipfile

import pytest
from test_copy import COMMAND, contents
from test_copy_options import INDEX, SHARDS, SINGLE, filters, sharded, stored

from openlake import _copy
from openlake._invalidation import invalid_content


def put(client, prefix, files):
    for name, content in files.items():
        client.put_from(prefix + name, content)
    return prefix


def codes(outcomes):
    return [getattr(outcome, "code", None) for outcome in outcomes if isinstance(outcome, Exception)]


@pytest.mark.parametrize(
    ("link", "rules", "errors"), [("step-1", [], ["UnsafeKey"]), ("step-1", ["-step-1/*"], ["UnsafeKey"]), ("step-2", [], [])]
)
def test_a_link_does_not_lead_one_step_into_another(origin, bucket_url, tmp_path, link, rules, errors):
    steps = {"step-1/w.pt": b"one", "step-2/w.pt": b"two"}
    source = put(origin, f"{bucket_url}/run/", {**steps, "latest/w.pt": b"two"})
    for folder in ("step-1", "step-2"):
        (tmp_path / folder).mkdir()
    (tmp_path / "step-1/w.pt").write_bytes(b"one")
    (tmp_path / "latest").symlink_to(link)
    assert codes(_copy.copy(origin, source, str(tmp_path), False, filters(*rules))) == errors
    assert {name: (tmp_path / name).read_bytes() for name in steps} == steps


@pytest.mark.parametrize(("source", "target"), [("a/", "a/old/"), ("a/old", "a")])
def test_overlapping_prefixes_are_read_before_they_are_replaced(origin, bucket_url, source, target):
    # Small files are copied first.
    small, large = b"small", bytes(5 << 20)
    files = {"x": small, "old/x": large} if source == "a/" else {"x": large, "old/x": small}
    put(origin, f"{bucket_url}/{source.rstrip('/')}/", files)
    assert _copy.copy(origin, f"{bucket_url}/{source}", f"{bucket_url}/{target}", False) == [True, True]
    assert all(origin.get(f"{bucket_url}/{target.rstrip('/')}/{name}") == content for name, content in files.items())


@pytest.mark.parametrize(("source", "target", "unfinished", "whole"), [("a/", "a/old/", "old/", ""), ("a/old/", "a/", "", "old/")])
def test_a_source_that_is_refused_is_not_replaced(origin, bucket_url, source, target, unfinished, whole):
    refused = {f"{unfinished}config.json": invalid_content("config.json"), f"{unfinished}{SINGLE}": b"the only copy"}
    files = refused | {f"{whole}config.json": b"{}", f"{whole}{SINGLE}": b"other", "notes.md": b"text"}
    source, target = put(origin, f"{bucket_url}/{source}", files), f"{bucket_url}/{target}"
    outcomes = _copy.copy(origin, source, target, False)
    assert files.items() <= stored(origin, source).items()
    assert codes(outcomes) == ["InvalidatedSource"] * 2 + ["IncompleteFolder"] * 2
    assert origin.get(f"{target}notes.md") == b"text"


def safetensors():
    header = json.dumps({"w": {"dtype": "U8", "shape": [4], "data_offsets": [0, 4]}}).encode()
    return len(header).to_bytes(8, "little") + header + b"data"


def pickled():
    with zipfile.ZipFile(buffer := io.BytesIO(), "w") as archive:
        archive.writestr("data.pkl", bytes(100))
    return buffer.getvalue()


@pytest.mark.parametrize(
    ("name", "content", "supersedes"),
    [
        (SINGLE, b"", False),
        (SINGLE, b"version https://git-lfs.github.com/spec/v1\noid sha256:%b\nsize 123456\n" % (b"0" * 64), False),
        (SINGLE, safetensors()[:-1], False),
        (SINGLE, safetensors(), True),
        ("pytorch_model.bin", pickled()[:100], False),
        ("pytorch_model.bin", pickled(), True),
    ],
    ids=["empty", "pointer", "cut", "whole", "cut-bin", "whole-bin"],
)
def test_only_whole_weights_supersede(origin, bucket_url, tmp_path, name, content, supersedes):
    target = put(origin, f"{bucket_url}/m/", sharded(b"old"))
    (tmp_path / name).write_bytes(content)
    assert _copy.copy(origin, str(tmp_path), target, False) == [True]
    aside = {f"{each}.superseded": data for each, data in sharded(b"old").items() if name != SINGLE and each != "config.json"}
    assert stored(origin, target) == ({"config.json": b"{}"} | aside if supersedes else sharded(b"old")) | {name: content}


def saved(letter, index=INDEX):
    shard = f"model-{letter * 16}-00001-of-00001.safetensors"
    return {shard: letter.encode(), index: json.dumps({"weight_map": {"w": shard}}).encode()}


BOUND = [f"model-r{revision}-{'0' * 16}.safetensors.index.json" for revision in (1, 2)]
CURRENT = saved("b") | saved("b", BOUND[1]) | {"config.json": json.dumps({"transformers_weights": BOUND[1]}).encode()}
MISTRAL, ADAPTER = {"consolidated.safetensors": b"new"}, {"adapter_model.safetensors": b"old"}


@pytest.mark.parametrize(
    ("model", "stale"),
    [
        ({SINGLE: b"new"}, {INDEX: saved("a")[INDEX]}),
        (saved("b"), {BOUND[0]: saved("a")[INDEX]}),
        (CURRENT | {"model-1-of-3.safetensors": b"fold"}, saved("a", BOUND[0])),
        (CURRENT | saved("c"), saved("a", BOUND[0])),
    ],
)
def test_what_earlier_saves_left_in_the_source_is_skipped(origin, bucket_url, capsys, model, stale):
    source, target = put(origin, f"{bucket_url}/new/", model | stale), put(origin, f"{bucket_url}/m/", saved("a") | saved("a", BOUND[0]))
    assert _copy.copy(origin, source, target, False) == [True] * len(model) and stored(origin, target) == model
    [skipped] = (line for line in capsys.readouterr().err.splitlines() if "skipped" in line)
    assert all(source + name in skipped for name in stale)


@pytest.mark.parametrize(
    ("old", "new", "rules", "named"),
    [
        (saved("a"), saved("b"), ["-*.json"], saved("a")),
        (sharded(b"old"), sharded(b"new"), [f"-{SHARDS[1]}"], SHARDS[1:]),
        (saved("a"), MISTRAL, [], saved("a")),
        (ADAPTER, saved("b"), [], ADAPTER),
        ({}, sharded(b"new") | {SINGLE: b"old"}, [], [SINGLE, *SHARDS]),
        (sharded(b"old"), sharded(b"new"), ["-*.json"], []),
        (sharded(b"old"), sharded(b"new") | MISTRAL | {"pytorch_model.bin": b"new", "model.fp16.safetensors": b"new"}, [], []),
    ],
)
def test_a_copy_warns_unless_it_leaves_one_model(origin, bucket_url, capsys, old, new, rules, named):
    source, target = put(origin, f"{bucket_url}/new/", new), put(origin, f"{bucket_url}/m/", old)
    assert not codes(_copy.copy(origin, source, target, False, filters(*rules)))
    warnings = capsys.readouterr().err
    assert bool(warnings) == bool(named) and all(name in warnings for name in named)


def test_what_cannot_be_listed_fails_alone(origin, bucket_url, tmp_path, monkeypatch):
    def scandir(path, original=os.scandir):
        if str(path).endswith("lost+found"):
            raise PermissionError(path)
        return original(path)

    (tmp_path / "lost+found").mkdir()
    (tmp_path / "loop").symlink_to("loop")
    (tmp_path / "a").write_bytes(b"a")
    monkeypatch.setattr(os, "scandir", scandir)
    assert len(codes(_copy.copy(origin, str(tmp_path), f"{bucket_url}/", False))) == 2
    assert stored(origin, f"{bucket_url}/") == {"a": b"a"}
    assert _copy.copy(origin, str(tmp_path), f"{bucket_url}/", False, filters("-lost+found/*", "-loop")) == [False]


@pytest.mark.parametrize("target", ["- >&-", "/dev/fd/3"])
def test_a_closed_descriptor_is_no_target(origin, bucket_url, target):
    url = origin.put_from(f"{bucket_url}/key", b"data").url
    done = subprocess.run(["sh", "-c", f'exec "$@" {target}', "sh", *COMMAND, url], capture_output=True, text=True)
    assert done.returncode == 1 and "Bad file descriptor" in done.stderr


def test_a_missing_folder_is_named(origin, bucket_url, tmp_path):
    with pytest.raises(FileNotFoundError) as raised:
        origin.download_file(origin.put_from(f"{bucket_url}/key", b"data").url, tmp_path / "missing/file")
    assert raised.value.filename == str(tmp_path / "missing") and not contents(tmp_path)


@pytest.mark.parametrize("proxy", ["s3"], indirect=True)
@pytest.mark.parametrize("reply", [b"", b'<?xml version="1.0"?>\n   '])
def test_a_copy_without_a_result_is_no_success(proxy, proxied, origin, bucket_url, reply):
    def break_off(exchange):
        if "x-amz-copy-source" in exchange.headers:
            exchange.status, exchange.reply = 200, reply

    proxy.before = break_off
    with pytest.raises(OSError, match="MalformedResponse"):
        _copy.copy(proxied, origin.put_from(f"{bucket_url}/key", b"data").url, f"{bucket_url}/copy", False)


@pytest.mark.parametrize(("mode", "size"), [("wb", 1), ("wb", 5 << 20), ("ab", 1)])
def test_a_file_may_only_grow_during_its_upload(origin, bucket_url, tmp_path, mode, size):
    (path := tmp_path / "last.ckpt").write_bytes(b"a" * (5 << 20))
    url, changes = put(origin, f"{bucket_url}/", {"key": b"old"}) + "key", [b"b" * size]

    def change(count):
        if changes:
            with open(path, mode) as file:
                file.write(changes.pop())

    with contextlib.nullcontext() if mode == "ab" else pytest.raises(OSError, match="SourceChanged"):
        origin.upload_file(path, url, progress=change)
    assert origin.get(url) == (path.read_bytes() if mode == "ab" else b"old")


def test_an_index_that_fails_once_is_not_copied_behind_older_weights(origin, bucket_url, tmp_path, monkeypatch):
    def fail(client, file):
        raise OSError("unavailable")

    index = {"model.safetensors.index.json": b'{"weight_map": {"a": "model-00001-of-00001.safetensors"}}'}
    source = put(origin, f"{bucket_url}/", {**index, "model-00001-of-00001.safetensors": b"new", "config.json": b"{}"})
    (tmp_path / SINGLE).write_bytes(b"old")
    with monkeypatch.context() as patch:
        patch.setattr("openlake._cp.selection.read", fail)
        assert codes(_copy.copy(origin, source, str(tmp_path), False)) == [None, "IncompleteFolder"]
    assert codes(_copy.copy(origin, source, str(tmp_path), False)) == [] and SINGLE not in contents(tmp_path)


def test_settings_of_another_revision_stay_with_a_warning(origin, bucket_url, tmp_path, capsys):
    source = put(origin, f"{bucket_url}/", dict.fromkeys(["config.json", "generation_config.json", "tokenizer_config.json"], b"{}"))
    (template := tmp_path / "chat_template.jinja").write_bytes(b"newer")
    _copy.copy(origin, source, str(tmp_path), False)
    assert capsys.readouterr().err.endswith(f"copied model: {template}\n") and template.exists()


def test_a_target_without_a_bucket_is_refused(origin, bucket, bucket_url, tmp_path):
    (tmp_path / bucket).mkdir()
    (tmp_path / bucket / "key").write_bytes(b"new")
    done = subprocess.run([*COMMAND, tmp_path, "s3://"], capture_output=True, text=True)
    assert done.returncode == 2 and "expected the name of a bucket" in done.stderr and not list(origin.list(f"{bucket_url}/"))
