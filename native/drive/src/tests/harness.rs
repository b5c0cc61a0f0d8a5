//! What the tests share: a drive in a directory of its own, and short ways to make requests.

use crate::device::options::{Adoption, DriveOptions, MountCheck, Tuning};
use crate::drive::Drive;
use crate::health::state::OpenError;
use crate::offline::verify::verify;
use crate::parts::Parts;
use crate::protocol::{Answer, Ballot, Coding, Key, Kind, Record, Request, Shard, Space, Want, WriteId};
use crate::recovery::open::recovered;
use bytes::Bytes;
use futures_util::FutureExt;
use openlake_io::{EngineKind, Runtime, SimWorld};
use std::net::{IpAddr, Ipv4Addr};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A directory that goes away with the test.
pub struct Folder(pub PathBuf);

impl Folder {
    pub fn new(name: &str) -> Folder {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        let path = std::env::temp_dir().join(format!("openlake-drive-{}-{number}-{name}", std::process::id()));
        std::fs::create_dir_all(&path).expect("a directory for the test");
        Folder(path)
    }
    pub fn path(&self) -> &Path {
        &self.0
    }
    /// Inverts the bytes `range` of a file. It writes nothing else, because an open drive may be writing there.
    pub fn flip(&self, name: &str, range: std::ops::Range<usize>) {
        let file = std::fs::File::options().read(true).write(true).open(self.0.join(name));
        let (file, mut bytes) = (file.expect("file to damage"), vec![0; range.len()]);
        file.read_exact_at(&mut bytes, range.start as u64).expect("bytes to damage");
        bytes.iter_mut().for_each(|byte| *byte ^= 0xff);
        file.write_all_at(&bytes, range.start as u64).expect("bytes to damage");
    }
    /// Positions of `pattern` in a file.
    pub fn find(&self, name: &str, pattern: &[u8]) -> Vec<usize> {
        let bytes = std::fs::read(self.0.join(name)).expect("file to search");
        bytes
            .windows(pattern.len())
            .enumerate()
            .filter(|(_, window)| *window == pattern)
            .map(|(at, _)| at)
            .collect()
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        std::fs::remove_dir_all(&self.0).ok();
    }
}

/// The node of a simulated world, and the directory of its drive.
pub const NODE: u32 = 1;
pub const DATA: &str = "/data";

/// Starts the node, for the first time or again; the drive's directory is there.
pub fn start_node(world: &SimWorld) -> Runtime {
    let runtime = world.start_node(NODE, IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1)));
    if runtime.info(Path::new(DATA)).is_err() {
        runtime.create_directory(Path::new(DATA)).expect("a directory");
        let synced = runtime.sync_directory(Path::new("/")).now_or_never();
        synced.expect("a simulated name is there at once").expect("a durable directory");
    }
    runtime
}

/// The engine that runs everywhere.
pub fn runtime() -> Runtime {
    Runtime::new(EngineKind::Poll).expect("the poll engine")
}

/// Tiny segments, so that tests cross their borders.
pub const TINY: Tuning = Tuning {
    segment_bytes: Some(256 << 10),
    log_bytes_between_checkpoints: Some(96 << 10),
    clean_always: None,
    without_contention_queue: Some(true),
    purge_delay: None,
};

pub fn options(path: &Path) -> DriveOptions {
    DriveOptions {
        path: path.to_owned(),
        cluster: [7; 16],
        set: 3,
        slot: 2,
        set_epoch: 1,
        mount_check: MountCheck::Directory,
        adoption: Adoption::FormatNew,
        capacity_bytes: Some(32 << 20),
        cache_bytes: 1 << 20,
        index_bytes: 8 << 20,
        boot_at_least: 0,
    }
}

pub async fn open(runtime: &Runtime, path: &Path) -> Drive {
    open_with(runtime, options(path)).await.expect("the drive opens")
}

pub async fn open_with(runtime: &Runtime, options: DriveOptions) -> Result<Drive, OpenError> {
    Drive::open_tuned(runtime, options, TINY).await
}

/// A drive that nobody has open is exactly what its log says.
pub async fn audit_at_rest(runtime: &Runtime, path: &Path) {
    let (parts, _, _) = recovered(runtime, &options(path), TINY).await.expect("a recoverable drive");
    let found = verify(&parts).await.expect("a readable drive");
    assert_eq!(found.errors, [""; 0]);
}

/// Polls for a condition. The limit only ends a test that would hang.
pub async fn wait_until(drive: &Drive, what: &str, holds: impl Fn() -> bool) {
    for _ in 0..30_000 {
        if holds() {
            return;
        }
        drive.parts().runtime.sleep(Duration::from_millis(10)).await;
    }
    panic!("timed out waiting for {what}");
}

/// Waits until all commit marks have been applied. A background checkpoint defers marks, and `Marks::flush` does not wait for those.
pub async fn wait_for_marks(drive: &Drive) {
    wait_until(drive, "the commit marks", || !drive.parts().marks.has_deferred()).await;
}

/// Waits until commit marks are durable, and cleaning, merges and checkpoints have nothing left to do.
pub async fn settle_down(drive: &Drive) {
    let parts = drive.parts();
    parts.capacity.set_eager(false);
    let is_idle = || {
        let is_durable = parts.marks.is_idle() && parts.log.borrow().is_idle();
        is_durable && parts.cleaner.is_idle() && parts.cleaner.are_merges_idle() && parts.checkpoints.is_idle()
    };
    wait_until(drive, "background work to end", is_idle).await;
    // The cleaner releases the extents of merged runs only in its next round, and an audit would report them as leaked.
    parts.volume.take_back(false);
}

pub fn key(name: &str) -> Key {
    Key {
        bucket: 5,
        space: Space::Object,
        name: Bytes::copy_from_slice(name.as_bytes()),
    }
}

/// A ballot of node 1 near the given wall clock.
pub fn ballot(now_ms: u64, counter: u64) -> Ballot {
    Ballot {
        clock: (now_ms << 16) + counter,
        node: 1,
        boot: 1,
    }
}

pub fn write_id(number: u64) -> WriteId {
    let mut id = [0; 16];
    id[..8].copy_from_slice(&number.to_le_bytes());
    WriteId(id)
}

/// A record of `payload`, inline, in blocks of 64 KiB.
pub fn record(ballot: Ballot, id: u64, payload: &[u8]) -> Record {
    Record {
        ballot,
        write_id: write_id(id),
        origin: ballot,
        base: None,
        kind: Kind::Data,
        unconditional: true,
        size: payload.len() as u64,
        etag: [id as u8; 16],
        etag_parts: 0,
        metadata: Bytes::from_static(b"meta"),
        coding: Coding {
            data: 2,
            parity: 2,
            block_shift: 16,
            replicated: false,
            manifest: false,
        },
        slot: 2,
        payload_size: payload.len() as u64,
        shard: if payload.is_empty() {
            Shard::None
        } else {
            Shard::Inline(Bytes::copy_from_slice(payload))
        },
    }
}

/// The newest version's blocks put together; `None` where a block is damaged or nothing is held.
pub async fn read_all(drive: &Drive, name: &str) -> Option<Vec<u8>> {
    let answer = drive
        .handle(Request::Read {
            key: key(name),
            want: Want::Blocks { first: 0, count: u32::MAX },
        })
        .await;
    let Answer::State { shard: Some(shard), .. } = answer else {
        return None;
    };
    shard
        .blocks
        .into_iter()
        .map(|block| block.map(|block| block.bytes.to_vec()))
        .collect::<Option<Vec<_>>>()
        .map(|blocks| blocks.concat())
}

pub async fn put(drive: &Drive, name: &str, ballot: Ballot, id: u64, payload: &[u8]) -> Answer {
    drive
        .handle(Request::Accept {
            key: key(name),
            record: record(ballot, id, payload),
        })
        .await
}

pub async fn committed(drive: &Drive, name: &str, ballot: Ballot) {
    drive.handle(Request::MarkCommitted { key: key(name), ballot }).await;
}

pub async fn heads(drive: &Drive, name: &str) -> crate::protocol::KeyState {
    match drive
        .handle(Request::Read {
            key: key(name),
            want: Want::Heads,
        })
        .await
    {
        Answer::State { state, .. } => state,
        other => panic!("a read answered {other:?}"),
    }
}

/// Makes checkpoints, over and over.
pub async fn checkpoint_forever(parts: Rc<Parts>) {
    while parts.health.failure().is_none() && !parts.health.is_closing() {
        parts.runtime.sleep(Duration::from_millis(3)).await;
        parts.checkpoints.checkpoint().await.ok();
    }
}

/// Bytes that differ from seed to seed and from block to block.
pub fn pattern(seed: u64, length: usize) -> Vec<u8> {
    let mut state = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
    let mut bytes = Vec::with_capacity(length + 8);
    while bytes.len() < length {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        bytes.extend_from_slice(&state.to_le_bytes());
    }
    bytes.truncate(length);
    bytes
}
