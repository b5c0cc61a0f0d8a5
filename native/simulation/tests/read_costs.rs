//! What reads cost in calls, device reads and bytes with 12 + 4 on eight nodes, and that the cheap ones are right under faults.

mod range_batches;
mod ranges;
pub mod scene;
mod small_objects;
