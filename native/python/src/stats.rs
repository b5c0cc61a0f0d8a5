//! The counters of a client as a dictionary, which `python/openlake/_stats.py` completes.

use openlake_client::{Gpu, RailStats, Stats, Transport};
use pyo3::prelude::*;
use pyo3::types::PyDict;

fn describe_rail(py: Python<'_>, rail: RailStats) -> PyResult<Bound<'_, PyDict>> {
    let gpus = PyDict::new(py);
    for (ordinal, path, reasons) in rail.gpus {
        let gpu = PyDict::new(py);
        gpu.set_item("path", path)?;
        gpu.set_item("unavailable", reasons)?;
        gpus.set_item(ordinal, gpu)?;
    }
    let described = PyDict::new(py);
    described.set_item("credit_bytes", rail.credit_bytes)?;
    described.set_item("last_error", rail.last_error)?;
    described.set_item("gpus", gpus)?;
    Ok(described)
}

pub(crate) fn describe(py: Python<'_>, stats: Stats, transport: Transport) -> PyResult<Bound<'_, PyDict>> {
    let http = PyDict::new(py);
    http.set_item("received_bytes", stats.http_received_bytes)?;
    http.set_item("sent_bytes", stats.http_sent_bytes)?;
    let transports = PyDict::new(py);
    transports.set_item("http", http)?;
    let (unavailable, devices) = (PyDict::new(py), PyDict::new(py));
    if matches!(transport, Transport::Auto | Transport::Direct) {
        let direct = PyDict::new(py);
        direct.set_item("received_bytes", stats.direct_received_bytes)?;
        direct.set_item("sent_bytes", stats.direct_sent_bytes)?;
        transports.set_item("direct", direct)?;
        if let Some(reason) = stats.direct_unavailable {
            unavailable.set_item("direct", reason)?;
        }
    }
    if transport == Transport::Auto || transport.needs_rdma() {
        let name = if transport == Transport::Auto {
            Transport::Verbs
        } else {
            transport
        }
        .name();
        let rdma = PyDict::new(py);
        rdma.set_item("received_bytes", stats.rdma_received_bytes)?;
        rdma.set_item("sent_bytes", stats.rdma_sent_bytes)?;
        transports.set_item(name, rdma)?;
        if let Some(reason) = stats.rdma_unavailable {
            unavailable.set_item(name, reason)?;
        }
    }
    for rail in stats.rails {
        devices.set_item(rail.device.clone(), describe_rail(py, rail)?)?;
    }
    let nodes = PyDict::new(py);
    for node in stats.nodes {
        let described = PyDict::new(py);
        described.set_item("address", node.address)?;
        described.set_item("up", node.is_up)?;
        described.set_item("requests", node.requests)?;
        described.set_item("last_error", node.last_error)?;
        nodes.set_item(node.name, described)?;
    }
    let gpus = PyDict::new(py);
    for (ordinal, pinned) in Gpu::pinned_memory() {
        let described = PyDict::new(py);
        described.set_item("pinned_bytes", pinned.bytes)?;
        described.set_item("pin_error", pinned.last_error)?;
        gpus.set_item(ordinal, described)?;
    }
    let all = PyDict::new(py);
    all.set_item(
        "server",
        stats.is_openlake.map(|is_openlake| if is_openlake { "openlake" } else { "s3" }),
    )?;
    all.set_item("transports", transports)?;
    all.set_item("fallbacks", stats.fallbacks)?;
    all.set_item("unavailable", unavailable)?;
    all.set_item("devices", devices)?;
    all.set_item("gpus", gpus)?;
    all.set_item("gpu_direct_bytes", stats.gpu_direct_bytes)?;
    all.set_item("unverified_bytes", stats.unverified_bytes)?;
    all.set_item("requests", stats.requests)?;
    all.set_item("retries", stats.retries)?;
    all.set_item("refusals", stats.refusals)?;
    all.set_item("throttled", stats.throttled)?;
    all.set_item("connections", stats.connections)?;
    all.set_item("nodes", nodes)?;
    Ok(all)
}
