"""`python -m openlake check`: moves and compares bytes over each transport, into host memory and into each GPU."""

import argparse
import os
import re
import time
import uuid
from collections.abc import Callable

from . import _native
from ._client import Client
from ._errors import failed
from ._transports import policy_obstacle, trusts_rdma_networks

Measure = Callable[[Client, int | None], str]

_MIB = 1 << 20
_RDMA = ("verbs", "shm", "tcp")
_ALL = (*_RDMA, "direct", "http")
# A wrong setting should fail quickly.
_MAX_ATTEMPTS = 3
# By a pattern that matches a line of the report, because the reasons of a transport have no codes. They only select advice.
_FIXES = {
    r"libfabric\.so\.1": "install libfabric 1.17 or newer, and ibverbs-providers",
    "finds no RDMA NIC": "in a pod, request the NIC from its device plugin; on a host, `openlake fabric check` finds the cause",
    "^peer memory: registering memory": "on the host: modprobe nvidia-peermem",
    "failed: .*registering memory": "raise `ulimit -l`, or add the capability IPC_LOCK",
    "^shm .*declined": "none is needed unless a node runs on this host outside a pod",
    "^(?!shm |direct ).*declined": "check the nodes' route to this device, and network.rdma and network.rdmaClientNetworks of the cluster",
    "^direct .*no node is reachable": "let this host reach the S3 port of each node, not only the Service",
}
_FIXES_BY_CODE = {
    **dict.fromkeys(
        ("NoCredentials", "InvalidAccessKeyId", "SignatureDoesNotMatch"), "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE"
    ),
    **dict.fromkeys(("ConnectionFailed", "Timeout"), "set AWS_ENDPOINT_URL to the address of the cluster's S3 service"),
    "AccessDenied": "allow s3:PutObject, s3:GetObject and s3:DeleteObject below the URL",
    "NoSuchBucket": "create the bucket, or pass an existing one",
    "TlsError": "set AWS_CA_BUNDLE to the cluster's CA certificate, and check the scheme and host name of AWS_ENDPOINT_URL",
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
    # The copy of an earlier path would hide a write that stored nothing.
    plain.put_from(f"{url}.copy", b"")
    read = _gigabytes_per_second(len(data), lambda: client.get_into(url, buffer))
    written = _gigabytes_per_second(len(data), lambda: client.put_from(f"{url}.copy", buffer))
    if plain.get(f"{url}.copy") != data:
        raise failed("the bytes changed on their way", "ChecksumMismatch")
    return f"read {read:.2f} GB/s, write {written:.2f} GB/s"


def _reason(error: Exception) -> str:
    """The message without the parts that address a programmer."""
    return re.sub(r"^\[Errno \d+\] |^transport '\w+' is unavailable: |; configure them.*True| \((Transport|DeviceE)\w+\)$", "", str(error))


def _report(name: str, outcome: str, *notes: str, error: Exception | None = None) -> None:
    lines = [f"{name:<13} {outcome}", *notes]
    lines += [f"fix: {fix}" for pattern, fix in _FIXES.items() if any(re.search(pattern, line) for line in lines)]
    if fix := _FIXES_BY_CODE.get(getattr(error, "code", "")):
        lines.append(f"fix: {fix}")
    print(f"\n{'':<14}".join(lines), flush=True)


def _check_path(client: Client, transport: str, gpu: int | None, measure: Measure, url: str | None) -> bool:
    name = f"{transport} {'host' if gpu is None else f'cuda:{gpu}'}"
    try:
        if transport == "tcp" and url is not None:
            # The provider binds to the address on the route to a node. Until a request has found one, it would take that to the endpoint.
            client.exists([url])
        if transport in _RDMA:
            client._engine().native.probe(gpu)
        outcome = measure(client, gpu)
        if "rate_limited" in client.stats()["paths"]["http"]["reasons"]:
            raise failed("a byte limit of this user or bucket allows only HTTP", "TransportUnavailable")
        if transport == "direct" and (reason := client.stats()["unavailable"].get("direct")):
            raise failed(reason, "TransportUnavailable")
    except OSError as error:
        _report(name, f"failed: {_reason(error)}", error=error)
        return False
    notes = []
    for device, described in client.stats()["devices"].items():
        if described["last_error"]:
            notes.append(f"{device}: {described['last_error']}")
        if path := described["gpus"].get(gpu):
            outcome += f", through {device} and {path['path']}"
            # Only a NIC has better paths.
            notes += path["unavailable"] if transport == "verbs" else []
    _report(name, f"ok: {outcome}", *notes)
    return True


def _check_transports(arguments: argparse.Namespace, endpoint_url: str, url: str | None, measure: Measure) -> dict[str, bool]:
    """`url` is the test object. Without one, the test stays on this host."""
    default = _RDMA if url is None else _ALL
    try:
        gpus = range(_native.GpuBuffer.device_count())
    except OSError as error:
        gpus = range(0)
        _report("cuda", f"no GPU: {_reason(error)}")

    def check(transport: str, gpu: int | None) -> bool:
        with Client(transport, endpoint_url=endpoint_url, rdma_devices=arguments.rdma_device, max_attempts=_MAX_ATTEMPTS) as client:
            return _check_path(client, transport, gpu, measure, url)

    # What prevents a transfer into host memory would only repeat for each GPU.
    return {each: check(each, None) and all([check(each, gpu) for gpu in gpus]) for each in dict.fromkeys(arguments.transport or default)}


def _why_auto_avoids_rdma(arguments: argparse.Namespace, url: str) -> str | None:
    with Client(rdma_devices=arguments.rdma_device, max_attempts=_MAX_ATTEMPTS) as client:
        client.get_into(url, bytearray(_MIB))
        reason: str | None = client.stats()["unavailable"].get("verbs")
    return reason


def _check_cluster(arguments: argparse.Namespace, plain: Client, endpoint_url: str) -> tuple[dict[str, bool], str | None]:
    """Whether each transport works, and with TLS why `auto` avoids verbs although it does."""
    _report("endpoint", endpoint_url)
    url, data = f"{arguments.url.rstrip('/')}/openlake-check-{uuid.uuid4().hex}", os.urandom(arguments.size_mib * _MIB)
    plain.put_from(url, data)
    try:
        works = _check_transports(arguments, endpoint_url, url, lambda client, gpu: _round_trip(client, plain, url, data, gpu))
        return works, _why_auto_avoids_rdma(arguments, url) if works.get("verbs") and endpoint_url.startswith("https:") else None
    finally:
        for each in (url, f"{url}.copy"):
            try:
                plain.delete(each)
            except OSError as error:
                _report("not deleted", _reason(error), error=error)


def _check(arguments: argparse.Namespace) -> bool:
    with Client("http", max_attempts=_MAX_ATTEMPTS) as plain:
        endpoint_url = plain.stats()["endpoint_url"]
        if arguments.url is None:
            # The TCP provider binds to the address on the route to the endpoint.
            works = _check_transports(arguments, "http://127.0.0.1", None, lambda client, gpu: "within this host")
            obstacle = policy_obstacle(endpoint_url, False, trusts_rdma_networks(None))
        else:
            works, obstacle = _check_cluster(arguments, plain, endpoint_url)
    print()
    fallback = {True: "direct transfers", False: "HTTP", None: "direct transfers or HTTP"}[works.get("direct")]
    if works.get("verbs"):
        print(f"RDMA works {'within this host' if arguments.url is None else 'between this host and the cluster'}.")
        if obstacle:
            print(f"With {endpoint_url}, Client() still uses {fallback}: {obstacle}.")
        elif endpoint_url.startswith("https:") and arguments.url is None:
            print(f"With {endpoint_url}, Client() uses it only with network.rdmaClientNetworksTrusted; otherwise pass transport='verbs'.")
        elif endpoint_url.startswith("https:"):
            print("Client() uses it, because the cluster declares this network trusted. These bytes are not encrypted.")
    elif "verbs" in works:
        print(f"RDMA does not work where verbs failed above, and Client() falls back to {fallback}. shm and tcp only emulate RDMA.")
    if arguments.url is None:
        print("The network and the cluster were not tested. To include them, pass s3://BUCKET/.")
    return all(works.values()) if arguments.transport else any(works.values())


def add_arguments(check: argparse.ArgumentParser) -> None:
    check.description = "Moves and compares bytes over each transport. Endpoint and credentials are those of the AWS CLI."
    check.epilog = "The exit status is 0 if any transport works, or with --transport if all named ones do."
    check.add_argument("url", nargs="?", help="s3://BUCKET/PREFIX for two temporary objects; without it, the test stays on this host")
    check.add_argument("--transport", action="append", choices=_ALL, help="test only this one; verbs is RDMA through a NIC")
    check.add_argument("--rdma-device", action="append", default=[], metavar="NAME", help="use only this NIC, such as mlx5_0")
    check.add_argument("--size-mib", type=int, default=192, metavar="N", help="the size of the objects (default: %(default)s)")


def run(check: argparse.ArgumentParser, arguments: argparse.Namespace) -> int:
    if not 1 <= arguments.size_mib <= 16384:
        check.error(f"--size-mib is {arguments.size_mib}, expected 1 to 16384")
    for transport in arguments.transport or ():
        if arguments.url is None and transport not in _RDMA:
            check.error(f"--transport is {transport}, expected a URL with it")
    if arguments.url is not None and not re.match("s3://[^/]", arguments.url):
        check.error(f"url is {arguments.url!r}, expected s3://BUCKET/PREFIX; the endpoint comes from AWS_ENDPOINT_URL")
    try:
        return 0 if _check(arguments) else 1
    except (OSError, ValueError) as error:
        _report("error", _reason(error), error=error)
        return 1
