//! Finds members that are much slower than the others of their erasure set (docs/internals/slow-members.md).
//!
//! ```text
//! any node     set/late_calls.rs     the calls to a slot are often late
//!                 | Suspect
//! 3 probers    investigation.rs      probe it and three others, until judgement.rs decides
//!                 | Verdict
//! all nodes    set/slow_members.rs   two verdicts make it slow: reads, writes, shard maps and the status follow
//! ```

mod investigation;
mod judgement;
mod load;
mod message;
mod panel;
pub(crate) mod service;
