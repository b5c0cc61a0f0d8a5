//! Saturated drives serve at their rate, however many connections and users read from them.

use crate::read_costs::scene::{KIB, MIB, Object, PRODUCTION, Scene};
use openlake_object::{BucketView, Range, RequestAccount, StoreError, User};
use openlake_simulation::node::Serving;
use openlake_simulation::random::Random;
use std::cell::RefCell;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

const DRIVE_RATE: u64 = 2 * MIB;
const OBJECT_BYTES: u64 = 3 * MIB;
const MEASURED: Duration = Duration::from_secs(30);

/// Connections that repeat one kind of GET.
#[derive(Clone, Copy, Debug)]
struct Load {
    connections: usize,
    nodes: usize,
    users: usize,
    /// `None`: whole objects.
    range_bytes: Option<u64>,
}

const ONE_HOST: Load = Load {
    connections: 64,
    nodes: 1,
    users: 1,
    range_bytes: None,
};

#[derive(Clone, Debug, Default)]
struct Counts {
    served: u64,
    refused: u64,
    failed: Vec<StoreError>,
    is_over: bool,
    connections: usize,
}

#[derive(Debug)]
struct Outcome {
    counts: Counts,
    /// Of the rate of the twelve data drives.
    share: f64,
    /// For each byte of the blocks that were asked for.
    drive_bytes: f64,
}

async fn get(serving: &Serving, bucket: BucketView, object: Object, range: Option<Range>) -> Result<(), StoreError> {
    let (.., mut body) = serving.store.get(bucket, &object.key.into(), None, range).await?;
    while body.next().await.transpose()?.is_some() {}
    Ok(())
}

fn throttled() -> (Scene, Object) {
    let mut scene = Scene::of(PRODUCTION, |cluster| cluster.set_body_bytes(112 << 20));
    let object = scene.put_plain("object", OBJECT_BYTES);
    scene.cluster.run_for(Duration::from_secs(2));
    scene.cluster.throttle_drives(DRIVE_RATE);
    (scene, object)
}

fn measure(load: Load) -> Outcome {
    let ((mut scene, object), counts) = (throttled(), Rc::new(RefCell::new(Counts::default())));
    let (before, began) = (scene.totals()[2], scene.cluster.now());
    for connection in 0..load.connections {
        let (serving, counts, bucket) = (scene.servers()[connection % load.nodes].1.clone(), counts.clone(), scene.bucket);
        let (account, mut random) = (RequestAccount::new(|| true, None), Random::new(connection as u64));
        account.user.set(User::named(&format!("user {}", connection % load.users)));
        counts.borrow_mut().connections += 1;
        serving.runtime.clone().spawn(async move {
            while !counts.borrow().is_over {
                let range = load.range_bytes.map(|bytes| (random.below(OBJECT_BYTES / bytes) * bytes, bytes));
                let range = range.map(|(first, bytes)| Range::FromTo(first, first + bytes - 1));
                match account.run(pin!(get(&serving, bucket, object, range))).await {
                    Ok(()) => counts.borrow_mut().served += 1,
                    Err(error) => {
                        match error {
                            StoreError::Busy => counts.borrow_mut().refused += 1,
                            error => counts.borrow_mut().failed.push(error),
                        }
                        serving.runtime.sleep(Duration::from_secs(1)).await;
                    }
                }
            }
            counts.borrow_mut().connections -= 1;
        });
    }
    scene.cluster.run_for(MEASURED);
    counts.borrow_mut().is_over = true;
    while counts.borrow().connections > 0 {
        scene.cluster.run_for(Duration::from_millis(100));
    }
    let (counts, seconds) = (counts.take(), scene.cluster.now().since(began).as_secs_f64());
    let served_bytes = (counts.served * load.range_bytes.map_or(OBJECT_BYTES, |_| 128 * KIB)) as f64;
    let outcome = Outcome {
        counts,
        share: served_bytes / seconds / (12 * DRIVE_RATE) as f64,
        drive_bytes: (scene.totals()[2] - before) as f64 / served_bytes,
    };
    println!("{load:?}: {outcome:?}");
    outcome
}

fn assert_level(load: Load) -> Counts {
    let Outcome {
        counts,
        share,
        drive_bytes,
    } = measure(load);
    assert!(share >= 0.85 && drive_bytes <= 1.1 && counts.failed.is_empty(), "{load:?}");
    counts
}

#[test]
fn up_to_64_connections_get_the_rate_of_the_drives_and_no_error() {
    for (connections, nodes, users) in [(4, 1, 1), (16, 1, 1), (64, 1, 1), (64, 8, 1), (64, 8, 64)] {
        let load = Load {
            connections,
            nodes,
            users,
            ..ONE_HOST
        };
        assert_eq!(assert_level(load).refused, 0, "{load:?}");
    }
}

#[test]
fn beyond_that_reads_are_refused_before_any_work() {
    for nodes in [1, 8] {
        let load = Load {
            connections: 256,
            nodes,
            ..ONE_HOST
        };
        assert!(assert_level(load).refused > 0, "{load:?}");
    }
}

#[test]
fn ranges_are_not_reconstructed_because_their_drives_are_busy() {
    assert_level(Load {
        connections: 256,
        nodes: 8,
        range_bytes: Some(4 * KIB),
        ..ONE_HOST
    });
}

#[test]
fn a_drive_drops_the_reads_that_nobody_waits_for() {
    for is_killed in [false, true] {
        let (mut scene, object) = throttled();
        let (before, bucket) = (scene.totals()[2], scene.bucket);
        for _ in 0..64 {
            let serving = scene.servers()[7].1.clone();
            let patience = Duration::from_millis(if is_killed { 60_000 } else { 500 });
            let runtime = serving.runtime.clone();
            runtime.spawn(async move { drop(serving.runtime.timeout(patience, pin!(get(&serving, bucket, object, None))).await) });
        }
        scene.cluster.run_for(Duration::from_millis(500));
        if is_killed {
            scene.cluster.kill(7);
        }
        scene.cluster.run_for(Duration::from_secs(20));
        let read_bytes = scene.totals()[2].saturating_sub(before);
        assert!(read_bytes < 24 * OBJECT_BYTES, "{read_bytes}, killed: {is_killed}");
    }
}
