//! Decides which rows of one erasure set count: those of the families whose home it is (rebalancing.md, "Listings and background walks").

use crate::set::operation::Operation;
use crate::set::routing::Routing;
use bytes::Bytes;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Cursors, Key};

/// A walk's own view of the homes. It learns only from the pages of its set, so families can leave the set, but none can arrive.
pub(super) struct Homes {
    routing: Routing,
    /// The set's newest cursors, until the owner of the walk takes them.
    pub reported: Option<Cursors>,
    scanned_again: Option<Bytes>,
}

impl Homes {
    pub fn new(operation: &Operation, routing: &Routing) -> Homes {
        Homes {
            routing: routing.within(operation.layout()),
            reported: None,
            scanned_again: None,
        }
    }
    /// Learns the cursors of the pages that the operation has received.
    pub fn learn(&mut self, operation: &Operation) {
        if let Some(cursors) = operation.router.take_cursors() {
            self.routing.learn(operation.set().id, &cursors);
            if self.reported.as_ref().is_none_or(|known| known.sequence < cursors.sequence) {
                self.reported = Some(cursors);
            }
        }
    }
    /// Whether a row of the operation's bucket and space counts. Rows are checked after a move too, because a drive that has missed it
    /// still returns them.
    pub fn has(&self, operation: &Operation, name: &[u8]) -> bool {
        let layout = operation.layout();
        if layout.placements.epoch == 0 || is_on(Mutation::ListUnfiltered) {
            return true;
        }
        let key = Key::new(operation.key.bucket, operation.key.space, Bytes::copy_from_slice(name));
        self.routing.home(layout, &key) == Some(operation.set().id)
    }
    /// Whether to scan again from a key that has moved since its page was read. The next page reports the cursors, so once is enough.
    pub fn scans_again(&mut self, name: &Bytes) -> bool {
        self.scanned_again.replace(name.clone()).as_ref() != Some(name)
    }
}
