//! Removes what the lifecycle rules of buckets say has to go (docs/operating/lifecycle.md).
//!
//! ```text
//! daily.rs       when a set's buckets are due
//!    v
//! pass.rs        walks the keys of a bucket in one set
//!    | rules.rs  judges each of them
//!    v
//! removal.rs     removes exactly what was judged, if the rules are still in force
//! ```
//!
//! The node of a set's first drive that can be reached does this. Two that believe so do the same work, and harm nothing.

pub(crate) mod daily;
pub(crate) mod pass;
mod removal;
pub(crate) mod rules;
pub(crate) mod status;
