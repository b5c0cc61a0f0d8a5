"""One round of a row of the table `client`: transfers objects with `openlake.Client`, and prints what that took as JSON."""

import json
import random
import statistics
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from openlake import Client
from openlake.fsspec import OpenLakeFileSystem

MIB = 1 << 20
# The measured call, and the check of the last one's result. A check transfers no object, as the servers' time would count.
Transfer = tuple[Callable[[int], Any], Callable[[Any], bool]]


@dataclass(frozen=True)
class Round:
    operation: str
    transport: str
    endpoint: str
    prefix: str
    size_bytes: int
    objects: int
    seconds: float
    # Ends the round instead of its duration.
    count: int | None = None
    # For random rows of the first object: the `call` that reads them, their `count` in a call, and the `size_bytes` of each.
    rows: dict[str, Any] | None = None

    @property
    def urls(self) -> list[str]:
        return [f"{self.prefix}{number:010}" for number in range(self.objects)]


def content(size_bytes: int) -> bytes:
    return random.Random(1).randbytes(MIB) * (size_bytes // MIB)


def rows_of(fs: OpenLakeFileSystem, spec: Round, call: str, count: int, size_bytes: int) -> Transfer:
    url, dice, memory = spec.urls[0], random.Random(), memoryview(bytearray(count * size_bytes))
    places, buffers = range(0, spec.size_bytes, size_bytes), [memory[at : at + size_bytes] for at in range(0, len(memory), size_bytes)]

    def into_buffers(_: int) -> list[memoryview]:
        fs.client.get_ranges_into(url, list(zip(dice.choices(places, k=count), buffers, strict=True)))
        return buffers

    def are_filled(rows: Any) -> bool:
        return all(len(row) == size_bytes and any(row) for row in rows)


    def as_bytes(_: int) -> Any:
        starts = dice.choices(places, k=count)
        return fs.cat_ranges([url.removeprefix("s3://")] * count, starts, [start + size_bytes for start in starts], on_error="raise")

    return {"get_ranges_into": into_buffers, "cat_ranges": as_bytes}[call], are_filled


def transfer_of(client: Client, spec: Round) -> Transfer:
    urls = spec.urls
    if spec.size_bytes < MIB:
        return lambda _: client.get_many(urls), lambda bodies: [len(body) for body in bodies] == [spec.size_bytes] * len(urls)
    data = content(spec.size_bytes)
    if spec.operation == "put":
        return lambda number: client.put_from(urls[number % len(urls)], data), lambda _: client.stat(urls[0]).size == len(data)
    # Not zeros, so that its pages exist.
    buffer = bytearray(b"x") * len(data)
    return lambda number: client.get_into(urls[number % len(urls)], buffer), lambda _: buffer == data


def main() -> None:
    spec = Round(**json.loads(sys.argv[1]))
    fs = OpenLakeFileSystem(transport=spec.transport, endpoint_url=spec.endpoint)
    with fs.client as client:
        transfer, is_correct = rows_of(fs, spec, **spec.rows) if spec.rows else transfer_of(client, spec)
        calls: list[float] = []
        processor_began = time.process_time()
        while len(calls) < spec.count if spec.count else sum(calls) < spec.seconds:
            began = time.perf_counter()
            result = transfer(len(calls))
            calls.append(time.perf_counter() - began)
        processor_seconds = time.process_time() - processor_began
        transports = {name: sum(counts.values()) for name, counts in client.stats()["transports"].items()}
        if not is_correct(result):
            sys.exit("the client returned wrong bytes")
    units = len(calls) * (spec.rows["count"] if spec.rows else spec.size_bytes // MIB or spec.objects)
    report = {
        "units": units,
        "perSecond": units / sum(calls),
        "p50Us": statistics.median(calls) * 1e6,
        "p99Us": max(calls) * 1e6,
        "clientUs": processor_seconds * 1e6 / units,
        "directShare": transports.get("direct", 0) / sum(transports.values()),
    }
    print(json.dumps(report))


if __name__ == "__main__":
    main()
