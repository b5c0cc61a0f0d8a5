//! Copies of the reserved bucket's records in other erasure sets, so that they stay readable while one set is unavailable (protocol.md,
//! "Copies of records").
//!
//! A record's home set is authoritative. Copies are written after it and before the change is acknowledged, and are read only when the home
//! set does not answer.

pub(crate) mod copy;
pub(crate) mod earlier;
mod epochs;
mod held;
pub(crate) mod place;
pub(crate) mod read;
pub(crate) mod repair;
pub(crate) mod restore;
pub(crate) mod write;
