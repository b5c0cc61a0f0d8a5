//! Reads into a client's memory: holders deliver their own blocks, and nothing is written after the client has taken the memory back.

use bytes::Bytes;
use openlake_checksum::crc64;
use openlake_drive::mutation::{Mutation, switch_on};
use openlake_fabric::{LocalRegion, LocalRegions, Regions, SimMemory};
use openlake_io::SimOptions;
use openlake_object::{BucketView, ClientCredit, ClientRegion, Condition, Purpose, PutTarget, Range, StoreError};
use openlake_peer::RDMA_QUARANTINE;
use openlake_simulation::client::region::fill;
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::{ValueBody, content};
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(600);
const SECOND: Duration = Duration::from_secs(1);
const BLOCK_BYTES: u64 = 128 << 10;
/// Ends with a short stripe.
const SIZE_BYTES: u64 = (6 << 20) + 70_001;
const NODES: usize = 4;
static KEY: Bytes = Bytes::from_static(b"key");

/// Four nodes with one object.
struct Stored {
    cluster: Cluster,
    memory: SimMemory,
    bucket: BucketView,
}

/// A GET as its client sees it.
struct Get {
    region: Box<dyn LocalRegion>,
    is_connected: Rc<Cell<bool>>,
    response: Rc<RefCell<Option<Result<u64, StoreError>>>>,
}

impl Stored {
    fn new(seed: u64) -> Stored {
        let shape = Shape {
            data: 2,
            parity: 2,
            nodes: NODES,
            sets: 1,
            has_minimal_quorum: false,
        };
        let (mut cluster, memory) = (
            Cluster::new(seed, (shape, 1), SimOptions::default(), History::default()),
            SimMemory::default(),
        );
        cluster.share_memory(&memory);
        cluster.start_all();
        assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
        cluster.end_bootstrap();
        let serving = cluster.serving(0).expect("node 0 serves");
        let store = serving.store.clone();
        let bucket = cluster.run_on(&serving.runtime, LIMIT, async move {
            let bucket = store.catalog.create_bucket("b").await.expect("a bucket");
            let (key, condition) = (KEY.clone(), Condition::None);
            let mut body = ValueBody::new(0, SIZE_BYTES, 1 << 18);
            store.put(PutTarget { bucket, key, condition }, &mut body).await.expect("an object");
            bucket
        });
        cluster.run_for(SECOND);
        let bucket = bucket.expect("the object is stored");
        Stored { cluster, memory, bucket }
    }

    /// Starts a GET through a node. The client takes its memory back as soon as it has the response.
    fn get(&self, node: usize, (first, length): (u64, u64), credit_bytes: u64) -> Get {
        let serving = self.cluster.serving(node).expect("the node serves");
        let (runtime, store) = (serving.runtime.clone(), serving.store.clone());
        let regions = self.memory.of_node(&runtime);
        let get = Get {
            region: LocalRegions::open(&*regions, length as usize).expect("simulated memory"),
            is_connected: Rc::new(Cell::new(true)),
            response: Rc::default(),
        };
        let (remote, is_connected, response) = (get.region.remote().clone(), get.is_connected.clone(), get.response.clone());
        let (memory, bucket) = (self.memory.clone(), self.bucket);
        serving.runtime.spawn(async move {
            let range = Some(Range::FromTo(first, first + length - 1));
            let (_, _, _, body) = store.get_for(Purpose::Region, bucket, &KEY, None, range).await.expect("the object");
            let region = Regions::open(&*regions, &remote).await.expect("a simulated region");
            let credit = ClientCredit::new(credit_bytes);
            let client = ClientRegion::new(&runtime, remote.clone(), region, credit, move || is_connected.get());
            let outcome = fill(&client, body).await;
            memory.take_back(&remote);
            response.replace(Some(outcome));
        });
        get
    }

    fn run_until(&mut self, step: Duration, condition: impl Fn() -> bool) {
        let began = self.cluster.now();
        while !condition() {
            assert!(self.cluster.now().since(began) < 10 * SECOND, "the GET does not advance");
            self.cluster.run_for(step);
        }
    }

    /// Reads a range and verifies it. Returns the bytes that other nodes delivered.
    fn read(&mut self, node: usize, (first, length): (u64, u64), credit_bytes: u64) -> u64 {
        let mesh = self.cluster.serving(node).expect("the node serves").mesh;
        let delivered = || mesh.peers().iter().map(|peer| peer.rdma.delivered_bytes).sum::<u64>();
        let before = delivered();
        let get = self.get(node, (first, length), credit_bytes);
        self.run_until(Duration::from_millis(1), || get.response.borrow().is_some());
        let expected = content(0, first, length as usize);
        assert_eq!(get.response.take(), Some(Ok(crc64(&expected))), "{length} bytes from {first}");
        assert!(get.region.bytes(length as usize) == expected, "{length} bytes from {first}");
        delivered() - before
    }
}

#[test]
fn every_byte_of_a_large_object_comes_from_the_node_that_stores_it() {
    let mut stored = Stored::new(1);
    let delivered: u64 = (0..NODES).map(|node| stored.read(node, (0, SIZE_BYTES), 1 << 20)).sum();
    // Each block is remote for all nodes but one.
    assert_eq!(delivered, (NODES as u64 - 1) * SIZE_BYTES);
}

#[test]
fn any_range_arrives_with_any_credit_and_with_a_node_down() {
    let mut stored = Stored::new(2);
    let ranges = [
        (0, 1),
        (1, 2 * BLOCK_BYTES),
        (BLOCK_BYTES, 4 * BLOCK_BYTES),
        (BLOCK_BYTES + 5, 3 << 20),
        (SIZE_BYTES - 400_000, 399_999),
        (SIZE_BYTES - 400_000, 400_000),
    ];
    for down in [None, Some(1), Some(2), Some(3)] {
        if let Some(node) = down {
            stored.cluster.start_all();
            assert!(stored.cluster.wait_until_serving(LIMIT));
            stored.cluster.run_for(5 * SECOND);
            stored.cluster.kill(node);
        }
        for range in ranges {
            for credit_bytes in [50_000, BLOCK_BYTES, 4 << 20] {
                stored.read(0, range, credit_bytes);
            }
        }
    }
    assert_eq!(stored.memory.problems(), Vec::<String>::new());
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    KillCoordinator,
    PauseCoordinator,
    IsolateCoordinator,
    PauseHolders,
}

/// Interrupts a GET. Its client gives up and reuses the memory after the quarantine, and only then does the fault end.
fn late_writes(seed: u64, fault: Fault, mutation: Option<Mutation>) -> Vec<String> {
    let mut stored = Stored::new(seed);
    let coordinator = seed as usize % NODES;
    let others = || (0..NODES).filter(move |node| *node != coordinator);
    switch_on(mutation);
    let (memory, before) = (stored.memory.clone(), stored.memory.counts().bytes);
    let get = stored.get(coordinator, (0, SIZE_BYTES), BLOCK_BYTES);
    stored.run_until(Duration::from_micros(20), || memory.counts().bytes > before + seed * BLOCK_BYTES);
    assert!(get.response.borrow().is_none(), "the GET ended before the fault");
    let cluster = &mut stored.cluster;
    let set_connected = |cluster: &mut Cluster, connected: bool| {
        for other in others() {
            cluster.set_connected(coordinator, other, connected);
            cluster.set_connected(other, coordinator, connected);
        }
    };
    match fault {
        Fault::KillCoordinator => cluster.kill(coordinator),
        Fault::PauseCoordinator => cluster.pause(coordinator),
        Fault::IsolateCoordinator => set_connected(cluster, false),
        Fault::PauseHolders => others().for_each(|node| cluster.pause(node)),
    }
    cluster.run_for(SECOND);
    get.is_connected.set(false);
    cluster.run_for(RDMA_QUARANTINE);
    memory.take_back(get.region.remote());
    match fault {
        Fault::KillCoordinator => cluster.start(coordinator),
        Fault::PauseCoordinator => cluster.resume(coordinator),
        Fault::IsolateCoordinator => set_connected(cluster, true),
        Fault::PauseHolders => others().for_each(|node| cluster.resume(node)),
    }
    cluster.run_for(20 * SECOND);
    switch_on(None);
    memory.problems()
}

const SEEDS: u64 = 8;

#[test]
fn nothing_is_written_after_the_response_or_the_quarantine() {
    for fault in [
        Fault::KillCoordinator,
        Fault::PauseCoordinator,
        Fault::IsolateCoordinator,
        Fault::PauseHolders,
    ] {
        for seed in 1..=SEEDS {
            assert_eq!(late_writes(seed, fault, None), Vec::<String>::new(), "{fault:?}, seed {seed}");
        }
    }
}

fn is_found(fault: Fault, mutation: Mutation) -> bool {
    (1..=SEEDS).any(|seed| !late_writes(seed, fault, Some(mutation)).is_empty())
}

#[test]
fn a_lease_that_counts_from_its_arrival_is_found() {
    assert!(is_found(Fault::PauseHolders, Mutation::LeaseFromArrival));
}

#[test]
fn a_coordinator_that_ignores_a_closed_connection_is_found() {
    assert!(is_found(Fault::PauseCoordinator, Mutation::DisconnectIgnored));
}
