//! Deterministic simulation of clusters in one thread: real drives, links and coordinators over a simulated world, with faults and
//! checkers.
//!
//! A seed decides everything: shape, load, faults, and the order in which things happen. The same seed gives the same events, so
//! whatever is found can be replayed.
//!
//! ```text
//! case                  runs a seed as a cluster (`simulation`) or as a single `drive`
//!   plan, checkers        what the seed determines; the guarantees to verify
//!     workload, faults      what clients do; what breaks, and when
//!       cluster, node         the nodes in their simulated world
//!         theme, shape          the focus of a run, and the cluster's size
//! ```

#![forbid(unsafe_code)]

pub mod archive;
mod cache;
mod certificates;
pub mod checkers;
pub mod client;
pub mod cluster;
pub mod completion;
pub mod drive;
pub mod faults;
pub mod features;
pub mod history;
pub mod incast;
pub mod interceptor;
mod leftovers;
pub mod linearizability;
pub mod linked;
pub mod mutants;
pub mod node;
pub mod operator;
mod places;
pub mod plan;
pub mod random;
pub mod redundancy;
pub mod reference;
pub mod remote;
pub mod shape;
pub mod simulation;
mod slowness;
mod space;
pub mod theme;
mod unfinished;
pub mod value;
pub mod values;
mod versions;
pub mod workload;
