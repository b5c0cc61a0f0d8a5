//! Commit marks on their way to the log.

use crate::protocol::Key;
use crate::versions::{Entry, Mark};
use openlake_io::{Instant, Notify};
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;

/// A queue of unresolved records shorter than this is not worth sweeping through.
pub(crate) const SWEEP_LENGTH: usize = 1024;

/// Marks that are known, and not appended yet.
#[derive(Default)]
pub(crate) struct WaitingMarks {
    pub queue: VecDeque<Mark>,
    /// A task will write them if no other traffic does.
    pub timer: bool,
    /// Freezes that wait for those above to be durable; until they are done no other is known.
    pub held: u32,
    /// Marks that arrived meanwhile.
    pub deferred: Vec<Rc<Entry>>,
}

impl WaitingMarks {
    /// All marks.
    pub fn len(&self) -> usize {
        self.queue.len() + self.deferred.len()
    }
}

/// The position of the scan through the runs' markers of unresolved keys.
#[derive(Default)]
pub(crate) struct Backlog {
    pub wanted: Cell<bool>,
    pub changed: Notify,
    /// It continues here; `None`: at the start.
    pub next: RefCell<Option<Key>>,
    pub fetched_at: Cell<Option<Instant>>,
}
