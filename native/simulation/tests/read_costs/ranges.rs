//! A range costs a read quorum and the blocks that it touches.

use super::scene::{Cost, KIB, MIB, Object, PRODUCTION, Scene, read, target};
use openlake_drive::{Request, Want};
use openlake_object::{AskedEncryption, Range, StoreError};
use openlake_peer::SlotId;
use openlake_simulation::interceptor::Action;
use openlake_simulation::node::Serving;
use openlake_simulation::random::Random;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::{ValueBody, content};
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

const BLOCK: u64 = 128 * KIB;
const STRIPE: u64 = 12 * BLOCK;

fn span(first: u64, length: u64) -> Option<Range> {
    Some(Range::FromTo(first, first + length - 1))
}

fn random_ranges(size: u64, count: usize) -> Vec<Option<Range>> {
    let mut random = Random::new(size);
    (0..count).map(|_| span(random.below(size - 4 * KIB), 4 * KIB)).collect()
}

/// After the caches are warm.
fn random_cost(scene: &mut Scene, object: Object, size: u64) -> Cost {
    scene.cost(object, random_ranges(size, 300));
    scene.cost(object, random_ranges(size - 1, 300))
}

#[test]
fn a_random_range_costs_one_block() {
    let mut scene = Scene::of(PRODUCTION, |cluster| cluster.encrypt());
    let is_within = |cost: &Cost, calls, peer_kib, times: f64| {
        cost.calls <= calls && cost.device_reads <= 1.2 * times && cost.drive_kib <= 160.0 * times && cost.peer_kib <= peer_kib
    };
    let plain = scene.put_plain("plain", 16 * MIB);
    let cost = random_cost(&mut scene, plain, 16 * MIB);
    assert!(is_within(&cost, 3.2, 16.0, 1.0), "{cost:?}");

    let encrypted = scene.put("encrypted", 16 * MIB, AskedEncryption::Cluster);
    let cost = random_cost(&mut scene, encrypted, 16 * MIB);
    assert!(is_within(&cost, 6.4, 80.0, 2.0), "{cost:?}");

    // The manifest of the first is on every slot, and that of the second is coded.
    for (key, count) in [("few parts", 2), ("many parts", 27)] {
        let object = scene.put_in_parts(key, count, 5 * MIB);
        let cost = random_cost(&mut scene, object, u64::from(count) * 5 * MIB);
        assert!(is_within(&cost, 4.2, 16.0, 1.0), "{key}: {cost:?}");
    }
}

#[test]
fn a_range_of_up_to_a_stripe_reads_only_its_blocks() {
    let mut scene = Scene::of(PRODUCTION, |_| ());
    // The last stripe has blocks of 96 KiB.
    let size = 2 * STRIPE + 12 * 96 * KIB;
    let object = scene.put_plain("key", size);
    scene.cost(object, [None]);
    let cases = [
        (span(1, 1), 3, 128),
        (span(BLOCK - 1, 2), 3, 256),
        (span(STRIPE - 1, 2), 3, 256),
        (span(BLOCK + 1, 5 * BLOCK), 6, 6 * 128),
        (span(STRIPE, STRIPE), 12, 12 * 128),
        (span(1, STRIPE), 13, 13 * 128),
        (span(2 * STRIPE + BLOCK, 100), 4, 96),
        (span(size - 10, MIB), 10, 96),
        (Some(Range::Last(100)), 4, 96),
        (Some(Range::From(size - 100)), 4, 96),
    ];
    for (range, most_calls, drive_kib) in cases {
        // The nodes read a few records of their own meanwhile.
        let cost = scene.cost(object, [range; 16]);
        assert!(cost.calls <= f64::from(most_calls) + 0.5, "{range:?}: {cost:?}");
        assert_eq!(cost.drive_kib, f64::from(drive_kib), "{range:?}: {cost:?}");
    }
}

#[test]
fn every_range_of_every_size_is_right_in_any_shape() {
    for shape in [PRODUCTION, Shape::one_set(2, 2), Shape::one_set(1, 2)] {
        let mut scene = Scene::of(shape, |cluster| cluster.encrypt());
        let (mut random, stripe) = (Random::new(2), u64::from(shape.data) * BLOCK);
        for size in [
            1,
            1727,
            1728,
            8 * KIB,
            8 * KIB + 1,
            100 * KIB,
            stripe - 1,
            stripe + 1,
            2 * stripe + 5,
        ] {
            for asked in [AskedEncryption::ByBucket, AskedEncryption::Cluster] {
                let object = scene.put("key", size, asked);
                let mut range = |number| {
                    let (first, most) = (random.below(size), 1 << random.below(22));
                    match number % 4 {
                        0 => Some(Range::Last(1 + random.below(most))),
                        1 => Some(Range::From(first)),
                        2 => span(0, 1 + random.below(most)),
                        _ => span(first, 1 + random.below(most)),
                    }
                };
                scene.cost(object, Vec::from_iter((0..16).map(&mut range)));
            }
        }
    }
}

#[test]
fn the_block_of_a_damaged_late_or_dead_holder_is_reconstructed() {
    let mut interceptor = None;
    let mut scene = Scene::of(PRODUCTION, |cluster| interceptor = Some(cluster.intercept()));
    let objects = [scene.put_plain("single", 6 * MIB), scene.put_in_parts("parts", 1, 6 * MIB)];
    let reconstructed = |scene: &Scene| scene.servers()[0].1.store.degraded_reads().reconstructed_blocks;

    // The damage is outside the range, but in its block.
    let damaged = content(1, 2 * BLOCK + 50_000, 64);
    assert_eq!(scene.cluster.corrupt_occurrences(2, SlotId { set: 0, slot: 2 }, &damaged), 2);
    for object in objects {
        let before = reconstructed(&scene);
        scene.cost(object, [span(2 * BLOCK, 4 * KIB)]);
        assert_eq!(reconstructed(&scene), before + 1);
    }

    let late = interceptor.expect("an interceptor").add(Action::Hold, |call| call.to.slot == 3);
    for object in objects {
        let began = scene.cluster.now();
        scene.cost(object, [span(3 * BLOCK, 4 * KIB)]);
        assert!(scene.cluster.now().since(began) < Duration::from_millis(500));
    }
    late.end();

    // Until the damage is healed.
    scene.cluster.run_for(Duration::from_secs(20));
    scene.cluster.kill(6);
    scene.cluster.kill(7);
    for object in objects {
        let cost = random_cost(&mut scene, object, 6 * MIB);
        assert!(cost.drive_kib < 4.0 * 128.0, "only a sixth of the blocks is lost: {cost:?}");
    }
}

#[test]
fn every_range_hears_a_read_quorum_whatever_is_cached() {
    let mut interceptor = None;
    let mut scene = Scene::of(PRODUCTION, |cluster| interceptor = Some(cluster.intercept()));
    let object = scene.put_in_parts("key", 1, 5 * MIB);
    scene.cost(object, [span(0, 100)]);
    let is_for_head = |want: &Want| !matches!(want, Want::Slice(_));
    let interceptor = interceptor.expect("an interceptor");
    interceptor.add(Action::Lose, move |call| {
        call.to.slot >= 2 && matches!(call.request, Request::Read { want, .. } if is_for_head(want))
    });
    let read = scene.on(0, async move |store, bucket| read(&store, bucket, object, span(0, 100)).await);
    assert!(matches!(read, Err(StoreError::Unavailable(_))), "{read:?}");
}

#[test]
fn a_read_during_overwrites_has_the_bytes_of_one_version_and_never_of_an_older_one() {
    for size in [4 * KIB, 100 * KIB, STRIPE + 100 * KIB] {
        let mut scene = Scene::of(PRODUCTION, |_| ());
        let (object, newest) = (scene.put_plain("key", size), Rc::new(Cell::new(1)));
        let (Serving { runtime, store, .. }, bucket, acknowledged) = (scene.servers().remove(0).1, scene.bucket, newest.clone());
        runtime.clone().spawn(async move {
            for value in 2.. {
                if store
                    .put(target(bucket, "key"), &mut ValueBody::new(value, size, MIB))
                    .await
                    .is_ok()
                {
                    acknowledged.update(|newest| newest.max(value));
                }
                runtime.sleep(Duration::from_millis(3)).await;
            }
        });
        let mut random = Random::new(size);
        for round in (0..).take_while(|round| *round < 120 || newest.get() <= 5) {
            assert!(round < 2000, "{size} bytes: only {} writes", newest.get());
            // Its two drives miss writes, but still serve readers.
            scene.cluster.set_connected(0, 1, round % 40 < 20);
            let (range, before) = (span(random.below(size), 4 * KIB).filter(|_| round % 3 > 0), newest.get());
            let value = scene.on(1 + round % 7, async move |store, bucket| read(&store, bucket, object, range).await);
            let value = value.unwrap_or_else(|error| panic!("{size} bytes, round {round}: {error}"));
            assert!(value >= before, "{value} after {before}");
            newest.update(|newest| newest.max(value));
        }
    }
}
