"""The datasets under Lightning, Accelerate and the Trainer of transformers. One launch of two ranks runs all cases."""

import importlib.metadata
import json
import os
import subprocess
import sys
import warnings
from pathlib import Path

import pytest
import torch
from local_cluster import ROOT

from openlake import Client
from openlake.torch import IterableDataset, _frameworks

# Five batches for each rank, which two workers cannot divide evenly.
COUNT = 40
SAME_ORDER = [
    *(f"lightning {name}" for name in ("workers", "persistent", "spawned", "reloaded")),
    *(f"lightning {name}" for name in ("resumed", "resumed after a step", "resumed with a scheduler")),
    *(f"lightning within an epoch {name}" for name in ("plain", "persistent", "spawned", "with a scheduler")),
]
CASES = [
    *(f"lightning {name}" for name in ("plain", "wrapped", "map")),
    *SAME_ORDER,
    "fabric",
    *(f"accelerate {mode} {name}" for mode in ("dispatched", "sharded") for name in ("plain", "workers", "split", "wrapped", "skipped")),
    *(f"accelerate {name}" for name in ("spawned", "late workers", "explicit ranks", "unprepared", "stopped")),
    *(f"trainer {name}" for name in ("plain", "sharded workers", "map", "resumed after 2 steps", "resumed after 7 steps")),
]


@pytest.fixture(scope="module")
def ranks(s3, tmp_path_factory):
    s3.create_bucket(Bucket="frameworks")
    with Client("http") as client:
        for number in range(COUNT):
            client.put_from(f"s3://frameworks/{number:02}", str(number).encode())
    folder = tmp_path_factory.mktemp("ranks")
    command = [sys.executable, Path(__file__).with_name("two_ranks.py"), "s3://frameworks/", folder]
    subprocess.run(command, check=True, env={**os.environ, "GLOO_SOCKET_IFNAME": "lo"})
    return [json.loads((folder / f"{rank}.json").read_text()) for rank in range(2)]


@pytest.mark.parametrize("case", CASES)
def test_each_sample_is_used_once_per_epoch_in_a_new_order(ranks, case):
    first, second = (rank[case] for rank in ranks)
    assert len(first) == len(second) == 2
    for of_first, of_second in zip(first, second, strict=True):
        assert len(of_first) == len(of_second)
        assert sorted(of_first + of_second) == list(range(COUNT))
    assert set(first[0]) != set(first[1])


def test_lightning_has_the_same_order_with_workers_and_after_a_resume(ranks):
    for case in SAME_ORDER:
        assert ranks[0][case] == ranks[0]["lightning plain"], case


def test_lightning_finishes_the_epoch_that_max_steps_has_stopped(ranks):
    assert ranks[0]["lightning within an epoch stopped"] == ranks[0]["lightning plain"][:1]


def test_the_position_is_left_to_a_loader_that_has_a_state(ranks):
    assert ranks[0]["lightning stateful"] == [ranks[0]["lightning plain"][1][:12]]


def test_a_resume_at_an_unknown_position_is_a_warning(ranks):
    [wrapped], [resized], [late] = ranks[0]["lightning warnings"]
    assert "a wrapper" in wrapped
    assert "another number of batches" in resized
    assert "before the checkpoint was read" in late


@pytest.mark.parametrize("case", ["lightning tensor parallel", "lightning one device"])
def test_a_single_replica_gets_all_samples(ranks, case):
    assert ranks[0][case] == ranks[1][case]
    assert [sorted(epoch) for epoch in ranks[0][case]] == [list(range(COUNT))] * 2


def test_what_accelerate_gets_wrong_is_a_warning(ranks):
    [first], [second], [third] = ranks[0]["accelerate warnings"]
    assert "repeats the order" in first
    assert "call set_epoch after a resume" in second
    assert "remainder is 'drop'" in third


def test_samples_that_accelerate_would_divide_again_are_an_error(ranks):
    for rank in ranks:
        dispatched, sharded = rank["accelerate errors"]
        assert "world_size is 4" in dispatched and "world_size is 4" in sharded


def test_the_trainer_of_a_single_process_takes_the_share_of_its_job(prefix, origin, tmp_path):
    from transformers import Trainer, TrainingArguments

    urls = [origin.put_from(f"{prefix}{number}", b"").url for number in range(8)]
    dataset = IterableDataset(urls, lambda sample: {"input": [float(sample.url[-1])]}, rank=1, world_size=4)
    trainer = Trainer(torch.nn.Linear(1, 1), TrainingArguments(tmp_path, use_cpu=True, report_to="none"), train_dataset=dataset)
    with warnings.catch_warnings():
        warnings.simplefilter("error", RuntimeWarning)
        loader = trainer.get_train_dataloader()
        assert trainer.num_examples(loader) == 2
        assert [batch["input"].tolist() for batch in loader] == [[[1], [5]]]


def test_the_trainer_predicts_each_sample_once(ranks):
    assert ranks[0]["trainer predictions"] == list(range(37))


def test_the_tested_releases_are_those_that_are_installed_and_in_the_manual():
    manual = (ROOT / "docs/operating/training.md").read_text()
    for package, releases in _frameworks.TESTED_RELEASES.items():
        distribution = "lightning" if "lightning" in package else package
        assert releases == (importlib.metadata.version(distribution).rpartition(".")[0],)
        assert f"| `{distribution}` | {releases[0]} |" in manual


@pytest.mark.parametrize(("suffix", "count"), [(".99", 0), ("0.0", 1)])
def test_an_untested_release_on_the_call_stack_is_one_warning(monkeypatch, suffix, count):
    import accelerate

    version = _frameworks.TESTED_RELEASES["accelerate"][0] + suffix
    loader = accelerate.data_loader.prepare_data_loader(torch.utils.data.DataLoader(IterableDataset(["s3://bucket/key"])), None, 1, 0)
    monkeypatch.setattr(accelerate, "__version__", version)
    monkeypatch.setattr(_frameworks, "_checked", set())
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        assert len(loader) == len(loader) == 1
    assert [f"not {version}" in str(each.message) for each in caught if each.category is RuntimeWarning] == [True] * count
