//! Bodies on their way through a node: memory for them, what goes with them, and how they are cut into stripes.

pub(crate) mod checksum_kind;
pub(crate) mod encryption;
pub(crate) mod held_memory;
pub(crate) mod lease;
pub(crate) mod memory;
mod opaque_etag;
pub(crate) mod sealed_body;
pub(crate) mod stored;
pub(crate) mod stream;
pub(crate) mod stripe;
pub(crate) mod wrapping_keys;
