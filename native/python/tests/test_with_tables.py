"""pandas, pyarrow and universal-pathlib close their files themselves. A failed write keeps the object, and a successful one replaces it."""

import contextlib
import gc

import fsspec
import pandas
import pyarrow
import pyarrow.fs
import pyarrow.parquet
import pytest
from upath import UPath

pytestmark = pytest.mark.filterwarnings("ignore:UPath 'openlake' filesystem not explicitly", "ignore:.*was not stored")


@pytest.fixture
def fs(cluster):
    return fsspec.filesystem("openlake")


class Unwritable:
    def __str__(self):
        raise ValueError

    def __reduce__(self):
        raise ValueError


@pytest.mark.parametrize("name", ["csv", "csv.gz", "csv.zip", "csv.tar", "json", "pickle", "pickle.xz", "parquet", "feather"])
def test_pandas_replaces_a_table(fs, bucket, name):
    fs.pipe(url := f"openlake://{bucket}/table.{name}", b"old")
    kind = name.partition(".")[0]
    getattr(pandas.DataFrame({"n": [1, 2]}), f"to_{kind}")(url)
    assert list(getattr(pandas, f"read_{kind}")(url)["n"]) == [1, 2]


FAILURES = {
    "csv": lambda url: pandas.DataFrame({"n": ["a"] * 9 + [Unwritable()]}).to_csv(url, chunksize=1),
    "csv.gz": lambda url: pandas.DataFrame({"n": ["a"] * 9 + [Unwritable()]}).to_csv(url, chunksize=1),
    "pickle": lambda url: pandas.DataFrame({"n": [bytes(1 << 20), Unwritable()]}).to_pickle(url),
    "option.parquet": lambda url: pandas.DataFrame({"n": [1]}).to_parquet(url, compression="unknown"),
    "type.parquet": lambda url: pandas.DataFrame({"n": [{}]}).to_parquet(url),
    "rows.parquet": lambda url: pandas.DataFrame({"n": [pandas.Timestamp(1)]}).to_parquet(url, coerce_timestamps="ms"),
}


@pytest.mark.parametrize("name", FAILURES)
def test_a_failed_write_of_pandas_changes_no_key(fs, bucket, caplog, name):
    fs.pipe(old := {f"{bucket}/old.{name}": b"old"})
    for key in ("old", "new"):
        with contextlib.suppress(ValueError, pyarrow.ArrowException):
            FAILURES[name](f"openlake://{bucket}/{key}.{name}")
        gc.collect()
        assert f"{key}.{name} was not stored" in caplog.text
    assert fs.cat(fs.find(bucket)) == old


def test_the_streams_of_pyarrow_replace_only_when_they_are_closed(fs, bucket):
    fs.pipe(path := f"{bucket}/key", b"old")
    wrapped, table = pyarrow.fs.PyFileSystem(pyarrow.fs.FSSpecHandler(fs)), pyarrow.table({"n": [1]})
    for open_stream in (lambda: pyarrow.PythonFile(fs.open(path, "wb")), lambda: wrapped.open_output_stream(path)):
        open_stream().write(b"dropped")
        with pytest.raises(KeyError), open_stream() as stream:
            raise KeyError(stream.write(b"half"))
    with pytest.raises(KeyError), pyarrow.parquet.ParquetWriter(path, table.schema, filesystem=fs) as writer:
        raise KeyError(writer.write_table(table))
    del stream, writer
    gc.collect()
    assert fs.cat(path) == b"old"
    with wrapped.open_output_stream(path) as stream:
        stream.write(b"new")
    assert fs.cat(path) == b"new"


@pytest.mark.parametrize("mode", ["w", "wb"])
def test_an_interrupted_block_of_a_path_keeps_the_object(bucket, mode):
    (path := UPath(f"openlake://{bucket}/key")).write_text("old")
    with pytest.raises(KeyError), path.open(mode) as file:
        raise KeyError(file.write("half" if mode == "w" else b"half"))
    assert path.read_text() == "old"
