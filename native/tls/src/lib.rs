//! TLS over the sockets of this project: sessions, certificates as texts, and the time by which these are judged.
//!
//! Links between nodes and the S3 port both use it. Who shows which certificate, and whom it believes, is up to them.

#![forbid(unsafe_code)]

mod certificates;
mod session;
mod wall;

pub use certificates::{certificates, private_key};
pub use session::{HANDSHAKE, NoSession, Progress, Room, Session};
pub use wall::Wall;

/// For `max_fragment_size` of a configuration: a bit less than the 16 KiB that a record may have.
///
/// Bodies lie in memory aligned to 4 KiB, and so do the buffers into which rustls copies each record before it is encrypted. Where both begin
/// at almost the same place of a page, processors copy at a quarter of their speed. With this length they drift apart, and encrypting takes
/// half the time.
pub const RECORD_BYTES: usize = 5 + RECORD_PLAIN_BYTES;
const RECORD_PLAIN_BYTES: usize = (16 << 10) - 64;
