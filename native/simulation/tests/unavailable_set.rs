//! One erasure set is unavailable (protocol.md, "Copies of records"): records stay readable, nodes start, a change works or is refused
//! before it is stored, and what was revoked stays refused.

mod moving;

use bytes::Bytes;
use openlake_io::SimOptions;
use openlake_object::{BucketQuery, BucketView, Condition, SignerView, Store, StoreError};
use openlake_peer::WriteOff;
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::shape::Shape;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(300);
/// Enough for records of each kind in every set.
const BUCKETS: usize = 12;

fn start(shape: Shape) -> Cluster {
    let mut cluster = Cluster::new(11, (shape, 1), SimOptions::default(), History::default());
    cluster.start_all();
    assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
    cluster.end_bootstrap();
    cluster.run_for(Duration::from_secs(10));
    cluster
}

/// Sets of 2 + 2, each on four nodes of its own.
fn separate_sets(sets: usize) -> Shape {
    Shape {
        data: 2,
        parity: 2,
        nodes: 4 * sets,
        sets,
        has_minimal_quorum: false,
    }
}

fn on<T: 'static>(cluster: &mut Cluster, node: usize, work: impl AsyncFnOnce(Store) -> T + 'static) -> T {
    let serving = cluster.serving(node).expect("the node serves");
    let done = cluster.run_on(&serving.runtime, LIMIT, work(serving.store.clone()));
    done.expect("an end")
}

fn restart(cluster: &mut Cluster, nodes: &[usize]) {
    nodes.iter().for_each(|node| cluster.kill(*node));
    nodes.iter().for_each(|node| cluster.start(*node));
    assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
}

fn name(number: usize) -> String {
    format!("bucket-{number:02}")
}

async fn write(store: &Store, bucket: &str, text: Option<&str>) -> Result<(), StoreError> {
    let text = text.map(|text| Bytes::from(text.to_owned()));
    store.catalog.write_bucket_settings(bucket, "policy", text, Condition::None).await
}

async fn read(store: &Store, bucket: &str) -> Result<Option<String>, StoreError> {
    Ok(store.catalog.read_bucket_settings(bucket, "policy").await?.map(|found| found.text))
}

/// Every third policy is removed again, and one is too large to lie inside its record.
fn policy(number: usize) -> Option<String> {
    (!number.is_multiple_of(3)).then(|| format!("policy {number}").repeat(if number == 1 { 30_000 } else { 1 }))
}

/// Returns the signers of keys that were restricted or deleted since.
async fn fill(store: Store) -> Vec<SignerView> {
    let mut revoked = Vec::new();
    for number in 0..BUCKETS {
        store.catalog.create_bucket(&name(number)).await.expect("create");
        write(&store, &name(number), Some("replaced")).await.expect("write");
        write(&store, &name(number), policy(number).as_deref()).await.expect("write");
        let key = format!(".openlake.key.{number}");
        let record = store.catalog.create_bucket(&key).await.expect("create");
        revoked.push(SignerView::new(record, ""));
        match number % 2 {
            0 => assert_eq!(store.catalog.delete_bucket(&key).await, Ok(true)),
            _ => write(&store, &key, Some("restricted")).await.expect("write"),
        }
    }
    revoked
}

async fn check_records(store: Store) {
    for number in 0..BUCKETS {
        assert!(read(&store, &name(number)).await == Ok(policy(number)), "policy {number}");
        let expected = [Err(StoreError::NoSuchBucket), Ok(Some("restricted".to_owned()))];
        assert_eq!(read(&store, &format!(".openlake.key.{number}")).await, expected[number % 2]);
    }
    let (mut query, mut listed) = (BucketQuery::ALL, Vec::new());
    query.limit = 2;
    loop {
        let page = store.catalog.list_buckets(&query).await.expect("list");
        listed.extend(page.iter().map(|(name, ..)| name.clone()));
        let Some((last, ..)) = page.last() else { break };
        query.after = last.clone();
    }
    assert_eq!(listed, (0..BUCKETS).map(name).collect::<Vec<_>>());
}

/// How many of 20 keys the sets answer for, to a request of this signer.
async fn answered(store: &Store, signer: Option<SignerView>) -> usize {
    let bucket = store.bucket(&name(0)).await.expect("the bucket");
    let mut count = 0;
    for key in 0..20 {
        let found = store
            .head(BucketView { signer, ..bucket }, &Bytes::from(key.to_string()), None)
            .await;
        count += usize::from(found == Err(StoreError::NoSuchKey));
    }
    count
}

#[test]
fn records_stay_readable_nodes_start_and_revoked_keys_stay_refused() {
    for (sets, lost_set, lost_nodes) in [(2, 0, 4), (2, 1, 3), (2, 0, 2), (3, 1, 4)] {
        let mut cluster = start(separate_sets(sets));
        let revoked = on(&mut cluster, 0, fill);
        let lost = 4 * lost_set..4 * lost_set + lost_nodes;
        lost.clone().for_each(|node| cluster.kill(node));
        // No node remembers anything.
        let others: Vec<usize> = (0..4 * sets).filter(|node| !lost.contains(node)).collect();
        restart(&mut cluster, &others);
        let node = (4 * lost_set + 4) % (4 * sets);
        on(&mut cluster, node, async move |store| {
            check_records(store.clone()).await;
            assert!(answered(&store, None).await > 0, "the other sets serve");
            for signer in revoked {
                assert_eq!(answered(&store, Some(signer)).await, 0, "{signer:?}");
            }
            // The silent nodes may be serving behind a partition, so nothing can be brought into force.
            for number in 0..BUCKETS {
                let refused = write(&store, &name(number), Some("refused")).await;
                assert!(matches!(refused, Err(StoreError::Unavailable(_))), "{refused:?}");
            }
        });
        cluster.start_all();
        assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
        cluster.run_for(Duration::from_secs(10));
        on(&mut cluster, lost.start, check_records);
    }
}

/// The copies that a set has missed must not count when the records' home set fails next.
#[test]
fn changes_continue_while_the_drives_of_a_set_hang_and_outlast_the_next_outage() {
    let mut cluster = start(Shape {
        nodes: 4,
        ..separate_sets(3)
    });
    on(&mut cluster, 0, fill);
    let mut expected: Vec<Option<String>> = (0..BUCKETS).map(policy).collect();
    for set in [0, 2, 1, 0] {
        for (node, drive) in (0..4).flat_map(|node| (0..3).map(move |drive| (node, drive))) {
            cluster.set_drive_hangs(node, drive, drive == set);
        }
        cluster.run_for(Duration::from_secs(5));
        let mut changed = 0;
        for (number, expected) in expected.iter_mut().enumerate() {
            let text = format!("without set {set}");
            let found = on(&mut cluster, 1, async move |store| read(&store, &name(number)).await);
            assert!(found.as_ref() == Ok(expected), "policy {number} {text}");
            let wanted = text.clone();
            match on(&mut cluster, 2, async move |store| {
                write(&store, &name(number), Some(&wanted)).await
            }) {
                Ok(()) => (*expected, changed) = (Some(text), changed + 1),
                // A drive that answers reads from memory shows only to a write that it hangs.
                Err(_) => *expected = on(&mut cluster, 3, async move |store| read(&store, &name(number)).await).expect("read"),
            }
        }
        assert!(changed > 0, "no change without set {set}");
    }
}

#[test]
fn a_change_that_an_outage_interrupts_is_readable_and_is_finished_afterwards() {
    let mut interrupted = 0;
    for lived_us in (0..12_000).step_by(1500) {
        let mut cluster = start(separate_sets(2));
        on(&mut cluster, 0, async |store| {
            store.catalog.create_bucket("b").await.expect("create");
            write(&store, "b", Some("old")).await.expect("write");
        });
        let recall = async |store: Store| store.cached_bucket_settings("b", "policy", false).await.expect("recall");
        assert_eq!(on(&mut cluster, 1, recall).as_deref(), Some("old"));
        let writer = cluster.serving(0).expect("node 0 serves");
        let (sender, result) = std::sync::mpsc::channel();
        let store = writer.store.clone();
        writer.runtime.spawn(async move {
            sender.send(write(&store, "b", Some("new")).await).expect("a receiver");
        });
        cluster.run_for(Duration::from_micros(lived_us));
        (4..8).for_each(|node| cluster.kill(node));
        cluster.run_for(Duration::from_secs(60));
        let result = result.try_recv().expect("an end");
        let seen = on(&mut cluster, 2, async |store| read(&store, "b").await).expect("read");
        match &result {
            Ok(()) => assert_eq!(seen.as_deref(), Some("new")),
            Err(StoreError::Unknown(_)) => interrupted += 1,
            Err(_) => assert_eq!(seen.as_deref(), Some("old")),
        }
        cluster.start_all();
        cluster.run_for(Duration::from_secs(60));
        if seen.as_deref() == Some("new") {
            assert_eq!(
                on(&mut cluster, 1, recall).as_deref(),
                Some("new"),
                "after {lived_us} us: {result:?}"
            );
        }
    }
    assert!(interrupted > 0);
}

/// Kills the nodes of a set for good, and starts the others with a layout that writes it off. Returns a node that serves.
fn write_off(cluster: &mut Cluster, set: usize) -> usize {
    let running: Vec<usize> = (0..cluster.nodes()).filter(|node| cluster.serving(*node).is_some()).collect();
    let mut layout = (*cluster.serving(running[0]).expect("a node").mesh.layout()).clone();
    layout.epoch += 2;
    layout.sets[set].weight = 0;
    let (epoch, sets) = (layout.epoch, vec![set as u32]);
    layout.write_offs.push(WriteOff { epoch, sets });
    let has_moved = layout.placements.epoch != 0;
    if has_moved {
        layout.placements.epoch = epoch;
        layout.placements.last.0.retain(|(id, _)| *id != set as u32);
    }
    cluster.set_layout(layout);
    let (lost, others): (Vec<usize>, Vec<usize>) = running.into_iter().partition(|node| node / 4 == set);
    lost.into_iter().for_each(|node| cluster.kill(node));
    if has_moved {
        others.iter().for_each(|node| cluster.deliver_configuration(*node));
    }
    restart(cluster, &others);
    others[0]
}

#[test]
fn a_set_that_is_written_off_loses_no_record_and_blocks_nothing() {
    for (sets, lost_set) in [(2, 0), (2, 1), (3, 1)] {
        let mut cluster = start(separate_sets(sets));
        let revoked = on(&mut cluster, 0, fill);
        let node = write_off(&mut cluster, lost_set);
        on(&mut cluster, node, async move |store| {
            check_records(store.clone()).await;
            assert_eq!(answered(&store, None).await, 20, "every key has a set");
            for signer in revoked {
                assert_eq!(answered(&store, Some(signer)).await, 0, "{signer:?}");
            }
            for number in 0..BUCKETS {
                write(&store, &name(number), Some("changed")).await.expect("a change");
                assert_eq!(store.catalog.delete_bucket(&name(number)).await, Ok(true));
            }
        });
    }
}

/// The copies from before the first write-off still hold the buckets.
#[test]
fn what_was_removed_after_a_write_off_stays_removed_after_restarts_and_another_write_off() {
    let mut cluster = start(separate_sets(4));
    on(&mut cluster, 0, fill);
    let node = write_off(&mut cluster, 1);
    on(&mut cluster, node, async |store| {
        for number in 1..BUCKETS {
            assert_eq!(store.catalog.delete_bucket(&name(number)).await, Ok(true));
        }
    });
    restart(&mut cluster, &[node]);
    cluster.run_for(Duration::from_secs(60));
    let node = write_off(&mut cluster, 2);
    on(&mut cluster, node, async |store| {
        let listed = store.catalog.list_buckets(&BucketQuery::ALL).await.expect("list");
        assert_eq!(listed.into_iter().map(|(name, ..)| name).collect::<Vec<_>>(), [name(0)]);
    });
}
