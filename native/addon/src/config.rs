//! Turns the configuration that JavaScript sends into the plan of a node. An error names the field and its value.

pub mod folder;
pub mod live;

use crate::certificates::{PeerTlsConfig, S3TlsConfig, plan_tls};
use crate::hex::{from_hex, hex16};
use crate::master_keys::{MasterKeyConfig, plan_master_keys};
use napi_derive::napi;
use openlake_drive::{Adoption, DriveOptions, MountCheck};
use openlake_node::{DrivePlan, IoEngine, MemoryShares, NodePlan, Rdma, RdmaLinks, choose_cores};
use openlake_peer::{ClusterLayout, NodeAddress, SetLayout, SlotId, SlotPlace};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

/// The argument of `startEngine`. `node/engine/addon.ts` has the same types.
#[napi(object)]
pub struct EngineConfig {
    /// 32 hex digits.
    pub cluster: String,
    pub node: u32,
    pub bootstrap: bool,
    /// One or two, in hex.
    pub peer_secrets: Vec<String>,
    /// The first one is for new objects.
    pub master_keys: Vec<MasterKeyConfig>,
    /// Absent: links without TLS.
    pub peer_tls: Option<PeerTlsConfig>,
    /// Absent: S3 without TLS.
    pub s3_tls: Option<S3TlsConfig>,
    /// `address:port`.
    pub listen_s3: String,
    /// A second address for S3.
    pub listen_s3_also: Option<String>,
    pub listen_peer: String,
    /// auto, uring or poll.
    pub engine: String,
    /// auto, off or required.
    pub rdma: String,
    /// Names of devices or interfaces; none: any.
    pub rdma_devices: Vec<String>,
    /// 0: as many bytes as keep the port busy.
    pub receive_window_bytes: f64,
    /// Absent: bulk between nodes goes over their links alone.
    pub rdma_links: Option<RdmaLinksConfig>,
    /// 0: chosen by the processors and drives of the node.
    pub cores: u32,
    pub pin: bool,
    pub memory_bytes: f64,
    pub deadline_ms: u32,
    pub drives: Vec<DriveConfig>,
    pub layout: LayoutConfig,
}

/// RDMA between nodes.
#[napi(object)]
pub struct RdmaLinksConfig {
    /// Where others reach this node, one for each network card.
    pub addresses: Vec<String>,
    /// Also beside links with TLS, and without a card.
    pub always: bool,
}

/// A drive of this node.
#[napi(object)]
pub struct DriveConfig {
    pub index: u32,
    pub path: String,
    pub set: u32,
    pub slot: u32,
    /// Otherwise a plain folder is accepted too.
    pub must_be_mount: bool,
    /// A blank drive may replace the one that was in the slot before, and is backfilled; otherwise it is refused.
    pub adopt_blank: bool,
    /// 0: the whole device.
    pub capacity_bytes: f64,
}

/// The erasure sets, and the addresses of all nodes.
#[napi(object)]
pub struct LayoutConfig {
    pub epoch: u32,
    /// The first 32 hex digits count.
    pub hash: String,
    pub sets: Vec<SetConfig>,
    pub nodes: Vec<NodeConfig>,
}

/// An erasure set.
#[napi(object)]
pub struct SetConfig {
    pub id: u32,
    pub data: u32,
    pub parity: u32,
    pub weight: u32,
    pub slots: Vec<SlotConfig>,
}

/// The drive that fills a slot.
#[napi(object)]
pub struct SlotConfig {
    pub node: u32,
    pub drive: u32,
}

/// The address at which other nodes reach a node.
#[napi(object)]
pub struct NodeConfig {
    pub id: u32,
    pub address: String,
}

/// The plan of a node.
pub fn plan_engine(config: EngineConfig) -> Result<NodePlan, String> {
    let cluster = hex16("cluster", &config.cluster)?;
    let engine = IoEngine::new(&config.engine)?;
    let cores = match config.cores as usize {
        0 => choose_cores(openlake_io::available_cores(), config.drives.len()),
        cores => cores,
    };
    let memory = MemoryShares::of(config.memory_bytes as u64, config.drives.len(), cores);
    let rdma = Rdma::new(&config.rdma, config.rdma_devices.clone(), memory.queue_pairs)?;
    let epoch = config.layout.epoch;
    let drives = config.drives.iter().map(|drive| {
        let slot = SlotId {
            set: drive.set,
            slot: byte("drives.slot", drive.slot)?,
        };
        let options = DriveOptions {
            path: drive.path.clone().into(),
            cluster,
            set: drive.set,
            slot: drive.slot,
            set_epoch: epoch,
            mount_check: if drive.must_be_mount {
                MountCheck::Strict
            } else {
                MountCheck::Directory
            },
            adoption: if drive.adopt_blank { Adoption::Replace } else { Adoption::Refuse },
            capacity_bytes: (drive.capacity_bytes > 0.0).then_some(drive.capacity_bytes as u64),
            cache_bytes: memory.drive_cache,
            index_bytes: memory.drive_index,
            boot_at_least: 0,
        };
        Ok(DrivePlan {
            index: drive.index,
            slot,
            options,
        })
    });
    Ok(NodePlan {
        cluster,
        node: config.node,
        bootstrap: config.bootstrap,
        secrets: decode_secrets(&config.peer_secrets)?,
        master_keys: plan_master_keys(&config.master_keys)?,
        peer_tls: plan_tls(config.peer_tls)?,
        listen_s3: address("listenS3", &config.listen_s3)?,
        listen_s3_also: match &config.listen_s3_also {
            Some(text) => Some(address("listenS3Also", text)?),
            None => None,
        },
        listen_peer: address("listenPeer", &config.listen_peer)?,
        engine,
        rdma,
        rdma_links: plan_rdma_links(config.rdma_links)?,
        cores,
        pin: config.pin,
        deadline: Duration::from_millis(config.deadline_ms.into()),
        peer_budget_bytes: memory.core_peers,
        receive_window_bytes: (config.receive_window_bytes > 0.0).then_some(config.receive_window_bytes as u64),
        body_budget_bytes: memory.core_bodies,
        kept_buffer_bytes: memory.core_kept_buffers as usize,
        drives: drives.collect::<Result<_, String>>()?,
        layout: Arc::new(plan_layout(&config.layout)?),
        folder: None,
    })
}

fn plan_rdma_links(config: Option<RdmaLinksConfig>) -> Result<RdmaLinks, String> {
    let Some(config) = config else { return Ok(RdmaLinks::default()) };
    let addresses = config.addresses.iter().map(|text| {
        let parsed = text.parse::<IpAddr>();
        parsed.map_err(|_| format!("rdmaLinks.addresses: '{text}' is not an IP address"))
    });
    Ok(RdmaLinks {
        addresses: addresses.collect::<Result<_, String>>()?,
        always: config.always,
    })
}

/// The layout in the data plane's types.
pub fn plan_layout(config: &LayoutConfig) -> Result<ClusterLayout, String> {
    let hash = hex16("layout.hash", config.hash.get(..32).unwrap_or(&config.hash))?;
    let sets = config.sets.iter().map(|set| {
        let slots = set
            .slots
            .iter()
            .map(|slot| SlotPlace {
                node: slot.node,
                drive: slot.drive,
            })
            .collect();
        let (data, parity) = (byte("layout.sets.data", set.data)?, byte("layout.sets.parity", set.parity)?);
        Ok(SetLayout {
            id: set.id,
            data,
            parity,
            weight: set.weight,
            slots,
        })
    });
    let nodes = config.nodes.iter().map(|node| {
        Ok(NodeAddress {
            id: node.id,
            address: address("layout.nodes.address", &node.address)?,
        })
    });
    Ok(ClusterLayout {
        epoch: config.epoch,
        hash,
        sets: sets.collect::<Result<_, String>>()?,
        nodes: nodes.collect::<Result<_, String>>()?,
    })
}

/// Reads the secrets that nodes share.
pub fn decode_secrets(secrets: &[String]) -> Result<Vec<Vec<u8>>, String> {
    let decoded = secrets.iter().enumerate().map(|(index, text)| {
        from_hex(text).ok_or_else(|| {
            format!(
                "peerSecrets[{index}] has {} characters, expected an even number of hex digits",
                text.len()
            )
        })
    });
    decoded.collect()
}

fn address(field: &str, text: &str) -> Result<SocketAddr, String> {
    text.parse().map_err(|_| format!("{field} = \"{text}\": expected address:port"))
}

fn byte(field: &str, value: u32) -> Result<u8, String> {
    u8::try_from(value).map_err(|_| format!("{field} = {value}: expected at most 255"))
}
