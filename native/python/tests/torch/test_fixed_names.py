"""Files that a save must replace under their names never reach the remote of a linked bucket as a mixture that loads."""

import contextlib
import json
import warnings
from pathlib import Path

import botocore.session
import pytest
import safetensors.torch
import tokenizers
import torch
import torch.distributed.checkpoint as dcp
import transformers
from local_cluster import options_of
from test_remote_order import INDEX, SHARD_BYTES, Model, Pipeline, folder_of, llama, numbers_in, numbers_of, record, stored
from torch.distributed.checkpoint._fsspec_filesystem import FsspecWriter

from openlake import Client, _copy, _invalidation
from openlake.torch import load_file
from openlake.transformers import from_pretrained, save_pretrained

pytestmark = pytest.mark.filterwarnings("error:the files are stored")


def with_generation(number):
    (model := llama(number)).generation_config.max_length = 100 + number
    return model


def load_with_generation(folder, **options):
    model = Model.from_pretrained(folder, config=transformers.AutoConfig.from_pretrained(folder), **options)
    return numbers_of(model) | {(model.generation_config.max_length or 0) - 100}


def load_as_vllm(folder):
    """It ignores the index that config.json names."""
    files = set(json.loads((folder / INDEX).read_text())["weight_map"].values())
    weights = numbers_in(tensor for file in files for tensor in safetensors.torch.load_file(folder / file).values())
    return weights | {json.loads((folder / "config.json").read_text())["step"]}


def tokenizer(number):
    words = tokenizers.Tokenizer(tokenizers.models.WordLevel({"?": 0, "word": number}, unk_token="?"))
    return transformers.PreTrainedTokenizerFast(tokenizer_object=words, model_max_length=number, chat_template=str(number))


def load_tokenizer(folder):
    loaded = transformers.PreTrainedTokenizerFast.from_pretrained(folder)
    return {loaded.convert_tokens_to_ids("word"), loaded.model_max_length, 2 if loaded.chat_template == "2" else 1}


class Files:
    """Saves JSON and safetensors files that each hold the number."""

    def __init__(self, number, *names):
        self.number, self.names = number, names

    def save_pretrained(self, folder):
        for path in (Path(folder, name) for name in self.names):
            path.parent.mkdir(exist_ok=True)
            is_json = path.suffix == ".json"
            path.write_bytes(b'{"r": %d}' % self.number if is_json else safetensors.torch.save({"a": torch.full((1,), self.number)}))


def load_files(folder):
    numbers = {json.loads(path.read_text())["r"] for path in folder.rglob("*.json")}
    return numbers | numbers_in(safetensors.torch.load_file(path)["a"] for path in folder.rglob("*.safetensors"))


class Checkpoint:
    def __init__(self, number):
        self.number = number

    def save_pretrained(self, folder):
        state = {name: torch.full((1,), self.number) for name in "abc"}
        dcp.save(state, storage_writer=dcp.FileSystemWriter(folder, single_file_per_rank=False))


def load_checkpoint(folder):
    state = {name: torch.full((1,), 0) for name in "abc"}
    dcp.load(state, checkpoint_id=folder)
    return numbers_in(state.values())


def write(folder, files):
    for name, data in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(data)
    return folder


def copy(saved, url, client, folder, **options):
    folder.mkdir(exist_ok=True)
    saved.save_pretrained(folder, **options)
    outcomes = _copy.copy(client, str(folder), url, False)
    assert all(isinstance(outcome, bool) for outcome in outcomes)
    return outcomes


ADAPTER = ("adapter_config.json", "adapter_model.safetensors")
SHARDED = {"max_shard_size": SHARD_BYTES[2]}
# What to save for a number, with which options, and how to find the numbers in a folder.
CASES = {
    "generation": (with_generation, {}, load_with_generation),
    "generation of shards": (with_generation, SHARDED, load_with_generation),
    "configuration for vLLM": (lambda number: llama(number, step=number), SHARDED, load_as_vllm),
    "variant": (with_generation, {"variant": "half"}, lambda folder: load_with_generation(folder, variant="half")),
    "tokenizer": (tokenizer, {}, load_tokenizer),
    "adapter": (lambda number: Files(number, *ADAPTER), {}, load_files),
    "new file": (lambda number: Files(number, *ADAPTER[2 - number :]), {}, load_files),
    "components": (lambda number: Files(number, "unet/model.safetensors", "vae/model.safetensors"), {}, load_files),
    "shards without an index": (lambda number: Files(number, "a-1-of-2.safetensors", "a-2-of-2.safetensors"), {}, load_files),
    "cp of shards": (with_generation, SHARDED, load_with_generation),
    "cp of a tokenizer": (tokenizer, {}, load_tokenizer),
    "cp of a new file": (lambda number: Files(number, *ADAPTER[2 - number :]), {}, load_files),
    "cp of a checkpoint": (Checkpoint, {}, load_checkpoint),
}


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("case", CASES)
def test_every_state_of_the_remote_loads_as_one_save_or_fails(link, local, remote, bucket, tmp_path, case):
    # This link ignores deletes, and has no order for the last files.
    url, (make, options, load) = link("Backup", "--upload-last=") + "/model/", CASES[case]
    states, first = record(remote, bucket), 0
    for number in (1, 2):
        if case.startswith("cp"):
            copy(make(number), url, local, tmp_path / "source", **options)
        else:
            save_pretrained(make(number), url, client=local, **options)
        local.flush(url)
        first = first or len(states) - 1
    found = []
    for position, state in enumerate(states[first:]):
        found.append(None)
        # Each library has exceptions of its own.
        with contextlib.suppress(Exception, dcp.CheckpointException):
            found[-1] = load(write(tmp_path / str(position), folder_of(state, "model/")))
    assert (found[0], found[-1]) == ({1}, {2}) and all(numbers in (None, {1}, {2}) for numbers in found), found


@pytest.mark.parametrize(
    ("saved", "load"), [(with_generation(2), load_with_generation), (tokenizer(2), load_tokenizer)], ids=["model", "tokenizer"]
)
def test_transformers_does_not_skip_an_invalidated_file(tmp_path, saved, load):
    saved.save_pretrained(tmp_path)
    assert load(tmp_path) == {2}
    for path in tmp_path.iterdir():
        content = path.read_bytes()
        path.write_bytes(_invalidation.invalid_content(path.name))
        with pytest.raises(Exception):  # noqa: B017
            load(tmp_path)
        path.write_bytes(content)


def test_a_remote_that_keeps_a_superseded_file_does_not_load_it(link, local, origin, bucket_url):
    url = link("Backup")
    for number in (1, 2):
        save_pretrained(llama(number, step=number), url + "/model/", client=local)
        save_pretrained(llama(number), url + "/variant/", client=local, variant="half", max_shard_size=SHARD_BYTES[number])
        local.flush(url)
    assert numbers_in(load_file(bucket_url + "/model/", client=origin).values()) == {2}
    assert numbers_of(from_pretrained(Model, url + "/variant/", client=local, variant="half")) == {2}
    with pytest.raises(safetensors.SafetensorError):
        from_pretrained(Model, bucket_url + "/variant/", client=origin, variant="half")


def test_a_save_is_stored_and_warns_if_the_remote_stays_down(link, linking_cluster, local, remote, tmp_path, capsys, monkeypatch):
    monkeypatch.setattr(_invalidation, "_WAIT_SECONDS", 0.5)
    url = link("WriteBack")
    remote.before = lambda exchange: setattr(exchange, "status", 503)
    save_pretrained(with_generation(1), url + "/model/", client=local)
    # A warning that is an error must not cost the save either.
    with pytest.raises(RuntimeWarning, match="old and new ones that load together: the remote did not receive"):
        save_pretrained(with_generation(2), url + "/model/", client=local)
    assert load_with_generation(write(tmp_path / "model", stored(local, url + "/model/"))) == {2}
    with Client(**options_of(linking_cluster), max_attempts=1) as client:
        for number in (1, 2):
            copy(Files(number, *ADAPTER), url + "/copy/", client, tmp_path / "source")
    assert capsys.readouterr().err.count("warning: the files are stored") == 1
    assert load_files(write(tmp_path / "copy", stored(local, url + "/copy/"))) == {2}


def test_a_save_needs_only_the_permissions_to_read_and_write(link, linking_cluster, local, remote, bucket, tmp_path):
    url, options = link("Backup"), options_of(linking_cluster)
    iam = botocore.session.Session().create_client("iam", **options)
    statement = {"Effect": "Allow", "Action": ["s3:GetObject", "s3:PutObject"], "Resource": "*"}
    iam.create_user(UserName="job")
    iam.put_user_policy(UserName="job", PolicyName="save", PolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
    key, states = iam.create_access_key(UserName="job")["AccessKey"], record(remote, bucket)
    with Client(**options | {"aws_access_key_id": key["AccessKeyId"], "aws_secret_access_key": key["SecretAccessKey"]}) as client:
        for number in (1, 2):
            save_pretrained(Files(number, *ADAPTER), url, client=client)
            local.flush(url)
    assert dict(zip(ADAPTER, map(_invalidation.invalid_content, ADAPTER), strict=True)) in states
    assert load_files(write(tmp_path, states[-1])) == {2}


def test_nothing_is_invalidated_without_need(link, local, origin, prefix, tmp_path, monkeypatch):
    monkeypatch.setattr(_invalidation, "invalid_content", lambda url: pytest.fail(f"{url} is invalidated"))
    url = link("WriteBack")
    for number in (1, 2):
        save_pretrained(llama(number), prefix + "model/", client=origin, **SHARDED)
        _copy.copy(origin, prefix + "model/", prefix + "copy/", False)
        save_pretrained(llama(number), url + "/model/", client=local)
        save_pretrained(tokenizer(1), url + "/model/", client=local)
        save_pretrained(Pipeline(number), url + "/pipeline/", client=local)
        names = ("best.ckpt", "last.ckpt", "log.txt", "metrics.json", "last.pt", f"step-{number}.pt", f"{number}/model.safetensors")
        copy(Files(number, *names), url + "/run/", local, tmp_path / "run")


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_dcp_warns_if_it_replaces_a_checkpoint_through_fsspec(link, linking_cluster, bucket, monkeypatch):
    monkeypatch.setattr("os.sync", lambda: None)

    def save(url, **options):
        with warnings.catch_warnings(record=True, action="always") as caught:
            dcp.save({"a": torch.ones(1)}, storage_writer=FsspecWriter(url.replace("s3", "openlake", 1), **options))
        return sum("use openlake.torch.StorageWriter" in str(each.message) for each in caught)

    url = link("Backup") + "/step"
    assert [save(url, **options_of(linking_cluster)) for _ in range(2)] == [0, 1]
    assert [save(f"s3://{bucket}/other") for _ in range(2)] == [0, 0]
