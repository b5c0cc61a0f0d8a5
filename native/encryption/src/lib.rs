//! Encryption of stored bytes: pure functions over keys and buffers.
//!
//! ```text
//! key_ring.rs       the cluster's master keys, shared by all cores
//!   envelope.rs     the data key of an object, wrapped, as its metadata has it
//!     data_key.rs   what encrypts one payload
//!       chunks.rs   how a payload is cut and laid out
//! ```

#![forbid(unsafe_code)]

mod chunks;
mod data_key;
mod envelope;
mod key_ring;

pub use chunks::{CHUNK_BYTES, EncryptedSpan, TAG_BYTES, encrypted_length};
pub use data_key::{DataKey, NotOpened};
pub use envelope::{Envelope, SALT_BYTES, Wrapping};
pub use key_ring::{KeyRing, MasterKey};
