//! The plan of a process that serves a folder: a node without drives, links and cluster.

use crate::config::address;
use napi_derive::napi;
use openlake_folder::{Folder, FolderOptions};
use openlake_node::{IoEngine, NodePlan, NodeSettings, Rdma, RdmaLinks, RdmaOptions, choose_cores};
use openlake_peer::ClusterLayout;
use std::sync::Arc;

/// Each core's memory for its buffer pool, arena and zero-copy sends.
const KEPT_BUFFER_BYTES: usize = 32 << 20;

/// The argument of `serveFolder`.
#[napi(object)]
pub struct FolderConfig {
    /// Absolute, without symbolic links.
    pub folder: String,
    pub bucket: String,
    pub read_only: bool,
    /// `address:port`.
    pub listen: String,
}

/// The plan, or why the folder can't be served.
pub fn plan_folder(config: FolderConfig, settings: NodeSettings) -> Result<NodePlan, String> {
    let options = FolderOptions {
        path: config.folder.clone().into(),
        bucket: config.bucket,
        is_read_only: config.read_only,
    };
    let folder = Folder::open(options).map_err(|error| format!("cannot serve the folder {}: {error}", config.folder))?;
    let listen = address("listen", &config.listen)?;
    Ok(NodePlan {
        cluster: [0; 16],
        node: 0,
        incarnation: 0,
        incarnations: Default::default(),
        bootstrap: false,
        joining: false,
        secrets: Vec::new(),
        master_keys: Vec::new(),
        peer_tls: None,
        layout: Arc::new(ClusterLayout {
            epoch: 0,
            hash: [0; 16],
            write_offs: Vec::new(),
            sets: Vec::new(),
            placements: Default::default(),
            nodes: Vec::new(),
        }),
        rebalance: Default::default(),
        listen_s3: listen,
        listen_s3_also: None,
        listen_peer: listen,
        engine: IoEngine::new("auto")?,
        rdma: Rdma::new("off", RdmaOptions::default())?,
        rdma_links: RdmaLinks::default(),
        cores: choose_cores(openlake_io::available_cores(), 0),
        settings,
        peer_budget_bytes: 0,
        body_budget_bytes: 0,
        kept_buffer_bytes: KEPT_BUFFER_BYTES,
        drives: Vec::new(),
        spares: Vec::new(),
        folder: Some(folder),
    })
}
