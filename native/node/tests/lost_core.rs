//! A core that dies on a running node. The other cores continue to serve, and get all new connections.

use openlake_drive::{Adoption, DriveOptions, MountCheck};
use openlake_http::{ControlRequest, Tables};
use openlake_node::{
    ControlPlane, Done, DrivePlan, IoEngine, NodePlan, NodeSettings, NodeStatus, NoticeKind, Rdma, RdmaLinks, RdmaOptions, gather_status,
    start, stop,
};
use openlake_peer::{ClusterLayout, NodeAddress, SetLayout, SlotId, SlotPlace};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

const CORES: u32 = 4;
const CONNECTIONS: usize = 50;
/// Only a hang takes this long.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A folder that is removed after the test.
struct Folder(PathBuf);

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Passes on what is no mere line for the log.
struct Notices(Sender<(NoticeKind, String)>);

impl ControlPlane for Notices {
    fn ask(&self, _id: u64, request: ControlRequest) {
        panic!("no test here sends a request for the control plane: {request:?}");
    }
    fn notice(&self, kind: NoticeKind, message: String) {
        if kind != NoticeKind::Log {
            let _ = self.0.send((kind, message));
        }
    }
}

/// A free port below the range from which the kernel assigns, so that no other socket takes it.
fn free_address() -> SocketAddr {
    static NEXT: std::sync::atomic::AtomicU16 = std::sync::atomic::AtomicU16::new(19_500);
    let ports = std::iter::repeat_with(|| NEXT.fetch_add(1, std::sync::atomic::Ordering::Relaxed));
    let free = |port| TcpListener::bind(("127.0.0.1", port)).ok()?.local_addr().ok();
    ports.take(500).find_map(free).unwrap()
}

/// A cluster of one node, with a drive for each core.
fn plan(engine: &str, folder: &Path, listen_s3: SocketAddr) -> NodePlan {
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
            weight: 100,
            slots: (0..CORES).map(|drive| SlotPlace { node: 0, drive }).collect(),
        }],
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
        master_keys: Vec::new(),
        secrets: vec![vec![0; 32]],
        peer_tls: None,
        layout: Arc::new(layout),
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

fn tables() -> Tables {
    Tables {
        region: "us-east-1".to_owned(),
        ..Tables::default()
    }
}

/// A callback, and what it is called with.
fn awaited() -> (Done, Receiver<Result<(), String>>) {
    let (sender, receiver) = channel();
    let done = move |result| {
        let _ = sender.send(result);
    };
    (Box::new(done), receiver)
}

fn ask_whether_it_lives(address: SocketAddr) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    stream
        .write_all(b"GET /-/live HTTP/1.1\r\nHost: node\r\nConnection: close\r\n\r\n")
        .unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("a core answers");
    answer
}

#[test]
fn a_core_that_dies_leaves_all_new_connections_to_the_others() {
    for engine in ["auto", "poll"] {
        let folder = Folder(std::env::temp_dir().join(format!("openlake-dying-core-{}-{engine}", std::process::id())));
        let address = free_address();
        let (sender, notices) = channel();
        let (done, started) = awaited();
        let node = start(plan(engine, &folder.0, address), tables(), Arc::new(Notices(sender)), done);
        assert_eq!(started.recv_timeout(TIMEOUT), Ok(Ok(())));

        let remote = node.remote(1).expect("core 1 runs");
        remote.post(Box::new(|_runtime| panic!("this panic is part of the test")));
        let notice = notices.recv_timeout(TIMEOUT).expect("the death is reported");
        assert_eq!(
            notice,
            (NoticeKind::CoreLost, "core 1 died: this panic is part of the test".to_owned())
        );
        let (sender, reported) = channel();
        let report = move |status: NodeStatus| {
            let _ = sender.send(status);
        };
        gather_status(&node, Box::new(report));
        let status = reported.recv_timeout(TIMEOUT).expect("the other cores report");
        let serving = status.drives.iter().filter(|drive| drive.state != "Failed");
        assert_eq!(serving.map(|drive| drive.record.index).collect::<Vec<_>>(), [0, 2, 3]);
        for _ in 0..CONNECTIONS {
            let answer = ask_whether_it_lives(address);
            assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
        }

        let (done, stopped) = awaited();
        stop(&node, done);
        assert_eq!(stopped.recv_timeout(TIMEOUT), Ok(Ok(())));
    }
}
