//! The move that a source works on, and where it sends each key.

use crate::set::routing::Routing;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Key, Space, is_pinned};
use openlake_peer::ClusterLayout;
use std::sync::Arc;

/// The move that a source works on.
pub(super) struct RunningMove {
    pub layout: Arc<ClusterLayout>,
    pub index: usize,
    pub source: u32,
    /// The number of its sources.
    pub sources: usize,
    pub targets: Vec<u32>,
    /// The cursors of other moves cannot change before this source has finished.
    pub routing: Routing,
}

impl RunningMove {
    /// Where a key goes, if it leaves and the source is its home. The source may also hold copies from an interrupted move.
    pub fn target_of(&self, key: &Key) -> Option<u32> {
        if is_pinned(key) || key.space != Space::Object && is_on(Mutation::RelativesStay) {
            return None;
        }
        let target = self.layout.placements.reassigns(self.index, key)?;
        // The source is itself the target of keys that fell to it from a set that was written off.
        (target != self.source && self.routing.home(&self.layout, key) == Some(self.source)).then_some(target)
    }
}
