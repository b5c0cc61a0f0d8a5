//! A simulated world: nodes with disks and a network between them, in one thread, from one seed.
//!
//! The world is a queue of events in simulated time, such as an iteration of a node's event loop, the end of a disk operation or the
//! arrival of bytes. Every delay, fault and choice comes from the seed, and nothing from real clocks or addresses. So a seed replays
//! exactly, as [`world::SimWorld::event_hash`] shows.

pub(crate) mod arrival;
pub(crate) mod closing;
pub(crate) mod congestion;
pub(crate) mod connection;
pub(crate) mod delivery;
pub(crate) mod device_faults;
pub(crate) mod engine;
pub(crate) mod event;
pub(crate) mod fault_counts;
pub(crate) mod faults;
pub(crate) mod file_system;
pub(crate) mod handle;
pub(crate) mod inode;
pub(crate) mod listening;
pub(crate) mod node;
pub(crate) mod options;
pub(crate) mod platform;
pub(crate) mod port;
pub(crate) mod random;
pub(crate) mod shared;
pub(crate) mod slowness;
pub(crate) mod state;
pub(crate) mod storage;
pub(crate) mod stream;
pub(crate) mod transfer;
pub(crate) mod world;
