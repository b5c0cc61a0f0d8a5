//! Commit marks share the sends of later requests on a busy link, and leave without them otherwise.

use crate::cluster::{SECOND, key, publish_inline, read, slot};
use crate::simulated::{World, on_seeds};
use bytes::Bytes;
use openlake_drive::{Ballot, Request};
use openlake_peer::{DEFAULT_BUDGET_BYTES, Mesh};
use std::time::Duration;

const WRITES: u64 = 20;

fn mark() -> Request {
    Request::MarkCommitted {
        key: key(),
        ballot: Ballot::ZERO,
    }
}

fn sends(mesh: &Mesh) -> u64 {
    mesh.peers().iter().map(|peer| peer.sends).sum()
}

fn marks_arrived(world: &World) -> usize {
    world.nodes[1].seen.borrow().iter().filter(|request| **request == mark()).count()
}

/// Closes the mesh of node 1. Returns the simulated time that this took.
fn close(world: &World) -> Duration {
    let (mesh, runtime) = (world.nodes[0].mesh.clone(), world.runtimes[0].clone());
    world.run(async move {
        let started = runtime.now();
        mesh.close().await;
        Duration::from_nanos(runtime.now().0 - started.0)
    })
}

/// Node 1 calls node 2, sends a mark and pauses, as it does for a client that writes one object at a time. Returns how many marks left
/// during the pauses.
fn marks_sent_alone(world: &World, pause: Duration) -> u64 {
    let (mesh, runtime) = (world.nodes[0].mesh.clone(), world.runtimes[0].clone());
    world.run(async move {
        let mut alone = 0;
        for _ in 0..WRITES {
            mesh.call(slot(1), None, read(), SECOND).await.expect("an answer");
            let before = sends(&mesh);
            mesh.piggyback(slot(1), mark());
            runtime.sleep(pause).await;
            alone += sends(&mesh) - before;
        }
        alone
    })
}

#[test]
fn marks_wait_for_the_next_request_only_on_a_busy_link() {
    on_seeds(|seed| {
        let world = World::with(seed, 2, DEFAULT_BUDGET_BYTES, None);
        assert_eq!(marks_sent_alone(&world, Duration::from_millis(1)), 1, "only the first");
        // Too short for a ping, which would take the last mark along.
        world.world.run_for(Duration::from_millis(100));
        assert_eq!(marks_arrived(&world) as u64, WRITES, "the last mark needs no request");
        assert_eq!(marks_sent_alone(&world, Duration::from_millis(1)), 1, "the link was idle");
        assert_eq!(marks_sent_alone(&world, Duration::from_millis(10)), WRITES);
    });
}

#[test]
fn closing_sends_a_held_mark_without_delay() {
    on_seeds(|seed| {
        let world = World::with(seed, 2, DEFAULT_BUDGET_BYTES, None);
        assert_eq!(marks_sent_alone(&world, Duration::from_micros(500)), 1, "only the first");
        assert_eq!(marks_arrived(&world) as u64, WRITES - 1, "the last mark is held");
        let took = close(&world);
        assert!(took < Duration::from_millis(1), "it waited {took:?} for the mark's delay");
        world.world.run_for(Duration::from_millis(100));
        assert_eq!(marks_arrived(&world) as u64, WRITES);
    });
}

#[test]
fn closing_gives_up_on_a_peer_that_stopped_receiving() {
    on_seeds(|seed| {
        let world = World::with(seed, 2, DEFAULT_BUDGET_BYTES, None);
        world.world.pause_node(2);
        // More than the socket's buffers hold, so the send never completes.
        for _ in 0..32 {
            world.nodes[0].mesh.send(slot(1), publish_inline(Bytes::from(vec![1; 32 << 10])));
        }
        let took = close(&world);
        assert!((SECOND / 2..3 * SECOND).contains(&took), "{took:?} is not the timeout of a ping");
    });
}
