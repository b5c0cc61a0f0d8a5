//! One drive: the acceptor of the per-key protocol (protocol.md) over a crash-safe log. The log is the source of truth, the index a cache
//! of it.
//!
//! A drive is made of parts, wired in `parts.rs`. Each owns its state and knows only those below it here:
//!
//! ```text
//!   drive          what other crates call; requests go to:
//!     |
//!   cache          keys of cache buckets: indexed in memory, stored in free segments that `loans` borrows
//!     |
//!   discarder      tells the device which space is free
//!     |
//!   handoff        refuses and purges keys that have moved to another set
//!     |
//!   acceptor       prepare, accept, fill, collect        queries      read, scan, digest        ownership   whose slot it is
//!     |                                                     |
//!   marks          commit marks, unresolved versions        |         cleaner      moves what lives, merges runs
//!     |                                                     |         checkpoints  write changed rows, free the log behind them
//!   shards         bytes of versions: stage, read <---------+              |
//!     |                                                                    |
//!   capacity       is there space, and who waits for it <------------------+
//!     |
//!   index          key -> row, in memory or in sorted runs
//!     |
//!   log            records in batches, durable in order
//!     |
//!   volume         segments and extents; growing and flushing
//!     |
//!   device         files of a directory, or a block device
//! ```
//!
//! - **An accept** brings the key's row into memory (`index`), is evaluated against it, finds space (`capacity`), and appends a record
//!   (`log`) in the same step in which the row takes the version in. The log's writer makes the batch durable, then `parts/effects.rs`
//!   notifies the affected parts, and the request is answered.
//! - **A read** finds the version in the index (`queries/read.rs`) and its bytes in the cache or on the device (`shards/read.rs`).
//! - **A start** (`recovery/open.rs`) reads the superblock, the newest checkpoint and the log behind it, or, without a checkpoint, all of
//!   the log. Then it begins a new boot in the log and starts the tasks of log, capacity, checkpoints, cleaner and marks.
//!
//! All calls are made on the runtime (core) that owns the drive; each is decided atomically per key, and acknowledged only when a power cut
//! can no longer undo it.

#![expect(
    clippy::result_large_err,
    reason = "a refusal is the `Answer` that is sent, and a box would allocate for each"
)]
#![forbid(unsafe_code)]

mod acceptor;
mod cache;
mod capacity;
mod checkpoint;
mod cleaner;
mod collections;
mod device;
mod discarder;
mod drive;
mod format;
mod handoff;
mod health;
mod index;
mod loans;
mod log;
mod marks;
pub mod mutation;
pub mod offline;
mod ownership;
mod parts;
mod protocol;
mod queries;
mod recovery;
mod repair;
mod shards;
mod space;
mod versions;
mod volume;

pub use acceptor::fill::Filling;
pub use device::assignment::Elsewhere;
pub use device::neighbors::{Neighbor, shared_storage};
pub use device::options::{Adoption, DriveOptions, MountCheck, Tuning};
pub use device::places::{DrivePlacement, check_spare, place_drives};
pub use device::sharing::shared_capacity_bytes;
pub use device::unlisted::DeviceSearch;
pub use discarder::{DiscardMode, DiscardOptions};
pub use drive::healing::BackgroundWork;
pub use drive::{Drive, DriveStatus};
pub use format::Identity;
pub use health::latency::{LATENCY_BUCKETS, LatencySnapshot, latency_bound_us};
pub use health::rebuilding::RebuildProgress;
pub use health::state::{Concern, DriveState, OpenError};
pub use offline::verify::Verification;
pub use parts::memory::DriveMemory;
pub use parts::status::Over;
pub use protocol::cache::{CacheRoute, CacheUsage, MAX_LOOKUPS, cache_key, cache_slot};
pub use protocol::client_request::{ClientRequest, SuppliedBlocks, Verifier};
pub use protocol::handoff::{Cursors, HandoffState, HandoffStatus, MAX_MOVES, Position, Residence, Route, Seal, handoff_key, is_pinned};
pub use protocol::intake::{ExpectedShard, ShardDigests};
pub use protocol::metadata::{FETCHED, LINK_MARK, is_stub_mark, pairs_of, split_link_mark, value_of};
pub use protocol::placement::{Move, Placement, Placements, place_among};
pub use protocol::state_codec;
pub use protocol::{
    ADDITION_MARK, Answer, Ballot, Block, BucketUsage, Chunk, Coding, Covers, Head, IssuedWatermarks, Key, KeyState, Kind, LOCAL_BUCKET,
    MAX_INLINE_SHARDS, MAX_READ_NAMES, NARROW_OBJECT_BYTES, RESERVED_BUCKET, RESTORED_MARK, Record, Request, RowView, SMALL_PAYLOAD_BYTES,
    ScanRow, ScanRows, SetView, Shard, ShardBytes, ShardName, Shows, Slice, SliceBytes, SlotOwner, Space, StagePart, Step, Want, Watermark,
    WitnessReport, WriteId, behind_prefix, common_prefix_bytes, may_be_delete_marker,
};
pub use protocol::{BlockSlices, Cancellations, HeldSlices, ReadCall, ShardSlices};
pub use repair::change_log::{Change, ChangePage, LogPosition};
pub use repair::dirty_keys::{DirtyKeys, DirtySet};
pub use repair::gaps::HealProgress;
pub use repair::queue::MISSED_LIMIT;
pub use repair::scrub_progress::ScrubProgress;
pub use repair::sync_point::SyncPoint;
pub use shards::probe::REQUEST_WORK_BYTES;
pub use versions::ReplacedManifest;

#[cfg(test)]
mod tests;
