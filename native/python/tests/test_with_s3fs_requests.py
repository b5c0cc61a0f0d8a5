"""Counts the requests of each fsspec call beside those of s3fs. None needs more, unless EXTRA has the reason."""

import contextlib
from urllib.parse import parse_qs, urlsplit

import fsspec
import pytest
import s3fs

from openlake.fsspec import S3FileSystem

FILES = ["file", "d/a", "d/b", "d/c", "d/e/a", "d/e/b", "d/f/a"]


def write(opened):
    with opened as file:
        file.write(b"data")


def read(opened):
    with opened as file:
        return file.read()


def transact(fs, *paths):
    with fs.transaction:
        for path in paths:
            write(fs.open(path, "wb"))


# Each takes the filesystem, a folder with FILES, and a local folder with the same files.
CALLS = {
    "info": lambda fs, at, _: fs.info(f"{at}/file"),
    "info of a directory": lambda fs, at, _: fs.info(f"{at}/d"),
    "exists": lambda fs, at, _: fs.exists(f"{at}/file"),
    "exists of nothing": lambda fs, at, _: fs.exists(f"{at}/none"),
    "exists of a bucket": lambda fs, at, _: fs.exists(at.partition("/")[0]),
    "isfile": lambda fs, at, _: fs.isfile(f"{at}/file"),
    "isfile of nothing": lambda fs, at, _: fs.isfile(f"{at}/none"),
    "isdir": lambda fs, at, _: fs.isdir(f"{at}/d"),
    "isdir of a file": lambda fs, at, _: fs.isdir(f"{at}/file"),
    "isdir of nothing": lambda fs, at, _: fs.isdir(f"{at}/none"),
    "size": lambda fs, at, _: fs.size(f"{at}/file"),
    "sizes": lambda fs, at, _: fs.sizes([f"{at}/d/a", f"{at}/d/b"]),
    "modified": lambda fs, at, _: fs.modified(f"{at}/file"),
    "checksum": lambda fs, at, _: fs.checksum(f"{at}/file"),
    "ukey": lambda fs, at, _: fs.ukey(f"{at}/file"),
    "ls": lambda fs, at, _: fs.ls(f"{at}/d"),
    "ls of a file": lambda fs, at, _: fs.ls(f"{at}/file"),
    "find": lambda fs, at, _: fs.find(f"{at}/d"),
    "find with directories": lambda fs, at, _: fs.find(f"{at}/d", withdirs=True),
    "find to a depth": lambda fs, at, _: fs.find(f"{at}/d", maxdepth=2),
    "find of a file": lambda fs, at, _: fs.find(f"{at}/file"),
    "find of nothing": lambda fs, at, _: fs.find(f"{at}/none"),
    "walk": lambda fs, at, _: list(fs.walk(f"{at}/d")),
    "du": lambda fs, at, _: fs.du(f"{at}/d"),
    "glob": lambda fs, at, _: fs.glob(f"{at}/d/*"),
    "glob of two levels": lambda fs, at, _: fs.glob(f"{at}/d/*/a"),
    "glob of all levels": lambda fs, at, _: fs.glob(f"{at}/d/**/a"),
    "cat": lambda fs, at, _: fs.cat(f"{at}/file"),
    "cat of a list": lambda fs, at, _: fs.cat([f"{at}/{name}" for name in FILES]),
    "cat of a pattern": lambda fs, at, _: fs.cat(f"{at}/d/e/*"),
    "cat of a directory": lambda fs, at, _: fs.cat(f"{at}/d", recursive=True, on_error="omit"),
    "cat_file of a range": lambda fs, at, _: fs.cat_file(f"{at}/file", start=1, end=3),
    "cat_file of the rest": lambda fs, at, _: fs.cat_file(f"{at}/file", start=1),
    "cat_file of the end": lambda fs, at, _: fs.cat_file(f"{at}/file", start=-2),
    "cat_ranges": lambda fs, at, _: fs.cat_ranges([f"{at}/file", f"{at}/file", f"{at}/d/a"], [0, 2, 0], [1, 3, 2]),
    "head": lambda fs, at, _: fs.head(f"{at}/file", 2),
    "tail": lambda fs, at, _: fs.tail(f"{at}/file", 2),
    "read": lambda fs, at, _: read(fs.open(f"{at}/file")),
    "read_text": lambda fs, at, _: fs.read_text(f"{at}/file"),
    "write": lambda fs, at, _: write(fs.open(f"{at}/new", "wb")),
    "write exclusively": lambda fs, at, _: write(fs.open(f"{at}/new", "xb")),
    "append": lambda fs, at, _: write(fs.open(f"{at}/file", "ab")),
    "pipe": lambda fs, at, _: fs.pipe(f"{at}/new", b"data"),
    "pipe exclusively": lambda fs, at, _: fs.pipe_file(f"{at}/new", b"data", mode="create"),
    "touch": lambda fs, at, _: fs.touch(f"{at}/new"),
    "transaction": lambda fs, at, _: transact(fs, f"{at}/new"),
    "transaction of two": lambda fs, at, _: transact(fs, f"{at}/new", f"{at}/other"),
    "get": lambda fs, at, local: fs.get(f"{at}/file", f"{local}/out"),
    "get_file": lambda fs, at, local: fs.get_file(f"{at}/file", f"{local}/out"),
    "get of a directory": lambda fs, at, local: fs.get(f"{at}/d", f"{local}/tree", recursive=True),
    "get of a pattern": lambda fs, at, local: fs.get(f"{at}/d/e/*", f"{local}/into/"),
    "get of a list": lambda fs, at, local: fs.get([f"{at}/d/a", f"{at}/d/b"], f"{local}/into/"),
    "put": lambda fs, at, local: fs.put(f"{local}/file", f"{at}/new"),
    "put_file": lambda fs, at, local: fs.put_file(f"{local}/file", f"{at}/new"),
    "put of a directory": lambda fs, at, local: fs.put(f"{local}/d", f"{at}/new", recursive=True),
    "copy": lambda fs, at, _: fs.copy(f"{at}/file", f"{at}/new"),
    "cp_file": lambda fs, at, _: fs.cp_file(f"{at}/file", f"{at}/new"),
    "copy of a directory": lambda fs, at, _: fs.copy(f"{at}/d", f"{at}/new", recursive=True),
    "copy of a pattern": lambda fs, at, _: fs.copy(f"{at}/d/e/*", f"{at}/new/"),
    "mv": lambda fs, at, _: fs.mv(f"{at}/file", f"{at}/new"),
    "mv of a directory": lambda fs, at, _: fs.mv(f"{at}/d", f"{at}/new", recursive=True),
    "rm": lambda fs, at, _: fs.rm(f"{at}/file"),
    "rm_file": lambda fs, at, _: fs.rm_file(f"{at}/file"),
    "rm of a list": lambda fs, at, _: fs.rm([f"{at}/{name}" for name in FILES]),
    "rm of a pattern": lambda fs, at, _: fs.rm(f"{at}/d/e/*"),
    "rm of a directory": lambda fs, at, _: fs.rm(f"{at}/d", recursive=True),
    "mkdir": lambda fs, at, _: fs.mkdir(f"{at}/new"),
    "makedirs": lambda fs, at, _: fs.makedirs(f"{at}/new", exist_ok=True),
    "makedirs of a directory with files": lambda fs, at, _: fs.makedirs(f"{at}/d", exist_ok=True),
    "metadata": lambda fs, at, _: fs.metadata(f"{at}/file"),
    "setxattr": lambda fs, at, _: fs.setxattr(f"{at}/file", run="7"),
    "get_tags": lambda fs, at, _: fs.get_tags(f"{at}/file"),
    "put_tags": lambda fs, at, _: fs.put_tags(f"{at}/file", {"a": "b"}),
    "sign": lambda fs, at, _: fs.sign(f"{at}/file"),
    "mapper": lambda fs, at, _: dict(fs.get_mapper(f"{at}/d")),
}

# By reason, the calls that need more requests, and how many more.
EXTRA = {
    "the 404 of a HEAD does not tell a missing key from a missing bucket": {"info of a directory": 1},
    "a path that exists is no pattern": {"cat of a pattern": 2, "get of a pattern": 2, "copy of a pattern": 2, "rm of a pattern": 2},
    "an object may have the name of the directory": {"cat of a directory": 1, "get of a directory": 1},
    "the size decides on parallel ranges, and no listing has shown it": {
        "cat_file of the rest": 1,
        "cat_file of the end": 1,
        "get": 1,
        "get_file": 1,
        "get of a list": 2,
    },
    "an existing key is refused before any data is sent": {"write exclusively": 1, "pipe exclusively": 1},
    "a directory is refused without `recursive`": {"rm": 1},
}


def kind_of(exchange):
    query = parse_qs(urlsplit(exchange.path).query, keep_blank_values=True)
    return "LIST" if "list-type" in query else exchange.method


@pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
def test_no_call_needs_more_requests_than_with_s3fs(proxy, bucket, tmp_path):
    for name in FILES:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(b"data")
    ours, theirs = S3FileSystem(endpoint_url=proxy.url), s3fs.S3FileSystem(endpoint_url=proxy.url)
    allowed, excess = {name: count for calls in EXTRA.values() for name, count in calls.items()}, {}
    for number, (name, call) in enumerate(CALLS.items()):
        sent = []
        for fs in (ours, theirs):
            at = f"{bucket}/{number}-{len(sent)}"
            fsspec.filesystem("openlake").pipe({f"{at}/{file}": b"data" for file in FILES})
            fs.invalidate_cache()
            proxy.exchanges.clear()
            # s3fs tries to copy the directories of a move, and fails when it has copied the files.
            with contextlib.suppress(*[FileNotFoundError] if fs is theirs and name == "mv of a directory" else []):
                call(fs, at, tmp_path)
            sent.append([kind_of(each) for each in proxy.exchanges])
        if len(sent[0]) > len(sent[1]) + allowed.get(name, 0):
            excess[name] = sent
    assert excess == {}
