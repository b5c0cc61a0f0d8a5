//! What a node agrees on with the others before it serves: the cluster, and which drive fills which slot.

pub(crate) mod handoff_record;
pub(crate) mod join;
pub(crate) mod node_state;
pub(crate) mod registration;
pub(crate) mod reload;
pub(crate) mod settled;
pub(crate) mod version_record;
