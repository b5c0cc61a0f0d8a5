//! The nodes of an incast: one reader, and many with a stub for a drive. Each of these knows only the reader, as they do not communicate
//! with each other.

use bytes::Bytes;
use openlake_drive::{Answer, Ballot, Block, KeyState, Placements, Request, Route, ShardBytes};
use openlake_fabric::{Regions, SimMemory};
use openlake_io::{Runtime, SimWorld};
use openlake_peer::{
    Answering, ClusterLayout, DEFAULT_BUDGET_BYTES, LocalDrive, Mesh, MeshOptions, NodeAddress, SetLayout, SharedPort, SlotId, SlotPlace,
    SlotServer, Versions,
};
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

pub const BLOCK_BYTES: usize = 128 << 10;
/// Reading one from a drive takes this, and up to as much again.
const DRIVE_MICROSECONDS: u64 = 80;

struct Stub {
    runtime: Runtime,
    block: Bytes,
}

impl SlotServer for Stub {
    fn handle(&self, _: Route, request: Request) -> Answering {
        let (runtime, bytes) = (self.runtime.clone(), self.block.clone());
        Box::pin(async move {
            let delay = DRIVE_MICROSECONDS + runtime.random_u64() % DRIVE_MICROSECONDS;
            match request {
                Request::Blocks {
                    write_id, first, count, ..
                } => {
                    runtime.sleep(Duration::from_micros(delay)).await;
                    let block = Block {
                        bytes,
                        checksum: 0,
                        verified: true,
                    };
                    let blocks = vec![Some(block); count as usize];
                    Answer::Blocks(ShardBytes { write_id, first, blocks })
                }
                Request::Stage(_) => {
                    runtime.sleep(Duration::from_micros(delay)).await;
                    Answer::Staged { min_ballot: Ballot::ZERO }
                }
                _ => Answer::State {
                    state: KeyState::default(),
                    shard: None,
                },
            }
        })
    }
    fn generation(&self) -> u32 {
        1
    }
}

fn address(node: u32) -> SocketAddr {
    let [.., high, low] = node.to_be_bytes();
    SocketAddr::new(IpAddr::from([10, 0, high, low]), 9001)
}

/// Each node has one slot, that of the set with its number.
fn layout(nodes: impl Iterator<Item = u32> + Clone) -> Arc<ClusterLayout> {
    let set = |node| SetLayout {
        id: node,
        data: 1,
        parity: 1,
        write_quorum: None,
        weight: 1,
        slots: vec![SlotPlace { node, drive: 0 }],
    };
    let at = |node| NodeAddress {
        id: node,
        address: address(node),
    };
    Arc::new(ClusterLayout {
        placements: Placements::default(),
        epoch: 1,
        hash: [1; 16],
        write_offs: Vec::new(),
        sets: nodes.clone().map(set).collect(),
        nodes: nodes.map(at).collect(),
    })
}

/// Starts node 0, whose port is given, and the other nodes. Returns all of them once they are linked.
/// With `memory` they can write into the regions of clients.
pub fn start(world: &SimWorld, senders: u32, port: Arc<SharedPort>, memory: Option<&SimMemory>) -> Vec<(Runtime, Mesh)> {
    let block = Bytes::from(vec![1; BLOCK_BYTES]);
    let start = |node: u32, layout: Arc<ClusterLayout>, port: Arc<SharedPort>| {
        let runtime = world.start_node(node, address(node).ip());
        let drive = LocalDrive {
            slot: SlotId { set: node, slot: 0 },
            drive: Some(Rc::new(Stub {
                runtime: runtime.clone(),
                block: block.clone(),
            })),
            owner: runtime.remote(),
        };
        let options = MeshOptions {
            cluster: [1; 16],
            node,
            boot: 1,
            versions: Versions::SPOKEN,
            budget_bytes: DEFAULT_BUDGET_BYTES,
            port,
            regions: memory.map(|memory| memory.of_node(&runtime) as Rc<dyn Regions>),
            remote_memory: None,
            secrets: vec![b"the secret of a simulated cluster".to_vec()],
            tls: None,
            layout,
            clock: Arc::default(),
            fences: Arc::default(),
            drives: vec![drive],
            listen: Some(address(node)),
        };
        let mesh = Mesh::start(&runtime, options).expect("simulated nodes can listen");
        (runtime, mesh)
    };
    let mut nodes = vec![start(0, layout(0..=senders), port)];
    nodes.extend((1..=senders).map(|node| start(node, layout([0, node].into_iter()), SharedPort::new(None))));
    let is_linked = |(_, mesh): &(Runtime, Mesh)| mesh.peers().iter().all(|peer| peer.connected);
    let all_linked = || nodes.iter().all(is_linked);
    assert!(world.run_until(all_linked, Duration::from_secs(60)), "some nodes are not linked");
    nodes
}
