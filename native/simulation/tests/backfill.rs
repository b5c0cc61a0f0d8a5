//! The backfill's pipeline: its order, its cursor, its batches and its throttle; and the scrub across restarts.

use bytes::Bytes;
use futures_util::future::join_all;
use openlake_drive::mutation::{Mutation, switch_on};
use openlake_drive::{Answer, Ballot, Drive, Key, Request, ScrubProgress, Space};
use openlake_io::SimOptions;
use openlake_object::{BucketView, Condition, HealOptions, HealStatus, PutTarget, Store};
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::interceptor::Action;
use openlake_simulation::node::usual_healing;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::{ValueBody, content};
use std::cell::Cell;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

const FOUR: Shape = Shape {
    data: 2,
    parity: 2,
    nodes: 4,
    sets: 1,
    has_minimal_quorum: false,
};
const LIMIT: Duration = Duration::from_secs(600);
const SCRUB_EVERY: Duration = Duration::from_secs(100);
/// Erasure-coded, with inline shards.
const SMALL_BYTES: u64 = 400;
const CLIENTS: usize = 16;
/// Holds a parity shard, so reads through node 0 do not reach it.
const REPLACED: usize = 3;

fn key(number: usize) -> Bytes {
    Bytes::from(format!("key-{number:04}"))
}

fn distant() -> SimOptions {
    SimOptions {
        network_delay: (Duration::from_millis(15), Duration::from_millis(16)),
        ..SimOptions::default()
    }
}

/// A cluster with three cores a node, and `count` objects of `bytes` each.
fn filled(count: usize, bytes: u64, world: SimOptions) -> (Cluster, BucketView) {
    fill(Cluster::new(7, (FOUR, 3), world, History::default()), count, bytes)
}

fn fill(mut cluster: Cluster, count: usize, bytes: u64) -> (Cluster, BucketView) {
    cluster.set_healing(HealOptions {
        compare_every: Duration::from_secs(100_000),
        scrub_every: SCRUB_EVERY,
        ..usual_healing()
    });
    cluster.start_all();
    assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
    cluster.end_bootstrap();
    let serving = cluster.serving(0).expect("node 0 serves");
    let (runtime, store) = (serving.runtime, serving.store);
    let bucket = cluster.run_on(&runtime, LIMIT, async move {
        let bucket = store.catalog.create_bucket("b").await.expect("a bucket");
        write(&store, bucket, 0..count, bytes).await;
        bucket
    });
    cluster.run_for(Duration::from_secs(2));
    (cluster, bucket.expect("the objects are written in time"))
}

async fn write(store: &Store, bucket: BucketView, numbers: Range<usize>, bytes: u64) {
    let writers = if bytes == SMALL_BYTES { CLIENTS } else { 1 };
    let writing = numbers.clone().take(writers).map(|first| async move {
        for number in (first..numbers.end).step_by(writers) {
            let target = PutTarget {
                bucket,
                key: key(number),
                condition: Condition::None,
            };
            let mut body = ValueBody::new(number as u64, bytes, 65_536);
            store.put(target, &mut body).await.expect("an object is stored");
        }
    });
    join_all(writing).await;
}

async fn read(store: &Store, bucket: BucketView, number: usize) {
    let name = key(number);
    let (info, _, _, mut body) = store.get(bucket, &name, None, None).await.expect("an object is found");
    let mut bytes = Vec::new();
    while let Some(piece) = body.next().await {
        bytes.extend_from_slice(&piece.expect("a piece"));
    }
    assert!(bytes == content(number as u64, 0, info.size as usize), "object {number}");
}

fn status(cluster: &Cluster, node: usize) -> HealStatus {
    let statuses = cluster.serving(node).map(|serving| serving.store.drives.heal_status());
    statuses.and_then(|all| all.into_values().next()).unwrap_or_default()
}

/// Replaces a drive, and calls `watch` until it is filled.
fn replace(cluster: &mut Cluster, mut watch: impl FnMut(&Cluster)) {
    const STEP: Duration = Duration::from_micros(500);
    cluster.wipe(REPLACED);
    cluster.start(REPLACED);
    for _ in 0..LIMIT.as_micros() / STEP.as_micros() {
        cluster.run_for(STEP);
        if cluster.is_filled(REPLACED) {
            return;
        }
        watch(cluster);
    }
    panic!("the drive is not filled: {}", cluster.healing(REPLACED));
}

/// Reads every object with the help of the replaced drive's shard.
fn assert_shards_are_right(cluster: &mut Cluster, bucket: BucketView, count: usize) {
    cluster.run_for(Duration::from_secs(5));
    cluster.cut_power(0);
    cluster.cut_power(1);
    let serving = cluster.serving(REPLACED).expect("the node serves");
    let (runtime, store) = (serving.runtime, serving.store);
    let done = cluster.run_on(&runtime, LIMIT, async move {
        for number in 0..count {
            read(&store, bucket, number).await;
        }
    });
    assert!(done.is_some());
}

/// Whether the drive had written at least as many shards as there are keys behind its cursor, at all times.
fn cursor_follows_the_fills(mutation: Option<Mutation>) -> bool {
    switch_on(mutation);
    // A round trip takes longer than storing the cursor. Otherwise the fills catch up with a premature cursor before it is seen.
    let (mut cluster, bucket) = filled(4_000, SMALL_BYTES, distant());
    let (mut moved, mut follows) = (false, true);
    replace(&mut cluster, |cluster| {
        let cursor = cluster
            .serving(REPLACED)
            .and_then(|serving| serving.drives.first()?.heal_progress().healed);
        let Some(cursor) = cursor.filter(|cursor| cursor.bucket == bucket.id) else {
            return;
        };
        // The cursor is the last name of a range, and a zero byte.
        let digits = cursor.name.get(4..8).and_then(|digits| std::str::from_utf8(digits).ok());
        let Some(last) = digits.and_then(|digits| digits.parse::<u64>().ok()) else {
            return;
        };
        moved = true;
        follows &= status(cluster, REPLACED).objects > last;
    });
    switch_on(None);
    assert!(moved, "the cursor was never seen");
    follows
}

#[test]
fn the_cursor_passes_only_keys_that_are_filled() {
    assert!(cursor_follows_the_fills(None));
    assert!(!cursor_follows_the_fills(Some(Mutation::CursorAhead)));
}

/// The first names that a drive holds, from a key on.
async fn names_from(drive: &Drive, bucket: BucketView, number: usize) -> Vec<Bytes> {
    let request = Request::HealScan {
        bucket: bucket.id,
        space: Space::Object,
        from: key(number),
        limit: 100,
        barrier: Ballot::ZERO,
    };
    match drive.handle_own(request).await {
        Answer::Page { rows, .. } => rows.iter().map(|row| Bytes::copy_from_slice(row.name)).collect(),
        _ => Vec::new(),
    }
}

#[test]
fn the_objects_with_the_fewest_shards_are_filled_first_although_their_keys_are_last() {
    const ORDINARY: usize = 2_500;
    const ENDANGERED: usize = 50;
    const BEHIND: u32 = 2;
    const DEAD: usize = 5;
    let six = Shape {
        parity: 4,
        nodes: 6,
        ..FOUR
    };
    let mut cluster = Cluster::new(7, (six, 1), SimOptions::default(), History::default());
    let interceptor = cluster.intercept();
    let (mut cluster, bucket) = fill(cluster, ORDINARY, SMALL_BYTES);
    // One drive misses the last objects and cannot heal them.
    interceptor.add(Action::Lose, |call| call.from == BEHIND);
    let missing = interceptor.add(Action::Lose, |call| u32::from(call.to.slot) == BEHIND);
    let serving = cluster.serving(0).expect("node 0 serves");
    let (runtime, store) = (serving.runtime, serving.store);
    let writing = async move { write(&store, bucket, ORDINARY..ORDINARY + ENDANGERED, SMALL_BYTES).await };
    cluster.run_on(&runtime, LIMIT, writing).expect("the objects are written in time");
    cluster.run_for(Duration::from_secs(2));
    missing.end();
    cluster.cut_power(DEAD);

    // How many of the endangered objects the drive holds when it first holds the first key.
    let held = Rc::new(Cell::new(None));
    replace(&mut cluster, |cluster| {
        let Some(serving) = cluster.serving(REPLACED).filter(|_| held.get().is_none()) else {
            return;
        };
        let (drive, held) = (serving.drives[0].clone(), held.clone());
        serving.runtime.spawn(async move {
            if names_from(&drive, bucket, 0).await.first() == Some(&key(0)) {
                let endangered = names_from(&drive, bucket, ORDINARY).await.len();
                held.set(held.get().or(Some(endangered)));
            }
        });
    });
    assert_eq!(held.get(), Some(ENDANGERED));
}

#[test]
fn small_shards_are_read_in_batches() {
    let (mut cluster, bucket) = filled(1_000, SMALL_BYTES, SimOptions::default());
    // Batches are not counted; a read of one key is.
    let single_reads = |cluster: &Cluster| -> u64 {
        let sources = (0..REPLACED).flat_map(|node| cluster.open_drives(node));
        sources.map(|drive| drive.requests()).sum()
    };
    let before = single_reads(&cluster);
    replace(&mut cluster, |_| {});
    let reads = single_reads(&cluster) - before;
    assert!(reads < 500, "{reads} single reads for 2,000 shards");
    assert_shards_are_right(&mut cluster, bucket, 1_000);
}

#[test]
fn large_shards_are_reconstructed_on_a_node_with_several_cores() {
    let (mut cluster, bucket) = filled(5, 3_000_001, SimOptions::default());
    replace(&mut cluster, |_| {});
    assert_shards_are_right(&mut cluster, bucket, 5);
}

#[test]
fn clients_of_another_node_throttle_a_backfill_which_still_ends_and_estimates_its_time() {
    const COUNT: usize = 6_000;
    let (mut cluster, bucket) = filled(COUNT, SMALL_BYTES, distant());
    let serving = cluster.serving(0).expect("node 0 serves");
    let is_over = Rc::new(Cell::new(false));
    for number in 0..CLIENTS {
        let (store, is_over) = (serving.store.clone(), is_over.clone());
        serving.runtime.spawn(async move {
            while !is_over.get() {
                read(&store, bucket, number).await;
            }
        });
    }
    let (mut throttled, mut estimated) = (false, false);
    replace(&mut cluster, |cluster| {
        let status = status(cluster, REPLACED);
        throttled |= status.throttled;
        estimated |= status.backfilling && status.seconds_left > 0 && status.bytes_left > 0;
    });
    is_over.set(true);
    assert!(throttled && estimated, "throttled: {throttled}, estimated: {estimated}");
}

#[test]
fn a_node_that_restarts_more_often_than_it_scrubs_still_scrubs() {
    let (mut cluster, _) = filled(50, SMALL_BYTES, SimOptions::default());
    let mut scrubbed = Vec::new();
    for _ in 0..3 {
        cluster.run_for(SCRUB_EVERY * 2 / 5);
        scrubbed.push(status(&cluster, 0).scrub_objects >= 50);
        cluster.restart(0);
        assert!(cluster.wait_until_serving(LIMIT));
    }
    assert_eq!(scrubbed, [false, false, true]);
}

#[test]
fn an_interrupted_scrub_continues_at_its_stored_position() {
    let (mut cluster, bucket) = filled(50, SMALL_BYTES, SimOptions::default());
    let serving = cluster.serving(0).expect("node 0 serves");
    let drive = serving.drives[0].clone();
    let progress = ScrubProgress {
        due_ms: 1,
        next: Some(Key::new(bucket.id, Space::Object, key(30))),
    };
    let stored = cluster.run_on(&serving.runtime, LIMIT, async move { drive.store_scrub_progress(&progress).await });
    assert_eq!(stored, Some(Ok(())));
    drop(serving);
    cluster.cut_power(0);
    cluster.start(0);
    assert!(cluster.wait_until_serving(LIMIT));
    cluster.run_for(SCRUB_EVERY / 5);
    assert_eq!(status(&cluster, 0).scrub_objects, 20);
}
