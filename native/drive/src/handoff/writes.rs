//! Counts writes from their admission to their end, so that a new handoff state can wait for those that it would have refused.

use openlake_io::Notify;
use std::cell::Cell;

/// The writes in flight.
#[derive(Default)]
pub(crate) struct AdmittedWrites {
    /// Counts the calls of [`AdmittedWrites::begin_state`].
    state: Cell<u64>,
    current: Cell<u32>,
    earlier: Cell<u32>,
    ended: Notify,
}

/// A write is in flight while this guard lives.
pub(crate) struct AdmittedWrite<'writes> {
    writes: &'writes AdmittedWrites,
    state: u64,
}

impl AdmittedWrites {
    /// Counts a write. There must be no await between its admission and this call.
    pub fn begin(&self) -> AdmittedWrite<'_> {
        self.current.set(self.current.get() + 1);
        AdmittedWrite {
            writes: self,
            state: self.state.get(),
        }
    }
    /// All writes in flight belong to an earlier state from now on.
    pub fn begin_state(&self) {
        self.state.set(self.state.get() + 1);
        self.earlier.set(self.earlier.get() + self.current.take());
    }
    /// Waits for the writes of earlier states.
    pub async fn earlier_ended(&self) {
        self.ended.until(|| (self.earlier.get() == 0).then_some(())).await;
    }
}

impl Drop for AdmittedWrite<'_> {
    fn drop(&mut self) {
        let writes = self.writes;
        if self.state == writes.state.get() {
            writes.current.set(writes.current.get() - 1);
        } else {
            writes.earlier.set(writes.earlier.get() - 1);
            writes.ended.notify();
        }
    }
}
