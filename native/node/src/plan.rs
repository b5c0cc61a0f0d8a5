//! A node's configuration, in the data plane's own types.

pub(crate) mod cores;
pub(crate) mod io_engine;
pub(crate) mod rdma;
pub(crate) mod rdma_links;

use crate::plan::io_engine::IoEngine;
use crate::plan::rdma::Rdma;
use crate::plan::rdma_links::RdmaLinks;
use openlake_drive::{DiscardMode, DriveOptions, OpenError};
use openlake_folder::Folder;
use openlake_object::{MasterKey, RebalanceOptions};
use openlake_peer::{ClusterLayout, IncarnationMap, PeerTls, SlotId};
use serde::Deserialize;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

/// A drive of this node and the slot that it fills.
#[derive(Clone)]
pub struct DrivePlan {
    /// Its position in the node's list.
    pub index: u32,
    pub slot: SlotId,
    /// How to open it. Blank drives of a new cluster or a joining pool are formatted instead.
    pub options: DriveOptions,
}

impl DrivePlan {
    /// An error of opening this drive, with its name in front.
    pub(crate) fn describe(&self, error: &OpenError) -> String {
        let kind = match error {
            OpenError::Unavailable(_) => "unavailable",
            OpenError::Blank(_) => "blank",
            OpenError::Foreign(_) => "foreign",
            OpenError::Busy(_) => "busy",
            OpenError::Damaged(_) | OpenError::Rootless(_) => "damaged",
        };
        let path = self.options.path.display();
        format!("drive {} ({path}) is {kind}: {}", self.index, error.text())
    }
}

/// Configuration keys that are read once, at the start. They come from the same JSON as [`openlake_http::Tables`], which can be reloaded.
#[derive(Default, Deserialize)]
pub struct NodeSettings {
    #[serde(rename = "io.pin")]
    pub pin: bool,
    #[serde(rename = "io.numa_affinity", default)]
    pub numa_affinity: bool,
    #[serde(rename = "io.spare_delay_ms", default)]
    pub spare_delay_ms: u64,
    /// For each drive; 0: no limit. `None`: by the drive's capacity.
    #[serde(rename = "io.cache_bytes_per_day")]
    pub cache_bytes_per_day: Option<u64>,
    #[serde(rename = "io.discard", with = "DiscardModeName", default)]
    pub discard: DiscardMode,
    /// For each drive; 0: no limit.
    #[serde(rename = "io.discard_bytes_per_second", default)]
    pub discard_bytes_per_second: u64,
    #[serde(rename = "limits.peer_timeout_ms")]
    pub peer_timeout_ms: u64,
    /// `None`: sized automatically.
    #[serde(rename = "network.receive_window_bytes")]
    pub receive_window_bytes: Option<u64>,
}

/// The values of `io.discard`.
#[derive(Deserialize)]
#[serde(remote = "DiscardMode", rename_all = "lowercase")]
enum DiscardModeName {
    Auto,
    Always,
    Never,
}

/// The configuration of a node.
pub struct NodePlan {
    pub cluster: [u8; 16],
    pub node: u32,
    /// The incarnation of this machine, and those of all members.
    pub incarnation: u32,
    pub incarnations: IncarnationMap,
    /// The cluster is being created.
    pub bootstrap: bool,
    /// The node's pool is being added to a running cluster. It excludes `bootstrap`.
    pub joining: bool,
    pub secrets: Vec<Vec<u8>>,
    /// The first one encrypts new objects. None: nothing is encrypted.
    pub master_keys: Vec<MasterKey>,
    /// `None`: links without TLS.
    pub peer_tls: Option<PeerTls>,
    /// The layout and the options at the start. Each core has the current ones.
    pub layout: Arc<ClusterLayout>,
    pub rebalance: RebalanceOptions,
    pub listen_s3: SocketAddr,
    /// A second address for S3.
    pub listen_s3_also: Option<SocketAddr>,
    pub listen_peer: SocketAddr,
    pub engine: IoEngine,
    pub rdma: Rdma,
    pub rdma_links: RdmaLinks,
    pub cores: usize,
    pub settings: NodeSettings,
    /// Memory of each core for large messages from other nodes.
    pub peer_budget_bytes: u64,
    /// Memory of each core for the bodies of requests.
    pub body_budget_bytes: u64,
    /// Memory of each core for buffers that no request holds: in the pool, in the arena, and in zero-copy sends.
    pub kept_buffer_bytes: usize,
    pub drives: Vec<DrivePlan>,
    /// Drives without a slot, which replace failed ones. Only the options that belong to a path are used.
    pub spares: Vec<DriveOptions>,
    /// Served instead of drives. The fields about the cluster are then ignored.
    pub folder: Option<Folder>,
}

impl NodePlan {
    /// Whether a blank drive may be the first of its slot, and so needs no backfill. A joining pool is empty only until a move fills it.
    /// Only listed paths are ever formatted.
    pub(crate) fn may_format_new(&self, drive: &DrivePlan, layout: &ClusterLayout) -> bool {
        let is_new = self.bootstrap || (self.joining && !layout.has_keys(drive.slot.set));
        is_new && self.listed_paths().contains(&drive.options.path)
    }
    /// The configured paths of drives and spares.
    pub(crate) fn listed_paths(&self) -> Vec<PathBuf> {
        let all = self.drives.iter().map(|drive| &drive.options).chain(&self.spares);
        all.map(|options| options.path.clone()).collect()
    }
}
