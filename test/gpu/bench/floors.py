"""What this machine can move without a store. A floor is measured once in a run."""

import contextlib
import socket
from concurrent.futures import ThreadPoolExecutor

import torch
from device import MIB, elapsed_seconds, new_stream, on, pinned, poison, random_bytes, sized, synchronize, verify, wait_for
from rows import durations, throughput, values

LARGE_BYTES = sized(4096, 32) * MIB
_STREAMS = 8
_STEP_BYTES = sized(4, 1) * MIB


def tcp_floor() -> str:
    """Returns the name of the row. The CPU time of the senders counts as the client's."""
    name = "floor: TCP to GPU"
    if name in values:
        return name
    source = random_bytes(LARGE_BYTES)
    target, sent = torch.empty_like(source), source.cpu().view(_STREAMS, -1).numpy()
    buffers, streams = pinned(_STREAMS * 2 * _STEP_BYTES).view(_STREAMS, 2, -1), [new_stream() for _ in range(_STREAMS)]

    def receive(index: int, connection: socket.socket) -> None:
        with on(streams[index]):
            for number, part in enumerate(target.view(_STREAMS, -1, _STEP_BYTES)[index]):
                buffer = buffers[index, number % 2]
                unfilled = memoryview(buffer.numpy())
                while unfilled:
                    unfilled = unfilled[connection.recv_into(unfilled, 0, socket.MSG_WAITALL) :]
                # Frees the other buffer, whose copy ran during this receive.
                wait_for(streams[index])
                part.copy_(buffer, non_blocking=True)

    with ThreadPoolExecutor(2 * _STREAMS) as pool, contextlib.ExitStack() as stack:
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        senders, receivers = [], []
        for _ in range(_STREAMS):
            senders.append(stack.enter_context(socket.create_connection(listener.getsockname())))
            receivers.append(stack.enter_context(listener.accept()[0]))

        def transfer() -> None:
            sends = pool.map(socket.socket.sendall, senders, sent)
            list(pool.map(receive, range(_STREAMS), receivers))
            list(sends)

        throughput(name, LARGE_BYTES, transfer, prepare=lambda: poison([target]), check=lambda _: verify({name: target}, {name: source}))
    return name


def copy_floor(what: str, tensors: list[torch.Tensor]) -> str:
    """One copy of contiguous tensors to memory that is already pinned. Returns the name of the row."""
    sources = [tensor.view(-1).view(torch.uint8) for tensor in tensors]
    sizes = [source.numel() for source in sources]
    targets = pinned(sum(sizes)).split(sizes)

    def copy() -> None:
        for target, source in zip(targets, sources, strict=True):
            target.copy_(source, non_blocking=True)
        synchronize()

    durations("floor", lambda: {f"{what} to pinned": elapsed_seconds(copy)})
    return f"floor: {what} to pinned"


def floors() -> None:
    source, host = random_bytes(LARGE_BYTES), pinned(LARGE_BYTES)
    target = torch.empty_like(source)
    for name, into, out_of in (("floor: GPU to pinned", host, source), ("floor: pinned to GPU", target, host)):
        throughput(
            name,
            LARGE_BYTES,
            lambda into=into, out_of=out_of: into.copy_(out_of, non_blocking=True),
            prepare=lambda into=into: poison([into]),
            check=lambda copied: verify({"copy": copied}, {"copy": source}),
        )
    tcp_floor()
