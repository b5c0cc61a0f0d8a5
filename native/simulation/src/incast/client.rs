//! Incast at a client: many nodes write blocks directly into its memory, through its port. Shows what its credit does about it.

use super::stub::{BLOCK_BYTES, start};
use super::{LONGEST, NETWORK_DELAY, PORT, key};
use futures_util::future::join_all;
use openlake_drive::{Request, WriteId};
use openlake_fabric::{LocalRegions, Regions, SimMemory};
use openlake_io::{PortCounts, Runtime, SimOptions, SimWorld};
use openlake_peer::{BlockPlace, ClientCredit, ClientRegion, Holders, Mesh, SharedPort, SlotId};
use std::cell::Cell;
use std::rc::Rc;

/// A GET on a set of 4 data slots has 16 deliveries of 4 blocks in flight.
const DELIVERIES: u64 = 16;
const BLOCKS: u32 = 4;
const DELIVERY_BYTES: u64 = BLOCKS as u64 * BLOCK_BYTES as u64;

/// What is simulated.
#[derive(Clone, Copy, Debug)]
pub struct ClientIncast {
    pub seed: u64,
    /// Nodes that hold blocks.
    pub senders: u32,
    /// Concurrent GETs of the client.
    pub requests: u64,
    /// The credit of its NIC, which it divides among them. `None`: no limit.
    pub credit_bytes: Option<u64>,
    /// What it reads in all.
    pub bytes: u64,
}

/// What the client's port saw.
#[derive(Debug)]
pub struct ClientOutcome {
    /// The throughput, as a fraction of the line rate.
    pub utilization: f64,
    pub port: PortCounts,
    /// Deliveries that their holders did not complete.
    pub declined: u64,
}

/// The node that serves the client's requests.
struct Coordinator {
    incast: ClientIncast,
    runtime: Runtime,
    mesh: Mesh,
    memory: SimMemory,
    started: Cell<u64>,
    declined: Cell<u64>,
}

impl ClientIncast {
    /// Runs until the client has everything.
    pub fn run(self) -> ClientOutcome {
        let options = SimOptions {
            network_delay: NETWORK_DELAY,
            ..SimOptions::default()
        };
        let (world, memory) = (SimWorld::new(self.seed, options), SimMemory::default());
        memory.set_port(PORT);
        let nodes = start(&world, self.senders, SharedPort::new(None), Some(&memory));
        let (runtime, mesh) = nodes[0].clone();
        let coordinator = Rc::new(Coordinator {
            incast: self,
            runtime: runtime.clone(),
            mesh,
            memory: memory.clone(),
            started: Cell::new(0),
            declined: Cell::new(0),
        });
        let requests = join_all((0..self.requests).map(|_| coordinator.clone().get()));
        let began = world.now();
        world.run(&runtime, requests, LONGEST);
        let (elapsed, port) = (world.now().since(began).as_secs_f64(), memory.port_counts());
        for (node, (_, mesh)) in (0..).zip(&nodes) {
            mesh.shutdown();
            world.stop_node(node);
        }
        ClientOutcome {
            utilization: port.bytes as f64 / elapsed / PORT.bytes_per_second as f64,
            port,
            declined: coordinator.declined.get(),
        }
    }
}

impl Coordinator {
    async fn get(self: Rc<Self>) {
        let regions = self.memory.of_node(&self.runtime);
        let own = LocalRegions::open(&*regions, (DELIVERIES * DELIVERY_BYTES) as usize).expect("simulated memory");
        let region = Regions::open(&*regions, own.remote()).await.expect("a simulated region");
        let credit = ClientCredit::new(self.incast.credit_bytes.map_or(u64::MAX, |bytes| bytes / self.incast.requests));
        let client = ClientRegion::new(&self.runtime, own.remote().clone(), region, credit, || true);
        join_all((0..DELIVERIES).map(|index| self.deliver_in_turn(&client, index * DELIVERY_BYTES))).await;
        client.close().await.expect("the coordinator writes nothing");
    }

    /// Asks one sender after the other for blocks.
    async fn deliver_in_turn(&self, client: &Rc<ClientRegion>, at: u64) {
        while self.started.get() * DELIVERY_BYTES < self.incast.bytes {
            let number = self.started.replace(self.started.get() + 1);
            let slot = SlotId {
                set: 1 + (number % u64::from(self.incast.senders)) as u32,
                slot: 0,
            };
            let request = Request::Blocks {
                key: key(),
                write_id: WriteId([1; 16]),
                first: 0,
                count: BLOCKS,
            };
            let places = BlockPlace::strided(at, BLOCK_BYTES as u64, BLOCKS as usize);
            let holders = Holders::new(self.runtime.now(), 1, 1);
            let delivered = self.mesh.deliver(slot, None, request, (client, places), &holders).await;
            self.declined.set(self.declined.get() + u64::from(delivered.is_none()));
        }
    }
}
