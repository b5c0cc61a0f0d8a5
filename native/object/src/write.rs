//! Writes one key: brings the bytes of a version to its slots, from a client or from another version, and has it committed.

pub(crate) mod copied_body;
pub(crate) mod copy_version;
pub(crate) mod duplicates;
pub(crate) mod preserve;
pub(crate) mod put;
pub(crate) mod stage;
mod stage_copy;
pub(crate) mod stage_direct;
pub(crate) mod stage_share;
mod standby;
pub(crate) mod stripe_assembler;
pub(crate) mod traces;
pub(crate) mod transfer;
mod transfer_share;
mod upload_memory;
