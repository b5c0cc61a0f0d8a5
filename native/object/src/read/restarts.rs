//! How long a read starts over when the version that it chose has vanished (protocol.md, "Overwritten keys").
//!
//! A new version in each attempt shows that the key is being overwritten, which is no reason to fail. The same one shows that it is damaged.

use crate::set::coordinator::Coordinator;
use openlake_drive::Ballot;
use openlake_io::Instant;

/// Attempts with the same version. A read also gets this many in all, however long they take.
const ATTEMPTS: u32 = 8;

#[derive(Default)]
pub(crate) struct Restarts {
    attempts: u32,
    chosen: Option<Ballot>,
    /// Consecutive attempts that chose it, after the first.
    repeats: u32,
    until: Option<Instant>,
}

impl Restarts {
    /// Counts an attempt. False: there have been enough.
    pub fn begin_attempt(&mut self, coordinator: &Coordinator) -> bool {
        self.attempts += 1;
        if self.attempts == 1 {
            return true;
        }
        let until = *self.until.get_or_insert_with(|| coordinator.after(coordinator.deadline));
        self.attempts <= ATTEMPTS || (self.repeats + 1 < ATTEMPTS && coordinator.runtime.now() < until)
    }
    /// The present attempt reads the version at `ballot`.
    pub fn note_chosen(&mut self, ballot: Ballot) {
        let is_same = self.chosen.replace(ballot) == Some(ballot);
        self.repeats = if is_same { self.repeats + 1 } else { 0 };
    }
    pub fn is_first_attempt(&self) -> bool {
        self.attempts == 1
    }
    /// How many attempts before the present one chose its version too.
    pub fn repeats(&self) -> u32 {
        self.repeats
    }
}
