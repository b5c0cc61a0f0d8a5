//! Degraded reads: an unavailable slot costs a GET reconstruction but no further round trips, and each cause has its counter. A set
//! without a quorum still names what it holds.

use crate::support::body::{TestBody, collect, pattern};
use crate::support::run;
use crate::support::world::World;
use bytes::Bytes;
use openlake_io::Runtime;
use openlake_object::{BucketView, Condition, DegradedReads, Metadata, PutTarget, RemainsKind, Store, StoreError, Versioning};
use openlake_peer::{Port, SharedPort, Urgency};
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

const KEY: Bytes = Bytes::from_static(b"large");
/// Stripes of 256 KiB, read by the MiB.
const BYTES: usize = 8 << 20;
/// From each slot, less than what counts as late.
const WAY: Duration = Duration::from_millis(5);

async fn cluster(runtime: &Runtime) -> (Rc<World>, Store, BucketView, Vec<u8>) {
    let world = World::new(runtime, 1, 1, 2, 2);
    let store = world.store(0);
    let bucket = store.catalog.create_bucket("bucket").await.expect("create");
    let bytes = pattern(7, BYTES);
    let target = PutTarget {
        bucket,
        key: KEY,
        condition: Condition::None,
    };
    store
        .put(target, &mut TestBody::new(&bytes, 256 << 10, [1; 16]))
        .await
        .expect("put");
    runtime.sleep(Duration::from_secs(1)).await;
    (0..4).for_each(|slot| world.slow_down(slot, WAY));
    (world, store, bucket, bytes)
}

/// A GET of everything: how long it took, and how many requests it made.
async fn get(world: &World, store: &Store, bucket: BucketView, bytes: &[u8]) -> (Duration, u64) {
    let (began, calls) = (world.runtime.now(), world.calls.get());
    let (_, _, _, body) = store.get(bucket, &KEY, None, None).await.expect("get");
    assert!(collect(body).await.expect("body") == bytes, "other bytes");
    (world.runtime.now().since(began), world.calls.get() - calls)
}

#[test]
fn an_unavailable_slot_costs_a_get_no_further_round_trips() {
    for lost in 0..4 {
        run(async move |runtime| {
            let (world, store, bucket, bytes) = cluster(&runtime).await;
            let (usual, calls) = get(&world, &store, bucket, &bytes).await;
            world.set_down(lost, true);
            // The first to meet it asks the others instead.
            let (first, _) = get(&world, &store, bucket, &bytes).await;
            let (later, later_calls) = get(&world, &store, bucket, &bytes).await;
            assert!(first <= usual + 2 * WAY, "slot {lost}: {first:?}, {usual:?} with all there");
            assert_eq!((later, later_calls), (usual, calls), "slot {lost}");
        });
    }
}

#[test]
fn a_late_slot_is_hedged_by_one_request_per_span() {
    run(async move |runtime| {
        let (world, store, bucket, bytes) = cluster(&runtime).await;
        let (usual, calls) = get(&world, &store, bucket, &bytes).await;
        world.slow_down(1, Duration::from_millis(400));
        let (took, late_calls) = get(&world, &store, bucket, &bytes).await;
        assert!(took < usual * 5, "{took:?}, {usual:?} with all in time");
        assert!(late_calls <= calls * 3 / 2 + 2, "{late_calls} requests, {calls} with all in time");
    });
}

#[test]
fn waiting_for_a_grant_causes_no_hedged_read() {
    run(async move |runtime| {
        let (world, store, bucket, bytes) = cluster(&runtime).await;
        let (usual, calls) = get(&world, &store, bucket, &bytes).await;
        // One answer at a time, and others come first.
        let port = Port::new(&runtime, SharedPort::new(Some(1)));
        world.port.replace(Some(port.clone()));
        let clock = runtime.clone();
        runtime.spawn(async move {
            for _ in 0..20 {
                let grant = port.request_grant(9, Urgency::Read, 1).await;
                clock.sleep(Duration::from_millis(40)).await;
                grant.arrived();
            }
        });
        let (took, paced_calls) = get(&world, &store, bucket, &bytes).await;
        // Each grant before it counts for 5 ms.
        assert!(took > 2 * usual, "it did not wait: {took:?}, {usual:?} without turns");
        assert_eq!(paced_calls, calls);
    });
}

/// The counters of a new coordinator after `fault` and one GET.
fn counted_after(fault: impl AsyncFnOnce(&Rc<World>, &Store, BucketView, &[u8]) + 'static) -> DegradedReads {
    let counted = Rc::new(Cell::new(DegradedReads::default()));
    let result = counted.clone();
    run(async move |runtime| {
        let (world, store, bucket, bytes) = cluster(&runtime).await;
        fault(&world, &store, bucket, &bytes).await;
        let reader = world.store(1);
        get(&world, &reader, bucket, &bytes).await;
        result.set(reader.degraded_reads());
    });
    counted.get()
}

/// Blocks of one slot.
const BLOCKS: u64 = BYTES as u64 / (256 << 10);

#[test]
fn a_healthy_set_has_no_degraded_reads() {
    assert_eq!(counted_after(async |_, _, _, _| {}), DegradedReads::default());
}

#[test]
fn a_slow_drive_counts_as_hedged_reads() {
    let counted = counted_after(async |world, _, _, _| world.slow_down(1, Duration::from_millis(400)));
    assert!(counted.hedged > 0, "{counted:?}");
    let others = (counted.failed, counted.repairs, counted.damaged_blocks);
    assert_eq!((others, counted.reconstructed_blocks), ((0, 0, 0), BLOCKS));
}

#[test]
fn an_unavailable_drive_counts_as_one_failed_read_and_reconstructed_blocks() {
    let expected = DegradedReads {
        failed: 1,
        reconstructed_blocks: BLOCKS,
        ..DegradedReads::default()
    };
    assert_eq!(counted_after(async |world, _, _, _| world.set_down(1, true)), expected);
}

#[test]
fn each_damaged_block_is_counted_once() {
    let expected = DegradedReads {
        damaged_blocks: BLOCKS,
        reconstructed_blocks: BLOCKS,
        ..DegradedReads::default()
    };
    let counted = counted_after(async |world, _, _, _| world.drive(1, |drive| drive.damage_blocks = true));
    assert_eq!(counted, expected);
}

#[test]
fn a_version_in_doubt_counts_as_a_read_repair() {
    let counted = counted_after(async |world, store, bucket, bytes| {
        // Two of four drives accept the write: enough to decode it, too few to commit it.
        world.refuse_objects(&[2, 3]);
        let target = PutTarget {
            bucket,
            key: KEY,
            condition: Condition::None,
        };
        let written = store.put(target, &mut TestBody::new(bytes, 256 << 10, [2; 16])).await;
        assert!(written.is_err());
        world.refuse_objects(&[]);
        // The reader cannot rule out that this drive accepted it too.
        world.set_down(3, true);
    });
    assert_eq!((counted.repairs, counted.hedged, counted.damaged_blocks), (1, 0, 0));
}

#[test]
fn the_last_drive_of_a_set_names_every_version_and_upload_once() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 2);
        let store = world.store(0);
        let plain = store.catalog.create_bucket("plain").await.expect("create");
        store.catalog.create_bucket("versioned").await.expect("create");
        store
            .catalog
            .set_versioning("versioned", Versioning::Enabled)
            .await
            .expect("versioning");
        let versioned = store.bucket("versioned").await.expect("bucket");
        let target = |bucket, key: &'static str| PutTarget {
            bucket,
            key: key.into(),
            condition: Condition::None,
        };
        for (bucket, key, size) in [
            (plain, "kept", 1),
            (plain, "gone", 2),
            (versioned, "a", 3),
            (versioned, "a", 4),
            (versioned, "b", 5),
        ] {
            store
                .put(target(bucket, key), &mut TestBody::new(&vec![7; size], 100, [1; 16]))
                .await
                .expect("put");
        }
        store.delete(target(plain, "gone")).await.expect("delete");
        store.delete(target(versioned, "a")).await.expect("delete");
        let marker = store.delete(target(versioned, "b")).await.expect("delete").expect("a marker");
        store.delete_version(versioned, &"b".into(), marker, false).await.expect("undelete");
        let aborted = store
            .create_upload(plain, &"aborted".into(), Metadata::default())
            .await
            .expect("upload");
        store.abort_upload(plain, &"aborted".into(), aborted).await.expect("abort");
        store
            .create_upload(plain, &"open".into(), Metadata::default())
            .await
            .expect("upload");
        runtime.sleep(Duration::from_secs(1)).await;
        (1..4).for_each(|slot| world.set_down(slot, true));
        store.delete(target(plain, "kept")).await.expect_err("no quorum");

        let names = async |bucket, kind| {
            let (mut names, mut next) = (Vec::new(), Some(Bytes::new()));
            while let Some(after) = next {
                let page = store.list_remains((0, kind), bucket, &after, 1).await?;
                for version in page.rows {
                    let size = if version.is_marker {
                        "marker".to_owned()
                    } else {
                        version.row.size.to_string()
                    };
                    names.push(format!("{} {size}", String::from_utf8_lossy(&version.row.key)));
                }
                next = page.next.map(|next| next.key);
            }
            Ok::<_, StoreError>(names.join(", "))
        };
        assert_eq!(names(plain, RemainsKind::Current).await.as_deref(), Ok("kept 1"));
        assert_eq!(names(plain, RemainsKind::Uploads).await.as_deref(), Ok("open 0"));
        assert_eq!(names(versioned, RemainsKind::Current).await.as_deref(), Ok("a marker, b 5"));
        assert_eq!(names(versioned, RemainsKind::Noncurrent).await.as_deref(), Ok("a 4, a 3"));
        world.drive(0, |drive| drive.replace_by_blank(openlake_drive::Ballot::MAX));
        names(plain, RemainsKind::Current)
            .await
            .expect_err("a blank drive does not know that nothing is lost");
    });
}
