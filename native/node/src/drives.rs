//! Opens the drives of a node, at its start and later.

pub(crate) mod detach;
pub(crate) mod failed;
pub(crate) mod layout_record;
pub(crate) mod missing;
pub(crate) mod opening;
mod spare;
