//! A full drive still takes the cluster's own records, and additions cannot use up the room for them.

use super::cleaning::describe;
use super::harness::*;
use crate::device::options::Tuning;
use crate::drive::Drive;
use crate::protocol::{ADDITION_MARK, Answer, Chunk, Key, Kind, RESERVED_BUCKET, Record, Request, Shard, Space, StagePart};
use bytes::Bytes;
use openlake_io::Runtime;
use std::cell::Cell;

struct Writer {
    drive: Drive,
    now_ms: u64,
    writes: Cell<u64>,
}

impl Writer {
    /// The smallest drive there is, filled with shards of this size and then with small ones.
    async fn full(runtime: &Runtime, folder: &Folder, shard_bytes: usize) -> Writer {
        let mut options = options(folder.path());
        options.capacity_bytes = Some(64 << 20);
        let tuning = Tuning {
            segment_bytes: Some(4 << 20),
            log_bytes_between_checkpoints: None,
            ..TINY
        };
        let writer = Writer {
            drive: Drive::open_tuned(runtime, options, tuning).await.expect("the drive opens"),
            now_ms: runtime.wall_ms(),
            writes: Cell::new(0),
        };
        for bytes in [shard_bytes, 30_000] {
            while writer.write(key(&format!("object {}", writer.writes.get())), bytes, |_| {}).await == Answer::Ack {}
        }
        writer
    }
    async fn write(&self, key: Key, shard_bytes: usize, change: impl FnOnce(&mut Record)) -> Answer {
        let id = self.writes.replace(self.writes.get() + 1);
        let ballot = ballot(self.now_ms, id);
        let mut record = record(ballot, id, &vec![7; shard_bytes]);
        if let (Shard::Inline(bytes), true) = (record.shard.clone(), shard_bytes > 64 << 10) {
            let stage = Request::Stage(StagePart {
                key: key.clone(),
                write_id: record.write_id,
                block_shift: 16,
                shard_length: record.size,
                offset: 0,
                chunk: Chunk::new(&bytes, 16),
            });
            match self.drive.handle(stage).await {
                Answer::Staged { .. } => record.shard = Shard::Staged { length: record.size },
                refusal => return refusal,
            }
        }
        change(&mut record);
        let answer = self.drive.handle(Request::Accept { key: key.clone(), record }).await;
        self.drive.handle(Request::MarkCommitted { key, ballot }).await;
        answer
    }
    async fn expect_taken(&self, name: &str, shard_bytes: usize) {
        let answer = self.write(reserved(name), shard_bytes, |_| {}).await;
        assert_eq!(
            answer,
            Answer::Ack,
            "{name}, write {}: {}",
            self.writes.get(),
            describe(&self.drive)
        );
    }
}

fn reserved(name: &str) -> Key {
    Key {
        bucket: RESERVED_BUCKET,
        ..key(name)
    }
}

#[test]
fn a_full_drive_takes_settings_of_any_size_many_times_over_its_reserve() {
    for shard_bytes in [60_000, 1 << 20] {
        let (folder, runtime) = (Folder::new("settings"), runtime());
        runtime.run(async {
            let writer = Writer::full(&runtime, &folder, shard_bytes).await;
            for _ in 0..40 {
                writer.expect_taken("lifecycle", 512 << 10).await;
                writer.expect_taken("signer", 300).await;
                for _ in 0..6 {
                    writer.expect_taken("identities", 60_000).await;
                }
            }
        });
    }
}

#[test]
fn additions_and_large_settings_leave_room_for_revocations_and_deletes() {
    let (folder, runtime) = (Folder::new("additions"), runtime());
    runtime.run(async {
        let writer = Writer::full(&runtime, &folder, 1 << 20).await;
        writer.expect_taken("identities", 20_000).await;
        let metadata = Bytes::from([&[0; 8000], ADDITION_MARK.as_bytes()].concat());
        let upload = |name: &str| Key {
            space: Space::Upload,
            ..key(name)
        };
        let mut added = 0;
        for key_of in [&reserved as &dyn Fn(&str) -> Key, &upload, &key] {
            let add = |number| {
                writer.write(key_of(&format!("added {number:020}")), 0, |record| {
                    record.metadata = metadata.clone()
                })
            };
            while add(added).await == Answer::Ack {
                added += 1;
            }
        }
        assert!((1..100).contains(&added), "{added} additions");
        writer.expect_taken("first lifecycle rules", 50_000).await;
        while writer
            .write(reserved(&format!("cors {}", writer.writes.get())), 60_000, |_| {})
            .await
            == Answer::Ack
        {}
        for _ in 0..300 {
            writer.expect_taken("identities", 20_100).await;
        }
        writer.expect_taken("first policy", 2000).await;
        writer.expect_taken("handoff/3", 7680).await;
        let deleted = writer.write(key("object 0"), 0, |record| record.kind = Kind::Tombstone).await;
        assert_eq!(deleted, Answer::Ack);
    });
}

#[test]
fn deletes_of_objects_that_never_existed_leave_room_for_revocations_and_other_deletes() {
    let (folder, runtime) = (Folder::new("missing"), runtime());
    runtime.run(async {
        let writer = Writer::full(&runtime, &folder, 1 << 20).await;
        let delete = |name: String| writer.write(key(&name), 0, |record| record.kind = Kind::Tombstone);
        while delete(format!("missing {:01000}", writer.writes.get())).await == Answer::Ack {}
        writer.expect_taken("first policy", 2000).await;
        assert_eq!(delete("object 0".to_owned()).await, Answer::Ack);
    });
}
