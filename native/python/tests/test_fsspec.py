"""fsspec's own tests of a filesystem, and what they leave out."""

import os
import posixpath
import subprocess
import sys

import fsspec
import pytest
from fsspec.tests import abstract


class Fixtures(abstract.AbstractFixtures):
    @pytest.fixture
    def fs(self, cluster):
        return fsspec.filesystem("openlake")

    @pytest.fixture
    def fs_join(self):
        return posixpath.join

    @pytest.fixture
    def fs_path(self, bucket):
        return bucket

    @pytest.fixture
    def supports_empty_directories(self):
        return False


class TestCopy(abstract.AbstractCopyTests, Fixtures):
    pass


class TestGet(abstract.AbstractGetTests, Fixtures):
    pass


class TestPut(abstract.AbstractPutTests, Fixtures):
    pass


class TestPipe(abstract.AbstractPipeTests, Fixtures):
    pass


class TestOpen(abstract.AbstractOpenTests, Fixtures):
    pass


def test_an_exception_or_a_failed_transaction_stores_nothing(bucket):
    fs = fsspec.filesystem("openlake")
    with pytest.raises(KeyError), fsspec.open(f"openlake://{bucket}/text.gz", "wt", compression="infer") as file:
        file.write("half")
        raise KeyError
    with pytest.raises(KeyError), fs.transaction:
        fs.pipe(f"{bucket}/discarded", b"data")
        raise KeyError
    with fs.transaction:
        with pytest.raises(KeyError), fsspec.open_files(f"openlake://{bucket}/part-*", "wb", num=2) as files:
            files[1].write(b"half")
            raise KeyError
        fs.pipe(f"{bucket}/kept", b"data")
        assert fs.ls(bucket) == []
    assert fs.ls(bucket, detail=False) == [f"{bucket}/kept"]
    assert [fs.cat_file(f"{bucket}/kept", *ends) for ends in ((1, 3), (-1,), (2, 99), (9,))] == [b"at", b"a", b"ta", b""]


def test_the_folder_of_a_console_is_a_directory_that_can_be_removed(s3, bucket):
    fs = fsspec.filesystem("openlake")
    s3.put_object(Bucket=bucket, Key="outer/inner/")
    assert (fs.isdir(f"{bucket}/outer/inner"), fs.ls(f"{bucket}/outer/inner"), fs.find(bucket)) == (True, [], [])
    fs.rm(f"{bucket}/outer", recursive=True)
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0


def test_a_denial_is_not_taken_for_a_missing_path(bucket):
    stranger = fsspec.filesystem("openlake", key="unknown", secret="wrong", client_kwargs={"endpoint_url": os.environ["AWS_ENDPOINT_URL"]})
    for ask in (stranger.exists, stranger.isfile, stranger.isdir):
        with pytest.raises(PermissionError, match="InvalidAccessKeyId"):
            ask(f"{bucket}/key")


def test_an_import_loads_no_framework_and_leaves_the_scheme_s3_alone():
    script = "import sys, openlake; assert not {'fsspec', 'torch', 'transformers', 'vllm'} & set(sys.modules)\n"
    script += "import openlake.fsspec, fsspec; assert 's3' not in fsspec.registry"
    subprocess.run([sys.executable, "-c", script], check=True)


def test_a_move_deletes_only_what_it_has_copied(bucket):
    fs = fsspec.filesystem("openlake")
    fs.pipe({f"{bucket}/d/j": b"j", f"{bucket}/d/k": b"k", f"{bucket}/d/deep/l": b"l"})
    fs.mv(f"openlake://{bucket}/d/k", f"{bucket}/d/")
    fs.mv(f"{bucket}/d", f"{bucket}/d/old", recursive=True, maxdepth=1)
    assert fs.cat(fs.find(bucket)) == {f"{bucket}/d/old/j": b"j", f"{bucket}/d/old/k": b"k", f"{bucket}/d/deep/l": b"l"}


def test_a_path_that_exists_is_not_a_pattern(bucket, tmp_path):
    fs = fsspec.filesystem("openlake")
    fs.pipe({f"{bucket}/run[1]/a": b"literal", f"{bucket}/run1/a": b"other"})
    fs.get(f"{bucket}/run[1]/a", tmp_path / "a")
    fs.copy(f"{bucket}/run[1]/a", f"{bucket}/copy")
    assert (tmp_path / "a").read_bytes() == fs.cat(f"{bucket}/copy") == fs.cat(f"{bucket}/run[1]/a") == b"literal"
    fs.rm(f"{bucket}/run[1]", recursive=True)
    assert fs.find(bucket) == [f"{bucket}/copy", f"{bucket}/run1/a"]
