//! The drive's protocol types: keys, ballots, versions, requests and answers. Depends on nothing else of the drive.

mod answer;
pub mod ballot;
mod block_slices;
pub mod cache;
mod call;
pub(crate) mod chunk;
pub mod client_request;
pub mod common_prefix;
pub mod handoff;
mod handoff_codec;
pub mod intake;
pub mod key;
pub mod key_state;
pub mod message;
pub mod metadata;
pub mod placement;
pub mod record;
pub mod scan_rows;
pub mod shows;
mod slice;
pub mod slot_owner;
pub mod state_codec;
pub mod usage;
mod watermark;

pub use answer::{Answer, Covers, HeldSlices, ShardBytes};
pub use ballot::{Ballot, WriteId};
pub use block_slices::{BlockSlices, ShardSlices};
pub use cache::{CacheRoute, CacheUsage, MAX_LOOKUPS};
pub use call::{Cancellations, ReadCall};
pub use chunk::{Block, Chunk};
pub use client_request::{ClientRequest, SuppliedBlocks, Verifier};
pub(crate) use common_prefix::put_behind_prefix;
pub use common_prefix::{behind_prefix, common_prefix_bytes};
pub use handoff::{HandoffState, HandoffStatus, Residence, Route};
pub use intake::{ExpectedShard, ShardDigests};
pub use key::{Key, LOCAL_BUCKET, RESERVED_BUCKET, Space};
pub use key_state::{Head, KeyState, ScanRow};
pub use message::{MAX_INLINE_SHARDS, MAX_READ_NAMES, Request, SMALL_PAYLOAD_BYTES, ShardName, StagePart, Want};
pub use record::{ADDITION_MARK, Coding, Kind, Record, Shard, may_be_delete_marker};
pub(crate) use scan_rows::RowPacker;
pub use scan_rows::{RowView, ScanRows};
pub use shows::Shows;
pub use slice::{NARROW_OBJECT_BYTES, Slice, SliceBytes};
pub use slot_owner::{SetView, SlotOwner, Step, WitnessReport};
pub(crate) use state_codec::{put_state, take_array};
pub use usage::{BucketUsage, RESTORED_MARK};
pub use watermark::{Issued, IssuedWatermarks, Watermark};

#[cfg(test)]
mod tests;
