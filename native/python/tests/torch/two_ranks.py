"""A training script for two ranks, which Lightning launches. It records the samples of each epoch under each framework.

Frameworks are imported in functions, because a spawned worker imports this file.
"""

import functools
import itertools
import json
import multiprocessing
import os
import sys
import warnings
from pathlib import Path

import torch
import torch.distributed as dist
from torch.utils.data import DataLoader

from openlake.torch import IterableDataset, MapDataset

EPOCHS, BATCH, STEPS = 2, 4, 5
WORKERS = {"num_workers": 2, "multiprocessing_context": "fork"}
PERSISTENT = {**WORKERS, "persistent_workers": True}
SPAWNED = {"num_workers": 1, "multiprocessing_context": "spawn", "persistent_workers": True}


def decode(sample):
    return {"number": int(sample.data)}


class Wrapper(torch.utils.data.IterableDataset):
    """As users write them: it does not pass `set_epoch` on."""

    def __init__(self, dataset):
        self.dataset = dataset

    def __iter__(self):
        yield from self.dataset


def with_late_workers(prepared):
    """The epochs of a loader whose persistent workers, on the second rank, begin the first epoch only after the next has been set."""
    may_begin = multiprocessing.get_context("fork").Event()
    loader = prepared({**PERSISTENT, "worker_init_fn": lambda _: dist.get_rank() == 0 or may_begin.wait(600)})

    def begin():
        loader.set_epoch(1)
        may_begin.set()

    return epochs_of(loader, after_epoch=begin)


def error_of(run):
    try:
        run()
    except ValueError as error:
        return str(error)


def warnings_of(run):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        run()
    return [str(each.message) for each in caught if each.category is RuntimeWarning]


def joined(before, steps, after):
    """The epochs of a run that was saved after `steps`, and of the run that resumed it."""
    numbers, size = sum(before, [])[: steps * BATCH] + sum(after, []), STEPS * BATCH
    return [numbers[start : start + size] for start in range(0, len(numbers), size)]


def with_lightning(prefix, folder):
    import lightning
    from lightning.pytorch.callbacks import ModelCheckpoint
    from lightning.pytorch.strategies import DDPStrategy

    class TensorParallel(DDPStrategy):
        """What ModelParallelStrategy, which needs GPUs, tells a sampler if both ranks hold one replica."""

        distributed_sampler_kwargs = property(lambda self: {"num_replicas": 1, "rank": 0})

    class RestoresLate(DDPStrategy):
        """As FSDP and DeepSpeed do, which need GPUs."""

        restore_checkpoint_after_setup = True

    class Stateful(DataLoader):
        """Has skipped nothing, so it shows whether the dataset has."""

        def state_dict(self):
            return {}

        def load_state_dict(self, state):
            pass

    class Module(lightning.LightningModule):
        def __init__(self, has_scheduler):
            super().__init__()
            self.layer, self.epochs, self.has_scheduler = torch.nn.Linear(1, 1), {}, has_scheduler

        def training_step(self, batch):
            self.epochs.setdefault(self.current_epoch, []).extend(batch["number"].tolist())
            return self.layer(batch["number"].float()[:, None]).sum()

        def configure_optimizers(self):
            # This starts the loader before a checkpoint is restored.
            assert not self.has_scheduler or self.trainer.estimated_stepping_batches == EPOCHS * STEPS
            return torch.optim.SGD(self.parameters(), 0.0)

    def fit(loader, resume=None, has_scheduler=False, **options):
        quiet = {"logger": False, "enable_checkpointing": "callbacks" in options, "enable_progress_bar": False}
        options = {"accelerator": "cpu", "devices": 2, "strategy": "ddp", "max_epochs": EPOCHS, "enable_model_summary": False, **options}
        module = Module(has_scheduler)
        lightning.Trainer(**quiet, **options).fit(module, loader, ckpt_path=resume)
        return list(module.epochs.values())

    def loader(**options):
        return DataLoader(IterableDataset(prefix, decode, shuffle=True), BATCH, **options)

    # All are created before there is a process group.
    loaders = {"plain": loader(), "workers": loader(**WORKERS), "persistent": loader(**PERSISTENT), "spawned": loader(**SPAWNED)}
    loaders["wrapped"] = DataLoader(Wrapper(loader().dataset), BATCH, **PERSISTENT)
    loaders["map"] = DataLoader(MapDataset(prefix, decode), BATCH, shuffle=True)
    for name, each in loaders.items():
        yield f"lightning {name}", fit(each)
    yield "lightning reloaded", fit(loader(), reload_dataloaders_every_n_epochs=1)
    savers = [ModelCheckpoint(folder, "epoch"), ModelCheckpoint(folder, "step", every_n_train_steps=STEPS)]
    first = fit(loader(), max_epochs=1, callbacks=savers)
    yield "lightning resumed", first + fit(loader(**PERSISTENT), folder / "epoch.ckpt")
    yield "lightning resumed after a step", first + fit(loader(), folder / "step.ckpt")
    yield "lightning resumed with a scheduler", first + fit(loader(), folder / "epoch.ckpt", has_scheduler=True)
    whole = fit(loader(), callbacks=[ModelCheckpoint(folder, "{step}", save_top_k=-1, every_n_train_steps=1)])
    for name, steps, each, options in (
        ("plain", 7, loader(), {}),
        ("persistent", 2, loader(**PERSISTENT), {}),
        ("spawned", 3, loader(**SPAWNED), {}),
        ("with a scheduler", 7, loader(**WORKERS), {"has_scheduler": True}),
    ):
        yield f"lightning within an epoch {name}", joined(whole, steps, fit(each, folder / f"step={steps}.ckpt", **options))
    # Lightning saves the end of an epoch when `max_steps` stops it.
    stopped = fit(loader(), max_steps=3, callbacks=[ModelCheckpoint(folder, "stopped")])
    yield "lightning within an epoch stopped", joined(stopped, 3, fit(loader(), folder / "stopped.ckpt", max_steps=STEPS))
    seventh = folder / "step=7.ckpt"
    yield "lightning stateful", fit(Stateful(loader().dataset, BATCH), seventh)
    unknown = [
        lambda: fit(DataLoader(Wrapper(loader().dataset), BATCH), seventh),
        lambda: fit(DataLoader(loader().dataset, BATCH // 2), seventh),
        lambda: fit(loader(), seventh, has_scheduler=True, strategy=RestoresLate()),
    ]
    yield "lightning warnings", [warnings_of(run) for run in unknown]
    yield "lightning tensor parallel", fit(loader(), strategy=TensorParallel())
    yield "lightning one device", fit(loader(), strategy="auto", devices=1)
    fabric = lightning.Fabric(accelerator="cpu", devices=2, strategy="ddp")
    fabric.launch()
    yield "fabric", epochs_of(fabric.setup_dataloaders(loader(**WORKERS)))


def epochs_of(loader, has_length=True, after_epoch=lambda: None):
    epochs = []
    for _ in range(EPOCHS):
        epochs.append([batch["number"].tolist() for batch in loader])
        after_epoch()
    assert not has_length or len(loader) == len(epochs[0])
    return [[number for batch in batches for number in batch] for batches in epochs]


def with_accelerate(prefix):
    from accelerate import Accelerator, DataLoaderConfiguration, skip_first_batches

    def prepared(dataset, options, batch=BATCH, **configuration):
        accelerator = Accelerator(cpu=True, dataloader_config=DataLoaderConfiguration(**configuration))
        assert accelerator.num_processes == 2
        return accelerator.prepare(DataLoader(dataset, batch, **options))

    def dataset(**options):
        return IterableDataset(prefix, decode, shuffle=True, **options)

    for mode, dispatch in (("dispatched", None), ("sharded", False)):
        for name, options in (("plain", {}), ("workers", WORKERS)):
            yield f"accelerate {mode} {name}", epochs_of(prepared(dataset(), options, dispatch_batches=dispatch))
        split = prepared(dataset(), PERSISTENT, 2 * BATCH, dispatch_batches=dispatch, split_batches=True)
        # Accelerate rounds the length of its shard up as if batches were not split.
        yield f"accelerate {mode} split", epochs_of(split, has_length=dispatch is None)
        yield f"accelerate {mode} wrapped", epochs_of(prepared(Wrapper(dataset()), WORKERS, dispatch_batches=dispatch), has_length=False)
    yield "accelerate late workers", with_late_workers(lambda options: prepared(dataset(), options))
    yield "accelerate spawned", epochs_of(prepared(dataset(), SPAWNED))
    yield "accelerate explicit ranks", epochs_of(prepared(dataset(rank=dist.get_rank(), world_size=2), {}))
    unprepared = DataLoader(dataset(), BATCH, **WORKERS)
    epochs = []
    for epoch in range(EPOCHS):
        unprepared.dataset.set_epoch(epoch)
        epochs.append([number for batch in unprepared for number in batch["number"].tolist()])
    yield "accelerate unprepared", epochs
    # Accelerate does not count an epoch whose loader was not read past its end.
    stopped, epochs = prepared(inner := dataset(), {}), []
    for epoch in range(EPOCHS):
        inner.set_epoch(epoch)
        epochs.append([number for batch in itertools.islice(stopped, STEPS) for number in batch["number"].tolist()])
    yield "accelerate stopped", epochs

    def rest(loader):
        return [[number for batch in skip_first_batches(loader, 2) for number in batch["number"].tolist()]]

    for mode, dispatch in (("dispatched", None), ("sharded", False)):
        whole, resumed = (prepared(dataset(), WORKERS, dispatch_batches=dispatch) for _ in range(2))
        resumed.set_epoch(1)
        yield f"accelerate {mode} skipped", joined(epochs_of(whole), STEPS + 2, rest(resumed))
    # Neither warns: the first is told its epoch, and the second has begun the epoch itself.
    told, begun = prepared(dataset(), {}), prepared(dataset(), {})
    told.set_epoch(0)
    next(iter(begun))
    assert rest(told) == rest(begun)
    stopped = prepared(dataset(), {})
    wrong = [
        lambda: [next(iter(stopped)) for _ in range(EPOCHS)],
        lambda: rest(prepared(dataset(), {})),
        lambda: len(prepared(dataset(remainder="drop"), {})),
    ]
    yield "accelerate warnings", [warnings_of(run) for run in wrong]
    divided_twice = [prepared(dataset(rank=0, world_size=4), {}, dispatch_batches=dispatch) for dispatch in (None, False)]
    yield "accelerate errors", [error_of(functools.partial(epochs_of, each)) for each in divided_twice]


def with_trainer(prefix, folder):
    from transformers import Trainer, TrainingArguments

    class Model(torch.nn.Module):
        def __init__(self):
            super().__init__()
            self.layer, self.numbers = torch.nn.Linear(1, 1), []

        def forward(self, number):
            self.numbers += number.tolist()
            return {"loss": self.layer(number.float()[:, None]).sum(), "number": number}

    def trainer_of(dataset, **options):
        quiet = {"report_to": "none", "save_strategy": "no", "disable_tqdm": True, "dataloader_pin_memory": False}
        sizes = {"num_train_epochs": EPOCHS, "per_device_train_batch_size": BATCH, "per_device_eval_batch_size": BATCH}
        return Trainer(Model(), TrainingArguments(folder, use_cpu=True, **sizes, **(quiet | options)), train_dataset=dataset)

    def train(dataset, **options):
        trainer = trainer_of(dataset, **options)
        trainer.train()
        model = trainer.model
        half = len(model.numbers) // EPOCHS
        # Of any iterable dataset that Accelerate shards, the Trainer reports the samples of one rank.
        assert "accelerator_config" in options or trainer.num_examples(trainer.get_train_dataloader()) == 2 * half
        return [model.numbers[:half], model.numbers[half:]]

    yield "trainer plain", train(IterableDataset(prefix, decode, shuffle=True))
    sharded = {"accelerator_config": {"dispatch_batches": False}, "dataloader_num_workers": 2}
    yield "trainer sharded workers", train(IterableDataset(prefix, decode, shuffle=True), **sharded)
    yield "trainer map", train(MapDataset(prefix, decode))
    whole = train(IterableDataset(prefix, decode, shuffle=True), save_strategy="steps", save_steps=1)
    for steps in (2, 7):
        resumed = trainer_of(IterableDataset(prefix, decode, shuffle=True))
        resumed.train(str(folder / f"checkpoint-{steps}"))
        yield f"trainer resumed after {steps} steps", joined(whole, steps, [resumed.model.numbers])
    odd = IterableDataset(prefix, decode, select=lambda url: url < prefix + "37")
    yield "trainer predictions", trainer_of(None).predict(odd).predictions[1].tolist()


def main(prefix, folder):
    warnings.filterwarnings("error", category=RuntimeWarning, module="openlake")
    results = dict(with_lightning(prefix, folder))
    # What torchrun would have set.
    os.environ.update(RANK=str(dist.get_rank()), WORLD_SIZE="2", LOCAL_WORLD_SIZE="2")
    results.update(with_accelerate(prefix))
    results.update(with_trainer(prefix, folder))
    (folder / f"{dist.get_rank()}.json").write_text(json.dumps(results))
    dist.barrier()


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]))
