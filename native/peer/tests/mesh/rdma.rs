//! Bulk by RDMA into the peer's memory regions, with fallback to the link.

use crate::cluster::{BLOCK_BYTES, Identity, Node, SECOND, block, key, slot, stage};
use crate::simulated::{World, on_seeds};
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::join_all;
use openlake_drive::{Answer, Ballot, Request, ShardBytes, StagePart, WriteId};
use openlake_fabric::{LocalRegion, LocalRegions, Regions, SimMemory, SimTransferFaults};
use openlake_io::{Instant, Runtime};
use openlake_peer::{BlockPlace, ClientCredit, ClientRegion, Delivered, Holders, RemoteMemory};
use std::time::Duration;

const COUNT: u32 = 6;

/// How a simulated node takes part.
pub fn remote_memory(memory: &SimMemory, runtime: &Runtime) -> RemoteMemory {
    let regions = memory.of_node(runtime);
    RemoteMemory::new(runtime, regions.clone(), regions, 16 << 20)
}

pub fn blocks() -> Request {
    Request::Blocks {
        key: key(),
        write_id: WriteId([1; 16]),
        first: 3,
        count: COUNT,
    }
}

/// Reads blocks and stages bytes, and verifies both whichever path they took.
pub fn exchange(world: &World, round: u8) {
    let expected = ShardBytes {
        write_id: WriteId([1; 16]),
        first: 3,
        blocks: (3..3 + COUNT).map(|index| Some(block(index))).collect(),
    };
    assert_eq!(world.ask(2, blocks(), 5 * SECOND), Ok(Answer::Blocks(expected)));
    let body = Bytes::from(vec![round; 300_000]);
    let staged = world.ask(2, stage(body.clone()), 5 * SECOND);
    assert_eq!(staged, Ok(Answer::Staged { min_ballot: Ballot::ZERO }));
    let seen = world.nodes[1].seen.borrow();
    assert!(matches!(seen.last(), Some(Request::Stage(StagePart { chunk, .. })) if chunk.concat() == body));
}

#[test]
fn blocks_and_uploads_go_into_the_memory_of_the_other_node() {
    on_seeds(|seed| {
        let memory = SimMemory::default();
        let world = World::with_memory(seed, 2, None, &memory);
        (0..10).for_each(|round| exchange(&world, round));
        let moved = u64::from(COUNT) * BLOCK_BYTES as u64 + 300_000;
        assert_eq!(memory.counts().bytes, 10 * moved);
        assert_eq!(paths(&world), [("rdma", "", 10 * moved)]);
        assert_eq!(memory.problems(), Vec::<String>::new());
    });
}

#[test]
fn bulk_comes_over_the_link_within_a_second_when_nics_fail_and_by_them_when_they_work_again() {
    on_seeds(|seed| {
        let memory = SimMemory::default();
        let world = World::with_memory(seed, 2, None, &memory);
        for faults in [(1000, 0, 0), (0, 1000, 0), (0, 0, 1000), (200, 300, 200)] {
            let (lost, late, refused) = faults;
            memory.set_faults(SimTransferFaults { lost, late, refused });
            for round in 0..10 {
                let began: Instant = world.world.now();
                exchange(&world, round);
                // Two requests, each of which may have to abandon a region.
                assert!(world.world.now().since(began) < 2 * SECOND, "with {faults:?}");
                world.world.run_for(Duration::from_millis(500));
            }
        }
        memory.set_faults(SimTransferFaults::default());
        world.world.run_for(60 * SECOND);
        let before = memory.counts().transfers;
        exchange(&world, 0);
        assert!(memory.counts().transfers > before);
        assert_eq!(memory.problems(), Vec::<String>::new());
    });
}

/// The paths that the bulk of node 1's requests has taken, with their reasons and bytes.
pub fn paths(world: &World) -> Vec<(&'static str, &'static str, u64)> {
    let used = world.nodes[0].mesh.transfers().into_iter().filter(|transfer| transfer.bytes > 0);
    used.map(|transfer| (transfer.path, transfer.reason, transfer.bytes)).collect()
}

#[test]
fn requests_that_are_dropped_cost_no_regions() {
    let memory = SimMemory::default();
    let world = World::with_memory(1, 2, None, &memory);
    for round in 0..100 {
        let mesh = world.nodes[0].mesh.clone();
        world.run(async move {
            for request in [blocks(), stage(Bytes::from(vec![0; 1 << 20]))] {
                assert!(mesh.call(slot(1), None, request, SECOND).now_or_never().is_none());
            }
        });
        exchange(&world, round);
    }
    assert!(matches!(paths(&world)[..], [("rdma", ..)]), "{:?}", paths(&world));
}

#[test]
fn requests_beyond_the_memory_of_a_peer_wait_for_it() {
    let memory = SimMemory::default();
    let world = World::with_memory(1, 2, None, &memory);
    let mesh = world.nodes[0].mesh.clone();
    let answers = world.run(async move {
        let body = Bytes::from(vec![0; 1 << 20]);
        join_all((0..40).map(|_| mesh.call(slot(1), None, stage(body.clone()), SECOND))).await
    });
    assert!(answers.iter().all(Result::is_ok));
    assert_eq!(paths(&world), [("rdma", "", 40 << 20)]);
}

#[test]
fn a_peer_without_rdma_is_the_reason_for_the_fallback() {
    let memory = SimMemory::default();
    let mut world = World::with_memory(1, 2, None, &memory);
    restart_with(&mut world, 2, |_| Identity::node(2));
    (0..3).for_each(|round| exchange(&world, round));
    assert!(matches!(paths(&world)[..], [("tcp", "peer_declined", _)]), "{:?}", paths(&world));
}

fn strided(first: u64, stride: u64) -> Vec<BlockPlace> {
    BlockPlace::strided(first, stride, COUNT as usize)
}

/// Node 1 has node 2 deliver to a region with a credit of two blocks, and waits as it would before a response.
fn deliver(world: &World, memory: &SimMemory, region: &dyn LocalRegion, request: Request, places: Vec<BlockPlace>) -> Delivered {
    let (runtime, mesh, remote) = (world.runtimes[0].clone(), world.nodes[0].mesh.clone(), region.remote().clone());
    let regions = memory.of_node(&runtime);
    world.run(async move {
        let open = Regions::open(&*regions, &remote).await.expect("a simulated region");
        let client = ClientRegion::new(&runtime, remote, open, ClientCredit::new(2 * BLOCK_BYTES as u64), || true);
        let holders = Holders::new(runtime.now(), 1, 1);
        let delivered = mesh.deliver(slot(1), None, request, (&client, places), &holders).await;
        client.close().await.expect("node 1 writes nothing");
        delivered
    })
}

#[test]
fn blocks_go_into_the_memory_of_a_client_or_nothing_does() {
    on_seeds(|seed| {
        let memory = SimMemory::default();
        let world = World::with_memory(seed, 2, None, &memory);
        let client = memory.of_node(&world.runtimes[0]);
        let (first, stride) = (1000, 2 * BLOCK_BYTES as u64);
        let length = first + u64::from(COUNT) * stride;
        let mut delivered = 0;
        for (lost, late, refused) in [(0, 0, 0), (0, 1000, 0), (0, 0, 500), (100, 100, 100), (0, 0, 0)] {
            memory.set_faults(SimTransferFaults { lost, late, refused });
            // Longer than any backoff after a failure.
            world.world.run_for(31 * SECOND);
            for _ in 0..5 {
                world.world.run_for(Duration::from_millis(200));
                let region = LocalRegions::open(&*client, length as usize).expect("simulated memory");
                let outcome = deliver(&world, &memory, &*region, blocks(), strided(first, stride));
                // Even after a failure, no write may still arrive.
                let bytes = region.bytes(length as usize);
                let Some(blocks) = outcome else { continue };
                delivered += 1;
                for (index, (block, start)) in blocks.iter().zip((first..).step_by(stride as usize)).enumerate() {
                    assert_eq!((block.length as usize, block.checksum), (BLOCK_BYTES, index as u64 + 3));
                    let there = &bytes[start as usize..start as usize + BLOCK_BYTES];
                    assert!(there.iter().all(|byte| *byte == index as u8 + 3), "block {index}");
                }
            }
        }
        assert!(delivered >= 10, "{delivered}");
        assert_eq!(memory.problems(), Vec::<String>::new());
    });
}

#[test]
fn a_drive_that_is_slow_delivers_nothing() {
    let memory = SimMemory::default();
    let world = World::with_memory(1, 2, None, &memory);
    let client = memory.of_node(&world.runtimes[0]);
    let region = LocalRegions::open(&*client, 1 << 20).expect("simulated memory");
    let never = Request::Prepare {
        key: key(),
        ballot: Ballot::ZERO,
    };
    let began = world.world.now();
    assert_eq!(deliver(&world, &memory, &*region, never, strided(0, 0)), None);
    assert!(world.world.now().since(began) < SECOND);
}

pub fn with_memory(memory: RemoteMemory) -> Identity {
    Identity {
        remote_memory: Some(memory),
        ..Identity::node(0)
    }
}

/// Replaces a node by one with the memory and the certificates of an identity.
pub fn restart_with(world: &mut World, id: u32, identity: impl FnOnce(&Runtime) -> Identity) {
    let address = world.layout.nodes[id as usize - 1].address;
    world.world.stop_node(id);
    let runtime = world.world.start_node(id, address.ip());
    let Identity { remote_memory, tls, .. } = identity(&runtime);
    let identity = Identity {
        boot: 2,
        remote_memory,
        tls,
        ..Identity::node(id)
    };
    let node = Node::start(&runtime, identity, address);
    node.join(&world.layout);
    (world.runtimes[id as usize - 1], world.nodes[id as usize - 1]) = (runtime, node);
    world.world.run_for(5 * SECOND);
    world.until(|world| world.nodes[0].is_linked(2));
}
