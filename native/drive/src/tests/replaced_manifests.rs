//! A drive reports manifests that newer versions replaced, and reads of their parts.

use super::harness::*;
use crate::drive::Drive;
use crate::protocol::{Answer, Ballot, Key, Kind, Request, Space, Want};

async fn put_manifest(drive: &Drive, name: &str, ballot: Ballot, id: u64) {
    let mut manifest = record(ballot, id, b"a list of parts");
    manifest.coding.manifest = true;
    let accepted = drive
        .handle(Request::Accept {
            key: key(name),
            record: manifest,
        })
        .await;
    assert_eq!(accepted, Answer::Ack);
}

#[test]
fn a_large_manifest_is_sent_only_to_a_request_for_its_blocks() {
    let (folder, runtime) = (Folder::new("large-manifest"), runtime());
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        let shard = pattern(1, 40_000);
        let mut manifest = record(ballot(runtime.wall_ms(), 1), 1, &shard);
        (manifest.coding.manifest, manifest.payload_size) = (true, 80_000);
        let accept = Request::Accept {
            key: key("large"),
            record: manifest,
        };
        assert_eq!(drive.handle(accept).await, Answer::Ack);
        // The second round finds the record in the cache.
        for _ in 0..2 {
            assert_eq!(read_all(&drive, "large").await, None);
            let blocks = Request::Blocks {
                key: key("large"),
                write_id: write_id(1),
                first: 0,
                count: 1,
            };
            let Answer::Blocks(sent) = drive.handle(blocks).await else {
                panic!("no blocks")
            };
            assert!(sent.blocks[0].as_ref().is_some_and(|block| block.bytes == shard));
        }
    });
}

/// Those that the drive reports of: name, write id, and whether it was known to be committed.
fn reported(drive: &Drive) -> Vec<(String, u64, bool)> {
    let (found, lost) = drive.take_replaced_manifests();
    assert!(!lost);
    let row = |manifest: crate::ReplacedManifest| {
        let id = u64::from_le_bytes(manifest.head.write_id.0[..8].try_into().expect("eight bytes"));
        (String::from_utf8_lossy(&manifest.key.name).into_owned(), id, manifest.committed)
    };
    found.into_iter().map(row).collect()
}

#[test]
fn a_manifest_is_reported_when_a_committed_version_replaces_it() {
    let (folder, runtime) = (Folder::new("replaced"), runtime());
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        let now = runtime.wall_ms();
        put_manifest(&drive, "a", ballot(now, 1), 1).await;
        committed(&drive, "a", ballot(now, 1)).await;
        // The same version again, at a higher ballot.
        put_manifest(&drive, "a", ballot(now, 2), 1).await;
        committed(&drive, "a", ballot(now, 2)).await;
        assert_eq!(reported(&drive), []);
        put(&drive, "a", ballot(now, 3), 2, b"plain").await;
        assert_eq!(reported(&drive), [], "not committed yet");
        committed(&drive, "a", ballot(now, 3)).await;
        assert_eq!(reported(&drive), [("a".to_owned(), 1, true)]);
        put(&drive, "a", ballot(now, 4), 3, b"plain").await;
        committed(&drive, "a", ballot(now, 4)).await;
        assert_eq!(reported(&drive), [], "a plain object has no parts");
        // One that was never known to be committed, at two ballots, and a tombstone.
        put_manifest(&drive, "b", ballot(now, 5), 4).await;
        put_manifest(&drive, "b", ballot(now, 6), 4).await;
        let mut tombstone = record(ballot(now, 7), 5, b"");
        tombstone.kind = Kind::Tombstone;
        drive
            .handle(Request::Accept {
                key: key("b"),
                record: tombstone,
            })
            .await;
        committed(&drive, "b", ballot(now, 7)).await;
        assert_eq!(reported(&drive), [("b".to_owned(), 4, false)]);
    });
}

#[test]
fn a_drive_records_when_parts_of_an_upload_were_read() {
    let (folder, runtime) = (Folder::new("part-reads"), runtime());
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        let part = |upload: u8| Key {
            bucket: 5,
            space: Space::Part,
            name: [&b"object\0"[..], &[upload; 16], &[0, 1], &[9; 16]].concat().into(),
        };
        let read = async |upload: u8, want: Want| drive.handle(Request::Read { key: part(upload), want }).await;
        read(1, Want::Heads).await;
        assert_eq!(drive.parts_read_at([1; 16]), None);
        let before = runtime.now();
        read(1, Want::Blocks { first: 0, count: 1 }).await;
        assert!(drive.parts_read_at([1; 16]) >= Some(before));
        assert_eq!(drive.parts_read_at([2; 16]), None);
    });
}
