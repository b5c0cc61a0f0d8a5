//! Drives queue the prepares of a contended key (protocol.md, "Contended keys"). This guard releases the lease if no accept will follow.

use crate::set::operation::Operation;
use openlake_drive::Ballot;
use std::rc::Rc;

/// Held from a prepare to its accept. Dropped without one, it sends a commit mark for the prepared ballot: no drive holds anything at that
/// ballot, so the mark can only mean "nothing comes".
pub(crate) struct PrepareGuard {
    operation: Rc<Operation>,
    ballot: Ballot,
    used: bool,
}

impl PrepareGuard {
    /// For a prepare that is about to be sent.
    pub fn new(operation: Rc<Operation>, ballot: Ballot) -> PrepareGuard {
        PrepareGuard {
            operation,
            ballot,
            used: false,
        }
    }
    /// An accept is sent at `ballot`. If it is the prepared one, it ends the wait itself, and a commit mark would be wrong.
    pub fn note_accept(&mut self, ballot: Ballot) {
        self.used |= self.ballot == ballot;
    }
}

impl Drop for PrepareGuard {
    fn drop(&mut self) {
        if !self.used {
            let all = self.operation.slots().fold(0, |mask, slot| mask | crate::set::slot_mask::bit(slot));
            self.operation.send_committed(self.ballot, all);
        }
    }
}
