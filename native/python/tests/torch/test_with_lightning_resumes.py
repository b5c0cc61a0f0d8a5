"""A second resume under Lightning, whose counters can be wrong after the first, either continues exactly or warns."""

import warnings

import lightning
import pytest
import torch
from lightning.pytorch.callbacks import ModelCheckpoint

from openlake import Client
from openlake.torch import IterableDataset

EPOCHS, STEPS = {"max_epochs": 3}, {"max_steps": 9}


class Model(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layer, self.samples = torch.nn.Linear(1, 1), []

    def training_step(self, batch):
        self.samples += batch.tolist()
        return self.layer(batch.float()).sum()

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), 0.0)


@pytest.fixture
def fit(cluster, bucket_url, tmp_path):
    """Trains with three batches in each epoch. It saves `batch-STEP` after each batch, and `epoch-STEP` after each epoch."""
    with Client() as client:
        for number in range(3):
            client.put_from(f"{bucket_url}/{number}", str(number).encode())

    def run(name, options, resume=None):
        model, dataset = Model(), IterableDataset(f"{bucket_url}/", lambda sample: int(sample.data), shuffle=True)
        savers = [
            ModelCheckpoint(tmp_path / name, kind + "-{step}", save_top_k=-1, auto_insert_metric_name=False, every_n_train_steps=steps)
            for kind, steps in (("batch", 1), ("epoch", None))
        ]
        trainer = lightning.Trainer(logger=False, enable_progress_bar=False, enable_model_summary=False, callbacks=savers, **options)
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            trainer.fit(model, torch.utils.data.DataLoader(dataset), ckpt_path=resume and tmp_path / f"{resume}.ckpt")
        return model.samples, [str(each.message) for each in caught if each.category is RuntimeWarning]

    return run


@pytest.mark.parametrize(
    ("options", "first", "seconds"),
    [
        (EPOCHS, "batch-3", ["batch-4", "batch-6", "epoch-6"]),
        (STEPS, "batch-3", ["batch-6"]),
        (STEPS, "epoch-3", ["batch-4"]),
    ],
    ids=str,
)
def test_a_resume_from_miscounted_epochs_is_a_warning(fit, options, first, seconds):
    fit("whole", options)
    assert fit("first", options, f"whole/{first}")[1] == []
    for second in seconds:
        [warning] = fit("second", options, f"first/{second}")[1]
        assert "miscounted the epochs" in warning


@pytest.mark.parametrize(
    ("options", "first", "second"),
    [(EPOCHS, 2, 6), (STEPS, 2, 4), (EPOCHS | {"reload_dataloaders_every_n_epochs": 1}, 2, 3)],
    ids=str,
)
def test_other_second_resumes_continue_exactly(fit, options, first, second):
    whole, _ = fit("whole", options)
    assert fit("first", options, f"whole/batch-{first}") == (whole[first:], [])
    assert fit("second", options, f"first/batch-{second}") == (whole[second:], [])
