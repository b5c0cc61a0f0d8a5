//! What is acknowledged of bulk bytes was flushed, and no flush before it had failed.

use super::harness::*;
use crate::device::options::Tuning;
use crate::drive::Drive;
use crate::protocol::{Answer, Chunk, Request, Shard, StagePart};
use bytes::Bytes;
use openlake_io::{DurabilityClass, Runtime, SimOptions, SimWorld};
use std::path::Path;
use std::time::Duration;

const BYTES: usize = 200_000;
const TIMEOUT: Duration = Duration::from_secs(60);

/// Starts the node, for the first time or again, and opens its drive.
fn life(world: &SimWorld) -> (Runtime, Drive) {
    let runtime = start_node(world);
    let own = runtime.clone();
    // Checkpoints would flush what a publish should.
    let tuning = Tuning {
        log_bytes_between_checkpoints: None,
        ..TINY
    };
    let opened = async move { Drive::open_tuned(&own, options(Path::new(DATA)), tuning).await };
    let drive = world.run(&runtime, opened, TIMEOUT);
    (runtime, drive.expect("the drive opens"))
}

/// Stages the whole shard of a write.
async fn stage(drive: &Drive, id: u64) -> Answer {
    let request = Request::Stage(StagePart {
        key: key("bulk"),
        write_id: write_id(id),
        block_shift: 16,
        shard_length: BYTES as u64,
        offset: 0,
        chunk: Chunk::new(&Bytes::from(pattern(id, BYTES)), 16),
    });
    drive.handle(request).await
}

async fn publish_staged(drive: &Drive, now: u64, id: u64) -> Answer {
    let mut record = record(ballot(now, id), id, b"");
    let length = BYTES as u64;
    (record.size, record.payload_size, record.shard) = (length, length, Shard::Staged { length });
    // Large enough to wait for room where others wait.
    record.metadata = pattern(id, 16 << 10).into();
    drive.handle(Request::Accept { key: key("bulk"), record }).await
}

#[test]
fn a_shard_staged_again_while_its_accept_waits_is_flushed_as_well() {
    let world = SimWorld::new(1, SimOptions::default());
    let (runtime, drive) = life(&world);
    let own = runtime.clone();
    let published = async move {
        let now = own.wall_ms();
        assert!(matches!(stage(&drive, 1).await, Answer::Staged { .. }));
        // The log is busy for much longer than a flush takes, and leaves no gap that is large enough for the record.
        for id in 100..1_100 {
            let drive = drive.clone();
            own.spawn(async move {
                put(&drive, &format!("k{id}"), ballot(now, id), id, &pattern(id, 12_000)).await;
            });
        }
        own.yield_now().await;
        let (supplier, supplied) = (own.clone(), drive.clone());
        own.spawn(async move {
            supplier.sleep(Duration::from_millis(2)).await;
            supplied.discard_staged(write_id(1));
            assert!(matches!(stage(&supplied, 1).await, Answer::Staged { .. }));
        });
        publish_staged(&drive, now, 1).await
    };
    assert_eq!(world.run(&runtime, published, TIMEOUT), Answer::Ack);
    world.crash_node(NODE);
    let (runtime, drive) = life(&world);
    let read = world.run(&runtime, async move { read_all(&drive, "bulk").await }, TIMEOUT);
    assert!(read == Some(pattern(1, BYTES)), "acknowledged bytes are lost");
}

#[test]
fn bytes_that_a_failed_flush_may_have_cost_are_not_acknowledged() {
    let options = SimOptions {
        durability_class: DurabilityClass::Flush,
        lost_cache_probability: 1.0,
        ..SimOptions::default()
    };
    let world = SimWorld::new(1, options);
    let (runtime, drive) = life(&world);
    let staging = drive.clone();
    let staged = world.run(&runtime, async move { stage(&staging, 1).await }, TIMEOUT);
    assert!(matches!(staged, Answer::Staged { .. }), "{staged:?}");
    // A write of the log meets the failure, and is made again elsewhere.
    world.change_options(|options| options.disk_error_probability = 1.0);
    let (own, writer) = (runtime.clone(), drive.clone());
    runtime.spawn(async move {
        let answer = put(&writer, "other", ballot(own.wall_ms(), 9), 9, b"bytes").await;
        assert_eq!(answer, Answer::Ack);
    });
    assert!(world.run_until(|| world.device_faults(NODE).lost_caches > 0, TIMEOUT));
    world.change_options(|options| options.disk_error_probability = 0.0);
    let own = runtime.clone();
    let published = async move {
        let now = own.wall_ms();
        let lost = publish_staged(&drive, now, 1).await;
        assert!(matches!(lost, Answer::Failed(_)), "{lost:?}");
        assert!(matches!(stage(&drive, 1).await, Answer::Failed(_)), "a part of it would not help");
        drive.discard_staged(write_id(1));
        assert!(matches!(stage(&drive, 1).await, Answer::Staged { .. }));
        assert_eq!(publish_staged(&drive, now, 1).await, Answer::Ack);
        assert!(read_all(&drive, "bulk").await == Some(pattern(1, BYTES)));
        assert_eq!(read_all(&drive, "other").await, Some(b"bytes".to_vec()));
    };
    world.run(&runtime, published, TIMEOUT);
}
