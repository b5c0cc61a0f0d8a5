"""Checkpoints of the Trainer of transformers in a bucket, compared with uninterrupted runs and with the Trainer's own folder."""

import json
import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest
import small_training
import torch
import transformers
from examples import run_example
from small_training import DATASET, new_model, new_trainer, train, weights_of

from openlake import Client
from openlake.trainer import BucketCheckpoints


@pytest.fixture
def client(cluster):
    with Client() as client:
        yield client


def steps_in(client, url):
    return sorted({int(info.url.split("checkpoint-")[1].partition("/")[0]) for info in client.list(url)})


def best_at(best_step):
    """Options of a run whose evaluation is best after that step."""

    class Scores(transformers.TrainerCallback):
        def on_evaluate(self, args, state, control, metrics, **_):
            metrics["eval_loss"] = abs(state.global_step - best_step)

    return Scores, {"eval_strategy": "steps", "eval_steps": 1, "load_best_model_at_end": True}


def train_with_best(url, folder, best_step, model=None, resume=None, **options):
    scores, evaluation = best_at(best_step)
    trainer = new_trainer(BucketCheckpoints(url), folder, model, **evaluation | options)
    trainer.add_callback(scores)
    trainer.train(resume_from_checkpoint=resume or BucketCheckpoints(url).download(trainer.args))
    return trainer


@pytest.mark.parametrize("is_adapter", [False, True])
def test_the_example_resumes_on_an_empty_disk_with_the_weights_of_an_uninterrupted_run(client, bucket, tmp_path, monkeypatch, is_adapter):
    def run(name, machine, **options):
        (tmp_path / machine).mkdir()
        monkeypatch.chdir(tmp_path / machine)
        model = new_model(is_adapter, **options)
        return run_example("The Trainer of transformers", f"{bucket}/{name}", model=model, dataset=DATASET * 2)["model"]

    whole = run("whole", "first")
    with pytest.raises(InterruptedError):
        run("resumed", "second", last_step=5)
    resumed = run("resumed", "third")
    assert (len(whole.steps), len(resumed.steps)) == (8, 4)
    assert weights_of(resumed) == weights_of(whole) != weights_of(new_model(is_adapter))
    assert steps_in(client, f"s3://{bucket}/resumed/") == [6, 8]


@pytest.mark.parametrize("name", ["optimizer.pt", "_SUCCESS"])
def test_a_failed_upload_raises_keeps_the_previous_checkpoint_and_is_not_resumed_from(client, observed, prefix, tmp_path, name):
    def fail(method, *arguments):
        if f"{prefix}checkpoint-4/{name}" in arguments:
            raise PermissionError

    observed.before = fail
    with pytest.raises(PermissionError):
        train(prefix, tmp_path / "first", client=observed, save_total_limit=1)
    client.put_from(f"{prefix}checkpoint-4/leftover", b"")
    with pytest.warns(RuntimeWarning, match="checkpoint-4/ is not resumed from"):
        resumed = train(prefix, tmp_path / "second").model
    assert len(resumed.steps) == 3 and weights_of(resumed) == weights_of(train(f"{prefix}whole", tmp_path / "whole").model)
    assert client.exists([f"{prefix}checkpoint-4/leftover"]) == [False]


def test_a_checkpoint_that_lacks_a_file_is_not_resumed_from(client, prefix, tmp_path):
    args = train(prefix, tmp_path, max_steps=2).args
    client.delete(f"{prefix}checkpoint-2/config.json")
    (tmp_path / "checkpoint-1/leftover").touch()
    with pytest.warns(RuntimeWarning, match="config.json is missing"):
        assert BucketCheckpoints(prefix).download(args) == str(tmp_path / "checkpoint-1")
    assert not (tmp_path / "checkpoint-1/leftover").exists()
    client.delete(f"{prefix}checkpoint-1/rng_state.pth")
    with pytest.raises(FileNotFoundError, match="rng_state.pth is missing"):
        BucketCheckpoints(prefix).download(args)


@pytest.mark.parametrize(("limit", "kept"), [(1, [2, 4]), (3, [2, 3, 4]), (None, [1, 2, 3, 4])])
def test_the_limit_and_the_best_checkpoint_hold_across_machines(client, prefix, tmp_path, limit, kept):
    options = {"save_total_limit": limit, "max_steps": 4, "per_device_train_batch_size": 2}
    foreign = client.put_from(f"{prefix}checkpoint-0/weights", b"copied by the user").url
    with pytest.raises(InterruptedError), pytest.warns(RuntimeWarning, match="checkpoint-0"):
        train_with_best(prefix, tmp_path / "first", 2, new_model(last_step=3), **options)
    best = weights_of(transformers.LlamaForCausalLM.from_pretrained(tmp_path / "first/checkpoint-2"))
    (tmp_path / "first").rename(tmp_path / "lost")
    # The last of them finds a finished run.
    for machine in ("second", "third"):
        assert weights_of(train_with_best(prefix, tmp_path / machine, 2, **options).model) == best
    client.delete(foreign)
    assert steps_in(client, prefix) == kept


def test_a_killed_upload_is_deleted_when_a_complete_one_would_be(client, prefix, tmp_path):
    options = {"save_steps": 2, "save_total_limit": 2}
    train(prefix, tmp_path / "first", max_steps=3, **options)
    for name in ("_SUCCESS", "config.json"):
        client.delete(f"{prefix}checkpoint-3/{name}")
    client.put_from(f"{prefix}checkpoint-1/weights", b"copied by the user")
    with pytest.warns(RuntimeWarning, match="checkpoint-3/ is not resumed from"):
        train(prefix, tmp_path / "second", max_steps=4, **options)
    # It could still become the second newest.
    assert steps_in(client, prefix) == [1, 2, 3, 4]
    # Another job is uploading this one.
    client.put_from(f"{prefix}checkpoint-9/.openlake-upload", b"")
    train(prefix, tmp_path / "second", max_steps=6, **options)
    assert steps_in(client, prefix) == [1, 4, 6, 9]


def test_a_foreign_folder_stays_although_the_run_has_saved_into_it(client, observed, prefix, tmp_path):
    def store_report(method, *arguments):
        if f"{prefix}checkpoint-2/_SUCCESS" in arguments:
            client.put_from(f"{prefix}checkpoint-4/eval/report.json", b"{}")

    observed.before = store_report
    train(prefix, tmp_path, client=observed, max_steps=6, save_total_limit=1)
    assert steps_in(client, prefix) == [4, 6]
    assert client.get(f"{prefix}checkpoint-4/eval/report.json") == b"{}"


def test_an_interrupted_deletion_keeps_the_claim(client, observed, prefix, tmp_path):
    def fail(method, *arguments):
        if method == "delete":
            deleted.append(arguments[0].rpartition("/")[2])
            if deleted[-1] == "weights":
                raise PermissionError

    for name in (".openlake-upload", "weights"):
        client.put_from(f"{prefix}checkpoint-1/{name}", b"")
    observed.before, deleted = fail, []
    options = {"max_steps": 2, "save_steps": 2, "save_total_limit": 1}
    with pytest.raises(PermissionError):
        new_trainer(BucketCheckpoints(prefix, client=observed), tmp_path, **options).train()
    assert deleted == ["weights"]


def test_nothing_is_deleted_behind_a_checkpoint_that_has_lost_a_file(client, observed, prefix, tmp_path):
    def lose(method, *arguments):
        if f"{prefix}checkpoint-2/_SUCCESS" in arguments:
            client.delete(f"{prefix}checkpoint-2/optimizer.pt")

    observed.before = lose
    train(prefix, tmp_path, client=observed, max_steps=2, save_total_limit=1)
    assert steps_in(client, prefix) == [1, 2]


def test_an_upload_that_has_lost_a_file_is_not_committed(client, observed, prefix, tmp_path):
    def lose(method, *arguments):
        if f"{prefix}checkpoint-2/config.json" in arguments:
            client.delete(f"{prefix}checkpoint-2/optimizer.pt")

    observed.before = lose
    with pytest.raises(FileNotFoundError, match=r"optimizer\.pt was deleted during the upload"):
        train(prefix, tmp_path, client=observed, max_steps=2, save_total_limit=1)
    assert client.exists(f"{prefix}checkpoint-{step}/_SUCCESS" for step in (1, 2)) == [True, False]


def test_a_run_under_a_new_url_takes_the_best_checkpoint_along(client, prefix, tmp_path):
    train_with_best(f"{prefix}old", tmp_path / "first", 1, max_steps=3, save_total_limit=2)
    train_with_best(f"{prefix}new", tmp_path / "second", 1, resume=str(tmp_path / "first/checkpoint-3"), save_total_limit=2)
    assert (steps_in(client, f"{prefix}old/"), steps_in(client, f"{prefix}new/")) == ([1, 3], [1, 6])


def test_the_checkpoint_after_a_sigterm_is_uploaded(client, prefix, tmp_path):
    trainer = new_trainer(BucketCheckpoints(prefix), tmp_path, save_steps=100, enable_jit_checkpoint=True)
    [manager] = [each.jit_manager for each in trainer.callback_handler.callbacks if hasattr(each, "jit_manager")]
    trainer.model.register_forward_hook(lambda model, *_: setattr(manager, "is_checkpoint_requested", len(model.steps) == 3))
    trainer.train()
    assert steps_in(client, prefix) == [2]


def test_what_would_lose_checkpoints_is_refused(prefix, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for folder in (prefix, Path(prefix)):
        with pytest.raises(ValueError, match="output_dir is 's3:/"):
            new_trainer(BucketCheckpoints(prefix), folder)
    with pytest.raises(ValueError, match="url is 'run'"):
        BucketCheckpoints("run")
    with pytest.raises(FileNotFoundError):
        new_trainer(BucketCheckpoints("s3://no-such-bucket/run"), "run", new_model(last_step=0)).train()
    train(prefix, "run", max_steps=1)
    with pytest.raises(FileExistsError, match="training starts at step 0"):
        new_trainer(BucketCheckpoints(prefix), "run").train()


def test_a_run_resumes_from_the_remote_of_a_linked_bucket(link, local, remote, bucket_url, tmp_path):
    url = link("WriteBack")
    with pytest.raises(InterruptedError):
        train(f"{url}/run", tmp_path / "first", new_model(last_step=2), local, save_total_limit=1)
    local.flush(url)
    uploads = [
        each.path.partition("?")[0].rpartition("/")[2] for each in remote.exchanges if each.method == "PUT" and "point-2" in each.path
    ]
    assert set(uploads[uploads.index("_SUCCESS") :]) <= {"_SUCCESS", "config.json"}
    assert len(train(f"{bucket_url}/run", tmp_path / "second").model.steps) == 4


def test_two_nodes_resume_with_the_random_state_of_each(client, bucket_url, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as reserved:
        port = str(reserved.getsockname()[1])
    job = {"MASTER_ADDR": "127.0.0.1", "MASTER_PORT": port, "WORLD_SIZE": "2", "LOCAL_RANK": "0", "LOCAL_WORLD_SIZE": "1"}
    command = [sys.executable, small_training.__file__, bucket_url, tmp_path]
    nodes = [subprocess.Popen(command, env={**os.environ, **job, "RANK": rank, "GLOO_SOCKET_IFNAME": "lo"}) for rank in "01"]
    assert [node.wait() for node in nodes] == [0, 0]
    first, second = (json.loads((tmp_path / f"{rank}.json").read_text()) for rank in range(2))
    for name in ("empty", "shared", "swapped"):
        assert "rank 1 failed" in first[f"{name} error"] and second[f"{name} error"].startswith("PermissionError")
        assert first[name] == second[name] == first["whole"] and first[f"{name} steps"] == 3
    assert b"stale" not in client.get_many(info.url for info in client.list(f"{bucket_url}/swapped/"))


def test_a_checkpoint_of_another_program_is_not_overwritten(client, prefix, tmp_path):
    client.put_from(weights := f"{prefix}checkpoint-2/model.safetensors", b"the only copy")
    with pytest.warns(RuntimeWarning, match="is not resumed from"), pytest.raises(FileExistsError, match="from another program"):
        train(prefix, tmp_path, max_steps=2)
    assert client.get(weights) == b"the only copy"


@pytest.mark.parametrize("new", [new_model, lambda: torch.nn.Linear(2, 2)])
def test_save_model_stores_what_it_writes_to_a_folder(client, prefix, tmp_path, monkeypatch, new):
    monkeypatch.chdir(tmp_path)
    trainer = new_trainer(BucketCheckpoints(prefix), "run", new())
    trainer.save_model(prefix + "final")
    trainer.save_model("final")
    stored = {info.url.removeprefix(prefix): client.get(info.url) for info in client.list(prefix)}
    assert stored.keys() == {str(path) for path in Path("final").iterdir()}
    assert stored["final/model.safetensors"] == Path("final/model.safetensors").read_bytes()
    with pytest.raises(ValueError, match="output_dir is"):
        trainer.save_model(output_dir=prefix.replace("s3:", "openlake:"))
    assert sorted(os.listdir()) == ["final", "run"]


@pytest.mark.parametrize("max_shard_size", ["1GB", 500])
def test_a_subclass_saves_what_it_saves_to_a_folder(client, prefix, tmp_path, monkeypatch, max_shard_size):
    class Averaging(transformers.Trainer):
        def save_model(self, output_dir):
            os.makedirs(output_dir, exist_ok=True)
            self.model.lm_head.weight.data.fill_(1)
            self.model.save_pretrained(output_dir, max_shard_size=max_shard_size)
            self.model.lm_head.weight.data.fill_(2)
            Path(output_dir, "bytes.txt").write_text(str(sum(path.stat().st_size for path in Path(output_dir).glob("*.safetensors"))))

    monkeypatch.chdir(tmp_path)
    trainer = Averaging(new_model(), transformers.TrainingArguments("run", use_cpu=True))
    trainer.save_model(prefix)
    trainer.save_model("final")
    stored, local = (weights_of(transformers.LlamaForCausalLM.from_pretrained(place)) for place in (prefix, "final"))
    assert stored == local and client.get(prefix + "bytes.txt") == Path("final/bytes.txt").read_bytes()
    assert sorted(os.listdir()) == ["final", "run"]


def test_a_file_that_a_later_callback_adds_is_stored(prefix, tmp_path):
    class Late(transformers.TrainerCallback):
        def on_save(self, args, state, control, **_):
            (tmp_path / f"first/checkpoint-{state.global_step}/average.pt").write_text(f"after {state.global_step}")

    trainer = new_trainer(BucketCheckpoints(prefix), tmp_path / "first", max_steps=2)
    trainer.add_callback(Late)
    trainer.train()
    resumed = BucketCheckpoints(prefix).download(new_trainer(BucketCheckpoints(prefix), tmp_path / "second").args)
    assert resumed == str(tmp_path / "second/checkpoint-2")
    assert (tmp_path / "second/checkpoint-2/average.pt").read_text() == "after 2"
    assert (tmp_path / "second/checkpoint-2/model.safetensors").exists()


def test_weights_that_a_later_callback_replaces_do_not_come_back(client, prefix, tmp_path):
    class Late(transformers.TrainerCallback):
        def on_save(self, args, state, control, model, **_):
            folder = tmp_path / f"first/checkpoint-{state.global_step}"
            (folder / "model.safetensors").unlink()
            (folder / "optimizer.pt").unlink()
            (folder / "data").symlink_to(tmp_path / "data")
            model.save_pretrained(folder, max_shard_size=100)
            (tmp_path / "first/checkpoint-1/seen.txt").write_text(str(state.global_step))

    (tmp_path / "data").mkdir()
    trainer = new_trainer(BucketCheckpoints(prefix), tmp_path / "first", max_steps=2)
    trainer.add_callback(Late)
    with pytest.warns(RuntimeWarning, match="data is not uploaded"):
        trainer.train()
    resumed = Path(BucketCheckpoints(prefix).download(new_trainer(BucketCheckpoints(prefix), tmp_path / "second").args))
    assert (resumed / "model.safetensors.index.json").exists() and (resumed / "optimizer.pt").exists()
    assert not (resumed / "model.safetensors").exists()
    assert not [info for info in client.list(prefix) if info.url.endswith("/model.safetensors")]
    assert client.get(prefix + "checkpoint-1/seen.txt") == b"2"


def test_a_url_to_resume_from_is_refused_with_the_remedy(prefix, tmp_path):
    with pytest.raises(ValueError, match=r"BucketCheckpoints.*download"):
        new_trainer(BucketCheckpoints(prefix), tmp_path).train(prefix + "checkpoint-2")
