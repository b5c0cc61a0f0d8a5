"""`python -m openlake check`: moves and compares bytes over each transport, into host memory and into each GPU."""

import argparse
import os
import sys
import time
import uuid
from collections.abc import Callable

from . import _native
from ._client import Client
from ._errors import failed

_MIB = 1 << 20
_RDMA = ("verbs", "shm", "tcp")
# By a part of the reason.
_FIXES = {
    "libfabric.so.1": "install libfabric 1.17 or newer, and ibverbs-providers",
    "finds no RDMA NIC": "run `openlake fabric check` here; in a pod, request the NIC from its device plugin",
    "registering memory": "for a GPU, load nvidia-peermem; for host memory, raise `ulimit -l` or add the capability IPC_LOCK",
    "declined": "check the route from the nodes to this device, and network.rdma and network.rdmaClientNetworks of the cluster",
}


def _gigabytes_per_second(size: int, transfer: Callable[[], object]) -> float:
    # The first transfer connects and registers.
    transfer()
    began = time.perf_counter()
    transfer()
    return size / (time.perf_counter() - began) / 1e9


def _round_trip(client: Client, plain: Client, url: str, data: bytes, gpu: int | None) -> str:
    """HTTP writes the original and reads the copy, so that a fault of the tested path cannot cancel itself out."""
    buffer = bytearray(len(data)) if gpu is None else _native.GpuBuffer(gpu, len(data))
    read = _gigabytes_per_second(len(data), lambda: client.get_into(url, buffer))
    written = _gigabytes_per_second(len(data), lambda: client.put_from(f"{url}.copy", buffer))
    if plain.get(f"{url}.copy") != data:
        raise failed("the bytes changed on their way", "ChecksumMismatch")
    return f"read {read:.2f} GB/s, write {written:.2f} GB/s"


def _report(name: str, outcome: str, notes: list[str]) -> None:
    print(f"{name:<14}{outcome}")
    fixes = [f"fix: {fix}" for reason, fix in _FIXES.items() if any(reason in text for text in (outcome, *notes))]
    for note in notes + fixes:
        print(f"{'':<14}{note}")
    sys.stdout.flush()


def _check_path(transport: str, devices: list[str], gpu: int | None, measure: Callable[[Client, int | None], str]) -> bool:
    name = f"{transport} {'host' if gpu is None else f'cuda:{gpu}'}"
    with Client(transport, rdma_devices=devices) as client:
        try:
            if transport != "http":
                client._engine().native.probe(gpu)
            outcome = measure(client, gpu)
        except OSError as error:
            _report(name, f"failed: {error}", [])
            return False
        notes = []
        for device, described in client.stats()["devices"].items():
            if described["last_error"]:
                notes.append(f"{device}: {described['last_error']}")
            if path := described["gpus"].get(gpu):
                outcome += f", through {device} and {path['path']}"
                notes += path["unavailable"]
        _report(name, f"ok: {outcome}", notes)
    return True


def _check(arguments: argparse.Namespace) -> bool:
    gpus: list[int | None] = [None]
    try:
        gpus += range(_native.GpuBuffer.device_count())
    except OSError as error:
        _report("cuda", f"no GPU: {error}", [])

    def check_all(default: tuple[str, ...], measure: Callable[[Client, int | None], str]) -> bool:
        works = {
            transport: all([_check_path(transport, arguments.rdma_device, gpu, measure) for gpu in gpus])
            for transport in arguments.transport or default
        }
        return all(works.values()) if arguments.transport else any(works.values())

    with Client("http") as plain:
        if arguments.url is None:
            print("Testing within this host. Pass s3://BUCKET/PREFIX to include the network and the cluster.")
            return check_all(_RDMA, lambda client, gpu: "within this host")
        url, data = f"{arguments.url.rstrip('/')}/openlake-check-{uuid.uuid4().hex}", os.urandom(arguments.size_mib * _MIB)
        plain.put_from(url, data)
        try:
            return check_all((*_RDMA, "http"), lambda client, gpu: _round_trip(client, plain, url, data, gpu))
        finally:
            plain.delete(url)
            plain.delete(f"{url}.copy")


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m openlake")
    check = parser.add_subparsers(dest="command", required=True).add_parser("check", help="test each transport, and each GPU")
    check.add_argument("url", nargs="?", help="s3://BUCKET/PREFIX for two temporary objects; without it, the test stays on this host")
    check.add_argument("--transport", action="append", choices=(*_RDMA, "http"), help="test only this one, and fail unless it works")
    check.add_argument("--rdma-device", action="append", default=[], metavar="NAME", help="use only this NIC, such as mlx5_0")
    check.add_argument("--size-mib", type=int, default=192, metavar="N", help="the size of the objects (default: %(default)s)")
    arguments = parser.parse_args()
    if not 1 <= arguments.size_mib <= 16384:
        parser.error(f"--size-mib is {arguments.size_mib}, expected 1 to 16384")
    if arguments.url is None and "http" in (arguments.transport or ()):
        parser.error("--transport is http, expected a URL with it")
    try:
        return 0 if _check(arguments) else 1
    except (OSError, ValueError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(main())
