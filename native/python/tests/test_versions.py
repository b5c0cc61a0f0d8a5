"""Versions of a model: what publishers leave, and what readers get."""

import json
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from local_cluster import wait_until
from seed import SEED

from openlake import ModelChangedError, ModelVersions, OpenLakeError, _copy, _versions
from openlake._versions_index import DRAFT_SECONDS, VersionsIndex, decode

INDEX = "versions.index.json"


@pytest.fixture
def url(bucket_url):
    return f"{bucket_url}/policy/"


def publish(client, url, content, keep=2):
    with ModelVersions(url, keep, client=client).publish({"content": content}) as folder:
        for name in ("weights", "deep/config.json"):
            client.put_from(folder + name, content.encode())
    return folder


def test_the_last_versions_are_kept_as_plain_folders_and_nothing_else_is_deleted(origin, url):
    versions = ModelVersions(url.rstrip("/"))
    assert versions.latest() is None and versions.list() == []
    own = origin.put_from(url + "20200101T000000Z-000000000000/notes", b"not a version").url
    folders = [publish(origin, url, content) for content in "abcd"]
    assert [(each.number, each.url, each.metadata) for each in versions.list()] == [
        (3, folders[2], {"content": "c"}),
        (4, folders[3], {"content": "d"}),
    ]
    assert set(origin.list_folder(url)[1]) == {*folders[2:], own.removesuffix("notes")}
    assert versions.load(lambda folder: origin.get(folder + "weights")) == (versions.latest(), b"d")


def test_a_version_is_invisible_until_its_block_ends_and_a_failed_block_leaves_nothing(origin, url):
    versions, first = ModelVersions(url, keep=1), publish(origin, url, "a")
    with pytest.raises(KeyboardInterrupt), versions.publish() as folder:
        origin.put_from(folder + "weights", b"half")
        assert versions.latest().url == first
        raise KeyboardInterrupt
    with pytest.raises(FileNotFoundError, match="is empty"), versions.publish():
        pass
    assert versions.latest().url == first and origin.list_folder(url)[1] == [first]


def test_publishers_get_distinct_numbers_and_spare_each_others_drafts(origin, url):
    versions = ModelVersions(url, keep=2)
    with versions.publish() as slow:
        origin.put_from(slow + "weights", b"slow")
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda number: publish(origin, url, str(number)), range(12)))
    assert [each.number for each in versions.list()] == [12, 13] and origin.get(versions.latest().url + "weights") == b"slow"
    assert set(origin.list_folder(url)[1]) == {each.url for each in versions.list()}


def test_a_draft_that_is_not_renewed_is_deleted_and_can_then_not_be_published(origin, s3, bucket, url, monkeypatch):
    with pytest.raises(OpenLakeError, match="has not renewed it for 10 minutes"), ModelVersions(url).publish() as abandoned:
        origin.put_from(abandoned + "first", b"data")
        s3.create_multipart_upload(Bucket=bucket, Key=abandoned.split("/", 3)[3] + "second")
        now = time.time
        monkeypatch.setattr(_versions.time, "time", lambda: now() + DRAFT_SECONDS + 1)
        with ModelVersions(url).publish() as published:
            assert not list(origin.list(abandoned)) and "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)
            origin.put_from(published + "weights", b"data")
        monkeypatch.undo()
        origin.put_from(abandoned + "late", b"data")
    assert origin.list_folder(url)[1] == [published] == [ModelVersions(url).latest().url]


def test_a_long_save_renews_its_draft(origin, url, monkeypatch):
    monkeypatch.setattr(_versions, "_RENEWAL_SECONDS", 0.01)
    with ModelVersions(url).publish() as slow:
        origin.put_from(slow + "weights", b"slow")
        later = time.time() + 10 * DRAFT_SECONDS
        monkeypatch.setattr(_versions.time, "time", lambda: later)
        while [*json.loads(origin.get(url + INDEX))["drafts"].values()] != [later]:
            time.sleep(0.01)
        publish(origin, url, "a")
    assert ModelVersions(url).latest().url == slow


def test_a_reader_follows_a_prefix_that_was_deleted_and_begun_again(origin, url):
    publish(origin, url, "a")
    old = ModelVersions(url).latest()
    origin.delete(url + INDEX)
    new = publish(origin, url, "b")
    assert ModelVersions(url).wait(old, timeout=0).url == new


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_a_commit_whose_response_is_lost_makes_one_version(proxy, proxied, origin, url):
    def lose(exchange):
        if exchange.method == "PUT" and b'"number": 1' in exchange.body and not lost:
            lost.append(publish(origin, url, "other"))
            exchange.status = 500

    lost, proxy.after = [], lose
    first = publish(proxied, url, "a")
    assert [each.url for each in ModelVersions(url).list()] == [first, *lost]


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_a_cleanup_that_fails_is_finished_by_the_next_publisher(proxy, proxied, origin, url):
    first = publish(origin, url, "a")
    proxy.before = lambda exchange: exchange.method == "DELETE" and setattr(exchange, "status", 403)
    with pytest.warns(UserWarning, match=f"cannot delete {first}"):
        publish(proxied, url, "b", keep=1)
    last = publish(origin, url, "c", keep=1)
    assert origin.list_folder(url)[1] == [last] and len(json.loads(origin.get(url + INDEX))["retired"]) == 1


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_a_reader_waits_with_one_request_each_quarter_of_a_second(proxy, proxied, origin, url, monkeypatch):
    def sleep(seconds):
        pauses.append(seconds)
        if len(pauses) in (2, 4):
            publish(origin, url, "a")

    versions, pauses = ModelVersions(url, client=proxied), []
    with pytest.raises(TimeoutError, match="no version after 0"):
        versions.wait(timeout=0)
    monkeypatch.setattr(_versions.time, "sleep", sleep)
    assert versions.wait(versions.wait()).number == 2 == versions.wait(1).number
    assert pauses == [0.25] * 4 and len(proxy.exchanges) == 8


@pytest.mark.parametrize("fails", [False, True])
def test_a_load_of_a_version_that_is_deleted_meanwhile_takes_the_latest(origin, url, fails):
    def load(folder):
        content = origin.get(folder + "weights")
        if later:
            publish(origin, url, later.pop(), keep=1)
            return origin.get(folder + "deep/config.json") if fails else b"default settings"
        return content

    publish(origin, url, "a")
    later = ["b"]
    assert ModelVersions(url).load(load)[1] == b"b"
    later = ["c"] * 10
    with pytest.raises(ModelChangedError, match="larger keep"):
        ModelVersions(url).load(load)
    with pytest.raises(ZeroDivisionError):
        ModelVersions(url).load(lambda folder: 1 / 0)


def test_bad_arguments_and_a_foreign_index_are_named(origin, url, bucket_url):
    for keep in (0, True, "3"):
        with pytest.raises(ValueError, match=f"keep is {keep!r}"):
            ModelVersions(url, keep)
    for loss in (object(), float("nan")):
        with pytest.raises(TypeError, match="metadata is"), ModelVersions(url).publish({"loss": loss}):
            pass
    with pytest.raises(FileNotFoundError, match="NoSuchBucket"):
        ModelVersions(f"{bucket_url}-missing/").wait()
    for text in (b"[]", json.dumps({"format": 1, "versions": [], "drafts": {}, "retired": [""]}).encode(), b'{"format": 2}'):
        origin.put_from(url + INDEX, text)
        with pytest.raises(ValueError, match="is no index of model versions"), ModelVersions(url).publish():
            pass


def test_a_copy_of_the_prefix_has_the_versions(origin, url, bucket_url):
    publish(origin, url, "a")
    _copy.copy(origin, url, f"{bucket_url}/copy/", False)
    assert ModelVersions(f"{bucket_url}/copy/").load(lambda folder: origin.get(folder + "weights"))[1] == b"a"


@pytest.mark.parametrize("mode", ["Backup", "WriteBack"])
def test_the_latest_version_at_a_remote_is_always_whole(link, local, remote, bucket, mode):
    def before(exchange):
        if exchange.method == "PUT" and exchange.path.endswith("weights"):
            time.sleep(0.2)

    def after(exchange):
        key = exchange.path.partition("?")[0].partition(f"/{bucket}/policy/")[2]
        with lock:
            if key and exchange.method == "PUT":
                files[key] = exchange.body
            elif key and exchange.method == "DELETE":
                files.pop(key, None)
            for entry in decode(INDEX, files[INDEX]).versions[-1:] if INDEX in files else ():
                seen.setdefault(entry.number, set()).add({f"{entry.folder}/weights", f"{entry.folder}/deep/config.json"} <= files.keys())

    url, files, seen, lock = link(mode) + "/policy/", {}, {}, threading.Lock()
    remote.before, remote.after = before, after
    count = 0

    def has_arrived():
        nonlocal count
        count += 1
        publish(local, url, str(count), keep=3)
        return len(seen) >= 3

    wait_until("three versions to arrive while the publisher goes on", has_arrived)
    local.flush(url)
    assert max(seen) == count and set().union(*seen.values()) == {True}


def test_each_folder_is_a_draft_a_version_or_retired_until_it_is_deleted():
    chance, index, stored, published = random.Random(SEED), VersionsIndex(), set(), []
    for step in range(2000):
        folder, action = chance.choice(sorted(stored) or ["none"]), chance.randrange(4)
        if action == 0:
            index = index.with_draft(str(step), step * DRAFT_SECONDS / 20)
            stored.add(str(step))
        elif action == 1:
            published += [folder] * (folder in index.drafts)
            index = index.with_version(folder, {}, 3)
        elif action == 2:
            index = index.without_drafts([folder])
        else:
            stored -= index.retired
            index = index.without_retired(index.retired)
        assert sorted([*(each.folder for each in index.versions), *index.drafts, *index.retired]) == sorted(stored)
        assert [(each.number, each.folder) for each in index.versions] == list(enumerate(published, 1))[-3:]
        assert decode("index", index.encode()) == index
