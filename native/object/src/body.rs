//! Request and response bodies: their memory, encryption, and division into stripes.

pub(crate) mod byte_span;
pub(crate) mod checksum_kind;
pub(crate) mod encrypted_body;
pub(crate) mod encryption;
pub(crate) mod held_memory;
pub(crate) mod lease;
pub(crate) mod memory;
pub(crate) mod stored;
pub(crate) mod stream;
pub(crate) mod stripe;
pub(crate) mod wrapping_keys;
