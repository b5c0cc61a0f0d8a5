//! Backpressure on writers when too many changed rows are in memory.
//!
//! Clean rows are evicted when the index's budget is used up; rows that changed stay until a checkpoint has written them. One is due when
//! they take a quarter of what filters and fences leave; as much again may change while it is written; then writers that would change
//! further rows wait for it. Checkpoint and marks never wait for memory, and the cleaner does not where it makes the space that a
//! checkpoint needs, so the wait ends as soon as the device works.

use crate::index::open_index::OpenIndex;
use crate::protocol::Answer;
use futures_util::future::select;
use std::pin::pin;
use std::time::Duration;

/// Of the index's memory for rows and blocks, the share that rows may take before they are written out.
const ROWS_SHARE: usize = 4;
/// However small that memory is.
const MIN_ROWS_BYTES: usize = 64 << 10;
/// Whatever happens, those who wait look again.
const LOOK_AGAIN: Duration = Duration::from_secs(1);
/// Where checkpoints fail, a writer waits this long at most.
const TIMEOUT: Duration = Duration::from_secs(10);

impl OpenIndex {
    /// Rows that changed may take this much before a checkpoint is due.
    fn rows_limit_bytes(&self) -> usize {
        (self.borrow().unpinned_limit_bytes() / ROWS_SHARE).max(MIN_ROWS_BYTES)
    }
    /// Whether the rows that changed take more than their share of the index's memory.
    pub fn rows_overflow(&self) -> bool {
        self.borrow().dirty_bytes() > self.rows_limit_bytes()
    }
    /// Whether writers are about to wait.
    pub fn is_memory_short(&self) -> bool {
        self.borrow().unwritten_bytes() > self.rows_limit_bytes() * 3 / 2
    }
    /// Whether rows may be changed. What removes something may use a bit more: on a full drive it makes the room that the checkpoint
    /// needs.
    pub fn has_memory(&self, removes: bool) -> bool {
        let shares = if removes { 3 } else { 2 };
        self.borrow().unwritten_bytes() <= self.rows_limit_bytes() * shares
    }
    /// Waits until rows may be changed. `Full` where checkpoints fail for a while: nothing can be written out.
    pub async fn await_memory(&self, removes: bool) -> Result<(), Answer> {
        let (began, failed) = (self.runtime.now(), self.health.counters.failed_checkpoints.get());
        self.health.counters.memory_waits.add(1);
        self.due.changed.notify();
        loop {
            let check = || (self.has_memory(removes) || self.health.failure().is_some()).then_some(());
            select(pin!(self.memory_changed.until(check)), pin!(self.runtime.sleep(LOOK_AGAIN))).await;
            if let Some(text) = self.health.failure() {
                return Err(Answer::Failed(text));
            }
            if self.has_memory(removes) {
                return Ok(());
            }
            let late = self.runtime.now().since(began) >= TIMEOUT;
            if late && self.health.counters.failed_checkpoints.get() > failed {
                return Err(Answer::Full);
            }
        }
    }
}
