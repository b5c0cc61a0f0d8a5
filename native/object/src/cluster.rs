//! What a node agrees on with the others before it serves: the cluster, and which drive fills which slot.

pub(crate) mod join;
pub(crate) mod node_state;
pub(crate) mod registration;
pub(crate) mod version_record;
