//! Pages of keys in byte order.

pub(crate) mod page;
pub(crate) mod walk;
