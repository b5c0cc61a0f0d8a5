//! Reading and staging the shards of versions.

pub mod intake;
pub mod probe;
pub mod read;
pub mod read_queue;
pub mod stage;
