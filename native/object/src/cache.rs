//! Cache buckets: admits operations to the home slots of their keys, writes there, and closes and reopens slots (docs/internals/cache.md).
//!
//! An admitted operation has a cache slot as its target (`set/target.rs`), and runs the ordinary code for a set of one slot.

pub(crate) mod admit;
pub(crate) mod lookup;
pub(crate) mod record;
pub(crate) mod write;
