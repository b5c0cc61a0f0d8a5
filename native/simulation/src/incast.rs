//! Incast: many nodes send to one at the same time, through a port with a speed and a shallow buffer. Shows what pacing does about it.
//!
//! The links, grants and receive windows are the product's. Its drives are replaced by a stub that returns every block after a short delay,
//! so that the network is the only bottleneck.

pub mod client;
pub mod direct;
mod stub;

use bytes::Bytes;
use futures_util::future::join_all;
use openlake_drive::{Answer, Chunk, Key, Request, Space, StagePart, Want, WriteId};
use openlake_io::{PortCounts, Runtime, SimOptions, SimPort, SimWorld};
use openlake_peer::{Mesh, PortStatus, SharedPort, SlotId, Urgency, User};
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;
use stub::{BLOCK_BYTES, start};

/// 100 Gb/s, and what a switch of 32 ports has for each of them.
const PORT: SimPort = SimPort {
    bytes_per_second: 12_500_000_000,
    buffer_bytes: 2 << 20,
};
/// Within a cluster.
const NETWORK_DELAY: (Duration, Duration) = (Duration::from_micros(5), Duration::from_micros(20));
/// Blocks that a client reads or stores at once.
const BLOCKS: u64 = 8;
/// Blocks in one request of an upload, as in a coordinator's full batch.
const UPLOADED_BLOCKS: usize = 4;
/// A request that takes longer has failed.
const LONGEST: Duration = Duration::from_secs(60);
/// One in this many clients gives up before it has everything.
const GIVES_UP: usize = 16;

/// Who wants the bytes that arrive at the port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Load {
    /// Clients of the node behind it: it asks the others for blocks.
    Reads,
    /// Clients of the others: they store blocks there.
    Uploads,
}

/// What is simulated.
#[derive(Clone, Copy, Debug)]
pub struct Incast {
    pub seed: u64,
    pub load: Load,
    /// Nodes that send, and as many clients.
    pub senders: u32,
    pub pacing: Pacing,
    /// Reads or uploads in all.
    pub pieces: usize,
}

/// How the port is paced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pacing {
    /// The window has no limit: memory is the only limit.
    Off,
    /// A fixed receive window of this many bytes.
    Fixed(u64),
    /// The port finds out how many.
    On,
}

/// What clients and port saw.
pub struct Outcome {
    /// Not all were done within a minute.
    pub is_stuck: bool,
    /// How long each read or upload took, the fastest first.
    pub pieces: Vec<Duration>,
    /// The same of small requests that were sent meanwhile.
    pub small: Vec<Duration>,
    pub bytes_per_second: f64,
    pub port: PortCounts,
    pub grants: PortStatus,
}

/// The time within which this part of them ended.
pub fn percentile(sorted: &[Duration], part: f64) -> Duration {
    let index = (sorted.len() as f64 * part) as usize;
    sorted.get(index.min(sorted.len().saturating_sub(1))).copied().unwrap_or_default()
}

/// What all clients share.
struct Clients {
    load: Load,
    nodes: Vec<(Runtime, Mesh)>,
    left: Cell<usize>,
    ended: Cell<usize>,
    pieces: RefCell<Vec<Duration>>,
    small: RefCell<Vec<Duration>>,
    chunk: Chunk,
}

impl Incast {
    /// Runs until all clients are done.
    pub fn run(self) -> Outcome {
        let options = SimOptions {
            network_delay: NETWORK_DELAY,
            port: Some(PORT),
            ..SimOptions::default()
        };
        let world = SimWorld::new(self.seed, options);
        let window_bytes = match self.pacing {
            Pacing::Off => Some(u64::MAX),
            Pacing::Fixed(bytes) => Some(bytes),
            Pacing::On => None,
        };
        let port = SharedPort::new(window_bytes);
        let clients = Rc::new(Clients {
            load: self.load,
            nodes: start(&world, self.senders, port.clone(), None),
            left: Cell::new(self.pieces),
            ended: Cell::new(0),
            pieces: RefCell::default(),
            small: RefCell::default(),
            chunk: Chunk::new(&Bytes::from(vec![1; UPLOADED_BLOCKS * BLOCK_BYTES]), 17),
        });
        let (began, before) = (world.now(), world.port_counts(0));
        for client in 1..=self.senders {
            let node = if self.load == Load::Reads { 0 } else { client as usize };
            clients.nodes[node].0.spawn(clients.clone().go_on(node));
        }
        clients.nodes[0].0.spawn(clients.clone().ask_on());
        let is_stuck = !world.run_until(|| clients.ended.get() >= self.pieces, LONGEST);
        let (elapsed, counts) = (world.now().since(began).as_secs_f64(), world.port_counts(0));
        // The last answers may still be on their way.
        world.run_for(Duration::from_millis(1));
        let grants = port.status();
        for (node, (_, mesh)) in (0..).zip(&clients.nodes) {
            mesh.shutdown();
            world.stop_node(node);
        }
        let (mut pieces, mut small) = (clients.pieces.take(), clients.small.take());
        pieces.sort_unstable();
        small.sort_unstable();
        Outcome {
            is_stuck,
            pieces,
            small,
            bytes_per_second: (counts.bytes - before.bytes) as f64 / elapsed,
            port: counts,
            grants,
        }
    }
}

impl Clients {
    /// Reads or stores one piece after the other.
    async fn go_on(self: Rc<Clients>, node: usize) {
        let runtime = &self.nodes[node].0;
        while let Some(left) = self.left.get().checked_sub(1) {
            self.left.set(left);
            let began = runtime.now();
            let step = if self.load == Load::Uploads { UPLOADED_BLOCKS } else { 1 };
            let piece = join_all((0..BLOCKS).step_by(step).map(|index| self.move_blocks(node, index)));
            let timeout = if left.is_multiple_of(GIVES_UP) {
                Duration::from_micros(runtime.random_u64() % 1000)
            } else {
                LONGEST
            };
            if runtime.timeout(timeout, piece).await.is_ok() {
                self.pieces.borrow_mut().push(runtime.now().since(began));
            }
            self.ended.set(self.ended.get() + 1);
        }
    }

    async fn move_blocks(&self, node: usize, index: u64) {
        let (runtime, mesh) = &self.nodes[node];
        let write_id = WriteId([1; 16]);
        loop {
            let (slot, request, grant) = match self.load {
                Load::Reads => {
                    let slot = self.any_sender();
                    let grant = mesh.request_grant(User::NODE, slot, Urgency::Read, BLOCK_BYTES as u64);
                    let blocks = Request::Blocks {
                        key: key(),
                        write_id,
                        first: 0,
                        count: 1,
                    };
                    (slot, blocks, grant)
                }
                Load::Uploads => {
                    let stage = Request::Stage(StagePart {
                        key: key(),
                        write_id,
                        block_shift: 17,
                        shard_length: 0,
                        offset: index << 17,
                        chunk: self.chunk.clone(),
                    });
                    (SlotId { set: 0, slot: 0 }, stage, None)
                }
            };
            let grant = match grant {
                Some(grant) => Some(grant.await),
                None => None,
            };
            if let Ok(Answer::Blocks(_) | Answer::Staged { .. }) = mesh.call(slot, None, request, LONGEST).await {
                return grant.into_iter().for_each(|grant| grant.arrived());
            }
            // After heavy loss the link is considered dead. It reconnects.
            runtime.sleep(Duration::from_millis(50)).await;
        }
    }

    /// Small requests of the node behind the port: they should hardly notice.
    async fn ask_on(self: Rc<Clients>) {
        let (runtime, mesh) = &self.nodes[0];
        while self.left.get() > 0 {
            let began = runtime.now();
            let request = Request::Read {
                key: key(),
                want: Want::Heads,
            };
            if mesh.call(self.any_sender(), None, request, LONGEST).await.is_ok() {
                self.small.borrow_mut().push(runtime.now().since(began));
            }
            runtime.sleep(Duration::from_micros(100)).await;
        }
    }

    fn any_sender(&self) -> SlotId {
        let senders = self.nodes.len() as u64 - 1;
        SlotId {
            set: 1 + (self.nodes[0].0.random_u64() % senders) as u32,
            slot: 0,
        }
    }
}

fn key() -> Key {
    Key {
        bucket: 1,
        space: Space::Object,
        name: Bytes::from_static(b"key"),
    }
}
