//! The time that an operation has left.

use openlake_io::{Instant, Runtime};
use std::cell::Cell;
use std::time::Duration;

pub(crate) struct Deadline {
    runtime: Runtime,
    timeout: Duration,
    pub began: Instant,
    at: Cell<Instant>,
    excludes_grants: Cell<bool>,
}

impl Deadline {
    pub fn new(runtime: &Runtime, timeout: Duration) -> Deadline {
        let began = runtime.now();
        Deadline {
            runtime: runtime.clone(),
            timeout,
            began,
            at: Cell::new(began.after(timeout)),
            excludes_grants: Cell::new(false),
        }
    }
    /// Starts again, after a body took its time.
    pub fn restart(&self) {
        self.at.set(self.runtime.now().after(self.timeout));
    }
    /// In the middle of a body, the wait for a grant does not count. Giving up would break the response, and a new attempt would only
    /// queue behind more requests.
    pub fn set_excludes_grants(&self, excludes_grants: bool) {
        self.excludes_grants.set(excludes_grants);
    }
    pub fn excludes_grants(&self) -> bool {
        self.excludes_grants.get()
    }
    /// A call has waited for its grant until now.
    pub fn note_grant_wait(&self) {
        if self.excludes_grants() {
            self.restart();
        }
    }
    /// Leaves at least this much time.
    pub fn extend(&self, time: Duration) {
        self.at.set(self.at.get().max(self.runtime.now().after(time)));
    }
    pub fn at(&self) -> Instant {
        self.at.get()
    }
    pub fn remaining(&self) -> Duration {
        Duration::from_nanos(self.at.get().0.saturating_sub(self.runtime.now().0))
    }
}
