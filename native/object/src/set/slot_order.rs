//! Which slots a read asks first.

use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, bit};
use openlake_peer::SlotPlace;
use smallvec::SmallVec;

pub(crate) type SlotOrder = SmallVec<u8, 16>;

/// All slots, in the order to ask them for heads or pages, which any slot has: each is first in turn.
pub(crate) fn quorum_order(operation: &Operation) -> SlotOrder {
    let mut order = in_turn_order(operation);
    local_first(operation, &mut order);
    late_last(operation, order)
}

fn in_turn_order(operation: &Operation) -> SlotOrder {
    let mut order: SlotOrder = operation.slots().collect();
    let first = operation.turn as usize % order.len();
    order.rotate_left(first);
    order
}

fn local_slots(operation: &Operation) -> SlotMask {
    let places = operation.slots().zip(&operation.set().slots);
    let local = places.filter(|(_, place)| place.node == operation.coordinator.node);
    local.fold(0, |mask, (slot, _)| mask | bit(slot))
}

fn all_local_first(operation: &Operation, order: &mut [u8]) {
    let (local, mut placed) = (local_slots(operation), 0);
    for index in 0..order.len() {
        if local & bit(order[index]) != 0 {
            order[placed..=index].rotate_right(1);
            placed += 1;
        }
    }
}

/// Begins with the slots of this node, which saves messages, in a narrow set or if this node has several of its slots. In other sets, one busy
/// coordinator would put many times the mean load on a single drive.
fn local_first(operation: &Operation, order: &mut [u8]) {
    if operation.set().data <= MAX_DATA_SHARDS || local_slots(operation).count_ones() > 1 {
        all_local_first(operation, order);
    }
}

/// The order for a read that asks M slots first. While the bucket's objects are small, any slots will do, so those of this node come first.
/// Otherwise it is the [`read_order`], whose first R take turns, and are all of use if the object is not small.
pub(crate) fn small_object_order(operation: &Operation) -> SlotOrder {
    let quorum = operation.quorum;
    if quorum.read() < quorum.read_data()
        && operation.coordinator.recent_reads.small_objects.predicts(operation.key.bucket)
        && local_slots(operation).count_ones() > 1
    {
        return quorum_order(operation);
    }
    let mut order = read_order(operation);
    if quorum.read() < quorum.read_data() {
        // The low bits choose the substitution.
        let (first, turn) = (&mut order[..quorum.read_data()], (operation.turn >> 12) as usize);
        let has_parity = usize::from(first[0]) >= quorum.data();
        let data_slots = &mut first[usize::from(has_parity)..];
        let choices = data_slots.len();
        data_slots.rotate_left(turn % choices);
        // The parity slots together get their share of the M calls.
        if has_parity && turn / choices % quorum.slots() >= quorum.read() * quorum.parity() {
            first.rotate_left(1);
        }
    }
    late_last(operation, order)
}

/// All slots, in the order to ask them for blocks: data slots first, with the [`substitution`] if there is one.
pub(crate) fn read_order(operation: &Operation) -> SlotOrder {
    let mut order: SlotOrder = operation.slots().collect();
    if let Some(Substitution { parity, data }) = substitution(operation) {
        order.swap(usize::from(parity), usize::from(data));
        order.swap(usize::from(data), 0);
    }
    late_last(operation, order)
}

/// Puts backfilling slots later, then slow ones, and slots that recently failed last.
fn late_last(operation: &Operation, order: SlotOrder) -> SlotOrder {
    let (health, slow) = (&operation.coordinator.slot_health, operation.slow_slots());
    if !health.any_late() && slow == 0 {
        return order;
    }
    by_rank(order.into_iter(), |slot| {
        lateness(operation, slow, slot) + u8::from(health.is_backfilling(operation.slot_id(slot)))
    })
}

/// An even rank, which callers refine.
fn lateness(operation: &Operation, slow: SlotMask, slot: u8) -> u8 {
    match operation.coordinator.slot_health.is_down(operation.slot_id(slot)) {
        true => 4,
        false => 2 * u8::from(slow & bit(slot) != 0),
    }
}

/// `slots` in the order to ask them for blocks: those that answer promptly first, and among these the holders.
pub(crate) fn likeliest_first(operation: &Operation, slots: impl Iterator<Item = u8>, holders: SlotMask) -> SlotOrder {
    let slow = operation.slow_slots();
    by_rank(slots, |slot| lateness(operation, slow, slot) + u8::from(holders & bit(slot) == 0))
}

/// Slots sorted by rank, and otherwise as they come. All callers sort the same type, so that sorting is compiled once.
fn by_rank(slots: impl Iterator<Item = u8>, rank: impl Fn(u8) -> u8) -> SlotOrder {
    let mut ranked: SmallVec<(u8, u8), 16> = slots.map(|slot| (rank(slot), slot)).collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, slot)| slot).collect()
}

/// Reconstruction reads all k blocks of a stripe to save the transfer of one, so it does not pay in wider sets.
pub(crate) const MAX_DATA_SHARDS: u8 = 4;

/// A parity slot, and the data slot that it replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Substitution {
    pub parity: u8,
    pub data: u8,
}

/// Lets a read use a parity shard on the coordinator's own node in place of a data shard on another node. Reconstructing a block costs
/// less CPU time than receiving it. It also saves network traffic, and gives the parity drives of a set a share of its reads.
/// A wide set does it for that share alone, with slots that take turns.
///
/// A degraded set has no substitution, so that its reads find and count the failure.
pub(crate) fn substitution(operation: &Operation) -> Option<Substitution> {
    if !operation.target().properties().has_redundancy {
        return None;
    }
    let (set, coordinator) = (operation.set(), &operation.coordinator);
    let substitution = choose(&set.slots, set.data, coordinator.node).or_else(|| in_turn(set.data, set.parity, operation.turn))?;
    let is_healthy = !coordinator.slot_health.any_late()
        && operation.slow_slots() == 0
        && coordinator.slots.is_reachable(operation.slot_id(substitution.data));
    is_healthy.then_some(substitution)
}

/// Different parity slots replace different data slots, which spreads the load.
fn choose(slots: &[SlotPlace], data_shards: u8, node: u32) -> Option<Substitution> {
    if data_shards > MAX_DATA_SHARDS {
        return None;
    }
    let is_local = |slot: &u8| slots.get(usize::from(*slot)).is_some_and(|place| place.node == node);
    let parity = (data_shards..slots.len() as u8).find(is_local)?;
    let remote = (0..data_shards).filter(|slot| !is_local(slot));
    let data = remote.cycle().nth(usize::from(parity - data_shards))?;
    Some(Substitution { parity, data })
}

/// For a wide set whose data drives would otherwise serve more than 1.25 times the mean.
fn in_turn(data_shards: u8, parity_shards: u8, turn: u32) -> Option<Substitution> {
    let (data, parity) = (u32::from(data_shards), u32::from(parity_shards));
    (data_shards > MAX_DATA_SHARDS && 4 * parity > data).then(|| Substitution {
        parity: (data + turn / data % parity) as u8,
        data: (turn % data) as u8,
    })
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
    fn local_data_shards_are_read_as_they_are_and_wide_sets_ignore_the_local_one() {
        assert_eq!(chosen(&[0, 0, 0, 0], 2, 0), None);
        assert_eq!(chosen(&[0, 1, 0, 1], 2, 0), Some((2, 1)));
        assert_eq!(chosen(&[0, 1, 2, 3, 4, 5], 5, 5), None);
    }
}
