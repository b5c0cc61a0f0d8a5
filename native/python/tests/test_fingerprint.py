"""The digests that the adapters for inference engines add to their keys."""

import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
from file_times import engine_start
from slow_hashing import held_hashing

from openlake._kv.lora import LoraAdapters
from openlake._kv.weight_files import find_model
from openlake._kv.weights import EngineWeights, Identity

LARGE_BYTES = 40 << 20


def engine_weights(name, started_ns=None, **options):
    return EngineWeights(lambda: [find_model(str(name), started_ns, **options)], started_ns)


def digest_of(*arguments, **options):
    weights = engine_weights(*arguments, **options)
    weights.wait()
    return weights.identity().digest


def adapter_digest(path, adapters=None):
    return (adapters or LoraAdapters(None)).digest(SimpleNamespace(lora_name="tuned", lora_path=str(path)))


def write_large(path):
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("wb") as file:
        file.truncate(LARGE_BYTES)


def change_byte(path, offset):
    with path.open("r+b") as file:
        os.pwrite(file.fileno(), b"\1", offset)


@pytest.mark.parametrize(
    ("name", "identify"),
    [("model.safetensors", digest_of), ("encoder/pytorch_model.bin", digest_of), ("adapter_model.safetensors", adapter_digest)],
)
def test_a_change_of_any_byte_of_a_large_file_is_noticed(tmp_path, name, identify):
    write_large(tmp_path / name)
    digests = [identify(tmp_path)]
    for offset in (12345, LARGE_BYTES - 1):
        change_byte(tmp_path / name, offset)
        digests.append(identify(tmp_path))
    assert len(set(digests) - {None}) == 3


def test_a_copy_has_the_same_digest_whatever_else_its_folder_has(tmp_path):
    first, second = tmp_path / "first", tmp_path / "second"
    write_large(first / "model.safetensors")
    shutil.copytree(first, second)
    os.utime(second / "model.safetensors", (0, 0))
    for name in ("README.md", "checkpoint-5/model.safetensors", "original/consolidated.pth", "tuned/adapter_model.safetensors"):
        (second / name).parent.mkdir(exist_ok=True)
        (second / name).write_text("other")
    (second / "loop").symlink_to(".")
    assert digest_of(first) == digest_of(second) is not None


def test_weights_that_this_machine_cannot_see_are_unidentified(tmp_path, caplog):
    (tmp_path / "config.json").write_text("{}")
    assert [digest_of(tmp_path), digest_of(tmp_path / "missing"), adapter_digest(tmp_path)] == [None] * 3
    assert "has no weight files" in caplog.text
    assert digest_of(tmp_path, is_random=True) is not None


def test_a_large_model_is_hashed_in_the_background_and_once_for_all_ranks(tmp_path):
    write_large(tmp_path / "model.safetensors")
    expected, started_ns = digest_of(tmp_path), engine_start(tmp_path)
    with held_hashing() as hashing:
        ranks = [engine_weights(tmp_path, started_ns) for _ in range(3)]
        assert [rank.identity() for rank in ranks] == [Identity(None, is_pending=True)] * 3
        hashing.release()
        for rank in ranks:
            rank.wait()
        assert [rank.identity() for rank in ranks] == [Identity(expected)] * 3
        assert len(hashing.paths) == 1
        # A later engine trusts no times of files.
        assert digest_of(tmp_path, engine_start(tmp_path)) == expected
        assert len(hashing.paths) == 2


@pytest.mark.parametrize("is_replaced", [False, True])
def test_only_a_change_of_the_files_themselves_spoils_the_hashing(tmp_path, is_replaced):
    (tmp_path / "model.safetensors").write_text("old")
    with held_hashing() as hashing:
        weights = engine_weights(tmp_path, engine_start(tmp_path))
        (tmp_path / ("model.safetensors" if is_replaced else "results.json")).write_text("new")
        hashing.release()
        weights.wait()
    assert (weights.identity().digest is None) == is_replaced


def test_a_process_ends_while_it_hashes(tmp_path):
    program = """
import sys
from slow_hashing import held_hashing
from test_fingerprint import engine_weights
hashing = held_hashing()
hashing.__enter__()
assert engine_weights(sys.argv[1]).identity().is_pending
"""
    (tmp_path / "model.safetensors").write_text("weights")
    subprocess.run([sys.executable, "-c", program, tmp_path], check=True, cwd=Path(__file__).parent, timeout=600)


@pytest.fixture
def repository(tmp_path, monkeypatch):
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_CACHE", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    return tmp_path / "models--org--model"


def download(repository, commit, *names):
    """Leaves what huggingface_hub does."""
    for folder in ("refs", "blobs", f"snapshots/{commit}"):
        (repository / folder).mkdir(parents=True, exist_ok=True)
    for name in names:
        content = f"{commit} {name}".encode()
        blob = hashlib.sha1(b"blob %d\0" % len(content) + content) if name.endswith(".json") else hashlib.sha256(content)
        (repository / "blobs" / blob.hexdigest()).write_bytes(content)
        (repository / "snapshots" / commit / name).symlink_to(f"../../blobs/{blob.hexdigest()}")
    (repository / "refs" / "main").write_text(commit)


def test_a_branch_stands_for_the_commit_that_was_downloaded(repository):
    digests = set()
    for commit in ("a" * 40, "b" * 40):
        download(repository, commit, "config.json", "adapter_config.json")
        digests |= {digest_of("org/model"), adapter_digest("org/model")}
    assert len(digests - {None}) == 4


def test_a_snapshot_is_its_commit_unless_a_file_was_edited(repository):
    download(repository, "a" * 40, "config.json", "model.safetensors")
    pristine = digest_of("org/model")
    download(repository, "a" * 40, "pytorch_model.bin", "tokenizer.json")
    assert digest_of("org/model") == pristine
    started_ns = engine_start(repository)
    change_byte(repository / "snapshots" / ("a" * 40) / "model.safetensors", 3)
    assert digest_of("org/model", started_ns) is None
    assert digest_of("org/model", engine_start(repository)) not in (pristine, None)


def test_weights_in_another_download_folder_are_hashed(repository, tmp_path):
    elsewhere = tmp_path / "weights" / repository.name
    download(repository, "a" * 40, "config.json")
    download(elsewhere, "a" * 40, "model.safetensors")
    pristine = digest_of("org/model", download_dir="weights")
    change_byte(elsewhere / "snapshots" / ("a" * 40) / "model.safetensors", 3)
    assert digest_of("org/model") == pristine != digest_of("org/model", download_dir="weights")


def test_an_adapter_from_the_hub_is_identified_once_it_is_downloaded(repository):
    running = LoraAdapters(None)
    assert adapter_digest("org/model", running) is None
    download(repository, "a" * 40, "adapter_config.json")
    first = adapter_digest("org/model", running)
    download(repository, "a" * 40, "adapter_model.safetensors")
    assert adapter_digest("org/model", running) == first is not None


def test_a_branch_that_moved_during_the_start_stands_for_no_commit_unless_the_engine_pinned_one(repository):
    started_ns = engine_start(repository)
    download(repository, "a" * 40, "config.json", "model.safetensors")
    first = digest_of("org/model")
    assert digest_of("org/model", started_ns) == first is not None
    download(repository, "b" * 40, "config.json", "model.safetensors")
    assert digest_of("org/model", started_ns) is None
    assert digest_of("org/model", started_ns, revision=SimpleNamespace(resolved="a" * 40)) == first
    assert digest_of("org/model", engine_start(repository)) not in (first, None)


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
def test_a_model_that_changed_during_the_start_is_unidentified(models, change, caplog):
    started_ns = engine_start(models)
    CHANGES[change]()
    assert digest_of("current", started_ns) is None and "neither loads nor stores" in caplog.text
    assert digest_of("current", engine_start(models)) == digest_of("current")


def test_what_happens_beside_a_model_during_the_start_does_not_count(models):
    mirror = models / "openlake" / ("0" * 32) / "model"
    expected, started_ns = digest_of("current"), engine_start(models)
    for path in ("log", "a/log", "b/model/config.json"):
        Path(path).write_text("new")
    shutil.copytree("current", mirror)
    assert digest_of("current", started_ns) == digest_of(mirror, started_ns) == expected is not None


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
    assert engine().digest(request) not in (old, None)
    assert [running.digest(request) for _ in range(2)] == [None, None]
    assert caplog.text.count("has changed") == 1
    # A worker may have loaded the other weights meanwhile.
    write(b"old")
    assert running.digest(request) is None


def test_an_adapter_whose_files_appear_after_its_first_request_stays_unidentified(tmp_path):
    running = LoraAdapters(None)
    assert adapter_digest(tmp_path, running) is None
    (tmp_path / "adapter_model.safetensors").write_text("weights")
    assert adapter_digest(tmp_path, running) is None


def test_an_adapter_that_was_overwritten_before_its_first_request_is_unidentified(tmp_path):
    def write(name):
        (tmp_path / name).mkdir(exist_ok=True)
        (tmp_path / name / "adapter_model.safetensors").write_text("weights")
        return tmp_path / name

    write("old")
    running = LoraAdapters(SimpleNamespace(instance_id=engine_start(tmp_path)))
    assert adapter_digest(write("old"), running) is None
    assert adapter_digest(write("new"), running) is not None


def test_processes_agree():
    value = "[set('abcdef'), dict.fromkeys(set('abcdef')), object()]"
    program = f"from openlake._kv.fingerprint import fingerprint; print(fingerprint({value}))"
    outputs = {subprocess.check_output([sys.executable, "-c", program], env={**os.environ, "PYTHONHASHSEED": seed}) for seed in "12"}
    assert len(outputs) == 1
