//! Bucket usage on a drive whose last checkpoint lacks it: counted in the background, during writes.

use super::harness::*;
use crate::drive::Drive;
use crate::protocol::{Answer, BucketUsage, Kind, Record, Request};
use openlake_io::{SimOptions, SimWorld};
use std::path::Path;
use std::time::Duration;

const KEYS: u64 = 3000;

async fn write(drive: &Drive, now: u64, number: u64, id: u64) {
    let (name, at) = (format!("k{number}"), ballot(now, id));
    let record = match id % 7 {
        0 => Record {
            kind: Kind::Tombstone,
            ..record(at, id, b"")
        },
        _ => record(at, id, &pattern(id, (id % 90) as usize)),
    };
    let accept = Request::Accept { key: key(&name), record };
    assert_eq!(drive.handle(accept).await, Answer::Ack);
    committed(drive, &name, at).await;
}

async fn reported(drive: &Drive) -> Option<BucketUsage> {
    let answer = drive.handle(Request::Usage { from: 0, limit: 1 }).await;
    let Answer::Usage {
        buckets,
        is_complete: true,
        ..
    } = answer
    else {
        return None;
    };
    buckets.first().map(|(_, usage)| *usage)
}

#[test]
fn usage_that_an_older_release_left_uncounted_is_counted_during_writes() {
    let world = SimWorld::new(5, SimOptions::default());
    let runtime = start_node(&world);
    let test = {
        let runtime = runtime.clone();
        async move {
            let drive = open(&runtime, Path::new(DATA)).await;
            let now = runtime.wall_ms();
            for first in (0..KEYS).step_by(100) {
                futures_util::future::join_all((first..first + 100).map(|number| write(&drive, now, number, number))).await;
            }
            let parts = drive.parts();
            parts.checkpoints.checkpoint().await.expect("a checkpoint");
            let before = reported(&drive).await.expect("counts");
            // As after a start from a checkpoint without counts.
            parts.index.borrow_mut().set_usage(None);
            assert_eq!(reported(&drive).await, None);
            let counting = parts.cleaner.clone().count_usage();
            let writing = async {
                for number in (0..KEYS).step_by(9) {
                    write(&drive, now, number, KEYS + number).await;
                }
            };
            futures_util::future::join(counting, writing).await;
            let after = reported(&drive).await.expect("counts");
            assert_ne!(after, before);
            drive.close().await;
            drop(drive);
            // Compares the counts with all rows, among others.
            audit_at_rest(&runtime, Path::new(DATA)).await;
            let drive = open(&runtime, Path::new(DATA)).await;
            assert_eq!(reported(&drive).await, Some(after), "kept by the checkpoint");
        }
    };
    world.run(&runtime, test, Duration::from_secs(3600));
}
