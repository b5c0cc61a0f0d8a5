//! The newest protocol version that every node of the cluster understands (protocol.md, "Cluster version").

use crate::set::slots::Slots;
use openlake_peer::Versions;
use std::sync::atomic::{AtomicU8, Ordering};

/// The cluster version once every node runs this release.
pub const NEWEST_CLUSTER_VERSION: u8 = Versions::SPOKEN.newest;

/// The version that a node has read from the cluster's record, or written to it. All its cores share it.
#[derive(Debug, Default)]
pub(crate) struct RecordedVersion(AtomicU8);

impl RecordedVersion {
    pub fn get(&self) -> u8 {
        self.0.load(Ordering::Acquire)
    }
    pub fn raise(&self, version: u8) {
        self.0.fetch_max(version.min(NEWEST_CLUSTER_VERSION), Ordering::AcqRel);
    }
    /// The recorded version, or a newer one that all nodes speak and that is about to be recorded.
    pub fn current(&self, slots: &dyn Slots) -> u8 {
        let recorded = self.get().max(Versions::SPOKEN.oldest);
        let mut newer = (recorded + 1..=NEWEST_CLUSTER_VERSION).rev();
        newer.find(|version| slots.all_speak(*version)).unwrap_or(recorded)
    }
}
