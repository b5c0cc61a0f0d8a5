"""Reads and writes against a real cluster."""

import array
import importlib
import os
import pickle
import random
import uuid

import pytest

from openlake import Client, ObjectInfo, OpenLakeError

MIB = 1 << 20
DATA = random.Random(1).randbytes(40 * MIB + 123)


@pytest.fixture
def numpy():
    """Imported on demand, because the virtual machine lacks its libraries."""
    return importlib.import_module("numpy")


class OnlyDlpack:
    def __init__(self, values, device=(1, 0)):
        self.__dlpack__ = values.__dlpack__
        self.__dlpack_device__ = lambda: device


@pytest.mark.parametrize("size", [0, 1, 100_000, 12 * MIB, 12 * MIB + 1, len(DATA)])
def test_objects_round_trip_with_verified_checksums(client, transport, s3, bucket, size):
    url, data, steps = f"s3://{bucket}/object", DATA[:size], []
    info = client.put_from(url, data, progress=steps.append)
    assert info == client.stat(url) and info.size == sum(steps) == size
    assert s3.get_object(Bucket=bucket, Key="object")["Body"].read() == data
    assert client.get(url) == data
    buffer = bytearray(b"x" * (size + 5))
    assert client.get_into(url, buffer) == size
    assert buffer == data + b"xxxxx"
    stats = client.stats()
    # A direct client sends short pieces over HTTP.
    used = [stats["transports"][name] for name in {transport, "http" if transport == "direct" else transport}]
    assert [sum(each[name] for each in used) for name in ("received_bytes", "sent_bytes")] == [2 * size, size]
    assert (stats["server"], stats["unverified_bytes"]) == ("openlake", 0)


def test_get_into_reads_from_an_offset_to_the_end_of_buffer_or_object(client, bucket_url):
    url = client.put_from(f"{bucket_url}/object", DATA).url
    end = len(DATA)
    for offset, size in [(5, 10), (12 * MIB - 1, 2), (3, 20 * MIB), (end - 4, 10), (end, 10), (end + 1, 13 * MIB), (0, 0)]:
        buffer = bytearray(size)
        assert buffer[: client.get_into(url, buffer, offset)] == DATA[offset : offset + size]
    assert client.stats()["unverified_bytes"] == 0


def test_ranges_may_be_unordered_overlapping_or_share_memory(client, bucket_url):
    info = client.put_from(f"{bucket_url}/object", DATA)
    for source in (info, info.url):
        tied, steps = bytearray(100), []
        ranges = [(offset, bytearray(size)) for offset, size in [(30 * MIB, 9 * MIB), (7, 0), (50, 100), (0, 60), (len(DATA) - 1, 1)]]
        ranges += [(900, tied), (900, tied)]
        client.get_ranges_into(source, ranges, progress=steps.append)
        assert all(buffer == DATA[offset : offset + len(buffer)] for offset, buffer in ranges)
        assert sum(steps) == sum(len(buffer) for _, buffer in ranges)
        for offset in (len(DATA) - 1, len(DATA)):
            with pytest.raises(ValueError, match=f"2 bytes at offset {offset}"):
                client.get_ranges_into(source, [(offset, bytearray(2))])


def test_nearby_ranges_share_a_request(proxy, proxied, bucket_url):
    info = proxied.put_from(f"{bucket_url}/object", DATA[:MIB])
    proxy.exchanges.clear()
    ranges = [(offset, bytearray(100)) for offset in range(0, MIB - 100, 1000)]
    proxied.get_ranges_into(info, ranges)
    assert len(proxy.exchanges) == 1
    assert all(buffer == DATA[offset : offset + 100] for offset, buffer in ranges)


def test_an_object_info_selects_its_version(client, s3, bucket, bucket_url):
    buffer = bytearray(3)
    old = client.put_from(f"{bucket_url}/object", b"old")
    client.put_from(old.url, b"new")
    with pytest.raises(OpenLakeError) as raised:
        client.get_ranges_into(old, [(0, buffer)])
    assert raised.value.code == "PreconditionFailed"
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    old = client.put_from(old.url, b"one")
    client.put_from(old.url, b"two")
    client.get_ranges_into(old, [(0, buffer)])
    assert buffer == b"one"


def test_a_sequence_of_buffers_is_concatenated(numpy, client, bucket_url):
    view = memoryview(DATA)
    many = [view[start : start + 9973] for start in range(0, len(DATA), 9973)]
    mixed = (b"a", b"", array.array("H", [0x6262]), OnlyDlpack(numpy.full((2, 1), 0x63, numpy.uint8)))
    for parts, expected in [(many, DATA), (mixed, b"abbcc"), ([], b""), (array.array("B", b"xy"), b"xy")]:
        assert client.get(client.put_from(f"{bucket_url}/object", parts).url) == expected


@pytest.mark.parametrize("wrap", [lambda values: values, OnlyDlpack])
def test_arrays_must_be_contiguous_and_writable(numpy, client, bucket_url, wrap):
    values = numpy.arange(24, dtype=numpy.float32).reshape(2, 3, 4)
    url = client.put_from(f"{bucket_url}/object", wrap(values)).url
    target = numpy.zeros_like(values)
    assert client.get_into(url, wrap(target[1]), 48) == 48
    assert (target[1] == values[1]).all() and not target[0].any()
    with pytest.raises(ValueError, match="contiguous"):
        client.get_into(url, wrap(target.T))
    target.flags.writeable = False
    with pytest.raises(ValueError, match="read-only"):
        client.get_into(url, wrap(target))


def test_unusual_keys_are_literal_in_every_operation(client, bucket_url):
    urls = sorted(f"{bucket_url}/{key}" for key in ["a b+c", "50%25?x=1&y#z", "line\nbreak", "ü/日本", "<&>", "a//b", "k" * 1024])
    infos = [client.put_from(url, url.encode()) for url in urls]
    assert list(client.list(bucket_url)) == infos
    assert client.get_many(urls * 30) == [url.encode() for url in urls] * 30
    assert client.exists(urls) == [True] * len(urls)
    for url in urls:
        buffer = bytearray(4)
        assert (client.get_into(url, buffer, 1), buffer) == (4, b"3://")
        client.delete(url)
    assert not any(client.exists(urls))


def test_a_listing_continues_after_its_first_page(client, bucket_url):
    infos = [client.put_from(f"{bucket_url}/in/{index:04}", b"") for index in range(1001)]
    client.put_from(f"{bucket_url}/out", b"")
    assert list(client.list(f"{bucket_url}/in/")) == infos
    assert isinstance(infos[0], ObjectInfo)


def test_many_objects_come_in_order_in_batches_or_single_requests(proxy, proxied, client, bucket_url):
    objects = {f"{bucket_url}/{index}": DATA[index : index + size] for index, size in enumerate([0, 1, 300_000, 2 * MIB] * 3 + [77] * 116)}
    for url, data in objects.items():
        client.put_from(url, data)
    assert proxied.get_many(objects) == list(objects.values())
    assert len(proxy.exchanges) <= 32 if proxy.product == "openlake" else len(proxy.exchanges) == len(objects)
    urls = [*objects, f"{bucket_url}/missing", "s3://no-such-bucket/key", f"{bucket_url}/1"]
    assert proxied.exists(urls[:-2] + urls[-1:]) == [True] * len(objects) + [False, True]
    with pytest.raises(FileNotFoundError, match=r"no-such-bucket/key: .*\(NoSuchBucket\)"):
        proxied.exists(urls)
    *_, missing, no_bucket, last = proxied.get_many(urls, return_exceptions=True)
    assert (type(missing), type(no_bucket), last) == (FileNotFoundError, FileNotFoundError, DATA[1:2])
    with pytest.raises(FileNotFoundError, match="/missing"):
        proxied.get_many(urls[:-2])
    assert proxied.get_many([]) == proxied.exists([]) == []


def test_a_missing_bucket_needs_no_request_for_each_key(cluster):
    client = Client("http", concurrency=2)
    results = client.get_many([f"s3://no-such-bucket/{index}" for index in range(100)], return_exceptions=True)
    assert all(isinstance(result, FileNotFoundError) and f"/{index}: " in str(result) for index, result in enumerate(results))
    assert client.stats()["requests"] < 20


def test_an_object_may_have_hundreds_of_metadata_headers(s3, bucket):
    s3.put_object(Bucket=bucket, Key="object", Body=b"data", Metadata={f"{index:x}": "v" for index in range(400)})
    assert Client("http").get(f"s3://{bucket}/object") == b"data"


def test_errors_have_the_types_of_file_errors(client, transport, bucket_url):
    url = f"{bucket_url}/missing"
    stranger = Client(transport, aws_access_key_id="unknown", aws_secret_access_key="wrong")
    for actor, expected in [(client, FileNotFoundError), (stranger, PermissionError), (Client("http", anonymous=True), PermissionError)]:
        for operation, *arguments in [("get",), ("stat",), ("get_into", bytearray(1)), ("get_into", bytearray(13 * MIB))]:
            with pytest.raises(expected, match=url):
                getattr(actor, operation)(url, *arguments)
    with pytest.raises(PermissionError):
        stranger.put_from(url, DATA[: 12 * MIB])


def test_every_operation_names_the_cause_of_its_error(proxy, bucket_url):
    access_key = os.environ["AWS_ACCESS_KEY_ID"]
    for code, url, options in [
        ("NoSuchBucket", "s3://no-such-bucket/key", {}),
        ("NoSuchKey", f"{bucket_url}/missing", {}),
        ("InvalidAccessKeyId", f"{bucket_url}/key", {"aws_access_key_id": "unknown", "aws_secret_access_key": "wrong"}),
        ("SignatureDoesNotMatch", f"{bucket_url}/key", {"aws_access_key_id": access_key, "aws_secret_access_key": "wrong"}),
        ("AccessDenied", f"{bucket_url}/key", {"anonymous": True}),
    ]:
        client = Client("http", endpoint_url=proxy.url, **options)
        far_apart = [(0, bytearray(1)), (MIB, bytearray(1))]
        calls = [("get", url), ("stat", url), ("get_into", url, bytearray(13 * MIB)), ("get_ranges_into", url, far_apart)]
        calls += [("exists", [url])] if code != "NoSuchKey" else []
        calls += [("is_cache", url)] if code not in ("NoSuchKey", "AccessDenied") else []
        for operation, *arguments in calls:
            with pytest.raises(OSError, match=rf"{url}: .*\({code}\)") as raised:
                getattr(client, operation)(*arguments)
            assert pickle.loads(pickle.dumps(raised.value)).code == code


def test_a_missing_key_costs_no_get(proxy, proxied, bucket_url):
    with pytest.raises(FileNotFoundError):
        proxied.stat(f"{bucket_url}/missing")
    assert proxied.exists(f"{bucket_url}/{index}" for index in range(9)) == [False] * 9
    assert "GET" not in {exchange.method for exchange in proxy.exchanges} and len(proxy.exchanges) <= 12


def test_a_write_that_a_cache_declines_is_an_error(client, s3, bucket_url):
    name = f"small-{uuid.uuid4().hex}"
    s3.create_bucket(Bucket=name, CreateBucketConfiguration={"Tags": [{"Key": "openlake:cache", "Value": "1MiB"}]})
    url = f"s3://{name}/object"
    for size in (2 * MIB, 13 * MIB):
        with pytest.raises(OpenLakeError, match=url) as raised:
            client.put_from(url, DATA[:size])
        assert (raised.value.code, client.exists([url])) == ("WriteDeclined", [False])
    assert client.put_from(url, b"fits").in_cache and not client.put_from(f"{bucket_url}/object", b"fits").in_cache
    assert [client.is_cache(url), client.is_cache(bucket_url), Client(anonymous=True).is_cache(url)] == [True, False, None]


def test_bad_arguments_are_named(numpy, client, bucket_url):
    url = f"{bucket_url}/object"
    for message, call in {
        "url is 'bucket/key'": lambda: client.get("bucket/key"),
        "with a key": lambda: client.delete(bucket_url),
        "1025 bytes": lambda: client.get(f"{bucket_url}/{'k' * 1025}"),
        "offset is -1": lambda: client.get_into(url, bytearray(1), -1),
        "offset is an integer of 100001 bits": lambda: client.get_into(url, bytearray(1), 1 << 100_000),
        "size is -1": lambda: client.get_ranges_into(ObjectInfo(url, -1, ""), []),
        "buffer is a range": lambda: client.put_from(url, range(1 << 60)),
        "read-only": lambda: client.get_into(url, b"constant"),
        "buffer is a str": lambda: client.put_from(url, "text"),
        "dtype object": lambda: client.get_into(url, numpy.empty(1, object)),
        "urls is the string": lambda: client.exists(url),
    }.items():
        with pytest.raises(ValueError, match=message):
            call()
    with pytest.raises(OpenLakeError, match="expected host memory"):
        client.get_into(url, OnlyDlpack(numpy.zeros(1), device=(4, 0)))
