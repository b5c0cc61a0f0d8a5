//! The one slot of an erasure set that holds a key of a cache bucket (cache.md).

pub(crate) mod ask;
pub(crate) mod home;
pub(crate) mod record;
pub(super) mod share;
