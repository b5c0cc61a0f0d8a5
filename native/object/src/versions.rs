//! Versions of objects: removing one, listing them all (protocol.md, "Object versioning").

pub(crate) mod list;
pub(crate) mod noncurrent;
pub(crate) mod removal;
