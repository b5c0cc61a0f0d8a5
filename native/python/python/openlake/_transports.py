"""What `auto` may use, as far as that is known before a request, and the environment that libfabric needs."""

import contextlib
import os

_DEVICES = "/sys/class/infiniband"
_NOT_AUTOMATIC = "auto does not select it, because the CPU copies its data"


def _has_rdma_nic() -> bool:
    if not os.path.isdir(_DEVICES):
        return False
    from pathlib import Path

    # Other link layers, such as that of EFA, have no reliable connections.
    for path in Path(_DEVICES).glob("*/ports/*/link_layer"):
        with contextlib.suppress(OSError):
            if path.read_text().strip() in ("InfiniBand", "Ethernet"):
                return True
    return False


def policy_obstacle(endpoint_url: str, anonymous: bool) -> str | None:
    """Why `auto` avoids a NIC that works."""
    if anonymous:
        return "anonymous requests cannot use RDMA"
    if endpoint_url.startswith("https:"):
        return "the endpoint uses TLS, and RDMA is not encrypted; pass transport='verbs' to accept that"
    return None


def choose(transport: str, endpoint_url: str, anonymous: bool) -> tuple[str, dict[str, str]]:
    """The transport for the extension module, and the reason for each one that `auto` has ruled out."""
    if transport != "auto":
        return transport, {}
    unavailable = {"shm": _NOT_AUTOMATIC, "tcp": _NOT_AUTOMATIC}
    if not _has_rdma_nic():
        unavailable["verbs"] = f"{_DEVICES} has no InfiniBand or RoCE device; in a pod, request one from the device plugin"
    elif obstacle := policy_obstacle(endpoint_url, anonymous):
        unavailable["verbs"] = obstacle
    return "direct" if "verbs" in unavailable else "auto", unavailable


def prepare_environment() -> None:
    """libfabric reads these when it is loaded. node/runtime/fabric-environment.ts explains them."""
    for name, value in {"IPATH_NO_BACKTRACE": "1", "FI_OFI_RXM_MSG_RX_SIZE": "8", "FI_UNIVERSE_SIZE": "128"}.items():
        os.environ.setdefault(name, value)
    for name, value in {"FI_MR_CACHE_MAX_COUNT": "0", "FI_MR_CACHE_MONITOR": "disabled", "FI_AV_REMOVE_CLEANUP": "1"}.items():
        if os.environ.get(name) != value:
            os.environ[name] = value
