"""The digests that the adapters for inference engines add to their keys."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
from file_times import engine_start

from openlake._kv.fingerprint import describe_files, describe_model
from openlake._kv.lora import LoraAdapters


def test_a_change_of_any_tensor_of_a_large_file_is_noticed(tmp_path):
    sizes, spans, end = [20 << 20, 1152, 2, 20 << 20, 1152], [], 0
    for size in sizes:
        spans.append([end, end := end + size])
    header = json.dumps({"__metadata__": {}, **{f"t{index}": {"data_offsets": span} for index, span in enumerate(spans)}}).encode()
    with (tmp_path / "model.safetensors").open("wb", buffering=0) as file:
        file.write(len(header).to_bytes(8, "little") + header)
        file.truncate(8 + len(header) + end)
        digests = [describe_files(str(tmp_path))]
        for start, stop in spans:
            os.pwrite(file.fileno(), b"\1", 8 + len(header) + (start + stop) // 2)
            digests.append(describe_files(str(tmp_path)))
    assert len({digest["model.safetensors"] for digest in digests}) == len(spans) + 1
    (tmp_path / "README.md").write_text("A model")
    os.utime(tmp_path / "model.safetensors", (0, 0))
    assert describe_files(str(tmp_path)) == digests[-1]


def test_a_branch_stands_for_the_commit_that_was_downloaded(tmp_path, monkeypatch):
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_CACHE", str(tmp_path))
    repository = tmp_path / "models--org--model"
    (repository / "refs").mkdir(parents=True)
    adapters = set()
    for commit in ("a" * 40, "b" * 40):
        (repository / "snapshots" / commit).mkdir(parents=True)
        (repository / "snapshots" / commit / "config.json").write_text("{}")
        (repository / "refs" / "main").write_text(commit)
        assert describe_model("org/model")["revision"] == commit
        (repository / "snapshots" / commit / "adapter_config.json").write_text("{}")
        adapters.add(LoraAdapters(None).digest(SimpleNamespace(lora_name="tuned", lora_path="org/model")))
    assert len(adapters) == 2


def test_a_branch_that_moved_during_the_start_stands_for_no_commit_unless_the_engine_pinned_one(tmp_path, monkeypatch):
    def download(commit):
        (repository / "snapshots" / commit).mkdir(parents=True)
        (repository / "snapshots" / commit / "config.json").write_text("{}")
        (repository / "refs").mkdir(exist_ok=True)
        (repository / "refs" / "main").write_text(commit)

    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_CACHE", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    repository, started_ns = tmp_path / "models--org--model", engine_start(tmp_path)
    download("a" * 40)
    first = describe_model("org/model")
    assert describe_model("org/model", started_ns=started_ns) == first
    download("b" * 40)
    second = describe_model("org/model")
    assert describe_model("org/model", started_ns=started_ns) not in (first, second)
    assert describe_model("org/model", revision=SimpleNamespace(resolved="a" * 40), started_ns=started_ns) == first
    assert describe_model("org/model", started_ns=engine_start(tmp_path)) == second


@pytest.fixture
def models(tmp_path, monkeypatch):
    """Two versions, and links as in the cache of the hub. The engine loads `current`."""
    monkeypatch.chdir(tmp_path)
    for version in ("a", "b"):
        Path(version, "model").mkdir(parents=True)
        Path(f"blob-{version}").write_text(version)
        Path(version, "model/model.safetensors").symlink_to(f"../../blob-{version}")
        Path(version, "model/config.json").write_text("{}")
    Path("latest").symlink_to(tmp_path / "a")
    Path("current").symlink_to("latest/model")
    return tmp_path


def relink(link, *targets):
    for target in targets:
        Path("new").symlink_to(target)
        Path("new").replace(link)


def swap(first, second, times=1):
    for source, target in [(first, "spare"), (second, first), ("spare", second)] * times:
        os.rename(source, target)


def overwrite_keeping_the_time(path):
    before = os.stat(path)
    Path(path).write_text("c")
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


CHANGES = {
    "link": lambda: relink("current", "b/model"),
    "link, and back": lambda: relink("current", "b/model", "latest/model"),
    "link on the way": lambda: relink("latest", "b"),
    "link to a file": lambda: relink("a/model/model.safetensors", "../../blob-b"),
    "folder": lambda: swap("a/model", "b/model"),
    "folder on the way": lambda: swap("a", "b"),
    "folder on the way, and back": lambda: swap("a", "b", times=2),
    "file": lambda: os.replace("blob-b", "blob-a"),
    "content": lambda: overwrite_keeping_the_time("blob-a"),
    "deleted file": lambda: os.remove("a/model/model.safetensors"),
    "deleted folder": lambda: shutil.rmtree("a"),
}


@pytest.mark.parametrize("change", CHANGES)
def test_a_model_that_changed_during_the_start_equals_no_other(models, change, caplog):
    started_ns = engine_start(models)
    CHANGES[change]()
    overtaken = [describe_model("current", started_ns=started_ns) for _ in range(2)]
    assert overtaken[0] != overtaken[1] and "has changed since the engine started" in caplog.text
    assert describe_model("current", started_ns=engine_start(models)) == describe_model("current") not in overtaken


def test_what_happens_beside_a_model_during_the_start_does_not_count(models):
    mirror = models / "openlake" / ("0" * 32) / "model"
    expected, started_ns = describe_files("current"), engine_start(models)
    for path in ("log", "a/log", "b/model/config.json"):
        Path(path).write_text("new")
    shutil.copytree("current", mirror)
    assert describe_files("current", started_ns) == describe_files(str(mirror), started_ns) == expected


def test_an_adapter_is_its_weights_until_they_change_under_an_engine(tmp_path, caplog):
    def write(weights):
        (tmp_path / "new").write_bytes(weights)
        (tmp_path / "new").replace(tmp_path / "adapter_model.safetensors")

    def engine(**settings):
        return LoraAdapters(SimpleNamespace(lora_config=SimpleNamespace(**settings)))

    request, running = SimpleNamespace(lora_name="tuned", lora_path=str(tmp_path)), engine()
    write(b"old")
    old = running.digest(request)
    write(b"old")
    assert old == running.digest(request) == engine().digest(request) != engine(target_modules=["k_proj"]).digest(request)
    write(b"newer")
    new = engine().digest(request)
    assert len({old, new, running.digest(request), running.digest(request)}) == 4
    assert caplog.text.count("has changed") == 1
    # A worker may have loaded the other weights meanwhile.
    write(b"old")
    assert running.digest(request) not in (old, new)


def test_processes_agree():
    value = "[set('abcdef'), dict.fromkeys(set('abcdef')), object()]"
    program = f"from openlake._kv.fingerprint import fingerprint; print(fingerprint({value}))"
    outputs = {subprocess.check_output([sys.executable, "-c", program], env={**os.environ, "PYTHONHASHSEED": seed}) for seed in "12"}
    assert len(outputs) == 1
