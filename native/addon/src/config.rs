//! Turns the configuration that JavaScript sends into the plan of a node. An error names the field and its value.

pub mod folder;
pub mod layout;
pub mod live;
pub mod rebalance;

use crate::certificates::{PeerTlsConfig, S3TlsConfig, plan_tls};
use crate::config::layout::LayoutConfig;
use crate::config::rebalance::{RebalanceConfig, plan_placements, plan_rebalance};
use crate::hex::hex16;
use crate::master_keys::{MasterKeyConfig, plan_master_keys};
use napi_derive::napi;
use openlake_checksum::vec_from_hex;
use openlake_drive::{Adoption, DriveOptions, MountCheck};
use openlake_node::{DrivePlan, IoEngine, MemoryShares, NodePlan, NodeSettings, Rdma, RdmaLinks, RdmaOptions, choose_cores};
use openlake_peer::{ClusterLayout, IncarnationMap, NodeAddress, SetLayout, SlotId, SlotPlace, WriteOff};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

/// The argument of `startEngine`.
#[napi(object)]
pub struct EngineConfig {
    /// 32 hex digits.
    pub cluster: String,
    pub node: u32,
    /// The incarnation of this machine. Absent: 0.
    pub incarnation: Option<u32>,
    pub bootstrap: bool,
    /// The node's pool is being added: blank drives of sets without weight are formatted. It overrides `bootstrap`.
    pub joining: Option<bool>,
    /// One or two, in hex. The first one signs.
    pub peer_secrets: Vec<String>,
    /// The first one encrypts new objects.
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
    #[napi(ts_type = "'auto' | 'uring' | 'poll'")]
    pub engine: String,
    #[napi(ts_type = "'auto' | 'off' | 'required'")]
    pub rdma: String,
    /// Names of devices or interfaces. Empty: any.
    pub rdma_devices: Vec<String>,
    /// The number of usable RDMA NICs, whose endpoints get a share of the memory.
    pub rdma_nics: u32,
    /// Absent: nodes use only TCP between each other.
    pub rdma_links: Option<RdmaLinksConfig>,
    /// 0: derived from the numbers of CPUs and drives.
    pub cores: u32,
    pub memory_bytes: f64,
    /// The budget that the size of the drives calls for. If it is larger, the index gets a larger share.
    pub recommended_memory_bytes: Option<f64>,
    pub drives: Vec<DriveConfig>,
    /// Drives that replace failed ones. Their `set` and `slot` are ignored.
    pub spares: Option<Vec<DriveConfig>>,
    pub layout: LayoutConfig,
    /// Absent: not paused, and without a rate limit.
    pub rebalance: Option<RebalanceConfig>,
}

/// RDMA between nodes.
#[napi(object)]
pub struct RdmaLinksConfig {
    /// This node's RDMA addresses, one per NIC.
    pub addresses: Vec<String>,
    /// Use RDMA even without an RDMA NIC.
    pub always: bool,
}

/// A drive of this node.
#[napi(object)]
pub struct DriveConfig {
    pub index: u32,
    pub path: String,
    pub set: u32,
    pub slot: u32,
    /// If false, a plain directory is accepted too.
    pub must_be_mount: bool,
    /// A blank drive may replace the one that was in the slot before, and is backfilled; otherwise it is refused.
    pub adopt_blank: bool,
    /// 0: the entire device.
    pub capacity_bytes: f64,
}

/// The settings that are read at startup, from JSON.
pub fn node_settings(settings: &str) -> Result<NodeSettings, String> {
    serde_json::from_str(settings).map_err(|error| format!("settings: {error}"))
}

/// The plan of a node.
pub fn plan_engine(config: EngineConfig, settings: NodeSettings) -> Result<NodePlan, String> {
    let cluster = hex16("cluster", &config.cluster)?;
    let engine = IoEngine::new(&config.engine)?;
    let cores = match config.cores as usize {
        0 => choose_cores(openlake_io::available_cores(), config.drives.len()),
        cores => cores,
    };
    let (budget, recommended) = (config.memory_bytes as u64, config.recommended_memory_bytes.unwrap_or(0.0) as u64);
    let memory = MemoryShares::of(budget, recommended, config.drives.len(), cores, config.rdma_nics);
    let rdma_options = RdmaOptions {
        devices: config.rdma_devices.clone(),
        endpoint_bytes: memory.rdma_endpoints,
    };
    let rdma = Rdma::new(&config.rdma, rdma_options)?;
    let epoch = config.layout.epoch;
    let plan_drive = |drive: &DriveConfig| -> Result<DrivePlan, String> {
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
    };
    let drives = config.drives.iter().map(plan_drive);
    let spares = config
        .spares
        .iter()
        .flatten()
        .map(|spare| plan_drive(spare).map(|plan| plan.options));
    let joining = config.joining.unwrap_or(false);
    Ok(NodePlan {
        cluster,
        node: config.node,
        incarnation: config.incarnation.unwrap_or(0),
        incarnations: plan_incarnations(&config.layout),
        bootstrap: config.bootstrap && !joining,
        joining,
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
        settings,
        peer_budget_bytes: memory.core_peers,
        body_budget_bytes: memory.core_bodies,
        kept_buffer_bytes: memory.core_kept_buffers as usize,
        drives: drives.collect::<Result<_, String>>()?,
        spares: spares.collect::<Result<_, String>>()?,
        layout: Arc::new(plan_layout(&config.layout)?),
        rebalance: plan_rebalance(config.rebalance.as_ref())?,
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
        let write_quorum = set
            .write_quorum
            .map(|quorum| byte("layout.sets.write_quorum", quorum))
            .transpose()?;
        let (least, most) = ((set.data + 1).max((set.data + set.parity) / 2 + 1), set.data + set.parity);
        if let Some(quorum) = set.write_quorum.filter(|quorum| !(least..=most).contains(quorum)) {
            return Err(format!("layout.sets.write_quorum is {quorum}, expected {least} to {most}"));
        }
        Ok(SetLayout {
            id: set.id,
            data,
            parity,
            write_quorum,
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
    let write_offs = config.write_offs.iter().map(|write_off| WriteOff {
        epoch: write_off.epoch,
        sets: write_off.sets.clone(),
    });
    Ok(ClusterLayout {
        epoch: config.epoch,
        hash,
        write_offs: write_offs.collect(),
        sets: sets.collect::<Result<_, String>>()?,
        placements: plan_placements(config)?,
        nodes: nodes.collect::<Result<_, String>>()?,
    })
}

/// The incarnations of the members.
pub fn plan_incarnations(config: &LayoutConfig) -> IncarnationMap {
    config.nodes.iter().filter_map(|node| Some((node.id, node.incarnation?))).collect()
}

/// Reads the secrets that nodes share.
pub fn decode_secrets(secrets: &[String]) -> Result<Vec<Vec<u8>>, String> {
    let decoded = secrets.iter().enumerate().map(|(index, text)| {
        vec_from_hex(text).ok_or_else(|| {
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
