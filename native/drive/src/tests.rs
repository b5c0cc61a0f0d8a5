//! Tests of the entire drive, and of parts that are not visible from outside.

mod abandoned;
mod acceptor;
mod basics;
mod cache;
mod capacity;
mod checkpoints;
mod cleaning;
mod crash;
mod damage;
mod dead_segments;
mod flushes;
mod fuzz;
pub mod harness;
mod healing;
mod identity;
mod index;
mod large_index;
mod lists;
mod memory;
mod model;
#[cfg(feature = "mutations")]
mod mutations;
mod pace;
mod protocol;
mod rebuilds;
mod replaced_manifests;
mod reserve;
mod resting;
mod runs;
mod shared_shards;
mod slot_ownership;
mod slow_starts;
mod staging;
mod storage;
mod unreadable;
mod unrecoverable;
mod usage;
