"""Random sequences of fsspec calls on OpenLake's filesystem, on s3fs and on a local folder, while another client changes the files.

Each call must give the result of s3fs, unless `difference` names a row of docs/reference/client-limits.md. OPENLAKE_SEEDS=N tries N
sequences from the seed of the run on.
"""

import contextlib
import gc
import gzip
import io
import os
import pickle
import random
import shutil
import sys
import tarfile
import urllib.request
import zipfile
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import datasets
import pyarrow.parquet
import pytest
import s3fs
from fsspec.core import OpenFile
from fsspec.implementations.local import LocalFileSystem
from seed import SEED
from upath import UPath

from openlake.fsspec import S3FileSystem

SEEDS = range(SEED, SEED + int(os.environ.get("OPENLAKE_SEEDS", "2")))
UNCACHED = {"use_listings_cache": False, "config_kwargs": {"signature_version": "s3v4"}}
# No name is both a file and a directory, which a local folder cannot have.
FILES = ["a.txt", "b c+%41ü.csv", "d/a.txt", "d/f.bin", "d/e/a.txt", "g/h.json"]
FOLDERS = ["d", "d/e", "g", "none"]
PATTERNS = ["*", "**", "d/*", "**/*.txt", "?/a.*", "[dg]/**"]
LABELS = [
    {"ContentType": "text/html", "CacheControl": "no-cache"},
    {"Metadata": {"run": "7", "a_b": "c"}, "ContentLanguage": "de"},
    {"Tagging": "keep=yes&a=b%20c"},
    {"StorageClass": "STANDARD_IA"},
]


class Side:
    def __init__(self, fs, root, scratch, s3):
        self.fs, self.root, self.scratch, self.is_local = fs, root, scratch, isinstance(fs, LocalFileSystem)
        self.s3 = s3

    def path(self, name, scheme):
        """The test registers our filesystem for `s3a`, which universal-pathlib treats as it does `s3`."""
        if self.is_local:
            return UPath(self.at(name), protocol="file", auto_mkdir=True)
        return UPath(f"{scheme}://{self.at(name)}") if isinstance(self.fs, S3FileSystem) else UPath(f"s3://{self.at(name)}", **UNCACHED)

    def change_as_another(self, name, text):
        """An empty text deletes the file."""
        if self.is_local:
            (path := Path(self.at(name))).parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(text.encode()) if text else path.unlink(missing_ok=True)
        else:
            place = dict(zip(("Bucket", "Key"), self.at(name).split("/", 1), strict=True))
            self.s3.put_object(**place, Body=text.encode()) if text else self.s3.delete_object(**place)

    def at(self, name):
        return f"{self.root}/{name}"

    def plain(self, value):
        if isinstance(value, str):
            return value.replace(self.root, "")
        if isinstance(value, dict) and "type" in value:
            return self.plain(value["name"]), value["type"], value["size"] if value["type"] == "file" else 0
        if isinstance(value, dict):
            return {self.plain(key): self.plain(item) for key, item in value.items()}
        if isinstance(value, list | tuple):
            return [self.plain(item) for item in value]
        return type(value) if isinstance(value, Exception) else value

    def run(self, call):
        try:
            return self.plain(call(self))
        except Exception as error:
            return next((kind for kind in (FileNotFoundError, FileExistsError, IsADirectoryError) if isinstance(error, kind)), Exception)


def write(side, name, mode, ending, codec, text, labels):
    fs, path, options = side.fs, side.at(name), {} if side.is_local else labels
    data = text.encode() if "b" in mode else text
    if ending == "OpenFile":
        with OpenFile(fs, path, mode, codec, "utf-8") as file:
            file.write(data)
    elif ending == "handler":
        try:
            raise KeyError
        except KeyError:
            with fs.open(path, mode, compression=codec, **options) as file:
                file.write(data)
        del file
    else:
        with contextlib.suppress(SystemExit), fs.open(path, mode, compression=codec, **options) as file:
            file.write(data)
            if ending == "exit":
                sys.exit(0)
        del file
    if codec:
        # Compressors do not close the files of the other two.
        gc.collect(1)
        content = fs.read_text(path, compression=codec, encoding="utf-8")
        # Their bytes hold a time.
        fs.pipe_file(path, content.encode())


def transact(side, names, text, fails):
    with contextlib.suppress(KeyError), side.fs.transaction:
        for name in names:
            side.fs.write_text(side.at(name), text, encoding="utf-8")
        if fails:
            raise KeyError


def read(side, name, start, count, options):
    with side.fs.open(side.at(name), **options) as file:
        file.seek(start)
        first = file.read(count), file.tell()
        with pickle.loads(pickle.dumps(file)) as copy:
            return first, file.readline(), copy.read()


def get(side, name, **options):
    shutil.rmtree(side.scratch, ignore_errors=True)
    side.scratch.mkdir()
    side.fs.get(side.at(name), str(side.scratch / "out"), **options)
    return {str(path.relative_to(side.scratch)): path.read_bytes() for path in side.scratch.rglob("*") if path.is_file()}


def put(side, name, text, **options):
    (source := side.scratch.with_suffix(".csv")).write_text(text, encoding="utf-8")
    side.fs.put(str(source), side.at(name), **({} if side.is_local else options))


def around_another(side, name, text):
    """What was asked before a change must not answer for the time after it."""
    fs, path, parent = side.fs, side.at(name), side.at(name).rpartition("/")[0]

    def look():
        return fs.isdir(parent) and sorted(fs.ls(parent, detail=False)), fs.du(side.root, total=False), fs.exists(path) and fs.cat(path)

    before = look()
    side.change_as_another(name, text)
    return before, look()


def write_path(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("w", buffering=1 << 23, encoding="utf-8") as file:
        file.write(text)
    return path.read_text(encoding="utf-8"), path.stat().st_size, path.is_file(), path.parent.is_dir()


def list_path(path):
    return path.is_dir() and [sorted(str(each.relative_to(path)) for each in found) for found in (path.iterdir(), path.rglob("*.txt"))]


class Step(NamedTuple):
    name: str
    call: Callable
    is_local: bool
    mode: str
    ending: str
    text: str
    start: int | None
    depth: int | None
    shown: tuple


def choose(dice):
    file, other, folder, pattern = dice.choice(FILES), dice.choice(FILES), dice.choice(FOLDERS), dice.choice(PATTERNS)
    path, text = dice.choice([file, folder]), "".join(dice.choices("ab\nü", k=dice.choice([0, 3, 40])))
    mode, labels = dice.choice(["wb", "w", "wt", "ab", "a", "xb"]), dice.choice([{}, {}, *LABELS])
    ending = dice.choice(["block", "handler", "exit", "OpenFile"])
    codec = dice.choice([None, None, "gzip", "bz2", "xz"]) if "w" in mode else None
    depth, flag, detail = dice.choice([None, 1, 2]), dice.random() < 0.5, dice.random() < 0.5
    start, end, copy = dice.choice([None, 0, 1, -2]), dice.choice([None, 2, 99]), dice.choice(["k/", "k/l/", "g/", "d/e/"])
    hints = dice.choice([{}, {"block_size": 7}, {"cache_type": "none"}, {"cache_type": "bytes"}])
    scheme = dice.choice(["openlake", "s3a"])
    calls = [
        *[("another", lambda s: around_another(s, file, text), True)] * 3,
        ("write path", lambda s: write_path(s.path(file, scheme), text), True),
        ("list path", lambda s: list_path(s.path(folder, scheme)), True),
        ("rename path", lambda s: s.path(file, scheme).rename(s.path(other, scheme)).name, True),
        ("unlink path", lambda s: s.path(file, scheme).unlink(missing_ok=flag), True),
        *[("write", lambda s: write(s, file, mode, ending, codec, text, labels), True)] * 5,
        ("pipe", lambda s: s.fs.pipe({s.at(file): text.encode(), s.at(other): b"x"}, **({} if s.is_local else labels)) and None, True),
        ("create", lambda s: s.fs.pipe_file(s.at(file), text.encode(), mode="create") and None, True),
        ("put", lambda s: put(s, file, text, **labels), True),
        ("touch", lambda s: s.fs.touch(s.at(file)) and None, True),
        ("transaction", lambda s: transact(s, {file, other}, text, flag), True),
        ("read", lambda s: read(s, file, abs(start or 0), end or -1, hints), True),
        ("cat_file", lambda s: s.fs.cat_file(s.at(file), start=start, end=end), True),
        ("cat", lambda s: s.fs.cat([s.at(file), s.at(other)], on_error="omit" if flag else "return"), True),
        ("cat_ranges", lambda s: s.fs.cat_ranges([s.at(file), s.at(other)], [0, 0], [2, 5]), True),
        ("ends", lambda s: (s.fs.head(s.at(file), 3), s.fs.tail(s.at(file), 3), s.fs.size(s.at(file))), True),
        ("info", lambda s: s.fs.info(s.at(path)), True),
        ("exists", lambda s: [ask(s.at(path)) for ask in (s.fs.exists, s.fs.isfile, s.fs.isdir)], True),
        ("ls", lambda s: sorted(s.plain(s.fs.ls(s.at(path), **({"detail": True} if detail else {})))), True),
        ("find", lambda s: s.fs.find(s.at(folder), maxdepth=depth, withdirs=flag, detail=detail), True),
        ("glob", lambda s: s.fs.glob(s.at(pattern), maxdepth=depth, detail=detail), True),
        ("walk", lambda s: sorted((top, sorted(a), sorted(b)) for top, a, b in s.fs.walk(s.at(folder), maxdepth=depth)), True),
        ("du", lambda s: s.fs.du(s.at(path), total=flag, maxdepth=depth), True),
        ("get", lambda s: get(s, pattern if detail else path, recursive=flag, maxdepth=depth), True),
        ("copy", lambda s: s.fs.copy(s.at(file), s.at(other)) if file != other else None, True),
        ("mv", lambda s: s.fs.mv(s.at(file), s.at(other)), True),
        ("copy folder", lambda s: s.fs.copy(s.at("d"), s.at(copy), recursive=True, maxdepth=depth), True),
        ("mv folder", lambda s: s.fs.mv(s.at("g"), s.at("k"), recursive=True), True),
        ("rm", lambda s: s.fs.rm(s.at(path), recursive=flag) or None, True),
        ("times", lambda s: s.fs.modified(s.at(path)).tzinfo is not None and "LastModified" in s.fs.ls(s.at(path), True)[0], False),
        ("put_tags", lambda s: s.fs.put_tags(s.at(file), {"t": "a b", text[:1].strip() or "u": ""}, mode="m" if flag else "o"), False),
        ("setxattr", lambda s: s.fs.setxattr(s.at(file), run=None, step_count="3"), False),
        ("getxattr", lambda s: (s.fs.getxattr(s.at(file), "a_b"), s.fs.metadata(s.at(file)), s.fs.get_tags(s.at(file))), False),
        ("sign", lambda s: urllib.request.urlopen(s.fs.sign(s.at(file), ResponseContentType="a/b")).headers["content-type"], False),
    ]
    name, call, is_local = dice.choice(calls)
    shown = (file, other, path, pattern, codec, labels, depth, flag, detail, copy, hints, scheme)
    return Step(name, call, is_local, mode, ending, text, start, depth, shown)


def stored(s3, bucket, prefix):
    """What an independent client sees: the bytes and the labels by name."""
    contents, labels = {}, {}
    for listed in s3.list_objects_v2(Bucket=bucket, Prefix=prefix).get("Contents", []):
        found, name = s3.get_object(Bucket=bucket, Key=listed["Key"]), listed["Key"].removeprefix(prefix)
        tags = s3.get_object_tagging(Bucket=bucket, Key=listed["Key"])["TagSet"] if found.get("TagCount") else []
        contents[name] = found["Body"].read()
        labels[name] = {key: found.get(key) for key in ("ContentType", "CacheControl", "ContentLanguage", "Metadata", "StorageClass")}
        labels[name]["Tags"] = sorted((tag["Key"], tag["Value"]) for tag in tags)
    return contents, labels


def reset(s3, bucket, folder, contents):
    """Gives the other two the files of our filesystem."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    for name, content in contents.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)
    if s3 is None:
        return
    for listed in s3.list_objects_v2(Bucket=bucket, Prefix="s3fs/").get("Contents", []):
        s3.delete_object(Bucket=bucket, Key=listed["Key"])
    for name in contents:
        storage_class = s3.head_object(Bucket=bucket, Key=f"ours/{name}").get("StorageClass", "STANDARD")
        s3.copy_object(Bucket=bucket, Key=f"s3fs/{name}", CopySource={"Bucket": bucket, "Key": f"ours/{name}"}, StorageClass=storage_class)


CHANGES = ("write", "pipe", "create", "put", "touch", "transaction", "copy", "mv", "copy folder", "mv folder", "rm", "put_tags", "setxattr")
CHANGES += ("another", "write path", "rename path", "unlink path")


def difference(step, ours, theirs, local, before):
    """The known difference (docs/reference/client-limits.md) that explains the outcomes, or None."""
    is_as_local = all(ours[key] == value for key, value in local.items())
    only_labels = all(ours[key] == theirs[key] for key in ours if key != "labels")
    match step.name:
        case "write" if step.ending == "exit" and ours["contents"] == before:
            return "An exception in a `with` block"
        case "write" if only_labels and ("a" in step.mode or not step.text):
            return "Appending, `setxattr`, and an empty file"
        case "setxattr" if only_labels:
            return "Appending, `setxattr`, and an empty file"
        case "write" if is_as_local and step.mode == "xb" and ours["result"] is FileExistsError:
            return 'Mode `"x"`'
        case "cat_file" | "cat_ranges" if is_as_local or ours["result"] == b"" and step.start == -2:
            return "A range that is empty"
        case "mv folder" if theirs["result"] is FileNotFoundError and ours["result"] is None:
            moved = not any(name.startswith("g/") for name in ours["contents"])
            return "`mv` of a directory" if moved and (is_as_local or local["result"] is Exception) else None
        case "copy folder" if ours["result"] is theirs["result"] is None and ours["contents"].keys() == theirs["contents"].keys():
            differing = [name for name in ours["contents"] if any(ours[key][name] != theirs[key][name] for key in ("contents", "labels"))]
            # The copies of files that the same call replaces.
            return "`mv`, or `copy` of a directory, onto" if all(name.startswith("d/e/d/e/d/") for name in differing) else None
        case "copy folder" if step.depth and ours["result"] is theirs["result"] is None:
            sources = [name for name in before if name.startswith("d/") and name.count("/") <= step.depth]
            expected = before | {step.shown[9] + name: before[name] for name in sources}
            return "`copy`, `get`, `put` or `mv` of a directory with" if ours["contents"] == expected else None
        case "get" if step.depth and isinstance(ours["result"], dict) and isinstance(theirs["result"], dict):
            is_renamed = sorted(ours["result"].values()) == sorted(theirs["result"].values())
            is_deeper = all(any(name.count("/") > other.count("/") for name in ours["result"]) for other in theirs["result"])
            return "`copy`, `get`, `put` or `mv` of a directory with" if is_renamed and is_deeper else None
        case "rm" if ours["result"] is IsADirectoryError and ours["contents"] == theirs["contents"]:
            return "`rm` or `mv` of a directory"
        case "walk" if is_as_local and not ours["result"]:
            return "`walk` of a missing directory"
    return None


# s3fs fails in the finalizer of a file that must not exist, if a compressor has left it open.
@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
@pytest.mark.filterwarnings("ignore:.*was closed after SystemExit", "ignore:UPath 'openlake' filesystem not explicitly")
@pytest.mark.parametrize("seed", SEEDS)
def test_random_calls_have_the_results_of_s3fs(s3, bucket, tmp_path, monkeypatch, seed):
    monkeypatch.setitem(sys.modules["fsspec.registry"]._registry, "s3a", S3FileSystem)
    dice, folder = random.Random(seed), tmp_path / "root"
    filesystems = {"ours": S3FileSystem(), "s3fs": s3fs.S3FileSystem(**UNCACHED)}
    sides = [Side(fs, f"{bucket}/{name}", tmp_path / name, s3) for name, fs in filesystems.items()]
    on_disk, contents = Side(LocalFileSystem(auto_mkdir=True), str(folder), tmp_path / "local", None), {}
    folder.mkdir()
    for _ in range(60):
        step = choose(dice)
        ours, theirs = ({"result": side.run(step.call)} for side in sides)
        local = {"result": on_disk.run(step.call)} if step.is_local else {}
        if step.name in CHANGES:
            ours["contents"], ours["labels"] = stored(s3, bucket, "ours/")
            theirs["contents"], theirs["labels"] = stored(s3, bucket, "s3fs/")
            local["contents"] = {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}
            reset(s3 if ours != theirs else None, bucket, folder, ours["contents"])
        if ours != theirs:
            assert difference(step, ours, theirs, local, contents), f"{step}\nours: {ours}\ns3fs: {theirs}\nlocal: {local}"
        contents = ours.get("contents", contents)


def formats_of(texts):
    """By file name, the builder of `datasets` that reads it, and its bytes."""
    table, lines = pyarrow.table({"text": texts}), "".join(f'{{"text": "{text}"}}\n' for text in texts).encode()
    parquet, arrow, archive, shard = (io.BytesIO() for _ in range(4))
    pyarrow.parquet.write_table(table, parquet, row_group_size=2)
    with pyarrow.ipc.new_stream(arrow, table.schema) as stream:
        stream.write_table(table)
    with zipfile.ZipFile(archive, "w") as zipped:
        zipped.writestr("rows.jsonl", lines)
    with tarfile.open(fileobj=shard, mode="w") as tar:
        for number, text in enumerate(texts):
            (member := tarfile.TarInfo(f"{number}.text")).size = len(text.encode())
            tar.addfile(member, io.BytesIO(text.encode()))
    return {
        "a.arrow": ("arrow", arrow.getvalue()),
        "a.csv": ("csv", "\n".join(["text", *texts]).encode()),
        "a.jsonl": ("json", lines),
        "a.jsonl.gz": ("json", gzip.compress(lines)),
        "a.parquet": ("parquet", parquet.getvalue()),
        "a.tar": ("webdataset", shard.getvalue()),
        "a.txt": ("text", "\n".join(texts).encode()),
        "a.zip": ("json", archive.getvalue()),
    }


@pytest.mark.filterwarnings("error:.*does not support the option")
def test_datasets_streams_each_format_as_with_s3fs(s3, bucket, tmp_path, monkeypatch):
    for name, value in {"HF_DATASETS_CACHE": tmp_path, "HF_UPDATE_DOWNLOAD_COUNTS": False, "HF_HUB_OFFLINE": True}.items():
        monkeypatch.setattr(datasets.config, name, value)
    dice = random.Random(SEED)
    texts = ["".join(dice.choices("abü", k=dice.randint(1, 40))) for _ in range(dice.randint(1, 9))]
    for name, (builder, data) in formats_of(texts).items():
        s3.put_object(Bucket=bucket, Key=f"d/{name}", Body=data)
        # s3fs fails on the options that `datasets` adds for the other formats.
        reference = [("s3", UNCACHED)] if name.endswith((".arrow", ".csv", ".jsonl", ".parquet")) else []
        for scheme, options in [("openlake", None), *reference]:
            files = f"{scheme}://{bucket}/d/*{name[1:]}"
            rows = datasets.load_dataset(builder, data_files=files, split="train", streaming=True, storage_options=options)
            assert [row["text"] for row in rows] == texts, files
    s3.put_object(Bucket=bucket, Key="old.txt", Body="ü".encode("latin-1"))
    rows = datasets.load_dataset("text", data_files=f"openlake://{bucket}/old.txt", split="train", streaming=True, encoding="latin-1")
    assert list(rows) == [{"text": "ü"}]
