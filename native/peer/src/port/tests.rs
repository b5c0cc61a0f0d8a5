//! Grants of one port, in simulated time.

use super::*;
use futures_util::FutureExt;
use openlake_io::{SimOptions, SimWorld};
use std::cell::Cell;
use std::rc::Rc;

const KIB: u64 = 1 << 10;
const SECOND: Duration = Duration::from_secs(1);

fn world(seed: u64) -> (SimWorld, Runtime) {
    let world = SimWorld::new(seed, SimOptions::default());
    let runtime = world.start_node(1, [10, 0, 0, 1].into());
    (world, runtime)
}

#[test]
fn a_grant_waits_until_there_is_room_and_a_large_one_until_it_is_alone() {
    let (world, runtime) = world(1);
    let port = Port::new(&runtime, SharedPort::new(Some(300 * KIB)));
    let shared = port.shared.clone();
    let grants = async move {
        let first = port.request_grant(2, Urgency::Read, 200 * KIB).await;
        let second = port.request_grant(2, Urgency::Read, 100 * KIB).await;
        let mut large = Box::pin(port.request_grant(3, Urgency::Read, 5000 * KIB));
        assert!(large.as_mut().now_or_never().is_none());
        assert!(
            port.request_grant(2, Urgency::Read, 1).now_or_never().is_none(),
            "nobody passes those who wait"
        );
        first.arrived();
        assert!(large.as_mut().now_or_never().is_none());
        drop(second);
        let large = large.now_or_never().expect("it is alone");
        assert_eq!(port.shared.status().in_flight_bytes, 5000 * KIB);
        drop(large);
    };
    world.run(&runtime, grants, SECOND);
    let status = shared.status();
    assert_eq!(status.in_flight_bytes, 0);
    assert_eq!((status.grants[0].bytes, status.grants[0].waited), (5300 * KIB, 1));
}

#[test]
fn what_hangs_elsewhere_blocks_the_port_only_for_a_moment() {
    let (world, runtime) = world(1);
    let port = Port::new(&runtime, SharedPort::new(Some(KIB)));
    let began = world.now();
    let grants = async move {
        let hangs = port.request_grant(2, Urgency::Healing, KIB).await;
        drop(port.request_grant(3, Urgency::Read, KIB).await);
        hangs
    };
    let hangs = world.run(&runtime, grants, SECOND);
    assert!(world.now().since(began) < 2 * COUNTED_FOR);
    drop(hangs);
}

#[test]
fn canceled_requests_leak_no_grant() {
    for seed in 1..=20 {
        let (world, runtime) = world(seed);
        let port = Port::new(&runtime, SharedPort::new(Some(256 * KIB)));
        let ended = Rc::new(Cell::new(0));
        for _ in 0..200 {
            let (port, clock, ended) = (port.clone(), runtime.clone(), ended.clone());
            let random = || world.random();
            let (node, urgency, bytes) = (random() as u32 % 5, Urgency::ALL[random() as usize % 3], random() % (300 * KIB));
            let (starts, timeout, takes) = (random() % 800, random() % 1000, random() % 300);
            runtime.spawn(async move {
                clock.sleep(Duration::from_micros(starts)).await;
                let grant = async {
                    let grant = port.request_grant(node, urgency, bytes).await;
                    clock.sleep(Duration::from_micros(takes)).await;
                    grant.arrived();
                };
                let _ = clock.timeout(Duration::from_micros(timeout), grant).await;
                ended.set(ended.get() + 1);
            });
        }
        // Shorter than the time after which a leaked grant expires.
        world.run_for(COUNTED_FOR / 2);
        assert_eq!(ended.get(), 200, "seed {seed}");
        assert_eq!(port.shared.status().in_flight_bytes, 0, "seed {seed}");
        assert!(port.shared.lock().queue.is_empty(), "seed {seed}");
    }
}
