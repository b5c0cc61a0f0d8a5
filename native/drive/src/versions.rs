//! What a drive holds of one key: its versions, and those that recently left its row.

pub mod effect;
pub mod entry;
pub mod replaced_manifests;
pub mod retired;
pub mod row;

pub(crate) use effect::{Effect, Mark, Move, Repair, TraceMove};
pub(crate) use entry::Entry;
pub use replaced_manifests::ReplacedManifest;
pub(crate) use replaced_manifests::{PURGE_WRITE_ID, ReplacedManifests};
pub(crate) use retired::RetiredVersions;
pub(crate) use row::{AcceptDecision, CLOCK_LIMIT_MS, Row, clock_allows, may_promise};
