//! Records that share a shard: it is stored once, stays while any of them does, and is freed with the last.

use super::capacity::put_bulk;
use super::cleaning::{delete, describe};
use super::harness::*;
use super::rebuilds::order_rebuild;
use crate::device::options::Tuning;
use crate::drive::Drive;
use crate::protocol::{Answer, Ballot, Chunk, Request, Shard, StagePart};
use bytes::Bytes;

const LENGTH: usize = 1 << 20;

async fn stage_share(drive: &Drive, (name, id): (&str, u64), (source, source_id): (&str, u64)) -> Answer {
    let request = Request::StageShare {
        key: key(name),
        write_id: write_id(id),
        source: key(source),
        source_write_id: write_id(source_id),
    };
    drive.handle(request).await
}

/// Commits a record that shares the shard of `source`.
async fn share(drive: &Drive, (name, id): (&str, u64), source: (&str, u64), ballot: Ballot, length: usize) {
    let staged = stage_share(drive, (name, id), source).await;
    assert!(matches!(staged, Answer::Staged { .. }), "{staged:?}");
    let (mut record, length) = (record(ballot, id, b""), length as u64);
    (record.size, record.payload_size, record.shard) = (length, length, Shard::Staged { length });
    let answer = drive.handle(Request::Accept { key: key(name), record }).await;
    assert_eq!(answer, Answer::Ack, "{}", describe(drive));
    committed(drive, name, ballot).await;
}

/// Deletes a key, and waits until its commit mark is durable.
async fn remove(drive: &Drive, name: &str, ballot: Ballot) {
    assert_eq!(delete(drive, name, ballot, ballot.clock).await, Answer::Ack);
    committed(drive, name, ballot).await;
    wait_for_marks(drive).await;
    drive.parts().marks.flush().await.expect("marks are written");
    drive.parts().volume.take_back(true);
}

/// Waits until no shard is allocated. The cleaner may still hold a reference to the last record.
async fn wait_until_freed(drive: &Drive) {
    let is_freed = || {
        drive.parts().volume.take_back(true);
        allocated(drive) == 0
    };
    wait_until(drive, "the shard to be freed", is_freed).await;
}

/// How many shards of `LENGTH` bytes are allocated. The index takes much less.
fn allocated(drive: &Drive) -> u64 {
    drive.parts().volume.space().used_granule_bytes() / LENGTH as u64
}

#[derive(Clone, Copy, Debug)]
enum Recovery {
    Replay,
    Checkpoint,
    Rebuild,
}

#[test]
fn a_shard_is_freed_with_its_last_record_however_the_drive_recovers() {
    for recovery in [Recovery::Replay, Recovery::Checkpoint, Recovery::Rebuild] {
        for names in [["a", "b", "c"], ["c", "b", "a"]] {
            let (folder, runtime) = (Folder::new("shared"), runtime());
            runtime.run(async {
                let mut drive = open(&runtime, folder.path()).await;
                let (now, bytes) = (runtime.wall_ms(), pattern(1, LENGTH));
                assert_eq!(put_bulk(&drive, "b", ballot(now, 1), 1, &bytes).await, Answer::Ack);
                share(&drive, ("a", 2), ("b", 1), ballot(now, 2), LENGTH).await;
                share(&drive, ("c", 3), ("a", 2), ballot(now, 3), LENGTH).await;
                // As when tags change.
                share(&drive, ("c", 4), ("c", 3), ballot(now, 4), LENGTH).await;
                for (gone, name) in names.into_iter().enumerate() {
                    match recovery {
                        Recovery::Replay => {}
                        Recovery::Checkpoint => drive.parts().checkpoints.checkpoint().await.expect("a checkpoint"),
                        Recovery::Rebuild => order_rebuild(&drive).await,
                    }
                    drop(drive);
                    drive = open(&runtime, folder.path()).await;
                    assert_eq!(allocated(&drive), 1, "{recovery:?} before {name}");
                    for name in &names[gone..] {
                        assert!(read_all(&drive, name).await.as_ref() == Some(&bytes), "{recovery:?} {name}");
                    }
                    remove(&drive, name, ballot(runtime.wall_ms() + 2_000, 0)).await;
                    assert!(gone == 2 || allocated(&drive) == 1, "{recovery:?} after {name}");
                }
                wait_until_freed(&drive).await;
                drive.close().await;
                drop(drive);
                audit_at_rest(&runtime, folder.path()).await;
            });
        }
    }
}

#[test]
fn the_superblock_names_the_feature_from_the_first_shared_shard_on() {
    let (folder, runtime) = (Folder::new("feature"), runtime());
    let required = || ["superblock.0", "superblock.1"].map(|name| std::fs::read(folder.path().join(name)).expect("a superblock")[92]);
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        let now = runtime.wall_ms();
        assert_eq!(put_bulk(&drive, "a", ballot(now, 1), 1, &pattern(1, LENGTH)).await, Answer::Ack);
        assert_eq!(stage_share(&drive, ("b", 2), ("a", 7)).await, Answer::Gone);
        assert_eq!(required(), [0, 0]);
        share(&drive, ("b", 2), ("a", 1), ballot(now, 2), LENGTH).await;
        assert_eq!(required(), [1, 1]);
        drop(drive);
        drop(open(&runtime, folder.path()).await);
        assert_eq!(required(), [1, 1]);
    });
}

#[test]
fn bytes_staged_under_the_write_id_of_a_reference_do_not_reach_the_shared_shard() {
    let (folder, runtime) = (Folder::new("beside"), runtime());
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        let (now, bytes) = (runtime.wall_ms(), pattern(1, LENGTH));
        assert_eq!(put_bulk(&drive, "a", ballot(now, 1), 1, &bytes).await, Answer::Ack);
        assert!(matches!(stage_share(&drive, ("b", 2), ("a", 1)).await, Answer::Staged { .. }));
        let stage = Request::Stage(StagePart {
            key: key("b"),
            write_id: write_id(2),
            block_shift: 16,
            shard_length: LENGTH as u64,
            offset: 0,
            chunk: Chunk::new(&Bytes::from(pattern(2, 64 << 10)), 16),
        });
        assert!(matches!(drive.handle(stage).await, Answer::Staged { .. }));
        assert!(read_all(&drive, "a").await == Some(bytes));
        remove(&drive, "a", ballot(now, 2)).await;
        drive.handle(Request::Unstage { write_id: write_id(2) }).await;
        wait_until_freed(&drive).await;
    });
}

#[test]
fn a_retired_record_keeps_a_shard_that_it_shared_with_an_evicted_row() {
    let (folder, runtime) = (Folder::new("retired"), runtime());
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        let (now, bytes) = (runtime.wall_ms(), pattern(1, LENGTH));
        assert_eq!(put_bulk(&drive, "a", ballot(now, 1), 1, &bytes).await, Answer::Ack);
        share(&drive, ("a", 2), ("a", 1), ballot(now, 2), LENGTH).await;
        drive.parts().checkpoints.checkpoint().await.expect("a checkpoint");
        drive.parts().index.borrow_mut().set_limit(0);
        drive.parts().index.borrow_mut().evict(None);
        drive.parts().index.borrow_mut().set_limit(1 << 20);
        assert_eq!(put(&drive, "a", ballot(now, 3), 3, b"newer").await, Answer::Ack);
        committed(&drive, "a", ballot(now, 3)).await;
        // The first writer tries again.
        let mut record = record(ballot(now, 4), 1, b"");
        record.shard = Shard::Held;
        assert_eq!(drive.handle(Request::Accept { key: key("a"), record }).await, Answer::Ack);
        drive.parts().marks.flush().await.expect("marks are written");
        drive.parts().volume.take_back(true);
        assert_eq!(allocated(&drive), 1);
        assert!(read_all(&drive, "a").await == Some(bytes));
    });
}

#[test]
fn the_cleaner_moves_a_shared_shard_once() {
    const BYTES: usize = 80_000;
    let (folder, runtime) = (Folder::new("moved"), runtime());
    let tuning = Tuning {
        segment_bytes: Some(1 << 20),
        log_bytes_between_checkpoints: Some(4 << 20),
        ..TINY
    };
    runtime.run(async {
        let drive = Drive::open_tuned(&runtime, options(folder.path()), tuning)
            .await
            .expect("the drive opens");
        let (now, mut held) = (runtime.wall_ms(), 0);
        while put_bulk(&drive, &format!("a{held}"), ballot(now, held), held, &pattern(held, BYTES)).await == Answer::Ack {
            committed(&drive, &format!("a{held}"), ballot(now, held)).await;
            held += 1;
        }
        // Twelve fit into a segment.
        let kept: Vec<u64> = (5..held).step_by(12).collect();
        for id in &kept {
            share(
                &drive,
                (&format!("b{id}"), held + id),
                (&format!("a{id}"), *id),
                ballot(now, 1),
                BYTES,
            )
            .await;
        }
        let starts = || -> Vec<_> { drive.parts().volume.extents().published_shares(0..32).into_keys().collect() };
        let before = starts();
        for id in (0..held).filter(|id| !kept.contains(id)) {
            remove(&drive, &format!("a{id}"), ballot(now, held + id)).await;
        }
        for id in 0..200 {
            let answer = put(&drive, &format!("small {id}"), ballot(now, id), 1 << 20 | id, &pattern(id, 50_000)).await;
            assert_eq!(answer, Answer::Ack, "{id} {}", describe(&drive));
            committed(&drive, &format!("small {id}"), ballot(now, id)).await;
        }
        // The cleaner may be between the two records of a shard.
        wait_until(&drive, "the cleaner", || !drive.parts().volume.space().has_closed()).await;
        assert_ne!(starts(), before, "nothing was moved");
        assert_eq!(starts().len(), kept.len());
        for (id, name) in kept.iter().flat_map(|id| [(id, format!("a{id}")), (id, format!("b{id}"))]) {
            assert!(read_all(&drive, &name).await == Some(pattern(*id, BYTES)), "{name}");
        }
        drive.close().await;
        drop(drive);
        audit_at_rest(&runtime, folder.path()).await;
    });
}
