//! The dimensions of the reference cluster, and of its small variant.

use openlake_object::SlowCause;
use std::time::Duration;

pub const DATA: u8 = 12;
pub const PARITY: u8 = 4;
/// A job that computes between two reads.
pub const PAUSE: Duration = Duration::from_secs(600);
/// A step that takes longer is stuck.
pub const LIMIT: Duration = Duration::from_secs(30);

/// The size of a cluster and of its load.
#[derive(Clone, Copy, Debug)]
pub struct Reference {
    pub seed: u64,
    pub has_tls: bool,
    pub nodes: usize,
    /// Of each node, as are cores and NICs.
    pub drives: usize,
    pub cores: usize,
    pub nics: u8,
    /// The cores of each node that have clients. The others only serve peers and own endpoints, and open no peer connections: those of
    /// all 1,024 cores are 64,512, whose handshakes and buffers alone take more than a CPU minute and 4 GiB.
    pub coordinators: usize,
    pub clients: usize,
    /// Clients that read at the same time. The drives hold all their bytes in this process's memory.
    pub clients_at_once: usize,
    /// Cores that receive the checkpoint.
    pub checkpoint_cores: usize,
    /// What becomes slow after the load. `None`: one node's drives answer late during it.
    pub slow: Option<SlowCause>,
}

impl Reference {
    pub const FULL: Reference = Reference {
        seed: 1,
        has_tls: false,
        nodes: 64,
        drives: 8,
        cores: 16,
        nics: 10,
        coordinators: 4,
        clients: 512,
        clients_at_once: 128,
        checkpoint_cores: 4,
        slow: None,
    };

    /// The same budgets for each core, in seconds.
    pub const SMALL: Reference = Reference {
        nodes: 16,
        drives: 2,
        cores: 4,
        nics: 3,
        coordinators: 2,
        clients: 16,
        clients_at_once: 16,
        checkpoint_cores: 1,
        ..Reference::FULL
    };
}
