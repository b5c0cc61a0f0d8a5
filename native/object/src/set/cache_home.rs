//! The one slot that holds a key of a cache bucket, as a client's operation found it when it was admitted (cache.md).

use crate::error::StoreError;
use crate::set::bucket_view::CacheLimits;
use crate::set::coordinator::Coordinator;
use futures_util::future::LocalBoxFuture;
use openlake_drive::CacheRoute;
use openlake_peer::{ClusterLayout, SetLayout, SlotId};
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

/// A read waits this long for its admission, or for its home, before it counts as a miss.
pub(crate) const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// What the set's cache record showed of the slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    Open,
    /// Everything in the slot was evicted during the operation, or before it.
    Closed,
    /// The record could not be read. Only reads continue, and miss.
    Unknown,
}

/// Ends a generation of a slot. A pointer, because the record is written through the code that calls it.
pub(crate) type Closer = fn(Rc<Coordinator>, SlotId, u64) -> LocalBoxFuture<'static, Result<(), StoreError>>;

/// Shared by all operations of one client request.
pub(crate) struct CacheHome {
    pub slot: u8,
    pub generation: u64,
    pub admission: Cell<Admission>,
    /// It has failed to answer, so later reads do not wait for it again.
    pub is_silent: Cell<bool>,
    /// A node has refused the client's terms.
    pub terms_expired: Cell<bool>,
    pub close: Closer,
}

impl CacheHome {
    pub fn new(slot: u8, generation: u64, admission: Admission, close: Closer) -> CacheHome {
        CacheHome {
            slot,
            generation,
            admission: Cell::new(admission),
            is_silent: Cell::new(false),
            terms_expired: Cell::new(false),
            close,
        }
    }
    /// Whether it counts as empty without being asked.
    pub fn is_absent(&self) -> bool {
        self.admission.get() != Admission::Open || self.is_silent.get()
    }
    /// What its requests carry. `set` is the slot's own.
    pub fn route(&self, layout: &ClusterLayout, set: &SetLayout, limits: CacheLimits) -> CacheRoute {
        CacheRoute {
            generation: self.generation,
            share_bytes: share_bytes(layout, set, limits.max_bytes),
            max_bytes: limits.max_bytes,
            max_age_seconds: limits.max_age_seconds,
        }
    }
}

/// One drive's share of a bucket's size, in proportion to the keys that it is assigned.
fn share_bytes(layout: &ClusterLayout, set: &SetLayout, max_bytes: u64) -> u64 {
    let (part, whole): (u128, u128) = if set.weight == 0 {
        // The set still serves the keys that have not left it.
        let slots = layout.sets_with_keys().map(|position| layout.sets[position].slots.len() as u128);
        (1, slots.sum())
    } else {
        let weights: u128 = layout.sets.iter().map(|set| u128::from(set.weight)).sum();
        (set.weight.into(), weights * set.slots.len() as u128)
    };
    (u128::from(max_bytes) * part / whole.max(1)) as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use openlake_peer::SlotPlace;

    fn shares(sets: &[(u32, usize)], max_bytes: u64) -> Vec<u64> {
        let set = |(id, (weight, slots)): (u32, &(u32, usize))| SetLayout {
            id,
            data: *slots as u8 - 1,
            parity: 1,
            weight: *weight,
            slots: vec![SlotPlace { node: 0, drive: 0 }; *slots],
        };
        let layout = ClusterLayout {
            epoch: 1,
            hash: [0; 16],
            write_offs: Vec::new(),
            sets: (0..).zip(sets).map(set).collect(),
            placements: Default::default(),
            nodes: Vec::new(),
        };
        layout.sets.iter().map(|set| share_bytes(&layout, set, max_bytes)).collect()
    }

    #[test]
    fn the_shares_of_all_drives_add_up_to_the_size() {
        assert_eq!(shares(&[(1, 4), (3, 6)], 4800), [300, 600]);
        assert_eq!(shares(&[(0, 4), (0, 6)], 4800), [480, 480]);
        assert_eq!(shares(&[(u32::MAX, 2), (u32::MAX, 2)], 1 << 53), [1 << 51, 1 << 51]);
    }
}
