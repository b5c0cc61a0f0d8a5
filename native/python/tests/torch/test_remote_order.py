"""What the remote of a linked bucket has of our saves loads as one save. All weights of save N are N."""

import itertools
import threading
import time
from urllib.parse import unquote, urlsplit

import pytest
import torch
from model_folders import SHARD_BYTES, Model, Pipeline, Replica, llama, numbers_in, numbers_of, stored

from openlake import _copy
from openlake.torch import load_file, save_file, save_model
from openlake.transformers import from_pretrained, save_pretrained


def states_between(before, after):
    """A link sends the writes in any order but the indexes after the others, and then the deletes."""
    written = [name for name in after if before.get(name) != after[name]]
    data = {name: after[name] for name in written if ".index." not in name}
    for count in range(len(data) + 1):
        for arrived in itertools.combinations(data, count):
            yield before | {name: after[name] for name in arrived}
    for deleted in sorted(before.keys() - after.keys()):
        yield {name: data for name, data in (before | after).items() if name != deleted}


@pytest.fixture
def replica(origin, prefix, tmp_path):
    return Replica(origin, prefix, tmp_path)


def check_every_order(replica, saves, loaders, **options):
    """`saves` has the folder after each save. The remote follows each, and then skips all between the first and the last."""
    for before, after in [*itertools.pairwise(saves), (saves[0], saves[-1])]:
        for files in states_between(before, after):
            replica.become(files)
            loads = replica.loads(**options)
            assert [len(numbers) for numbers in loads.values()] == [1] * loaders, (loads, sorted(files))
    for number, files in enumerate(saves, 1):
        replica.become(files)
        assert list(replica.loads(**options).values()) == [{number}] * loaders


@pytest.mark.parametrize("counts", [[2, 2, 1], [1, 1]], ids=["shards", "single"])
def test_no_order_of_uploads_mixes_saves_of_save_pretrained(link, local, replica, counts):
    url, saves = link("Backup") + "/model/", []
    for number, count in enumerate(counts, 1):
        save_pretrained(llama(number), url, client=local, max_shard_size=SHARD_BYTES[count])
        saves.append(stored(local, url))
        assert sum(name.endswith(".safetensors") for name in saves[-1]) == count
    check_every_order(replica, saves, 5)


@pytest.mark.parametrize("mode", ["Backup", "WriteBack"])
def test_a_bucket_that_uploads_refuses_what_one_write_cannot_do_even_with_replace(link, local, tmp_path, mode):
    url = link(mode) + "/model/"
    save_pretrained(llama(1, step=1), url, client=local)
    before = stored(local, url)
    llama(2, step=2).save_pretrained(tmp_path)
    for replace in (False, True):
        with pytest.raises(FileExistsError, match="Use a new prefix. replace=True is refused in a bucket that uploads"):
            save_pretrained(llama(2, step=2), url, replace=replace, client=local)
        with pytest.raises(FileExistsError, match="Use a new prefix. --replace is refused in a bucket that uploads"):
            _copy.copy(local, str(tmp_path), url, False, _copy.Options(replace=replace))
    assert stored(local, url) == before


@pytest.mark.parametrize(("mode", "has_read_index"), [("WriteBack", False), ("WriteBack", True), ("Backup --deletes Mirror", False)])
def test_a_model_that_only_the_remote_has_is_not_overwritten_with_another(link, local, origin, bucket_url, mode, has_read_index):
    url = link(*mode.split()) + "/model/"
    save_pretrained(llama(1, step=1), bucket_url + "/model/", client=origin, max_shard_size=SHARD_BYTES[2])
    before = stored(origin, bucket_url + "/model/")
    if has_read_index:
        local.stat(url + "model.safetensors.index.json")
    with pytest.raises(FileExistsError, match="config.json"):
        save_pretrained(llama(2, step=2), url, replace=True, client=local)
    local.flush(url)
    assert stored(origin, bucket_url + "/model/") == before


def test_no_order_of_uploads_mixes_saves_of_save_model_beside_a_configuration(link, local, replica):
    url = link("Backup") + "/model/"
    save_pretrained(llama(1), url, client=local, max_shard_size=SHARD_BYTES[2])
    saves = [stored(local, url)]
    for number, count in enumerate([2, 1], 2):
        save_model(llama(number), url, max_shard_bytes=SHARD_BYTES[count], client=local)
        saves.append(stored(local, url))
    check_every_order(replica, saves, 5)


def test_no_order_of_uploads_mixes_saves_of_a_variant(link, local, replica):
    url, saves = link("Backup") + "/model/", []
    for number, count in enumerate([2, 1], 1):
        save_pretrained(llama(number), url, client=local, max_shard_size=SHARD_BYTES[count], variant="half")
        saves.append(stored(local, url))
    check_every_order(replica, saves, 2, variant="half")
    save_pretrained(llama(5), url, client=local)
    assert numbers_of(from_pretrained(Model, url, client=local, variant="half")) == {2}


def test_the_shards_of_other_libraries_are_never_overwritten(link, local):
    url = link("Backup") + "/pipeline/"
    save_pretrained(Pipeline(1), url, client=local)
    before = stored(local, url + "unet/")
    save_pretrained(Pipeline(2), url, client=local)
    after = stored(local, url + "unet/")
    assert len(after) == 3 and before.keys() & after.keys() == {"diffusion_pytorch_model.safetensors.index.json"}
    assert numbers_in(load_file(url + "unet/", client=local).values()) == {2}


def test_a_save_succeeds_while_the_remote_is_down(link, local, remote):
    url = link("WriteBack") + "/model/"
    remote.before = lambda exchange: setattr(exchange, "status", 503)
    for number, count in enumerate([2, 1], 1):
        save_pretrained(llama(number), url, client=local, max_shard_size=SHARD_BYTES[count])
    save_file({"a": torch.ones(1)}, url + "other/model.safetensors", client=local)
    assert local.stats()["retries"] == 0


def record(remote, bucket):
    """Returns the states of the remote after each request. Shards are slow, so whatever does not wait for them overtakes them."""
    states, lock = [{}], threading.Lock()

    def before(exchange):
        if exchange.method == "PUT" and "-of-" in exchange.path:
            time.sleep(0.3)

    def after(exchange):
        _, own_bucket, key = unquote(urlsplit(exchange.path).path).partition(f"/{bucket}/")
        # The links of earlier tests share this remote, and may still be uploading.
        if not own_bucket:
            return
        with lock:
            if exchange.method == "PUT":
                states.append(states[-1] | {key: exchange.body})
            elif exchange.method == "DELETE":
                states.append({name: data for name, data in states[-1].items() if name != key})

    remote.before, remote.after = before, after
    return states


def folder_of(state, prefix):
    return {name.removeprefix(prefix): data for name, data in state.items() if name.startswith(prefix)}


@pytest.mark.parametrize("is_copy", [False, True], ids=["save_pretrained", "cp"])
def test_with_default_options_a_model_in_a_new_prefix_is_complete_once_it_has_an_index(link, local, remote, bucket, tmp_path, is_copy):
    url, states = link("WriteBack"), record(remote, bucket)
    for number in (1, 2):
        if is_copy:
            llama(number).save_pretrained(tmp_path, max_shard_size=SHARD_BYTES[3])
            _copy.copy(local, str(tmp_path), f"{url}/{number}/", False)
        else:
            save_pretrained(llama(number), f"{url}/{number}/", client=local, max_shard_size=SHARD_BYTES[3])
    local.flush(url)
    for number in (1, 2):
        complete = stored(local, f"{url}/{number}/")
        assert folder_of(states[-1], f"{number}/") == complete
        data = {name for name in complete if name != "config.json" and not name.endswith(".index.json")}
        assert all(data <= files.keys() for state in states if (files := folder_of(state, f"{number}/")).keys() - data)


def test_with_default_options_the_remote_always_has_a_model_that_loads(link, local, remote, bucket, replica):
    url = link("WriteBack") + "/model/"
    states = record(remote, bucket)
    for number, count in enumerate([3, 3, 2, 1, 3, 2], 1):
        save_pretrained(llama(number), url, client=local, max_shard_size=SHARD_BYTES[count])
        if number == 1:
            local.flush(url)
            first = len(states) - 1
    local.flush(url)
    for state in states[first:]:
        replica.become(folder_of(state, "model/"))
        assert [len(numbers) for numbers in replica.loads().values()] == [1] * 5, (replica.loads(), sorted(state))
    assert list(replica.loads().values()) == [{6}] * 5
