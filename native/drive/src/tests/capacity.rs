//! A drive that fills: space of dropped bulk is used again, and a full drive still deletes and reads.

use super::cleaning::describe;
use super::harness::*;
use crate::device::options::Tuning;
use crate::drive::Drive;
use crate::protocol::{Answer, Ballot, Chunk, Key, Kind, Request, Shard, Space, StagePart};
use bytes::Bytes;

pub async fn put_bulk(drive: &Drive, name: &str, ballot: crate::protocol::ballot::Ballot, id: u64, payload: &[u8]) -> Answer {
    let bytes = Bytes::copy_from_slice(payload);
    let shard_length = bytes.len() as u64;
    let stage = Request::Stage(StagePart {
        key: key(name),
        write_id: write_id(id),
        block_shift: 16,
        shard_length,
        offset: 0,
        chunk: Chunk::new(&bytes, 16),
    });
    match drive.handle(stage).await {
        Answer::Staged { .. } => {}
        other => return other,
    }
    let mut staged = record(ballot, id, b"");
    staged.shard = Shard::Staged { length: shard_length };
    (staged.size, staged.payload_size) = (shard_length, shard_length);
    drive
        .handle(Request::Accept {
            key: key(name),
            record: staged,
        })
        .await
}

#[test]
fn space_of_dropped_bulk_is_used_again() {
    let (folder, runtime) = (Folder::new("reuse"), runtime());
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        let now = runtime.wall_ms();
        // Three times the drive's capacity, one version alive at a time.
        for round in 0..96 {
            let payload = pattern(round, 1 << 20);
            let answer = put_bulk(&drive, "k", ballot(now, round), round, &payload).await;
            assert_eq!(answer, Answer::Ack, "round {round}: {:?}", drive.status());
            committed(&drive, "k", ballot(now, round)).await;
            assert!(read_all(&drive, "k").await == Some(payload), "round {round}");
        }
        drop(drive);
        let drive = open(&runtime, folder.path()).await;
        assert!(read_all(&drive, "k").await == Some(pattern(95, 1 << 20)));
        assert!(drive.status().used_bytes < 8 << 20, "{:?}", drive.status());
    });
}

#[test]
fn unstaged_space_is_used_again() {
    let (folder, runtime) = (Folder::new("unstage"), runtime());
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        for id in 0..50 {
            let (bytes, shard_length) = (Bytes::from(pattern(id, 1 << 20)), 3 << 20);
            let stage = Request::Stage(StagePart {
                key: key("k"),
                write_id: write_id(id),
                block_shift: 16,
                shard_length,
                offset: 0,
                chunk: Chunk::new(&bytes, 16),
            });
            assert!(matches!(drive.handle(stage).await, Answer::Staged { .. }));
            assert_eq!(drive.handle(Request::Unstage { write_id: write_id(id) }).await, Answer::Nothing);
        }
    });
}

#[test]
fn a_full_drive_answers_full_and_still_takes_tombstones_and_reads() {
    let (folder, runtime) = (Folder::new("full"), runtime());
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        let now = runtime.wall_ms();
        assert!(!drive.status().full);
        let mut held = 0;
        loop {
            match put(&drive, &format!("k{held}"), ballot(now, held), held, &pattern(held, 60_000)).await {
                Answer::Ack => held += 1,
                other => break assert_eq!(other, Answer::Full),
            }
        }
        assert!(drive.status().full);
        assert!(held > 300, "{held} of about 500 fit");
        assert_eq!(
            put_bulk(&drive, "bulk", ballot(now, held), 9999, &pattern(1, 900_000)).await,
            Answer::Full
        );
        let mut tombstone = record(ballot(now, held + 1), 10_000, b"");
        tombstone.kind = Kind::Tombstone;
        assert_eq!(
            drive
                .handle(Request::Accept {
                    key: key("k0"),
                    record: tombstone
                })
                .await,
            Answer::Ack
        );
        drop(drive);
        let drive = open(&runtime, folder.path()).await;
        assert_eq!(heads(&drive, "k0").await.records[0].kind, Kind::Tombstone);
        assert!(read_all(&drive, "k1").await == Some(pattern(1, 60_000)));
    });
}

/// As a record, and as bytes that are staged first.
#[test]
fn a_full_drive_takes_the_manifests_of_parts_that_it_holds() {
    let (folder, runtime) = (Folder::new("manifests"), runtime());
    let mut options = options(folder.path());
    options.capacity_bytes = Some(64 << 20);
    runtime.run(async {
        let drive = open_with(&runtime, options).await.expect("the drive opens");
        let now = runtime.wall_ms();
        let mut held = 0;
        while put_bulk(&drive, &format!("part {held}"), ballot(now, held), held, &pattern(held, 200_000)).await == Answer::Ack {
            committed(&drive, &format!("part {held}"), ballot(now, held)).await;
            held += 1;
        }
        assert!(drive.status().full && drive.lacks_space());
        let object = |id: u64, payload: &[u8]| {
            let mut manifest = record(ballot(now, held + id), 10_000 + id, payload);
            manifest.base = Some(Ballot::ZERO);
            manifest.coding.manifest = true;
            (key(&format!("object {id}")), manifest)
        };
        let upload = |key: &Key| Key {
            space: Space::Upload,
            name: [&key.name[..], &[0; 17]].concat().into(),
            ..*key
        };
        for id in 0..4 {
            let small = pattern(id, 5_000);
            let (key, manifest) = object(2 * id, &small);
            let mut of_record = manifest.clone();
            (of_record.coding.manifest, of_record.write_id) = (false, write_id(20_000 + id));
            for (key, record) in [(upload(&key), of_record), (key.clone(), manifest)] {
                assert_eq!(
                    drive.handle(Request::Accept { key, record }).await,
                    Answer::Ack,
                    "{id}: {}",
                    describe(&drive)
                );
            }
            let (key, mut manifest) = object(2 * id + 1, b"");
            let bytes = Bytes::from(pattern(id, 70_000));
            let shard_length = bytes.len() as u64;
            let stage = Request::Stage(StagePart {
                key: upload(&key),
                write_id: manifest.write_id,
                block_shift: 16,
                shard_length,
                offset: 0,
                chunk: Chunk::new(&bytes, 16),
            });
            let staged = drive.handle(stage).await;
            assert!(matches!(staged, Answer::Staged { .. }), "{id}: {staged:?} {}", describe(&drive));
            (manifest.shard, manifest.payload_size) = (Shard::Staged { length: shard_length }, shard_length);
            assert_eq!(drive.handle(Request::Accept { key, record: manifest }).await, Answer::Ack, "{id}");
        }
        // There is still none for data, and some for what makes room.
        assert_eq!(
            put(&drive, "small", ballot(now, held), 9999, &pattern(1, 10_000)).await,
            Answer::Full
        );
        let mut tombstone = record(ballot(now, held + 100), 30_000, b"");
        tombstone.kind = Kind::Tombstone;
        let deleted = drive
            .handle(Request::Accept {
                key: key("part 0"),
                record: tombstone,
            })
            .await;
        assert_eq!(deleted, Answer::Ack);
    });
}

/// Most of a drive full of large objects is deleted, here and there: hardly a segment is free, yet nearly all bytes are.
#[test]
fn a_drive_of_which_little_is_left_everywhere_takes_small_objects_again() {
    let (folder, runtime) = (Folder::new("scattered"), runtime());
    let mut options = options(folder.path());
    options.capacity_bytes = Some(64 << 20);
    let tuning = Tuning {
        segment_bytes: Some(1 << 20),
        log_bytes_between_checkpoints: Some(4 << 20),
        ..TINY
    };
    runtime.run(async {
        let drive = Drive::open_tuned(&runtime, options.clone(), tuning).await.expect("the drive opens");
        let now = runtime.wall_ms();
        let mut held = 0;
        while put_bulk(&drive, &format!("large {held:04}"), ballot(now, held), held, &pattern(held, 80_000)).await == Answer::Ack {
            committed(&drive, &format!("large {held:04}"), ballot(now, held)).await;
            held += 1;
        }
        // Twelve fit into a segment.
        let is_kept = |id: u64| id % 12 == 5;
        for id in (0..held).filter(|id| !is_kept(*id)) {
            let (key, newer) = (key(&format!("large {id:04}")), ballot(now, held + id));
            let mut record = record(newer, held + id, b"");
            record.kind = Kind::Tombstone;
            assert_eq!(drive.handle(Request::Accept { key: key.clone(), record }).await, Answer::Ack);
            drive.handle(Request::MarkCommitted { key, ballot: newer }).await;
        }
        let small = 0..2_000_u64;
        for id in small.clone() {
            let answer = put(
                &drive,
                &format!("small {id:04}"),
                ballot(now, id),
                1 << 20 | id,
                &pattern(id, 10_000),
            )
            .await;
            assert_eq!(answer, Answer::Ack, "{id} {}", describe(&drive));
            committed(&drive, &format!("small {id:04}"), ballot(now, id)).await;
        }
        let check = async |drive: &Drive| {
            for id in (0..held).filter(|id| is_kept(*id)) {
                assert!(
                    read_all(drive, &format!("large {id:04}")).await == Some(pattern(id, 80_000)),
                    "large {id}"
                );
            }
            for id in small.clone() {
                assert!(
                    read_all(drive, &format!("small {id:04}")).await == Some(pattern(id, 10_000)),
                    "small {id}"
                );
            }
        };
        check(&drive).await;
        drop(drive);
        let drive = Drive::open_tuned(&runtime, options, tuning).await.expect("the drive opens again");
        check(&drive).await;
        drive.close().await;
        drop(drive);
        audit_at_rest(&runtime, folder.path()).await;
    });
}
