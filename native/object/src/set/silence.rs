//! Why slots did not answer, or may lack what they were asked for.

use crate::error::StoreError;
use crate::set::destination::Destination;
use openlake_drive::Answer;
use openlake_peer::CallError;
use std::cell::RefCell;
use std::fmt;
use std::time::Duration;

/// Why a slot gave no answer.
pub(super) enum Silence {
    Answer(Answer),
    Other(String),
}

impl fmt::Display for Silence {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Silence::Answer(answer) => answer.fmt(out),
            Silence::Other(text) => out.write_str(text),
        }
    }
}

/// The last reason of each slot that gave an operation no answer.
#[derive(Default)]
pub(super) struct Silences(RefCell<Vec<(u8, Silence)>>);

impl Silences {
    pub fn note(&self, slot: u8, reason: Silence) {
        let mut reasons = self.0.borrow_mut();
        match reasons.iter_mut().find(|(known, _)| *known == slot) {
            Some((_, earlier)) => *earlier = reason,
            None => reasons.push((slot, reason)),
        }
    }
    pub fn is_any_full(&self) -> bool {
        self.0
            .borrow()
            .iter()
            .any(|(_, reason)| matches!(reason, Silence::Answer(Answer::Full)))
    }
    /// The message of an error: `what` was tried, and these slots failed.
    pub fn explain(&self, destination: &Destination, what: &str) -> String {
        let set = destination.set();
        let mut text = StoreError::text_for_set(set.id, what);
        for (slot, reason) in self.0.borrow().iter() {
            let slot = destination.target.slot(*slot);
            let node = set.slots.get(usize::from(slot)).map_or(0, |place| place.node);
            text.push_str(&format!("; slot {slot} (node {node}): {reason}"));
        }
        text
    }
}

/// Describes the error of a call whose timeout was `limit`.
pub(super) fn describe(error: &CallError, limit: Duration) -> String {
    match error {
        CallError::Unreachable(text) => text.clone(),
        CallError::Timeout => format!("no answer within {} ms", limit.as_millis()),
        CallError::Lost => "the connection was lost".to_owned(),
    }
}

/// Whether the answering drive is being backfilled.
pub(super) fn is_backfilling(answer: &Answer) -> bool {
    match answer {
        Answer::State { state, .. } | Answer::Slice { state, .. } | Answer::Promise(state) => state.backfilling.is_some(),
        Answer::Refuse { backfilling, .. } => backfilling.is_some(),
        Answer::Page { backfilling, .. } => *backfilling,
        _ => false,
    }
}
