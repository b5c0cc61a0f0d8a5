//! Reading and staging the shards of versions.

pub mod intake;
pub mod read;
pub mod stage;
