//! TLS over `openlake_io` sockets: sessions, cipher suites, PEM parsing, a client's CA bundle, and the clock for certificate validation.
//!
//! Peer links and the S3 port both use it. Each configures its own certificates and trusted CAs.
//!
//! `session` encrypts a socket, and `ca_bundle` configures a client. Below them are `certificates`, `suites` and the clock, `wall`.

#![forbid(unsafe_code)]

mod ca_bundle;
mod certificates;
mod session;
mod suites;
mod wall;

pub use ca_bundle::CaBundle;
pub use certificates::{certificates, private_key};
pub use session::{HANDSHAKE, NoSession, Progress, Room, Session};
pub use suites::{ServerConfigs, provider};
pub use wall::Wall;

/// For `max_fragment_size` of a configuration: a bit less than the 16 KiB that a record may have.
///
/// Bodies are aligned to 4 KiB, and so are the buffers into which rustls copies each record before encrypting it. If both start at nearly
/// the same page offset (4K aliasing), the CPU copies at a quarter of its speed. This length makes the offsets drift apart, which halves
/// the encryption time.
pub const RECORD_BYTES: usize = 5 + RECORD_PLAIN_BYTES;
const RECORD_PLAIN_BYTES: usize = (16 << 10) - 64;
