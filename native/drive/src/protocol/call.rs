//! Whether the caller of a read still waits for it.

use openlake_io::Instant;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Only the newest are remembered. An older one is at worst served in vain.
const MAX_CANCELED: usize = 4096;

/// The calls that one caller has given up. The thread of any drive may look at them.
#[derive(Default)]
pub struct Cancellations(Mutex<Canceled>);

#[derive(Default)]
struct Canceled {
    ids: BTreeSet<u64>,
    has_caller_gone: bool,
}

/// A call of a read.
#[derive(Clone)]
pub struct ReadCall {
    pub cancellations: Arc<Cancellations>,
    /// A caller's later calls have higher ones.
    pub id: u64,
    pub deadline: Instant,
}

impl Cancellations {
    pub fn cancel(&self, id: u64) {
        let mut canceled = self.lock();
        canceled.ids.insert(id);
        if canceled.ids.len() > MAX_CANCELED {
            canceled.ids.pop_first();
        }
    }
    pub fn cancel_all(&self) {
        self.lock().has_caller_gone = true;
    }
    fn lock(&self) -> MutexGuard<'_, Canceled> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ReadCall {
    pub(crate) fn is_awaited(&self, now: Instant) -> bool {
        let canceled = self.cancellations.lock();
        now <= self.deadline && !canceled.has_caller_gone && !canceled.ids.contains(&self.id)
    }
}
