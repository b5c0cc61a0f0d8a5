"""Completes the counters of the extension module: the share of each path, and what would move more bytes to a faster one."""

from typing import Any

from ._rate_limits import remedy_of
from ._settings import Settings

_FABRIC_CHECK = "run `python -m openlake check s3://BUCKET/` here, and `openlake fabric check` on the nodes"
# The reasons without a remedy are by design.
_REMEDIES = {
    "no_device": "give this process an RDMA NIC, libfabric and locked memory; `python -m openlake check` shows what is missing",
    "network_not_trusted": "name this host's RDMA network in network.rdmaClientNetworks, and set network.rdmaClientNetworksTrusted",
    "unsupported_call": "read with get_into or get_ranges_into, because get_many, and get up to 12 MiB, never use RDMA",
    "rdma_off": "set network.rdma to Auto, and run `openlake fabric check` on the nodes",
    "network_not_allowed": "name this host's RDMA network in network.rdmaClientNetworks; with TLS, set network.rdmaClientNetworksTrusted",
    "tls_required": "RDMA is not encrypted: exempt this job from the policy's condition aws:SecureTransport, or accept this path",
    "unsupported_token": "use the same release of OpenLake on the client and the nodes",
    "unreachable": _FABRIC_CHECK,
    "transfer_failed": _FABRIC_CHECK,
    "declined": _FABRIC_CHECK,
    "nodes_unreachable": "let this host reach the S3 port of each node, not only the Service",
    "direct_failed": 'stats()["unavailable"]["direct"] has the error; check the nodes with `openlake status`',
    "rate_limited": "nodes relay the bytes of a user or bucket with a byte limit: ask the administrator about that limit",
    "node_relayed": "nodes relay encrypted objects, uploads to a cache, and around drives that are down: check `openlake status`",
}
# A few refusals in a long job do not explain its speed.
_THROTTLED_SHARE = 0.05


def _main_fallback(paths: dict[str, Any], throttled: dict[str, int], requests: int) -> dict[str, Any] | None:
    """Under a rate limit no faster path helps. Nor is one worth advice if most bytes would stay where they are."""
    total = sum(path["bytes"] for path in paths.values()) or 1
    faults = [(count, name, reason) for name, path in paths.items() for reason, count in path["reasons"].items() if reason in _REMEDIES]
    if throttled and sum(throttled.values()) >= _THROTTLED_SHARE * requests:
        limit = max(throttled, key=throttled.__getitem__)
        count, name = max((path["bytes"], name) for name, path in paths.items() if path["bytes"] or name == "http")
        reason, remedy = "rate_limited", f"the rate limit {limit} slows this client down: {remedy_of(limit)}"
    elif 2 * sum(count for count, *_ in faults) >= total:
        count, name, reason = max(faults)
        remedy = _REMEDIES[reason]
    else:
        return None
    return {"path": name, "reason": reason, "bytes": count, "share": count / total, "remedy": remedy}


def complete_stats(stats: dict[str, Any], settings: Settings) -> dict[str, Any]:
    stats["unavailable"].update(settings.unavailable_transports)
    totals = dict.fromkeys(("rdma", "direct", "http"), 0)
    for transport, counts in stats["transports"].items():
        totals[transport if transport in totals else "rdma"] += sum(counts.values())
    total = sum(totals.values()) or 1
    reasons: dict[str, dict[str, int]] = {path: {} for path in totals}
    for (path, reason), count in stats.pop("fallbacks").items():
        # The extension module was given the transport "direct" in place of "auto".
        reasons[path]["no_device" if settings.lacks_nic and reason == "not_requested" else reason] = count
    paths = {path: {"bytes": count, "share": count / total, "reasons": reasons[path]} for path, count in totals.items()}
    main_fallback = _main_fallback(paths, stats.setdefault("throttled", {}), stats["requests"])
    return {"endpoint_url": settings.endpoint_url, **stats, "paths": paths, "main_fallback": main_fallback}
