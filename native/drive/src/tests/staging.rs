//! Staged bytes: the space that they use, when they are freed, and what they never replace.

use super::harness::*;
use crate::drive::Drive;
use crate::protocol::{Answer, Chunk, Request, Shard, StagePart};
use bytes::Bytes;

const BLOCK: usize = 64 << 10;

async fn stage(drive: &Drive, id: u64, offset: usize, bytes: &[u8], shard_length: u64) -> Answer {
    let request = Request::Stage(StagePart {
        key: key("k"),
        write_id: write_id(id),
        block_shift: 16,
        shard_length,
        offset: offset as u64,
        chunk: Chunk::new(&Bytes::copy_from_slice(bytes), 16),
    });
    drive.handle(request).await
}

async fn publish(drive: &Drive, ballot: crate::protocol::ballot::Ballot, id: u64, length: usize, shard: Shard) -> Answer {
    let mut record = record(ballot, id, b"");
    (record.size, record.payload_size, record.shard) = (length as u64, length as u64, shard);
    drive.handle(Request::Accept { key: key("k"), record }).await
}

#[test]
fn a_probe_writes_and_reads_the_device_and_keeps_nothing() {
    let (folder, runtime) = (Folder::new("probe"), runtime());
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        let (bytes, before) = (Bytes::copy_from_slice(&pattern(1, 4 * BLOCK)), drive.status());
        let probe = Request::Probe(StagePart {
            key: key("k"),
            write_id: write_id(1),
            block_shift: 16,
            shard_length: bytes.len() as u64,
            offset: 0,
            chunk: Chunk::new(&bytes, 16),
        });
        assert_eq!(drive.handle(probe).await.block_bytes(), bytes.len());
        let after = drive.status();
        assert!(after.written_bytes - before.written_bytes >= bytes.len() as u64);
        assert!(after.read_bytes - before.read_bytes >= bytes.len() as u64);
        assert_eq!((after.live_bytes, after.keys), (before.live_bytes, before.keys));
        assert!(matches!(drive.handle(Request::Load).await, Answer::Load { probe_us: 1.., .. }));
    });
}

#[test]
fn restaged_bytes_do_not_replace_a_held_shard() {
    let (folder, runtime) = (Folder::new("held"), runtime());
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        let (now, bytes) = (runtime.wall_ms(), pattern(1, 2 * BLOCK));
        let length = bytes.len() as u64;
        assert!(matches!(stage(&drive, 1, 0, &bytes, length).await, Answer::Staged { .. }));
        assert_eq!(
            publish(&drive, ballot(now, 1), 1, bytes.len(), Shard::Staged { length }).await,
            Answer::Ack
        );
        // Somebody who does not know that it is held supplies it, and comes half-way.
        assert!(matches!(stage(&drive, 1, 0, &bytes[..BLOCK], length).await, Answer::Staged { .. }));
        assert_eq!(publish(&drive, ballot(now, 2), 1, bytes.len(), Shard::Held).await, Answer::Ack);
        committed(&drive, "k", ballot(now, 2)).await;
        assert!(read_all(&drive, "k").await == Some(bytes));
    });
}

#[test]
fn what_went_under_another_version_can_be_published_again() {
    let (folder, runtime) = (Folder::new("again"), runtime());
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        let (now, bytes) = (runtime.wall_ms(), pattern(1, 2 * BLOCK));
        let length = bytes.len() as u64;
        for (counter, shard) in [(1, Shard::Staged { length }), (11, Shard::Held)] {
            assert!(matches!(stage(&drive, counter, 0, &bytes, length).await, Answer::Staged { .. }));
            let first = publish(&drive, ballot(now, counter), counter, bytes.len(), Shard::Staged { length }).await;
            assert_eq!(first, Answer::Ack);
            assert_eq!(put(&drive, "k", ballot(now, counter + 1), 99, b"faster").await, Answer::Ack);
            committed(&drive, "k", ballot(now, counter + 1)).await;
            assert_eq!(heads(&drive, "k").await.records.len(), 1);
            // Its writer tries again, without sending all of it once more.
            let second = publish(&drive, ballot(now, counter + 2), counter, bytes.len(), shard).await;
            assert_eq!(second, Answer::Ack);
            committed(&drive, "k", ballot(now, counter + 2)).await;
            assert!(read_all(&drive, "k").await.as_ref() == Some(&bytes));
        }
        drive.close().await;
        drop(drive);
        let drive = open(&runtime, folder.path()).await;
        assert!(read_all(&drive, "k").await == Some(bytes));
        drive.close().await;
        drop(drive);
        audit_at_rest(&runtime, folder.path()).await;
    });
}

#[test]
fn staged_bytes_count_as_a_held_shard_only_if_they_are_complete() {
    let (folder, runtime) = (Folder::new("whole"), runtime());
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        let (now, bytes) = (runtime.wall_ms(), pattern(2, 2 * BLOCK));
        let length = bytes.len() as u64;
        assert!(matches!(stage(&drive, 1, 0, &bytes[..BLOCK], length).await, Answer::Staged { .. }));
        assert_eq!(
            publish(&drive, ballot(now, 1), 1, bytes.len(), Shard::Held).await,
            Answer::NotStaged
        );
        assert!(matches!(
            stage(&drive, 1, BLOCK, &bytes[BLOCK..], length).await,
            Answer::Staged { .. }
        ));
        assert_eq!(publish(&drive, ballot(now, 1), 1, bytes.len(), Shard::Held).await, Answer::Ack);
        assert!(read_all(&drive, "k").await == Some(bytes));
    });
}

#[test]
fn announced_bytes_take_no_space_before_they_come() {
    let (folder, runtime) = (Folder::new("announced"), runtime());
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        // Ten times more than the drive holds.
        for id in 0..10 {
            let answer = stage(&drive, id, 0, &pattern(id, BLOCK), 30 << 20).await;
            assert!(matches!(answer, Answer::Staged { .. }), "{id}: {answer:?}");
        }
    });
}

#[test]
fn a_part_that_its_unstaging_overtook_is_not_kept() {
    let (folder, runtime) = (Folder::new("overtaken"), runtime());
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        let bytes = pattern(3, BLOCK);
        let length = bytes.len() as u64;
        drive.handle(Request::Unstage { write_id: write_id(1) }).await;
        assert!(matches!(stage(&drive, 1, 0, &bytes, length).await, Answer::Failed(_)));
        assert!(matches!(stage(&drive, 2, 0, &bytes, length).await, Answer::Staged { .. }));
        drive.discard_staged(write_id(2));
        drive.allow_staging(write_id(1));
        assert!(matches!(stage(&drive, 1, 0, &bytes, length).await, Answer::Staged { .. }));
        assert!(matches!(stage(&drive, 2, 0, &bytes, length).await, Answer::Staged { .. }));
    });
}
