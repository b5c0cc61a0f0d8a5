"""A user who was granted one folder, as by the console, can use all of the package in it, and directly at its top."""

import asyncio
import json
import subprocess
import sys
import uuid

import botocore.session
import datasets
import fsspec
import lightning
import pandas
import pytest
import torch
import torch.distributed.checkpoint as dcp
import transformers
from lightning.pytorch.loggers import CSVLogger
from small_training import new_model, train, weights_of
from upath import UPath

import openlake.torch
import openlake.transformers
from openlake import AsyncClient, BlockStore, Client, ModelVersions
from openlake.fsspec import OpenLakeFileSystem
from openlake.lightning import CheckpointIO, ModelCheckpoint


@pytest.fixture
def team(bucket, monkeypatch, tmp_path):
    """BUCKET/team, with the keys of its user in the environment. The console's policy also has the actions for multipart uploads."""
    iam, user, arn = botocore.session.Session().create_client("iam"), f"team-{uuid.uuid4().hex}", f"arn:aws:s3:::{bucket}"
    statements = [
        {"Action": "s3:ListBucket", "Resource": arn, "Condition": {"StringLike": {"s3:prefix": "team/*"}}},
        {"Action": ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"], "Resource": f"{arn}/team/*"},
        {"Action": "s3:GetBucketLocation", "Resource": arn},
    ]
    policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **each} for each in statements]}
    iam.create_user(UserName=user)
    iam.put_user_policy(UserName=user, PolicyName="folder", PolicyDocument=json.dumps(policy))
    key = iam.create_access_key(UserName=user)["AccessKey"]
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", key["AccessKeyId"])
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", key["SecretAccessKey"])
    monkeypatch.chdir(tmp_path)
    OpenLakeFileSystem.clear_instance_cache()
    yield f"{bucket}/team"
    OpenLakeFileSystem.clear_instance_cache()


def command(*words):
    done = subprocess.run([sys.executable, "-m", "openlake", *words], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_clients(team, tmp_path):
    url, data = f"s3://{team}/key", bytes(25 << 20)
    with Client() as client:
        assert client.exists([url]) == [False] and client.list_folder(f"s3://{team}/") == ([], [])
        with pytest.raises(FileNotFoundError):
            client.stat(url)
        with client.open(url, "xb") as file:
            file.write(data)
        client.download_file(url, tmp_path / "file")
        client.upload_file(tmp_path / "file", f"{url}2")
        assert client.get_many(info.url for info in client.list(f"s3://{team}/")) == [data, data]
        client.delete(f"{url}2")
    assert asyncio.run(AsyncClient().get(url)) == data
    with BlockStore(f"s3://{team}") as blocks:
        assert blocks.store(["a"], [[b"block"]]) == [True] and blocks.exists(["a", "b"]) == [True, False]


@pytest.mark.parametrize("slash", ["", "/"])
def test_fsspec(team, tmp_path, slash):
    fs, top = fsspec.filesystem("openlake"), team + slash
    assert (fs.exists(top), fs.isdir(top), fs.isfile(top), fs.find(top), fs.glob(f"{team}/*")) == (False, False, False, [], [])
    assert fs.isdir(team.partition("/")[0])
    fs.mkdir(top)
    fs.mkdirs(top, exist_ok=True)
    assert fs.isdir(top) and fs.ls(top) == []
    (tmp_path / "source/d").mkdir(parents=True)
    for name in ("a", "d/b"):
        (tmp_path / "source" / name).write_text(name)
    fs.put(f"{tmp_path}/source/", top, recursive=True)
    fs.put(f"{tmp_path}/source/a", top)
    files = [f"{team}/a", f"{team}/d/b"]
    assert (fs.exists(top), fs.isdir(top), fs.isfile(top), fs.info(top)["type"], fs.du(top)) == (True, True, False, "directory", 4)
    assert fs.find(top) == fs.glob(f"{team}/**/[ab]") == list(fs.cat(top, recursive=True)) == files
    assert fs.ls(top, detail=False) == [f"{team}/a", f"{team}/d"] and len(list(fs.walk(top))) == 2 and not fs.exists(f"{team}/none")
    fs.get(top, f"{tmp_path}/got", recursive=True)
    assert (tmp_path / "got/d/b").read_text() == "d/b"
    with fs.transaction:
        fs.write_text(f"{team}/t/1", "1")
        fs.write_text(f"{team}/t/2", "2")
    fs.rm(f"{team}/t/*")
    fs.copy(top, f"{team}/copy", recursive=True)
    fs.mv(f"{team}/copy/a", top)
    fs.mv(top, f"{team}/moved", recursive=True)
    assert fs.find(top) == [f"{team}/moved/{name}" for name in ("a", "copy/d/b", "d/b")]
    fs.rm(top, recursive=True)
    fs.rmdir(top)
    assert not fs.exists(top)
    for outside in (f"{team}2", f"{team}2/key"):
        for ask in (fs.exists, fs.isdir, fs.isfile, fs.info, fs.find):
            with pytest.raises(PermissionError):
                ask(outside)


@pytest.mark.filterwarnings("ignore:UPath 'openlake' filesystem not explicitly")
def test_tables(team):
    url, table = f"openlake://{team}", pandas.DataFrame({"n": [1, 2], "part": ["a", "b"]})
    table.to_parquet(url, partition_cols=["part"])
    assert list(pandas.read_parquet(url)["n"]) == [1, 2]
    table.to_csv(f"{url}/table.csv")
    assert UPath(url).is_dir() and UPath(url, "table.csv") in UPath(url).iterdir()
    datasets.Dataset.from_pandas(table).save_to_disk(url)
    assert list(datasets.load_from_disk(url)["n"]) == [1, 2]


def test_the_commands(team, tmp_path):
    command("check", f"s3://{team}", "--size-mib", "1", "--transport", "http")
    new_model().save_pretrained(tmp_path / "model")
    for _ in range(2):
        command("cp", "model", f"s3://{team}")
    command("cp", f"s3://{team}", "again")
    command("cp", f"s3://{team}/config.json", f"s3://{team}/copy/")
    assert weights_of(transformers.AutoModelForCausalLM.from_pretrained("again")) == weights_of(new_model())


@pytest.mark.parametrize("slash", ["", "/"])
def test_models(team, slash):
    url, model = f"s3://{team}{slash}", new_model()
    for _ in range(2):
        openlake.transformers.save_pretrained(model, url)
    assert weights_of(openlake.transformers.from_pretrained(transformers.AutoModelForCausalLM, url)) == weights_of(model)
    assert openlake.torch.load_file(url).keys() == model.state_dict().keys()
    openlake.torch.load_model(new_model(), url)
    openlake.torch.save_model(model, f"s3://{team}/")


def test_model_versions(team):
    versions, model = ModelVersions(f"s3://{team}", keep=1), new_model()
    assert versions.latest() is None
    for _ in range(2):
        with versions.publish() as url:
            openlake.transformers.save_pretrained(model, url)
    version, loaded = versions.load(openlake.torch.load_file)
    assert versions.list() == [version] and loaded.keys() == model.state_dict().keys()


@pytest.mark.filterwarnings("ignore:torch.distributed is")
def test_checkpoints_and_datasets(team):
    url, loaded = f"s3://{team}", {"weight": torch.zeros(3)}
    for value in (1, 2):
        dcp.save({"weight": torch.full((3,), float(value))}, storage_writer=openlake.torch.StorageWriter(url))
    openlake.torch.delete_incomplete(url)
    dcp.load(loaded, storage_reader=openlake.torch.StorageReader(url))
    assert loaded["weight"].tolist() == [2, 2, 2] and openlake.torch.delete_checkpoint(url)
    client = Client()
    for info in list(client.list(f"{url}/")):
        client.delete(info.url)
    client.put_from(f"{url}/sample", b"data")
    for source in (url, f"{url}/"):
        assert len(openlake.torch.MapDataset(source)) == len(list(openlake.torch.IterableDataset(source))) == 1


def test_the_trainer(team, tmp_path):
    train(f"s3://{team}", tmp_path / "first", max_steps=2, save_total_limit=1)
    assert len(train(f"s3://{team}", tmp_path / "second", max_steps=3, save_total_limit=1).model.steps) == 1


class Model(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layer, self.steps = torch.nn.Linear(4, 1), 0

    def training_step(self, batch):
        self.steps += 1
        return self.layer(batch).sum()

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters())


@pytest.mark.parametrize("plugins", [[], [CheckpointIO]], ids=["fsspec", "plugin"])
def test_lightning(team, plugins):
    url, loader = f"openlake://{team}", torch.utils.data.DataLoader(torch.ones(4, 4), batch_size=4)
    for epochs, resume in ((2, None), (3, "last")):
        options = {"callbacks": [ModelCheckpoint(url, save_last=True)], "logger": CSVLogger(url, ""), "enable_progress_bar": False}
        trainer = lightning.Trainer(plugins=[each() for each in plugins], max_epochs=epochs, default_root_dir=url, **options)
        trainer.fit(model := Model(), loader, ckpt_path=resume)
    assert model.steps == 1
