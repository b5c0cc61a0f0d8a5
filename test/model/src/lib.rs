//! An explicit-state model of one key in one erasure set: every interleaving of the steps of drives and coordinators.
//!
//! Message loss, delay, reordering, coordinator crashes and unavailable drives are all modeled as a step that happens late or never: a
//! drive may handle a request at any later time, even after its coordinator has finished. `coordinator` and `drive` define the steps,
//! `linearizability` and `decodable` the invariants, and `explore` and `walk` the search.

pub mod accepted;
pub mod bugs;
pub mod cache;
pub mod catch_up;
pub mod config;
pub mod coordinator;
pub mod decodable;
pub mod direct_write;
pub mod drive;
pub mod evaluate;
pub mod explore;
pub mod fencing;
pub mod linearizability;
/// The product's own decisions, which `linked_consent` and `linked_trust` carry out.
#[path = "../../../native/object/src/link/decision"]
pub mod link_decision {
    pub mod compare;
    pub mod table;
}
pub mod linked_consent;
pub mod linked_key;
pub mod linked_order;
pub mod linked_trust;
pub mod lost_set;
pub mod object_versioning;
pub mod overwritten_read;
pub mod prepared;
pub mod reachable;
pub mod reading;
pub mod record;
pub mod revocation;
pub mod rollback;
pub mod set_change;
pub mod slot_ownership;
pub mod state;
pub mod steps;
pub mod walk;
pub mod write_off;
