//! The background work of one core, which runs as long as its node.

mod copy_loop;
mod deliver_hints;
pub(crate) mod drives;
mod outage;
pub(crate) mod reconciler;
mod replaced_parts;
mod resolve_loop;
mod sweep_loop;
