"""Completes the counters of the extension module: the share of each path, and what would move more bytes to a faster one."""

from typing import Any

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
    faults = [(count, path, reason) for path in reasons for reason, count in reasons[path].items() if reason in _REMEDIES]
    main_fallback = None
    if faults:
        count, path, reason = max(faults)
        main_fallback = {"path": path, "reason": reason, "bytes": count, "share": count / total, "remedy": _REMEDIES[reason]}
    paths = {path: {"bytes": count, "share": count / total, "reasons": reasons[path]} for path, count in totals.items()}
    return {"endpoint_url": settings.endpoint_url, **stats, "paths": paths, "main_fallback": main_fallback}
