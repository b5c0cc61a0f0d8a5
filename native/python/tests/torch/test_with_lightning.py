"""Lightning's checkpoints in a bucket, compared with those in a local folder."""

import argparse
import contextlib
import os
import pickle
import threading
from pathlib import Path

import lightning
import pytest
import torch
from examples import run_example
from lightning.pytorch.plugins.io import AsyncCheckpointIO, TorchCheckpointIO

from openlake import Client
from openlake.lightning import CheckpointIO, ModelCheckpoint

LOADER = torch.utils.data.DataLoader(torch.arange(32.0).reshape(8, 4), batch_size=4)


@pytest.fixture
def client(cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with Client() as client:
        yield client


class Model(lightning.LightningModule):
    def __init__(self, last_step=None):
        super().__init__()
        torch.manual_seed(0)
        self.layer, self.steps, self.last_step = torch.nn.Linear(4, 1), [], last_step

    def training_step(self, batch):
        if self.global_step == self.last_step:
            raise InterruptedError
        self.steps.append(self.global_step)
        self.log("score", -float(self.global_step))
        return self.layer(batch).sum()

    def configure_optimizers(self):
        return torch.optim.Adam(self.parameters())


def fit(callback, epochs, resume=None, **options):
    quiet = {"logger": False, "enable_progress_bar": False, "enable_model_summary": False}
    model = Model()
    lightning.Trainer(plugins=[CheckpointIO()], callbacks=[callback], max_epochs=epochs, **quiet, **options).fit(
        model, LOADER, ckpt_path=resume
    )
    return model


def names_below(client, url):
    return [info.url.removeprefix(url) for info in client.list(url)]


def test_the_example_starts_and_resumes(client, bucket):
    with pytest.raises(InterruptedError):
        run_example("Lightning", bucket, model=Model(last_step=3), loader=LOADER)
    resumed = run_example("Lightning", bucket, model=Model(), loader=LOADER)["model"]
    assert resumed.steps == [2, 3, 4, 5]
    assert torch.equal(resumed.layer.weight, fit(ModelCheckpoint("whole"), 3).layer.weight)
    assert names_below(client, f"s3://{bucket}/checkpoints/run-7/") == ["epoch=2-step=6.ckpt", "last.ckpt"]


@pytest.mark.parametrize("scheme", ["openlake", "s3"])
@pytest.mark.parametrize("options", [{}, {"monitor": "score", "save_top_k": 2}])
def test_resumes_leave_the_files_that_they_leave_on_a_disk(client, bucket, tmp_path, scheme, options):
    def history(root, callback):
        runs = [("a", 1, None), ("a", 2, "last"), ("a2", 4, f"{root}/a/last.ckpt"), ("a2", 7, f"{root}/a2/epoch=3-step=8.ckpt")]
        return [fit(callback(f"{root}/{name}", save_last=True, **options), epochs, resume).steps for name, epochs, resume in runs]

    assert history(f"{scheme}://{bucket}", ModelCheckpoint) == history(tmp_path, lightning.pytorch.callbacks.ModelCheckpoint)
    assert names_below(client, f"s3://{bucket}/") == sorted(str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*.ckpt"))


def test_the_last_checkpoint_is_found_below_the_default_root(client, bucket):
    runs = [fit(ModelCheckpoint(save_last=True), epochs, "last", default_root_dir=f"openlake://{bucket}/run") for epochs in (1, 2)]
    assert [model.steps for model in runs] == [[0, 1], [2, 3]]


def test_the_callback_of_lightning_cannot_delete_from_the_resumed_run(client, bucket):
    plain = lightning.pytorch.callbacks.ModelCheckpoint
    fit(plain(f"openlake://{bucket}/a"), 1)
    with pytest.warns(RuntimeWarning, match="is not deleted"):
        fit(plain(f"openlake://{bucket}/b"), 3, f"openlake://{bucket}/a/epoch=0-step=2.ckpt")
    assert names_below(client, f"s3://{bucket}/") == ["a/epoch=0-step=2.ckpt", "b/epoch=2-step=6.ckpt"]


def test_each_argument_of_the_plugin_is_applied_or_refused(client, bucket):
    url, plugin = f"openlake://{bucket}/last.ckpt", CheckpointIO()
    background = AsyncCheckpointIO(plugin)
    background.save_checkpoint({"weight": torch.ones(4), "options": argparse.Namespace()}, url)
    background.teardown()
    assert plugin.load_checkpoint(url, "meta", False)["weight"].is_meta
    with pytest.raises(pickle.UnpicklingError):
        background.load_checkpoint(url, weights_only=True)
    with pytest.raises(TypeError, match="storage_options"):
        plugin.save_checkpoint({}, url, storage_options={"anon": True})
    with pytest.raises(ValueError, match="on the local disk"):
        fit(ModelCheckpoint(Path(f"openlake://{bucket}/run")), 1)
    assert not os.listdir()
    for name in ("sharded.ckpt/0", "sharded.ckpt2"):
        client.put_from(f"s3://{bucket}/{name}", b"")
    plugin.remove_checkpoint(f"openlake://{bucket}/sharded.ckpt")
    assert names_below(client, f"s3://{bucket}/") == ["last.ckpt", "sharded.ckpt2"]


def test_a_denied_save_raises_only_with_our_plugin(bucket, monkeypatch):
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "wrong")
    monkeypatch.setattr("openlake.fsspec.OpenLakeFileSystem.cachable", False)
    monkeypatch.setattr("openlake.fsspec.OpenLakeFileSystem._cache", {})
    TorchCheckpointIO().save_checkpoint({}, f"openlake://{bucket}/last.ckpt")
    with pytest.raises(PermissionError):
        CheckpointIO().save_checkpoint({}, f"openlake://{bucket}/last.ckpt")


def test_s3fs_finds_the_checkpoints_of_this_process(bucket):
    for epochs, resume in ((1, None), (2, "last"), (3, "last")):
        model = fit(callback := ModelCheckpoint(f"s3://{bucket}/run", save_last=True), epochs, resume)
        for path in (callback.best_model_path, callback.last_model_path):
            assert torch.equal(Model.load_from_checkpoint(path).layer.weight, model.layer.weight)


@pytest.mark.parametrize(("stored_saves", "kept"), [(1, "epoch=0-step=2.ckpt"), (3, "epoch=2-step=6.ckpt")])
def test_a_checkpoint_stays_until_its_successor_has_been_saved_in_the_background(client, bucket, stored_saves, kept):
    has_saved, has_trained = threading.Event(), threading.Event()

    class Slow(CheckpointIO):
        saves = 0

        def save_checkpoint(self, *arguments, **options):
            self.saves += 1
            assert self.saves == 1 or has_trained.wait(600)
            if self.saves > stored_saves:
                raise InterruptedError
            super().save_checkpoint(*arguments, **options)
            has_saved.set()

    class Pacing(lightning.Callback):
        def on_train_epoch_start(self, trainer, module):
            assert trainer.current_epoch == 0 or has_saved.wait(600)

        def on_train_end(self, trainer, module):
            has_trained.set()

    callbacks = [Pacing(), ModelCheckpoint(f"openlake://{bucket}/run")]
    trainer = lightning.Trainer(plugins=[AsyncCheckpointIO(Slow())], callbacks=callbacks, max_epochs=3, logger=False)
    with contextlib.suppress(InterruptedError):
        trainer.fit(Model(), LOADER)
    assert names_below(client, f"s3://{bucket}/run/") == [kept]
