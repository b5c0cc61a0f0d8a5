//! The cluster layout as the data plane needs it: explicit slot assignments, computed by the control plane.

use openlake_drive::Placements;
use std::net::SocketAddr;

/// A slot of an erasure set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct SlotId {
    pub set: u32,
    pub slot: u8,
}

/// The location of a slot: a drive of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SlotPlace {
    pub node: u32,
    pub drive: u32,
}

/// An erasure set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetLayout {
    pub id: u32,
    pub data: u8,
    pub parity: u8,
    /// `None`: the default for its coding. It never changes, because reads must intersect the quorums of all earlier writes.
    pub write_quorum: Option<u8>,
    pub weight: u32,
    pub slots: Vec<SlotPlace>,
}

/// The address of a node's peer port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeAddress {
    pub id: u32,
    pub address: SocketAddr,
}

/// Sets that were given up as lost. They have weight 0 from this epoch on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteOff {
    pub epoch: u32,
    pub sets: Vec<u32>,
}

/// All sets and nodes of a cluster at one epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterLayout {
    pub epoch: u32,
    pub hash: [u8; 16],
    /// Oldest first.
    pub write_offs: Vec<WriteOff>,
    pub sets: Vec<SetLayout>,
    /// The placement epoch and the unfinished moves. Unless it is the default, its last placement equals the weights of `sets`.
    pub placements: Placements,
    pub nodes: Vec<NodeAddress>,
}

impl std::fmt::Display for SlotId {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "slot {} of set {}", self.slot, self.set)
    }
}

impl ClusterLayout {
    /// Positions of the sets that may hold keys. A set without weight in any placement is empty, unless no set has a weight.
    pub fn sets_with_keys(&self) -> impl Iterator<Item = usize> + '_ {
        let is_weighted = self.sets.iter().any(|set| set.weight > 0);
        (0..self.sets.len()).filter(move |position| {
            let set = &self.sets[*position];
            set.weight > 0 || !is_weighted || self.placements.has_weight(set.id) && !self.is_written_off(set.id)
        })
    }
    /// Whether a set is among [`ClusterLayout::sets_with_keys`].
    pub fn has_keys(&self, set: u32) -> bool {
        self.sets_with_keys().any(|position| self.sets[position].id == set)
    }
    /// Whether a node is a member.
    pub fn has_node(&self, node: u32) -> bool {
        self.nodes.iter().any(|member| member.id == node)
    }
    /// Whether a set was given up as lost.
    pub fn is_written_off(&self, set: u32) -> bool {
        self.write_offs.iter().any(|write_off| write_off.sets.contains(&set))
    }
    /// Whether a request of this epoch is served. Consecutive epochs place every key alike, or drives redirect the earlier one, so nodes
    /// may change one after the other (protocol.md, "Layout epochs").
    pub fn serves_epoch(&self, epoch: u32) -> bool {
        self.epoch.abs_diff(epoch) <= 1
    }
    /// The location of a slot.
    pub fn place(&self, slot: SlotId) -> Option<SlotPlace> {
        // Sets are mostly numbered in order; a gap costs a search.
        let by_index = self.sets.get(slot.set as usize).filter(|set| set.id == slot.set);
        let set = by_index.or_else(|| self.sets.iter().find(|set| set.id == slot.set))?;
        set.slots.get(usize::from(slot.slot)).copied()
    }
}
