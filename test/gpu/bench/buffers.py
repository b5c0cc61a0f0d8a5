"""One large object, to and from one buffer."""

import torch
from device import pinned, poison, random_bytes, verify
from floors import LARGE_BYTES, tcp_floor
from rows import Ratio, throughput
from store import BUCKET, warm_client

import openlake

_URL = f"{BUCKET}/large"


def buffers() -> None:
    floor, client, source = tcp_floor(), warm_client(), random_bytes(LARGE_BYTES)
    target = torch.empty_like(source)

    def read_back(_: object) -> None:
        poison([target])
        client.get_into(_URL, target)
        verify({_URL: target}, {_URL: source})

    def read(name: str, reader: openlake.Client, into: torch.Tensor, *ratios: Ratio) -> None:
        throughput(
            name,
            LARGE_BYTES,
            lambda: reader.get_into(_URL, into),
            prepare=lambda: poison([into]),
            check=lambda _: verify({_URL: into}, {_URL: source}),
            ratios=ratios,
        )

    throughput(
        "put_from GPU",
        LARGE_BYTES,
        lambda: client.put_from(_URL, source),
        prepare=lambda: client.delete(_URL),
        check=read_back,
        ratios=[Ratio(floor)],
    )
    read("get_into GPU, http", warm_client("http"), target, Ratio(floor))
    read("get_into GPU", client, target, Ratio(floor, at_least=0.7), Ratio("get_into GPU, http", at_least=1))
    read("get_into pinned", client, pinned(LARGE_BYTES), Ratio(floor))
    print("Bytes by path:", {name: path["bytes"] for name, path in client.stats()["paths"].items() if path["bytes"]})
    client.delete(_URL)
