"""Whether a read of 8 MiB waits for a stream that is not its own, and whether it delays one."""

from concurrent.futures import ThreadPoolExecutor

import torch
from device import (
    DEVICE,
    MIB,
    Stream,
    default_stream,
    elapsed_seconds,
    new_stream,
    occupy,
    on,
    poison,
    random_bytes,
    synchronize,
    verify,
    wait_for,
)
from rows import Ratio, durations
from store import BUCKET, warm_client

_URL = f"{BUCKET}/streams"
_BUSY_SECONDS = 0.25


def streams() -> None:
    client, source, own, third = warm_client(), random_bytes(8 * MIB), new_stream(), new_stream()
    target, counter, pool = torch.empty_like(source), torch.zeros(1, device=DEVICE), ThreadPoolExecutor(1)
    client.put_from(_URL, source)

    def read() -> None:
        with on(own):
            client.get_into(_URL, target)
        wait_for(own)

    def read_beside(work_seconds: float) -> float:
        poison([target])
        synchronize()
        occupy(work_seconds)
        seconds = elapsed_seconds(read)
        verify({_URL: target}, {_URL: source})
        return seconds

    def longest_kernel(stream: Stream, with_read: bool) -> float:
        """The longest round trip of a small kernel on `stream`, while the stream of the read is busy."""

        def small_kernel() -> None:
            with on(stream):
                counter.add_(1)
            wait_for(stream)

        # The first launch of a kernel can wait for the whole device.
        small_kernel()
        synchronize()
        with on(own):
            occupy(_BUSY_SECONDS)
            # A read that did not wait for its stream would be overwritten.
            poison([target])
        other = pool.submit(read if with_read else lambda: wait_for(own))
        longest = elapsed_seconds(small_kernel)
        while not other.done():
            longest = max(longest, elapsed_seconds(small_kernel))
        other.result()
        if with_read:
            verify({_URL: target}, {_URL: source})
        return longest

    durations("read of 8 MiB", lambda: {"alone": read_beside(0)})
    beside = "beside 1 s on the default stream"
    durations("read of 8 MiB", lambda: {beside: read_beside(1)}, {beside: [Ratio("read of 8 MiB: alone")]})
    for name, stream in (("kernel on a third stream", third), ("kernel on the default stream", default_stream())):
        durations(
            name,
            lambda stream=stream: {"no read": longest_kernel(stream, False), "a read waits": longest_kernel(stream, True)},
            {"a read waits": [Ratio(f"{name}: no read")]},
        )
    client.delete(_URL)
