//! Reading and staging the shards of versions.

pub mod read;
pub mod stage;
