"""Short ranges travel in batches, and are as consistent and verified as those that do not."""

import asyncio
import random

import pytest
from examples import example, run_example
from proxy import flip_middle_bit
from test_faults import has_data, once, overload, truncate_reply

from openlake import AsyncClient, Client, OpenLakeError
from openlake.fsspec import OpenLakeFileSystem

MIB = 1 << 20
TABLE_BYTES = 32 * MIB
DATA = random.Random(7).randbytes(TABLE_BYTES)
ROW = 512
on_openlake = pytest.mark.parametrize("proxy", ["openlake"], indirect=True)


def rows(count, size=TABLE_BYTES):
    return [(offset, bytearray(ROW)) for offset in random.Random(count).choices(range(0, size, ROW), k=count)]


def are_of(data, ranges):
    return all(buffer == data[offset : offset + len(buffer)] for offset, buffer in ranges)


def corrupt_last_row(exchange):
    exchange.reply = exchange.reply[:-ROW] + flip_middle_bit(exchange.reply[-ROW:])


def is_batch(exchange):
    return exchange.method == "POST"


@pytest.fixture
def table(origin, bucket_url):
    return origin.put_from(f"{bucket_url}/table", DATA)


@pytest.fixture
def shards(origin, bucket_url):
    """The content of each, by its URL."""
    contents = {f"{bucket_url}/a shard?{number}": DATA[number * MIB :][:MIB] for number in range(12)}
    return {origin.put_from(url, content).url: content for url, content in contents.items()}


@on_openlake
@pytest.mark.parametrize("size", [4 * MIB, 32 * MIB])
def test_a_thousand_rows_take_few_requests_and_little_more_than_their_bytes(proxy, proxied, table, size):
    ranges, steps = rows(1000, size), []
    assert proxied.get_ranges_into(table.url, ranges, progress=steps.append) == table
    assert are_of(DATA, ranges) and sum(steps) == 1000 * ROW and proxied.stats()["unverified_bytes"] == 0
    received = sum(len(each.reply) + len(str(each.reply_headers)) for each in proxy.exchanges)
    assert len(proxy.exchanges) <= 8 and received <= 1.3 * 1000 * ROW


def test_rows_and_long_ranges_arrive_with_every_transport(client, table):
    ranges = [*rows(50), (5 * MIB + 1, bytearray(9 * MIB)), (20 * MIB, bytearray(256 << 10)), (len(DATA) - 1, bytearray(1))]
    client.get_ranges_into(table, ranges)
    assert are_of(DATA, ranges)


@on_openlake
def test_batches_keep_to_the_limits_of_a_node_with_the_longest_key(proxy, origin, bucket_url):
    info, ranges = origin.put_from(f"{bucket_url}/{'ü' * 512}", DATA), rows(2500)
    Client("http", endpoint_url=proxy.url, concurrency=1).get_ranges_into(info, ranges)
    assert are_of(DATA, ranges) and [each.status for each in proxy.exchanges] == [200] * 4


@on_openlake
@pytest.mark.parametrize("fault", [corrupt_last_row, truncate_reply, overload])
def test_a_retry_asks_only_for_the_missing_rows(proxy, proxied, table, fault):
    proxy.after, ranges = once(has_data, fault), rows(200)
    proxied.get_ranges_into(table, ranges)
    first, second = [each.body.splitlines() for each in proxy.exchanges]
    assert are_of(DATA, ranges) and second == first[0 if fault is overload else -len(second) :]
    assert fault is overload or len(second) < len(first)


@on_openlake
def test_entries_that_an_overloaded_node_refuses_do_not_become_single_requests(proxy, proxied, table):
    proxy.after, ranges = once(is_batch, lambda exchange: setattr(exchange, "reply", b"503 0 0 SlowDown\n" * 200)), rows(200)
    proxied.get_ranges_into(table, ranges)
    assert are_of(DATA, ranges) and len(proxy.exchanges) == 3


@on_openlake
def test_a_node_that_refuses_batches_is_read_with_single_requests(proxy, proxied, table):
    proxy.before, ranges = lambda exchange: is_batch(exchange) and setattr(exchange, "status", 501), rows(20)
    proxied.get_many_into((table.url, *each) for each in ranges)
    assert are_of(DATA, ranges)


@on_openlake
@pytest.mark.parametrize("is_many", [False, True])
def test_rows_come_from_one_version_despite_an_overwrite(proxy, origin, table, is_many):
    newer, ranges = DATA[::-1], rows(1500)
    proxy.after = once(has_data, lambda exchange: origin.put_from(table.url, newer))
    with Client("http", endpoint_url=proxy.url, concurrency=1) as client:
        if is_many:
            client.get_many_into((table.url, *each) for each in ranges)
        else:
            client.get_ranges_into(table.url, ranges)
        assert are_of(newer, ranges) and len(proxy.exchanges) < 12
        with pytest.raises(OpenLakeError, match="PreconditionFailed"):
            client.get_many_into((table, *each) for each in ranges)


@on_openlake
def test_rows_of_a_replaced_version_are_batched_too(proxy, proxied, origin, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    old, ranges = origin.put_from(f"s3://{bucket}/table", DATA), rows(200)
    origin.put_from(old.url, DATA[:MIB])
    proxied.get_ranges_into(old, ranges)
    assert are_of(DATA, ranges) and len(proxy.exchanges) <= 5


def test_ranges_of_many_objects_share_requests(proxy, proxied, shards):
    wanted = {url: rows(10 + number, MIB) for number, url in enumerate(shards)}
    proxied.get_many_into(random.Random(1).sample(listed := [(url, *each) for url in shards for each in wanted[url]], len(listed)))
    assert all(are_of(shards[url], ranges) for url, ranges in wanted.items())
    assert proxy.product == "s3" or len(proxy.exchanges) == 1


def test_ranges_of_many_objects_may_be_long_empty_or_share_memory(client, shards, table):
    first, second = list(shards)[:2]
    long, tied, row = bytearray(3 * MIB), bytearray(9), bytearray(ROW)
    client.get_many_into([])
    client.get_many_into([(table, 5, long), (first, 0, bytearray()), (second, 7, row)])
    client.get_many_into([(first, 3, tied), (table, 3, tied)])
    assert are_of(DATA, [(5, long), (3, tied), (MIB + 7, row)])
    asyncio.run(AsyncClient("http").get_many_into([(second, 9, row)]))
    assert are_of(DATA, [(MIB + 9, row)])


def test_a_range_of_many_fails_as_it_does_alone(origin, shards, bucket_url):
    url = next(iter(shards))
    for obj, offset, error, message in [
        (f"{bucket_url}/missing", 0, FileNotFoundError, "missing"),
        ("s3://no-such-bucket/key", 0, FileNotFoundError, "NoSuchBucket|bucket"),
        ("key", 0, ValueError, "expected s3://"),
        (url, MIB - 1, ValueError, "2 bytes at offset"),
        (url, MIB, ValueError, "2 bytes at offset"),
        (url, -1, ValueError, "offset is -1"),
    ]:
        with pytest.raises(error, match=message):
            origin.get_many_into([(url, 0, bytearray(2)), (obj, offset, bytearray(2))])
    with pytest.raises(PermissionError):
        Client("http", anonymous=True).get_many_into([(url, 0, bytearray(2))])


def test_the_example_of_the_manual(bucket, capsys):
    run_example("Read many short ranges", bucket)
    assert capsys.readouterr().out == example("Read many short ranges", "text", bucket)


@on_openlake
def test_cat_ranges_shares_requests(proxy, shards):
    fs = OpenLakeFileSystem(endpoint_url=proxy.url, transport="http", skip_instance_cache=True)
    urls, starts = random.Random(2).choices(list(shards), k=1000), [offset for offset, _ in rows(1000, MIB)]
    found = fs.cat_ranges([url.removeprefix("s3://") for url in urls], starts, [start + ROW for start in starts])
    assert found == [shards[url][start : start + ROW] for url, start in zip(urls, starts, strict=True)]
    assert len(proxy.exchanges) <= 8


def test_cat_ranges_returns_slices_and_errors_in_their_places(proxy, table, bucket):
    fs = OpenLakeFileSystem(endpoint_url=proxy.url, transport="http", skip_instance_cache=True)
    path, end = f"{bucket}/table", len(DATA)
    slices = [(None, 5), (3, 9), (9, 3), (end - 2, end + 5), (end, end + 1), (-4, None), (1, MIB), (3, 9)]
    starts, ends = zip(*slices, (0, 1), (0, 1), strict=True)
    *found, missing, unnamed = fs.cat_ranges(paths := [path] * len(slices) + [f"{bucket}/missing", ""], starts, ends)
    assert found == [DATA[start:stop] for start, stop in slices]
    assert isinstance(missing, FileNotFoundError) and isinstance(unnamed, ValueError)
    with pytest.raises(FileNotFoundError):
        fs.cat_ranges(paths[:-1], starts[:-1], ends[:-1], on_error="raise")
