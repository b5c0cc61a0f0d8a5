"""A file that a save cannot read, or that only the remote has, is not taken for a missing one."""

import contextlib

import pytest
import torch.distributed.checkpoint as dcp
from local_cluster import options_of
from proxy import flip_middle_bit
from test_fixed_names import ADAPTER, CASES, SHARDED, Files, copy, load_files, load_with_generation, with_generation, write
from test_remote_order import folder_of, llama, record, stored

from openlake import Client, _copy, _invalidation
from openlake._requests import send
from openlake.transformers import save_pretrained

pytestmark = pytest.mark.filterwarnings("error:the files are stored")


def take_down(remote):
    remote.before = lambda exchange: setattr(exchange, "status", 503)


@pytest.fixture
def invalidated(monkeypatch):
    """The names of the files for which a save has waited."""
    names, overwrite = set(), _invalidation._overwrite

    def watch(client, urls, deadline):
        names.update(url.rpartition("/")[2] for url in urls)
        overwrite(client, urls, deadline)

    monkeypatch.setattr(_invalidation, "_overwrite", watch)
    return names


@pytest.mark.parametrize("is_copy", [False, True], ids=["save_pretrained", "cp"])
def test_stubs_are_invalidated_while_the_remote_is_down(
    link, linking_cluster, origin, remote, bucket_url, tmp_path, capsys, monkeypatch, invalidated, is_copy
):
    monkeypatch.setattr(_invalidation, "_WAIT_SECONDS", 0.5)
    copy(with_generation(1), bucket_url + "/model/", origin, tmp_path / "old")
    url = link("WriteBack") + "/model/"
    take_down(remote)
    with Client(**options_of(linking_cluster), max_attempts=1) as client:
        if is_copy:
            copy(with_generation(2), url, client, tmp_path / "new")
            assert "the remote did not receive" in capsys.readouterr().err
        else:
            with pytest.warns(RuntimeWarning, match="the remote did not receive") as caught:
                save_pretrained(with_generation(2), url, client=client)
            assert not any("ignores deletes" in str(each.message) for each in caught)
        assert invalidated == {"config.json", "generation_config.json", "model.safetensors"} | (
            set() if is_copy else {"model.safetensors.index.json"}
        )
        assert load_with_generation(write(tmp_path / "bucket", stored(client, url))) == {2}


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("case", ["generation", "generation of shards", "adapter", "cp of shards", "cp of a checkpoint"])
def test_a_backup_never_mixes_a_save_with_one_that_only_the_remote_has(link, local, remote, bucket, tmp_path, monkeypatch, case):
    monkeypatch.setattr(_invalidation, "_UNSEEN_WAIT_SECONDS", 3600)
    url, (make, options, load) = link("Backup", "--upload-last=") + "/model/", CASES[case]
    states, first = record(remote, bucket), 0
    for number in (1, 2):
        for name in stored(local, url):
            local.delete(url + name)
        if case.startswith("cp"):
            copy(make(number), url, local, tmp_path / "source", **options)
        else:
            save_pretrained(make(number), url, client=local, **options)
        local.flush(url)
        first = first or len(states) - 1
    found = []
    for position, state in enumerate(states[first:]):
        found.append(None)
        with contextlib.suppress(Exception, dcp.CheckpointException):
            found[-1] = load(write(tmp_path / str(position), folder_of(state, "model/")))
    assert (found[0], found[-1]) == ({1}, {2}) and all(numbers in (None, {1}, {2}) for numbers in found), found


def test_a_new_folder_of_a_backup_does_not_wait_for_a_remote_that_is_down(link, local, remote, tmp_path, capsys, monkeypatch, invalidated):
    monkeypatch.setattr(_invalidation, "_WAIT_SECONDS", 3600)
    monkeypatch.setattr(_invalidation, "_UNSEEN_WAIT_SECONDS", 0.2)
    url = link("Backup")
    take_down(remote)
    copy(Files(1, "0.pt", "1.pt", "log.txt"), url + "/samples/", local, tmp_path / "samples")
    copy(Files(1, *ADAPTER), url + "/copy/", local, tmp_path / "source")
    assert invalidated == set(ADAPTER) and "warning" not in capsys.readouterr().err
    assert load_files(write(tmp_path / "copy", stored(local, url + "/copy/"))) == {1}
    save_pretrained(with_generation(1), url + "/model/", client=local)
    assert load_with_generation(write(tmp_path / "model", stored(local, url + "/model/"))) == {1}


def test_a_copy_does_not_ask_for_deletes_that_the_link_sends(link, local, tmp_path, capsys):
    url = link("WriteBack") + "/model/"
    for number, options in enumerate(({}, SHARDED)):
        copy(llama(number), url, local, tmp_path / str(number), **options)
    said = capsys.readouterr().err
    assert "renamed" in said and "ignores deletes" not in said


@pytest.mark.parametrize("deleted", [ADAPTER, ADAPTER[:1]], ids=["all", "one"])
def test_a_restore_from_the_backup_itself_does_not_invalidate_it(link, local, origin, bucket_url, tmp_path, monkeypatch, deleted):
    # As for large files, whose ETags differ at the remote.
    monkeypatch.setattr(_copy, "_has_copy", lambda client, source, url: False if _invalidation.exists(client, url) else None)
    url = link("Backup") + "/model/"
    copy(Files(1, *ADAPTER), url, local, tmp_path / "source")
    local.flush(url)
    saved = stored(local, url)
    for name in deleted:
        local.delete(url + name)
    assert set(_copy.copy(local, link("ReadOnly") + "/model/", url, False)) == {True}
    local.flush(url)
    assert stored(local, url) == stored(origin, bucket_url + "/model/") == saved


def test_a_copy_that_cannot_read_its_source_invalidates_nothing(link, local, remote, tmp_path, invalidated):
    url = link("WriteBack")
    for number, folder in enumerate(("/archived/", "/model/")):
        copy(Files(number, *ADAPTER), url + folder, local, tmp_path / str(number))
    local.flush(url)
    saved = stored(local, url + "/model/")
    send(local._engine(), "POST", url, {"remote-evict": "", "prefix": "archived/"}, extra_seconds=30)
    remote.before = lambda exchange: exchange.method == "GET" and "/archived/" in exchange.path and setattr(exchange, "status", 403)
    with pytest.raises(PermissionError):
        _copy.copy(local, url + "/archived/", url + "/model/", False)
    assert not invalidated and stored(local, url + "/model/") == saved


def test_a_source_with_a_damaged_end_costs_no_model_and_completes_no_folder(link, local, s3, bucket, remote, tmp_path):
    def damage(exchange):
        if exchange.method == "GET" and len(exchange.reply) == 1 << 20:
            exchange.reply = flip_middle_bit(exchange.reply)

    for name, content in zip(ADAPTER, (b"{}", bytes(17 << 20)), strict=True):
        s3.put_object(Bucket=bucket, Key=f"damaged/{name}", Body=content)
    for key in ("damaged/.metadata", "_SUCCESS"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"complete")
    url = link("WriteBack")
    copy(Files(1, *ADAPTER), url + "/model/", local, tmp_path / "source")
    saved, remote.after = stored(local, url + "/model/"), damage
    with pytest.raises(PermissionError):
        _copy.copy(local, url + "/damaged/", url + "/model/", False)
    assert stored(local, url + "/model/") == saved
    _copy.copy(local, url + "/damaged/", str(tmp_path / "target"), False)
    assert [path.name for path in (tmp_path / "target").iterdir()] == ["adapter_config.json"]
    _copy.copy(local, url + "/", str(tmp_path / "all"), False)
    assert sorted(path.name for path in (tmp_path / "all").iterdir()) == ["damaged", "model"]
