"""Two copies of one model to one folder. The slower one never makes the folder unloadable after the other has finished it."""

import pytest
from test_copy import contents
from test_copy_options import INDEX, SHARDS, SINGLE, sharded, stored

from openlake import _copy
from openlake._invalidation import invalid_content
from openlake._publish.target import Target

OLD, NEW = sharded(b"old") | {"config.json": b'{"old": 1}'}, sharded(b"new")


class Race:
    """A folder or a prefix with a model, and a copy of another one to it."""

    def __init__(self, client, source, target, monkeypatch):
        self._client, self._source, self.target, self._monkeypatch = client, source, Target(client, str(target)), monkeypatch
        self._contents = lambda: stored(client, target) if self.target.is_bucket else contents(target)
        for name, content in NEW.items():
            client.put_from(source + name, content)

    def write(self, files):
        for name, content in files.items():
            self.target.write(name, content)

    def copy(self):
        outcomes = _copy.copy(self._client, self._source, self.target.root, False)
        assert all(isinstance(outcome, bool) for outcome in outcomes)
        assert {name: content for name, content in self._contents().items() if not name.endswith((".partial", ".superseded"))} == NEW

    def overtaken(self, method, other):
        """Copies, but runs `other` before the first call of `method`. Returns the files that it invalidates afterwards."""
        original, write, invalidated = getattr(_copy._Copy, method), Target.write, []
        self._monkeypatch.setattr("openlake._cp.source._SMALL_AT_ONCE", 1)

        def pause(*arguments):
            self._monkeypatch.setattr(_copy._Copy, method, original)
            other()
            self._monkeypatch.setattr(Target, "write", lambda *call: (invalidated.append(call[1]), write(*call)))
            return original(*arguments)

        self._monkeypatch.setattr(_copy._Copy, method, pause)
        self.copy()
        return invalidated


@pytest.fixture(params=["folder", "prefix"])
def race(request, origin, bucket_url, tmp_path, monkeypatch):
    return Race(origin, f"{bucket_url}/source/", tmp_path if request.param == "folder" else f"{bucket_url}/target/", monkeypatch)


@pytest.mark.parametrize("old", [OLD, {SINGLE: b"old", "config.json": b"old"}], ids=["shards", "single file"])
@pytest.mark.parametrize("method", ["require_sources", "before_commit"])
def test_a_copy_that_is_overtaken_invalidates_nothing(race, old, method):
    race.write(old)
    assert race.overtaken(method, race.copy) == []


def test_a_copy_finishes_the_folder_of_one_that_was_killed_after_its_last_shard(race):
    race.write(sharded(b"old"))
    left = dict.fromkeys(SHARDS, b"new") | {name: invalid_content(name) for name in (INDEX, "config.json")}
    race.overtaken("require_sources", lambda: race.write(left))


def test_a_copy_that_is_overtaken_invalidates_nothing_in_a_linked_bucket(link, local, monkeypatch):
    url, invalidated = link("WriteBack"), []
    race = Race(local, f"{url}/source/", f"{url}/target/", monkeypatch)
    race.write(OLD)
    local.flush(url)

    def other():
        race.copy()
        monkeypatch.setattr("openlake._publish.executor.invalidate", lambda _, urls, **options: invalidated.extend(urls))

    race.overtaken("require_sources", other)
    assert invalidated == []
