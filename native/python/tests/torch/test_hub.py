"""`python -m openlake cp hf://...`, with the real huggingface_hub and a stand-in for the Hub."""

import json
import os
import random
import subprocess
import sys
import threading

import pytest
from examples import example
from hub_stand_in import Hub
from proxy import flip_middle_bit
from test_copy import COMMAND, contents

from openlake import _copy
from openlake._cp import hub as hub_module

SOURCE, SHARDS = "hf://owner/name", [f"model-0000{number}-of-00002.safetensors" for number in (1, 2)]
INDEX = "model.safetensors.index.json"


def model(seed, size=1000):
    index = json.dumps({"weight_map": dict(zip("ab", SHARDS, strict=True))}).encode()
    weights = {name: random.Random(f"{seed}{name}").randbytes(size) for name in SHARDS}
    return {"config.json": b'{"seed": %d}' % seed, INDEX: index, **weights, "a b/ü#.txt": b"text", "a b/empty": b""}


@pytest.fixture
def hub(monkeypatch, tmp_path):
    hub = Hub("owner/name")
    for name, value in {"HF_ENDPOINT": hub.url, "HF_HOME": str(tmp_path / "home"), "HF_TOKEN": "secret", "HF_HUB_OFFLINE": "0"}.items():
        monkeypatch.setenv(name, value)
    # In this process the library has read its environment already.
    template = hub.url + "/{repo_id}/resolve/{revision}/{filename}"
    for name, value in {"ENDPOINT": hub.url, "HUGGINGFACE_CO_URL_TEMPLATE": template, "HF_HUB_OFFLINE": False}.items():
        monkeypatch.setattr(f"huggingface_hub.constants.{name}", value)
    monkeypatch.setattr(hub_module, "_FIRST_PAUSE_SECONDS", 0)
    yield hub
    hub.close()


@pytest.fixture(params=["bucket", "folder"])
def target(request, origin, bucket_url, tmp_path):
    """Its place, and a function that reads it."""
    if request.param == "folder":
        return str(tmp_path / "target"), lambda: contents(tmp_path / "target")
    return f"{bucket_url}/m/", lambda: {info.url.split("/", 4)[4]: origin.get(info.url) for info in origin.list(f"{bucket_url}/m/")}


def test_the_example_needs_no_room_on_a_disk(hub, origin, bucket, tmp_path):
    words = example("From the Hugging Face Hub", "sh", bucket).splitlines()[0].split()[4:]
    hub.repository, files = words[0].removeprefix("hf://"), model(1) | {SHARDS[0]: random.Random(1).randbytes(25 << 20)}
    hub.commit(files)
    done = subprocess.run(["sh", "-c", 'ulimit -f 1024; exec "$@"', "sh", *COMMAND, *words], capture_output=True, text=True)
    assert (done.returncode, done.stdout) == (0, "6 copied, 0 already there, 0 failed\n"), done.stderr
    assert {name: origin.get(words[1] + name) for name in files} == files
    assert {download.token for download in hub.downloads if download.name in SHARDS} == {None}
    assert {download.token for download in hub.downloads if download.name == "config.json"} == {"Bearer secret"}


def test_a_second_run_downloads_only_what_has_changed(hub, origin, target):
    (place, read), files = target, model(1) | {"config.json": b"{}"}
    hub.commit(files)
    assert _copy.copy(origin, SOURCE, place, False) == [True] * 6 and read() == files
    assert {download.name for download in hub.downloads[-2:]} == {INDEX, "config.json"}
    hub.downloads.clear()
    hub.commit(files := files | {SHARDS[0]: model(2)[SHARDS[0]]})
    assert sum(_copy.copy(origin, SOURCE, place, False)) == 1 and read() == files
    assert {download.name for download in hub.downloads} == {INDEX, SHARDS[0]}


def test_objects_from_another_tool_are_compared_by_their_bytes(hub, origin, bucket_url):
    hub.commit(model(1))
    for name, content in (model(1) | {SHARDS[0]: model(2)[SHARDS[0]]}).items():
        origin.put_from(f"{bucket_url}/{name}", content)
    assert sum(_copy.copy(origin, SOURCE, bucket_url, False)) == 1 and origin.get(f"{bucket_url}/{SHARDS[0]}") == model(1)[SHARDS[0]]


def test_a_revision_is_resolved_once_and_a_path_selects_files(hub, origin, tmp_path):
    hub.repository, source = "datasets/owner/name", "hf://datasets/owner/name"
    first = hub.commit({"top": b"1", "a/b/c": b"1", "a/d": b"1", "ab": b"1"}, "refs/pr/7")
    hub.commit({"top": b"2"}, "release/v2")
    hub.after_resolving = lambda: hub.commit({"top": b"moved"})
    hub.commit({"top": b"3"})
    for number, (suffix, revision, expected) in enumerate(
        [
            ("", None, {"top": b"3"}),
            ("@refs/pr/7/a", None, {"b/c": b"1", "d": b"1"}),
            (f"@{first}/a/b/c", first, {"c": b"1"}),
            ("@release%2Fv2/top", None, {"top": b"2"}),
            ("/", "release/v2", {"top": b"2"}),
        ]
    ):
        (tmp_path / str(number)).mkdir()
        _copy.copy(origin, source + suffix, str(tmp_path / str(number)), False, _copy.Options(revision=revision))
        assert contents(tmp_path / str(number)) == expected
    for url, revision, kind, text in [
        (f"{source}@main", "other", ValueError, "--revision is 'other', expected 'main'"),
        (f"{source}@missing", None, FileNotFoundError, "Revision Not Found"),
        (f"{source}/missing", None, FileNotFoundError, "is no file"),
        ("hf://owner/private", None, PermissionError, "HF_TOKEN"),
        ("hf://", None, ValueError, "expected hf://"),
    ]:
        with pytest.raises(kind, match=text):
            _copy.copy(origin, url, str(tmp_path / "none"), False, _copy.Options(revision=revision))


@pytest.mark.parametrize("ignores_range", [False, True])
def test_a_broken_download_continues_where_it_ended(hub, origin, bucket_url, monkeypatch, ignores_range):
    def interrupt(download):
        count = len(hub.downloads)
        download.status, download.ignores_range = {2: 503, 3: 429}.get(count, 200), ignores_range
        download.limit = 1000 * count if ignores_range else 1000

    monkeypatch.setattr(hub_module, "_REQUEST_BYTES", 9000)
    hub.commit(files := model(1, 10_000))
    hub.before = interrupt
    assert _copy.copy(origin, f"{SOURCE}/{SHARDS[0]}", f"{bucket_url}/", False) == [True]
    assert origin.get(f"{bucket_url}/{SHARDS[0]}") == files[SHARDS[0]] and hub.downloads[-1].range == "bytes=9000-9999"


def test_a_large_file_arrives_in_parallel_ranges_of_which_few_are_held(hub, origin, target, monkeypatch):
    (place, read), together, seen = target, threading.Barrier(4, timeout=300), []

    def fail_the_second_once(download):
        if any(download is each for each in hub.downloads[1:5]):
            together.wait()
        if download.range == "bytes=1000-1999":
            # Until its retry has arrived, no fifth range may start.
            download.status = 200 if seen else 503
            seen.append(len(hub.downloads))

    monkeypatch.setattr(hub_module, "_REQUEST_BYTES", 1000)
    hub.commit(files := {"large.parquet": random.Random(1).randbytes(20_500)})
    hub.before = fail_the_second_once
    assert _copy.copy(origin, SOURCE, place, False) == [True] and read() == files
    assert seen == [5, 6] and len(hub.downloads) == 22


@pytest.mark.parametrize("stalled", ["/api/models/owner/name", "/tree/", "/resolve/"])
def test_a_request_without_an_answer_times_out(hub, origin, tmp_path, monkeypatch, stalled):
    released = threading.Event()
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_DOWNLOAD_TIMEOUT", 0.5)
    monkeypatch.setattr(hub_module, "_MAX_ATTEMPTS", 2)
    hub.commit({"file": b"1"})
    hub.on_request = lambda path: stalled in path and released.wait()
    try:
        with pytest.raises(OSError, match="timed out"):
            _copy.copy(origin, SOURCE, str(tmp_path / "target"), False)
    finally:
        released.set()


@pytest.mark.parametrize("damaged", [SHARDS[1], "a b/ü#.txt"])
def test_a_file_with_another_digest_is_not_stored(hub, origin, target, capsys, damaged):
    place, read = target
    hub.commit(model(1))
    hub.before = lambda download: download.name == damaged and setattr(download, "content", flip_middle_bit(download.content))
    _copy.copy(origin, SOURCE, place, False)
    assert model(1).keys() - read().keys() == ({damaged, INDEX, "config.json"} if damaged in SHARDS else {damaged})
    assert "ChecksumMismatch" in capsys.readouterr().err


def test_gated_weights_cost_no_model_even_with_replace(hub, origin, target):
    place, read = target
    hub.commit(old := {"config.json": b"{}", "model.safetensors": b"old"})
    _copy.copy(origin, SOURCE, place, False)
    hub.commit(model(2))
    hub.before = lambda download: download.name in SHARDS and setattr(download, "status", 403)
    with pytest.raises(PermissionError):
        _copy.copy(origin, SOURCE, place, False, _copy.Options(replace=True))
    assert read() == old
    hub.before = lambda download: None
    _copy.copy(origin, SOURCE, place, False, _copy.Options(replace=True))
    assert read() == model(2)


def test_a_missing_library_is_named(tmp_path):
    (tmp_path / "huggingface_hub.py").write_text("raise ImportError('not installed')")
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join([str(tmp_path), *sys.path]), "HF_ENDPOINT": "http://127.0.0.1:1"}
    done = subprocess.run([*COMMAND, SOURCE, tmp_path / "target"], env=environment, capture_output=True, text=True)
    assert done.returncode == 1 and done.stderr.startswith("error: hf:// needs the package huggingface_hub"), done.stderr
