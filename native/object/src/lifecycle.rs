//! Expires objects, versions and uploads by the lifecycle rules of their buckets (docs/operating/lifecycle.md).
//!
//! ```text
//! daily.rs       when a set's buckets are due
//!    v
//! pass.rs        walks the keys of a bucket in one set
//!    | rules.rs  evaluates each of them
//!    v
//! removal.rs     removes exactly what was evaluated, if the rules still apply
//! ```
//!
//! The node of a set's first reachable drive does this. If two nodes do it at once, the work is idempotent.

pub(crate) mod daily;
pub(crate) mod pass;
mod removal;
pub(crate) mod rules;
pub(crate) mod status;
