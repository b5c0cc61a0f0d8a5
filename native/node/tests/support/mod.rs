//! Nodes that run in the test's process, on folders and loopback ports.

use openlake_drive::{Adoption, DriveOptions, MountCheck};
use openlake_http::Tables;
use openlake_node::{
    ControlMessage, ControlPlane, Done, DrivePlan, IoEngine, Node, NodePlan, NodeSettings, NodeStatus, NoticeKind, Rdma, RdmaLinks,
    RdmaOptions, gather_status,
};
use openlake_peer::{ClusterLayout, NodeAddress, SetLayout, SlotId, SlotPlace};
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

const CORES: u32 = 4;
/// Only a hang takes this long.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// A folder that is removed after the test.
pub struct Folder(pub PathBuf);

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Passes on what is no mere line for the log.
pub struct Notices(pub Sender<(NoticeKind, String)>);

impl ControlPlane for Notices {
    fn ask(&self, _id: u64, message: ControlMessage) {
        panic!("no test here sends a request for the control plane: {message:?}");
    }
    fn notice(&self, kind: NoticeKind, message: String) {
        if kind != NoticeKind::Log {
            let _ = self.0.send((kind, message));
        }
    }
}

/// A free port below the range from which the kernel assigns, so that no other socket takes it. Each test file has its own `FIRST_PORT`.
pub fn free_address() -> SocketAddr {
    static NEXT: std::sync::atomic::AtomicU16 = std::sync::atomic::AtomicU16::new(crate::FIRST_PORT);
    let ports = std::iter::repeat_with(|| NEXT.fetch_add(1, std::sync::atomic::Ordering::Relaxed));
    let free = |port| TcpListener::bind(("127.0.0.1", port)).ok()?.local_addr().ok();
    ports.take(250).find_map(free).unwrap()
}

/// A cluster of one node, with a drive for each core.
pub fn plan(engine: &str, folder: &Path, listen_s3: SocketAddr) -> NodePlan {
    let listen_peer = free_address();
    let drives = (0..CORES).map(|index| {
        let path = folder.join(index.to_string());
        std::fs::create_dir_all(&path).unwrap();
        DrivePlan {
            index,
            slot: SlotId { set: 0, slot: index as u8 },
            options: DriveOptions {
                path,
                cluster: [1; 16],
                set: 0,
                slot: index,
                set_epoch: 1,
                mount_check: MountCheck::Directory,
                adoption: Adoption::Refuse,
                capacity_bytes: Some(1 << 30),
                cache_bytes: 4 << 20,
                index_bytes: 16 << 20,
                boot_at_least: 0,
            },
        }
    });
    let layout = ClusterLayout {
        epoch: 1,
        hash: [0; 16],
        write_offs: Vec::new(),
        sets: vec![SetLayout {
            id: 0,
            data: 2,
            parity: 2,
            write_quorum: None,
            weight: 100,
            slots: (0..CORES).map(|drive| SlotPlace { node: 0, drive }).collect(),
        }],
        placements: Default::default(),
        nodes: vec![NodeAddress {
            id: 0,
            address: listen_peer,
        }],
    };
    NodePlan {
        cluster: [1; 16],
        node: 0,
        incarnation: 0,
        incarnations: Default::default(),
        bootstrap: true,
        joining: false,
        master_keys: Vec::new(),
        secrets: vec![vec![0; 32]],
        peer_tls: None,
        layout: Arc::new(layout),
        rebalance: Default::default(),
        listen_s3,
        listen_s3_also: None,
        listen_peer,
        engine: IoEngine::new(engine).unwrap(),
        rdma: Rdma::new("off", RdmaOptions::default()).unwrap(),
        rdma_links: RdmaLinks::default(),
        cores: CORES as usize,
        settings: NodeSettings {
            peer_timeout_ms: 10_000,
            ..NodeSettings::default()
        },
        peer_budget_bytes: 16 << 20,
        body_budget_bytes: 8 << 20,
        kept_buffer_bytes: 1 << 20,
        drives: drives.collect(),
        spares: Vec::new(),
        folder: None,
    }
}

pub fn tables() -> Tables {
    Tables {
        region: "us-east-1".to_owned(),
        ..Tables::default()
    }
}

/// A callback, and what it is called with.
pub fn awaited() -> (Done, Receiver<Result<(), String>>) {
    let (sender, receiver) = channel();
    let done = move |result| {
        let _ = sender.send(result);
    };
    (Box::new(done), receiver)
}

pub fn status_of(node: &Arc<Node>) -> NodeStatus {
    let (sender, reported) = channel();
    let report = move |status: NodeStatus| {
        let _ = sender.send(status);
    };
    gather_status(node, Box::new(report));
    reported.recv_timeout(TIMEOUT).expect("the cores report")
}
