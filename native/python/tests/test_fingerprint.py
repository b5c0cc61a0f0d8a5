"""The digests that the adapters for inference engines add to their keys."""

import json
import os
import subprocess
import sys
from types import SimpleNamespace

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
