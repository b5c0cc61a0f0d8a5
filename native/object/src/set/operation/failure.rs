//! Records why slots did not answer an operation, and turns that into its error.

use super::Operation;
use crate::error::StoreError;
use crate::set::silence::Silence;
use openlake_drive::{Answer, Request};

impl Operation {
    pub(super) fn note_failure(&self, slot: u8, request: &Request, reason: Silence) {
        let is_healthy = matches!(reason, Silence::Answer(Answer::Behind | Answer::Redirect(_) | Answer::Sealed));
        if matches!(request, Request::Read { .. } | Request::Blocks { .. }) && !is_healthy {
            self.count_degraded(|reads| reads.failed += 1);
        }
        let mut reasons = self.reasons.borrow_mut();
        match reasons.iter_mut().find(|(known, _)| *known == slot) {
            Some((_, earlier)) => *earlier = reason,
            None => reasons.push((slot, reason)),
        }
    }
    /// 503, nothing was changed. `what` describes what was tried, and how many answers were needed and came.
    pub fn unavailable(&self, what: &str) -> StoreError {
        if self.gone.get() {
            return StoreError::NoSuchBucket;
        }
        if self.has_moved() {
            return StoreError::Moved;
        }
        let is_full = |reason: &Silence| matches!(reason, Silence::Answer(Answer::Full));
        if self.storing.get() && self.reasons.borrow().iter().any(|(_, reason)| is_full(reason)) {
            return StoreError::Full;
        }
        StoreError::Unavailable(self.explain(what))
    }
    /// 503 with unknown outcome.
    pub fn unknown(&self, what: &str) -> StoreError {
        StoreError::Unknown(self.explain(what))
    }
    fn explain(&self, what: &str) -> String {
        let mut text = format!("set {}: {what}", self.set().id);
        for (slot, reason) in self.reasons.borrow().iter() {
            let slot = self.slot_id(*slot).slot;
            let node = self.set().slots.get(usize::from(slot)).map_or(0, |place| place.node);
            text.push_str(&format!("; slot {slot} (node {node}): {reason}"));
        }
        text
    }
}
