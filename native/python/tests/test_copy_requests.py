"""The requests of each kind of copy, which docs/reference/client-limits.md lists, and the cases in which a listing cannot spare a HEAD."""

import hashlib
import os
import random
import re
from collections import Counter

import pytest
from seed import SEED

from openlake import _copy, _native

pytestmark = pytest.mark.parametrize("proxy", ["openlake"], indirect=True)
FILES = {f"{number % 2}/{number}.txt": b"%03d" % number for number in range(40)}
LARGE = bytes(13 << 20)


def kind_of(exchange):
    for word, kind in (("list-type", "list"), ("batch", "batch"), ("partNumber", "part"), ("upload", "POST"), ("remote", "link")):
        if word in exchange.path.partition("?")[2]:
            return kind
    return "copy" if "x-amz-copy-source" in exchange.headers else exchange.method


@pytest.fixture
def copy(proxy, proxied):
    """Returns the number of copied files, and the requests by kind."""

    def run(source, target):
        proxy.exchanges.clear()
        outcomes = _copy.copy(proxied, str(source), str(target), False)
        assert all(isinstance(outcome, bool) for outcome in outcomes), outcomes
        return sum(outcomes), Counter(map(kind_of, proxy.exchanges))

    return run


def write(folder, files):
    for name, data in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(data)
    return folder


def refuse(exchange, code):
    exchange.status, exchange.reply = 403, f"<Error><Code>{code}</Code></Error>".encode()


def test_a_folder_of_small_files(copy, proxied, bucket_url, tmp_path):
    folder, count = write(tmp_path / "source", FILES), len(FILES)
    assert copy(folder, f"{bucket_url}/a/") == (count, {"list": 1, "PUT": count})
    assert copy(folder, f"{bucket_url}/a/") == (0, {"list": 1})

    copied, requests = copy(f"{bucket_url}/a/", tmp_path / "copy")
    assert (copied, requests["list"]) == (count, 1) and requests.total() <= 1 + proxied._engine().settings.concurrency
    assert copy(f"{bucket_url}/a/", tmp_path / "copy") == (0, {"list": 1})

    assert copy(f"{bucket_url}/a/", f"{bucket_url}/b/") == (count, {"list": 2, "copy": count})
    # A listing has no metadata.
    assert copy(f"{bucket_url}/a/", f"{bucket_url}/b/") == (0, {"list": 2, "HEAD": 2 * count})


def test_a_folder_of_large_files(copy, bucket_url, tmp_path):
    folder = write(tmp_path / "source", {"first": LARGE, "second": LARGE})
    assert copy(folder, f"{bucket_url}/a/") == (2, {"list": 1, "POST": 4, "part": 4})
    # Only a HEAD has the checksum of an object with several parts.
    assert copy(folder, f"{bucket_url}/a/") == (0, {"list": 1, "HEAD": 2})

    assert copy(f"{bucket_url}/a/", tmp_path / "copy") == (2, {"list": 1, "HEAD": 2, "batch": 4})
    (tmp_path / "copy/first").write_bytes(LARGE[:-1] + b"x")
    assert copy(f"{bucket_url}/a/", tmp_path / "copy") == (1, {"list": 1, "HEAD": 2, "batch": 2})

    assert copy(f"{bucket_url}/a/", f"{bucket_url}/b/") == (2, {"list": 2, "copy": 2})
    assert copy(f"{bucket_url}/a/", f"{bucket_url}/b/") == (0, {"list": 2, "HEAD": 4})


@pytest.mark.parametrize(
    ("data", "writes", "reads"), [(b"data", {"PUT": 1}, {"GET": 1}), (LARGE, {"POST": 2, "part": 2}, {"batch": 2})], ids=["small", "large"]
)
def test_a_single_file(copy, bucket_url, tmp_path, data, writes, reads):
    path, url = write(tmp_path, {"file": data}) / "file", f"{bucket_url}/a"
    for source, target, heads, requests in (
        (path, url, 1, writes),
        (url, tmp_path / "copy", 1, reads),
        (url, f"{bucket_url}/b", 2, {"copy": 1}),
    ):
        assert copy(source, target) == (1, {"HEAD": heads, **requests})
        assert copy(source, target) == (0, {"HEAD": heads})


def test_a_file_of_the_same_size_is_compared_by_its_content(copy, origin, bucket_url, tmp_path):
    folder, changed = write(tmp_path / "source", FILES), {"0/0.txt": b"new", "1/1.txt": b"longer"}
    copy(folder, f"{bucket_url}/a/")
    copy(f"{bucket_url}/a/", tmp_path / "copy")
    write(folder, changed)
    assert copy(folder, f"{bucket_url}/a/") == (2, {"list": 1, "HEAD": 1, "PUT": 2})
    assert copy(f"{bucket_url}/a/", tmp_path / "copy") == (2, {"list": 1, "HEAD": 1, "GET": 2})
    for name, data in (FILES | changed).items():
        assert origin.get(f"{bucket_url}/a/{name}") == (tmp_path / "copy" / name).read_bytes() == data


def test_crc64_etags_spare_the_head_too(copy, proxy, bucket_url, tmp_path):
    def as_crc64(match):
        [data] = [data for data in FILES.values() if hashlib.md5(data).hexdigest() == match[0].decode()]
        return b"%016x%016x-1" % (_native.crc64(data, 0), len(data))

    folder = write(tmp_path, FILES)
    copy(folder, f"{bucket_url}/a/")
    etag = re.compile(rb"[0-9a-f]{32}(?=(&quot;|&#34;|\")</ETag>)")
    proxy.after = lambda exchange: setattr(exchange, "reply", etag.sub(as_crc64, exchange.reply))
    write(folder, {"0/0.txt": b"new"})
    assert copy(folder, f"{bucket_url}/a/") == (1, {"list": 1, "HEAD": 1, "PUT": 1})
    assert b"-1" in proxy.exchanges[0].reply


def test_an_etag_that_is_no_digest_costs_a_head_and_no_write(copy, origin, bucket_url, tmp_path):
    engine = origin._engine()
    native, watch = engine.native, engine.start()
    folder = write(tmp_path, {"first": b"one", "second": b"two"})
    for path in folder.iterdir():
        url = f"{bucket_url}/a/{path.name}"
        upload = (url, native.create_upload(watch, url, []))
        native.complete_upload(watch, upload, [native.upload_part(watch, upload, 1, path.read_bytes())], False, [])
    assert copy(folder, f"{bucket_url}/a/") == (0, {"list": 1, "HEAD": 2})
    assert copy(f"{bucket_url}/a/", folder) == (0, {"list": 1, "HEAD": 2})


def test_a_target_that_may_not_be_listed_gets_a_head_for_each_file(copy, proxy, bucket_url, tmp_path):
    folder, count = write(tmp_path, FILES), len(FILES)
    proxy.before = lambda exchange: kind_of(exchange) == "list" and refuse(exchange, "AccessDenied")
    assert copy(folder, f"{bucket_url}/a/") == (count, {"list": 1, "HEAD": count, "PUT": count})
    assert copy(folder, f"{bucket_url}/a/") == (0, {"list": 1, "HEAD": count})


def test_a_target_with_many_other_objects_is_not_listed_to_its_end(copy, origin, bucket_url, tmp_path):
    engine = origin._engine()
    engine.native.put_many(engine.start(), [(f"{bucket_url}/m{number}", b"", []) for number in range(1001)])
    folder = write(tmp_path, {"a": b"listed", "z": b"beyond the first page"})
    assert copy(folder, f"{bucket_url}/") == (2, {"list": 1, "HEAD": 1, "PUT": 2})
    assert copy(folder, f"{bucket_url}/") == (0, {"list": 1, "HEAD": 1})


def test_a_source_that_is_replaced_after_its_listing_is_copied(copy, proxy, origin, bucket_url, tmp_path):
    copy(write(tmp_path, {"first": b"old", "second": b"old"}), f"{bucket_url}/a/")
    proxy.after = lambda exchange: kind_of(exchange) == "list" and origin.put_from(f"{bucket_url}/a/first", b"newer")
    assert copy(f"{bucket_url}/a/", f"{bucket_url}/b/") == (2, {"list": 2, "copy": 3, "HEAD": 1})
    assert origin.get(f"{bucket_url}/b/first") == b"newer"


@pytest.mark.parametrize("code", ["AccessDenied", "QuotaExceeded"])
def test_a_failure_among_many_writes_ends_the_copy_only_if_it_would_repeat(proxy, proxied, origin, bucket_url, tmp_path, code):
    folder = write(tmp_path, {"_SUCCESS": b"", **{str(number): b"data" for number in range(100, 300)}})
    proxy.before = lambda exchange: exchange.path.endswith(("/100", "/200")) and refuse(exchange, code)
    if code == "QuotaExceeded":
        with pytest.raises(OSError, match=code):
            _copy.copy(proxied, str(folder), f"{bucket_url}/", False)
    else:
        assert _copy.copy(proxied, str(folder), f"{bucket_url}/", False).count(True) == 198
        assert len(list(origin.list(f"{bucket_url}/"))) == 198
    assert origin.exists([f"{bucket_url}/_SUCCESS"]) == [False]


def test_files_of_any_length_are_found_equal_by_their_md5(copy, bucket_url, tmp_path):
    generator = random.Random(SEED)
    sizes = [0, 55, 56, 64, 64 << 10, 3 << 20, *(generator.randrange(200_000) for _ in range(30))]
    folder = write(tmp_path, {str(number): os.urandom(size) for number, size in enumerate(sizes)})
    copy(folder, f"{bucket_url}/")
    assert copy(folder, f"{bucket_url}/") == (0, {"list": 1})


def test_a_listed_file_that_is_deleted_with_the_old_model_is_written_again(copy, proxied, origin, bucket_url, tmp_path):
    header = b'{"weight":{"dtype":"U8","shape":[1],"data_offsets":[0,1]}}'
    weights = len(header).to_bytes(8, "little") + header + b"w"
    old = {"config.json": b'{"layers": 1}', "model.safetensors.index.json": b'{"weight_map": {"weight": "part"}}', "part": weights}
    new = {"config.json": b'{"layers": 2}', "model.safetensors": weights, "part": weights}
    copy(write(tmp_path / "old", old), f"{bucket_url}/")
    _copy.copy(proxied, str(write(tmp_path / "new", new)), f"{bucket_url}/", False, _copy.Options(replace=True))
    assert {info.url.rpartition("/")[2]: origin.get(info.url) for info in origin.list(f"{bucket_url}/")} == new
