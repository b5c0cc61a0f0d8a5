"""Kills each kind of save and copy of a model at each of its requests. Afterwards each reader loads the old or the new model, whole."""

import itertools

import pytest
from kills import run_until_request
from local_cluster import options_of
from model_folders import SHARD_BYTES, Replica, llama, stored
from proxy import Proxy

from openlake import Client, ModelVersions, _copy
from openlake.torch import save_model
from openlake.transformers import save_pretrained

OLD, NEW = 1, 2


class Bucket:
    def __init__(self, url, cluster, proxy, replica, remote):
        self.url, self.proxy, self.replica, self.remote = url, proxy, replica, remote
        self.options = options_of(cluster)
        self.client = Client("http", **self.options)
        self._loads = {}

    def kill_at_each_request(self, prepare, action):
        """Returns the folder of each run, of which only the last has ended."""
        keys = {name: value for name, value in self.options.items() if name != "endpoint_url"}
        folders = []
        for number in itertools.count():
            folders.append(url := f"{self.url}/{number}/")
            prepare(self.client, url)
            if not run_until_request(self.proxy, number, lambda client, url=url: action(client, url), **keys):
                return folders

    def loaded(self, files):
        """The one save that all five readers get from these files."""
        key = frozenset(files.items())
        if key not in self._loads:
            self.replica.become(files)
            self._loads[key] = self.replica.loads()
        first, *others = self._loads[key].values()
        assert len(first) == 1 and others == [first] * 4, (self._loads[key], sorted(files))
        return min(first)

    def check(self, folders, read):
        """`read(client, url)` returns the files of the current model."""
        found = [self.loaded(read(self.client, url)) for url in folders]
        switch = found.index(NEW)
        assert 0 < switch and found == [OLD] * switch + [NEW] * (len(found) - switch)
        if self.remote is not None:
            self.client.flush(self.url)
            assert [self.loaded(read(self.replica.client, url.replace(self.url, self.remote))) for url in folders] == found
        return folders[switch - 1]


@pytest.fixture(params=["plain", "versioned", "linked"])
def target(request, cluster, s3, bucket, bucket_url, origin, tmp_path):
    url, remote = bucket_url, None
    if request.param == "versioned":
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    elif request.param == "linked":
        cluster = request.getfixturevalue("linking_cluster")
        url, remote = request.getfixturevalue("link")("WriteBack"), bucket_url
    with Proxy(cluster.env["AWS_ENDPOINT_URL"], "openlake") as proxy:
        yield Bucket(url, cluster, proxy, Replica(origin, f"{bucket_url}/replica/", tmp_path), remote)
        proxy.shutdown()


def local_model(folder, number, count):
    llama(number).save_pretrained(folder, max_shard_size=SHARD_BYTES[count])
    return str(folder)


@pytest.mark.parametrize(
    ("kind", "old_count", "new_count"),
    [
        ("save_model", 2, 2),
        ("save_pretrained", 1, 1),
        ("save_pretrained", 2, 1),
        ("upload", 1, 1),
        ("upload", 2, 2),
        ("copy", 2, 3),
    ],
)
def test_a_killed_replacement_leaves_one_model_and_can_be_repeated(target, tmp_path, kind, old_count, new_count):
    old, source = local_model(tmp_path / "old", OLD, old_count), local_model(tmp_path / "new", NEW, new_count)
    model = llama(NEW)
    if kind == "copy":
        _copy.copy(target.client, source, source := f"{target.url}/source/", False)

    def replace(client, url):
        if kind == "save_model":
            save_model(model, url, max_shard_bytes=SHARD_BYTES[new_count], client=client)
        elif kind == "save_pretrained":
            save_pretrained(model, url, max_shard_size=SHARD_BYTES[new_count], client=client)
        else:
            assert all(isinstance(outcome, bool) for outcome in _copy.copy(client, source, url, False))

    folders = target.kill_at_each_request(lambda client, url: _copy.copy(client, old, url, False), replace)
    just_before_the_switch = target.check(folders, stored)

    replace(target.client, just_before_the_switch)
    files = stored(target.client, just_before_the_switch)
    assert target.loaded(files) == NEW and sum(name.endswith(".safetensors") for name in files) == new_count


def test_a_killed_publisher_leaves_a_whole_latest_version(target):
    models = {number: llama(number) for number in (OLD, NEW)}

    def publish(number):
        def run(client, url):
            with ModelVersions(url, keep=1, client=client).publish() as folder:
                save_pretrained(models[number], folder, client=client)

        return run

    folders = target.kill_at_each_request(publish(OLD), publish(NEW))
    target.check(folders, lambda client, url: stored(client, ModelVersions(url, client=client).latest().url))


@pytest.mark.parametrize("target", ["plain"], indirect=True)
@pytest.mark.parametrize("is_copy", [False, True], ids=["save", "copy"])
def test_a_killed_first_save_can_be_repeated(target, tmp_path, is_copy):
    source, model = local_model(tmp_path / "new", NEW, 2), llama(NEW)

    def store(client, url):
        if is_copy:
            _copy.copy(client, source, url, False)
        else:
            save_pretrained(model, url, max_shard_size=SHARD_BYTES[2], client=client)

    for url in target.kill_at_each_request(lambda client, url: None, store):
        store(target.client, url)
        files = stored(target.client, url)
        assert target.loaded(files) == NEW and len(files) == 5


@pytest.mark.parametrize("target", ["plain"], indirect=True)
def test_a_killed_download_leaves_one_model(target, tmp_path):
    old, source = (f"{target.url}/{name}/" for name in ("old", "new"))
    for number, url in ((OLD, old), (NEW, source)):
        _copy.copy(target.client, local_model(tmp_path / str(number), number, 2), url, False)

    def folder_of(url):
        return tmp_path / f"run-{url.split('/')[-2]}"

    def download(url):
        return lambda client, run: _copy.copy(client, url, str(folder_of(run)), False)

    folders = target.kill_at_each_request(download(old), download(source))
    target.check(folders, lambda _, url: {path.name: path.read_bytes() for path in folder_of(url).glob("[!.]*")})
