//! Bulk by RDMA into the peer's memory regions, with fallback to the link.

use crate::ca::Ca;
use crate::cluster::{BLOCK_BYTES, Identity, Node, SECOND, block, key, slot, stage};
use crate::simulated::{World, on_seeds};
use bytes::Bytes;
use openlake_drive::{Answer, Ballot, Request, ShardBytes, StagePart, WriteId};
use openlake_fabric::{LocalRegion, LocalRegions, RegionPool, Regions, SimMemory, SimTransferFaults};
use openlake_io::{Instant, Runtime};
use openlake_peer::{BlockOffsets, ClientCredit, ClientRegion, Delivered, RemoteMemory, Versions};
use std::time::Duration;

const COUNT: u32 = 6;

/// How a simulated node takes part.
pub fn remote_memory(memory: &SimMemory, runtime: &Runtime) -> RemoteMemory {
    let regions = memory.of_node(runtime);
    RemoteMemory {
        others: regions.clone(),
        own: RegionPool::new(regions, 16 << 20),
        least_bytes: 64 << 10,
        allow_with_tls: false,
    }
}

fn blocks() -> Request {
    Request::Blocks {
        key: key(),
        write_id: WriteId([1; 16]),
        first: 3,
        count: COUNT,
    }
}

/// Reads blocks and stages bytes, and verifies both whichever path they took.
fn exchange(world: &World, round: u8) {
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

#[test]
fn nothing_leaves_a_link_with_tls() {
    let memory = SimMemory::default();
    let world = World::with_memory(1, 2, Some(Ca::new().certify(&["10.0.0.1", "10.0.0.2"])), &memory);
    (0..3).for_each(|round| exchange(&world, round));
    assert_eq!(memory.counts().transfers, 0);
}

/// Node 1 has node 2 deliver to a region with a credit of two blocks, and waits as it would before a response.
fn deliver(world: &World, memory: &SimMemory, region: &dyn LocalRegion, request: Request, place: BlockOffsets) -> Delivered {
    let (runtime, mesh, remote) = (world.runtimes[0].clone(), world.nodes[0].mesh.clone(), region.remote().clone());
    let regions = memory.of_node(&runtime);
    world.run(async move {
        let open = Regions::open(&*regions, &remote).await.expect("a simulated region");
        let client = ClientRegion::new(&runtime, remote, open, ClientCredit::new(2 * BLOCK_BYTES as u64), || true);
        let delivered = mesh.deliver(slot(1), None, request, &client, place).await;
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
                let outcome = deliver(&world, &memory, &*region, blocks(), BlockOffsets { first, stride });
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
    assert_eq!(
        deliver(&world, &memory, &*region, never, BlockOffsets { first: 0, stride: 0 }),
        None
    );
    assert!(world.world.now().since(began) < SECOND);
}

/// Replaces a node by one that supports these versions.
fn restart_with(world: &mut World, memory: &SimMemory, id: u32, versions: Versions) {
    let address = world.layout.nodes[id as usize - 1].address;
    world.world.stop_node(id);
    let runtime = world.world.start_node(id, address.ip());
    let identity = Identity {
        boot: 2,
        versions,
        remote_memory: Some(remote_memory(memory, &runtime)),
        ..Identity::node(id)
    };
    let node = Node::start(&runtime, identity, address);
    node.join(&world.layout);
    (world.runtimes[id as usize - 1], world.nodes[id as usize - 1]) = (runtime, node);
    world.world.run_for(5 * SECOND);
    world.until(|world| world.nodes[0].is_linked(2));
}

#[test]
fn a_delivery_needs_a_coordinator_with_leases_and_a_holder_that_confirms_its_writes() {
    for (old, newest) in [(0, 2), (1, 2), (1, 3), (1, 4)] {
        let memory = SimMemory::default();
        let mut world = World::with_memory(1, 2, None, &memory);
        let versions = Versions {
            newest,
            ..Versions::SPOKEN
        };
        restart_with(&mut world, &memory, old + 1, versions);
        let client = memory.of_node(&world.runtimes[0]);
        let region = LocalRegions::open(&*client, BLOCK_BYTES).expect("simulated memory");
        let delivered = deliver(&world, &memory, &*region, blocks(), BlockOffsets { first: 0, stride: 0 });
        assert_eq!((delivered.is_some(), memory.counts().transfers > 0), (newest == 4, newest == 4));
    }
}
