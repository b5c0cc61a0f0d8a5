//! Commits a version of one key on a write quorum, with or without a condition.

pub(crate) mod abandon;
pub(crate) mod call_mark;
pub(crate) mod condition;
pub(crate) mod conditional;
pub(crate) mod encode;
pub(crate) mod label;
pub(crate) mod promises;
pub(crate) mod quorum;
pub(crate) mod rules;
pub(crate) mod unconditional;
