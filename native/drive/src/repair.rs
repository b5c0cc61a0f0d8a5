//! A drive's known gaps: keys that wait for healing, and keys that it cannot report as absent.

pub mod change_log;
pub mod dirty_keys;
pub mod gaps;
pub mod queue;
pub mod scrub_progress;
pub mod sync_point;
pub mod unrecoverable;
