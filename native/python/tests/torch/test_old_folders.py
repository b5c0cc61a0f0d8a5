"""Each folder that an earlier release wrote loads its model or fails with the reason, and takes a new save or refuses it with remedies.

The archive has what the package of each release stored, after a save or between two of its requests. All weights of the first save to a
folder are 1, and those of the last are 2. Add folders to it, but never change one.
"""

import tarfile
import time

import pytest
import torch
import torch.distributed.checkpoint as dcp
from local_cluster import ROOT
from model_folders import SHARD_BYTES, Model, Replica, llama, numbers_in, numbers_of, stored

from openlake.torch import StorageReader, StorageWriter, load_file
from openlake.transformers import from_pretrained, save_pretrained

pytestmark = pytest.mark.filterwarnings("ignore:loading s3")

MIXED = "shards are from different saves"
INTERRUPTED = "a save was interrupted"
INVALID_INDEX = "the index is 'OpenLake: a "
# What `load_file` and `from_pretrained` find: the number of a save, or a part of their error. None without a configuration.
MODELS = {
    "0.2.0/shards-beside-older-file": (2, None),
    "0.2.0/half-overwritten-shards": (MIXED, None),
    "0.3.0/shards": (2, 2),
    "0.3.0/temporary-index": (MIXED, MIXED),
    "0.4.0/shards-with-id": (2, 2),
    "0.5.0/superseded-file": (2, 2),
    "0.6.0/one-shard": (2, None),
    "0.6.0/superseded-beside-pickle": ("has no model.safetensors.index.json", 2),
    "0.6.0/temporary-index-beside-file": (1, 1),
    "0.6.0/file-and-index": ("may be two models", "may be two models"),
    "0.6.0/index-without-shard": (2, 2),
    "0.6.0/invalid-config": (2, INTERRUPTED),
    "0.6.0/invalid-index-of-mixed-shards": (INVALID_INDEX, INTERRUPTED),
    # The configurations of the next two have `transformers_weights`.
    "0.6.0/linked-bound-file": (2, 2),
    "0.6.0/linked-bound-shards": (2, 2),
    "0.6.0/linked-invalid-files": ("expected a safetensors file", INTERRUPTED),
    "0.6.0/linked-first-save": (INVALID_INDEX, INTERRUPTED),
    # At the remote of a link that ignores deletes.
    "0.6.0/remote-with-invalid-files": (2, 2),
}


def old_files(folder):
    with tarfile.open(ROOT / "test/fixtures/old-folders.tar.xz") as archive:
        members = [member for member in archive if member.name.startswith(f"{folder}/")]
        assert members, f"the archive lacks {folder}"
        return {member.name.removeprefix(f"{folder}/"): archive.extractfile(member).read() for member in members}


def restore(client, folder, prefix):
    files = old_files(folder)
    # Each save has written its index last.
    for name in sorted(files, key=lambda name: name.endswith(".index.json")):
        client.put_from(prefix + name, files[name])
    return files


def check_load(load, expected):
    if isinstance(expected, str):
        with pytest.raises((OSError, ValueError), match=expected):
            load()
    elif expected is not None:
        assert load() == {expected}


@pytest.mark.parametrize("folder", MODELS)
def test_a_model_loads_or_says_why_not(origin, prefix, folder):
    restore(origin, folder, prefix)
    tensors, pretrained = MODELS[folder]
    check_load(lambda: numbers_in(load_file(prefix, client=origin).values()), tensors)
    check_load(lambda: numbers_of(from_pretrained(Model, prefix, client=origin)), pretrained)


def test_shards_of_the_first_release_do_not_hide_a_newer_file(origin, prefix, s3, bucket):
    def modified(name):
        return s3.head_object(Bucket=bucket, Key=(prefix + name).split("/", 3)[3])["LastModified"]

    files = restore(origin, "0.2.0/shards-beside-older-file", prefix)
    while modified("model.safetensors") <= modified("model.safetensors.index.json"):
        time.sleep(0.1)
        origin.put_from(prefix + "model.safetensors", files["model.safetensors"])
    check_load(lambda: load_file(prefix, client=origin), "may be two models")


@pytest.mark.parametrize("file_count", [1, 2])
@pytest.mark.parametrize("folder", MODELS)
def test_a_new_save_reaches_every_reader_or_is_refused_with_remedies(origin, prefix, bucket_url, tmp_path, folder, file_count):
    before = restore(origin, folder, prefix)
    options = {"max_shard_size": SHARD_BYTES[file_count], "client": origin}
    try:
        save_pretrained(llama(3), prefix, **options)
    except FileExistsError as error:
        refusal = str(error)
        assert "new prefix" in refusal and "replace=True" in refusal
        assert stored(origin, prefix) == before
        save_pretrained(llama(3), prefix, replace=True, **options)
    replica = Replica(origin, f"{bucket_url}/replica/", tmp_path)
    replica.become(stored(origin, prefix))
    assert replica.loads() == {reader: {3} for reader in ("transformers", "from_pretrained", "load_file", "engines", "vLLM")}


@pytest.mark.parametrize("release", ["0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0"])
@pytest.mark.filterwarnings("ignore:torch.distributed is")
def test_a_checkpoint_loads_and_is_replaced(origin, prefix, release):
    def load():
        state = {"weight": torch.zeros(4)}
        dcp.load(state, storage_reader=StorageReader(prefix, client=origin), no_dist=True)
        return state["weight"].tolist()

    before = restore(origin, f"checkpoints/{release}", prefix)
    assert load() == [2] * 4
    dcp.save({"weight": torch.full((4,), 3.0)}, storage_writer=StorageWriter(prefix, client=origin), no_dist=True)
    assert load() == [3] * 4
    assert stored(origin, prefix).keys() & before.keys() == {".metadata"}
