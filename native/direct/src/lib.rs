//! Direct transfers: a client reads and writes the shards of an object at the nodes that hold them (docs/internals/direct.md).
//!
//! These are the rules that nodes, the client library and the simulation share. Nothing here does I/O.
//!
//! ```text
//! decode, encode   a client's work on stripes
//!   shard_map        the answer to a request for a direct transfer: grants and holders
//!     span             which bytes of which blocks a grant covers
//! pacer            limits the bytes that a client has requested
//! ```

#![forbid(unsafe_code)]

mod decode;
mod encode;
mod pacer;
mod shard_map;
mod span;

pub use decode::{Decoder, choose_shards};
pub use encode::Encoder;
pub use pacer::{Pacer, Turn};
pub use shard_map::{Holder, ShardMap};
pub use span::{ShardMask, Span};

/// On a GET, a batch or an UploadPart: the client can transfer the shards itself.
pub const DIRECT_HEADER: &str = "x-openlake-direct";
/// On the response to a GET: the body lists shard maps, and this is the number of bytes that they stand for.
pub const LENGTH_HEADER: &str = "x-openlake-direct-length";
/// On the 100 Continue of an UploadPart.
pub const SHARD_MAP_HEADER: &str = "x-openlake-shard-map";
/// On an upload: `CRC64` selects that ETag algorithm, unless the bucket is set to MD5.
pub const ETAG_HEADER: &str = "x-openlake-etag";
/// On a GET: the response to a longer read has only [`LENGTH_HEADER`], and an empty body.
pub const MAX_LENGTH_HEADER: &str = "x-openlake-max-length";
/// On any signed request: `NODE:DRIVE ...`, the holders that were late since the client's last request. At most [`MAX_LATE_HOLDERS`] count.
pub const LATE_HEADER: &str = "x-openlake-late";
pub const MAX_LATE_HOLDERS: usize = 8;
/// On a successful response to a signed request, while there are any: the IDs of the nodes that are slow, separated by spaces.
pub const SLOW_NODES_HEADER: &str = "x-openlake-slow-nodes";

/// The path of all requests to holders.
pub const SHARD_PATH: &str = "/-/shard";
pub const GRANT_HEADER: &str = "x-openlake-grant";
/// `SHARD FIRST COUNT`: the shard, and the stripes whose blocks are transferred.
pub const BLOCKS_HEADER: &str = "x-openlake-blocks";
/// The CRC-64/NVME of each block in a holder's response, as 16 hex digits without a separator.
pub const CHECKSUMS_HEADER: &str = "x-openlake-checksums";

/// Below this length, the additional requests cost more than a relay.
pub const MIN_BYTES: u64 = 1 << 20;
/// The longest range or part of a direct transfer.
pub const MAX_BYTES: u64 = 256 << 20;
/// The most bytes of one request to a holder.
pub const MAX_REQUEST_BYTES: u64 = 4 << 20;
/// How long a grant for a read is valid.
pub const READ_GRANT_LIFETIME: std::time::Duration = std::time::Duration::from_secs(30);
