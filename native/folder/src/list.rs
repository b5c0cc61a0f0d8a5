//! Pages of keys in byte order.

pub(crate) mod cache;
pub(crate) mod in_progress;
pub(crate) mod names;
pub(crate) mod page;
pub(crate) mod walk;
