//! What listings cache between pages.

pub(crate) mod in_progress;
pub(crate) mod name_cache;
pub(crate) mod names;
