//! What a client asks of a drive in a direct transfer.

use crate::protocol::ballot::WriteId;
use crate::protocol::message::Request;
use bytes::Bytes;

/// A request of a client that has a grant. It never crosses a link or a core.
pub enum ClientRequest {
    /// A [`Request::Blocks`].
    Read(Box<Request>),
    /// Stages the next blocks of an expected shard.
    Supply { write_id: WriteId, offset: u64, bytes: Bytes },
}
