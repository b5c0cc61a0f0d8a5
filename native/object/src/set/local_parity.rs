//! Lets a read use a parity shard on the coordinator's own node in place of a data shard on another node.
//!
//! Reconstructing a block costs less CPU time than receiving it. It also saves network traffic, and gives the parity drives of a set a share
//! of its reads.

use crate::set::operation::Operation;
use openlake_peer::SlotPlace;

/// Reconstruction reads all k blocks of a stripe to save the transfer of one, so it does not pay in wider sets.
const MOST_DATA_SHARDS: u8 = 4;

/// A local parity slot, and the remote data slot that it replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Substitution {
    pub parity: u8,
    pub data: u8,
}

impl Operation {
    /// The substitution for this read. A degraded set has none, so that its reads find and count the failure.
    pub fn substitution(&self) -> Option<Substitution> {
        if self.is_cached() {
            return None;
        }
        let (set, coordinator) = (self.set(), &self.coordinator);
        let substitution = choose(&set.slots, set.data, coordinator.node)?;
        let is_healthy = !coordinator.slot_health.any_late() && coordinator.slots.is_reachable(self.slot_id(substitution.data));
        is_healthy.then_some(substitution)
    }
}

/// Different parity slots replace different data slots, which spreads the load.
fn choose(slots: &[SlotPlace], data_shards: u8, node: u32) -> Option<Substitution> {
    if data_shards > MOST_DATA_SHARDS {
        return None;
    }
    let is_local = |slot: &u8| slots.get(usize::from(*slot)).is_some_and(|place| place.node == node);
    let parity = (data_shards..slots.len() as u8).find(is_local)?;
    let remote = (0..data_shards).filter(|slot| !is_local(slot));
    let data = remote.cycle().nth(usize::from(parity - data_shards))?;
    Some(Substitution { parity, data })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(nodes: &[u32], data_shards: u8, node: u32) -> Option<(u8, u8)> {
        let slots: Vec<SlotPlace> = nodes.iter().map(|node| SlotPlace { node: *node, drive: 0 }).collect();
        choose(&slots, data_shards, node).map(|Substitution { parity, data }| (parity, data))
    }

    #[test]
    fn each_parity_node_relieves_another_data_node() {
        let by_node = [0, 1, 2, 3, 4].map(|node| chosen(&[0, 1, 2, 3], 2, node));
        assert_eq!(by_node, [None, None, Some((2, 0)), Some((3, 1)), None]);
    }

    #[test]
    fn local_data_shards_and_wide_sets_are_read_as_they_are() {
        assert_eq!(chosen(&[0, 0, 0, 0], 2, 0), None);
        assert_eq!(chosen(&[0, 1, 0, 1], 2, 0), Some((2, 1)));
        assert_eq!(chosen(&[0, 1, 2, 3, 4, 5], 5, 5), None);
    }
}
