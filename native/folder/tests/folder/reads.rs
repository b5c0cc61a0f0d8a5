//! Files that are written while a client reads them.

use crate::support::{BUCKET, World};
use bytes::Bytes;
use openlake_http::{ObjectReader, Objects};
use openlake_object::Purpose;
use std::fs::OpenOptions;
use std::io::Write;

const MIB: usize = 1 << 20;

/// Reads a file of three pieces, and calls `edit` after the first one. `None`: the reply ended early.
fn read_while(world: &World, edit: impl FnOnce()) -> Option<Vec<u8>> {
    std::fs::write(world.path("file"), vec![1; 3 * MIB]).expect("write");
    world.runtime.run(async {
        let (.., mut reader) = world
            .folder
            .get(Purpose::Reply, BUCKET, &Bytes::from_static(b"file"), None, None, false)
            .await
            .expect("get");
        let mut bytes = reader.next().await.expect("a piece").expect("bytes").to_vec();
        edit();
        while let Some(piece) = reader.next().await {
            bytes.extend_from_slice(&piece.ok()?);
        }
        Some(bytes)
    })
}

#[test]
fn a_reply_never_mixes_two_states_of_a_file() {
    let world = World::new();
    let path = world.path("file");
    assert_eq!(read_while(&world, || ()), Some(vec![1; 3 * MIB]));
    for length in [2 * MIB, 3 * MIB, 4 * MIB] {
        let edited = read_while(&world, || std::fs::write(&path, vec![2; length]).expect("edit"));
        assert_eq!(edited, None, "overwritten by {length} bytes");
    }
    let replaced = read_while(&world, || {
        std::fs::write(world.path("new"), b"new").expect("write");
        std::fs::rename(world.path("new"), &path).expect("rename");
    });
    assert_eq!(replaced, Some(vec![1; 3 * MIB]));
}

#[test]
fn a_log_is_sent_as_long_as_it_was_at_the_beginning() {
    let world = World::new();
    let grown = read_while(&world, || {
        let mut log = OpenOptions::new().append(true).open(world.path("file")).expect("open");
        log.write_all(b"one more line").expect("append");
    });
    assert_eq!(grown, Some(vec![1; 3 * MIB]));
}
