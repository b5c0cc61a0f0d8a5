"""A job's client: runs one transfer for each line `OPERATION URL BYTES` of its input, and prints what that took as JSON."""

import functools
import json
import random
import sys
import time

from openlake import Client

MIB = 1 << 20


@functools.cache
def content(size_bytes: int) -> bytes:
    return random.Random(1).randbytes(MIB) * (size_bytes // MIB)


def transfer(client: Client, operation: str, url: str, data: bytes) -> float:
    """Returns the seconds of the call."""
    # Not zeros, so that its pages exist.
    buffer = bytearray(b"x") * len(data) if operation == "get_into" else None
    began = time.perf_counter()
    if buffer is None:
        client.put_from(url, data)
    else:
        client.get_into(url, buffer)
    seconds = time.perf_counter() - began
    if buffer is not None and buffer != data:
        raise ValueError("the client returned wrong bytes")
    return seconds


def bytes_by_transport(client: Client) -> dict[str, int]:
    return {name: sum(counts.values()) for name, counts in client.stats()["transports"].items()}


def main() -> None:
    with Client(sys.argv[1]) as client:
        for line in sys.stdin:
            operation, url, size_bytes = line.split()
            before = bytes_by_transport(client)
            try:
                seconds = transfer(client, operation, url, content(int(size_bytes)))
            except (OSError, ValueError) as error:
                print(json.dumps({"error": repr(error)}), flush=True)
                continue
            paths = [name for name, count in bytes_by_transport(client).items() if count > before.get(name, 0)]
            print(json.dumps({"ms": seconds * 1000, "paths": paths}), flush=True)


if __name__ == "__main__":
    main()
