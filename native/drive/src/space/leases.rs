//! Read leases, which prevent the reuse of a log segment while reads are in flight or pending.
//!
//! A lease is taken atomically with the lookup of a record's location, so an empty segment without leases cannot get new readers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// Readers by segment.
#[derive(Default)]
pub(crate) struct SegmentLeases {
    readers: RefCell<BTreeMap<u32, u32>>,
}

/// Prevents the reuse of one segment.
pub(crate) struct SegmentLease {
    leases: Rc<SegmentLeases>,
    segment: u32,
}

impl SegmentLeases {
    /// A lease on `segment`, until it is dropped.
    pub fn take(self: &Rc<SegmentLeases>, segment: u32) -> SegmentLease {
        *self.readers.borrow_mut().entry(segment).or_default() += 1;
        SegmentLease {
            leases: self.clone(),
            segment,
        }
    }
    /// Whether there is a lease on `segment`.
    pub fn is_leased(&self, segment: u32) -> bool {
        self.readers.borrow().contains_key(&segment)
    }
}

impl Drop for SegmentLease {
    fn drop(&mut self) {
        let mut readers = self.leases.readers.borrow_mut();
        if let Some(count) = readers.get_mut(&self.segment) {
            *count -= 1;
            if *count == 0 {
                readers.remove(&self.segment);
            }
        }
    }
}
