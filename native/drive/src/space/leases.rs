//! Read leases: a segment of the log is not reused while it has readers, or may get some that were promised it.
//!
//! A lease is taken in the same step in which the place is looked up, so a segment that is empty and without leases has no readers
//! and gets none.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// Readers by segment.
#[derive(Default)]
pub(crate) struct SegmentLeases {
    readers: RefCell<BTreeMap<u32, u32>>,
}

/// Keeps one segment from being used again.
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
