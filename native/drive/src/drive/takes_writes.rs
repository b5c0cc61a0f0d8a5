//! Probes whether the device of a failed drive accepts writes again.
//!
//! Only a restart makes such a drive writable: it finds what the device has of the failed writes, and continues after that. But a restart
//! that fails also ends the reads that the drive still served. So the device must first accept writes at the places that a start writes to.

use crate::drive::Drive;
use crate::format::{PAGE_BYTES, Place};
use crate::parts::Parts;
use futures_util::future::LocalBoxFuture;

impl Drive {
    /// Whether a drive that takes no more writes, and is still in its place, could be opened again: its device takes them again.
    pub fn takes_writes_again(&self) -> LocalBoxFuture<'_, bool> {
        Box::pin(async move {
            let parts = self.parts();
            let is_stuck = || !self.is_closed() && parts.health.failure().is_some() && parts.why_over().is_none();
            // It may have been let go of meanwhile.
            is_stuck() && takes_writes(parts).await && is_stuck()
        })
    }
}

/// Writes the root once more, and to the end of the segment that the log would continue in, where nothing is needed.
async fn takes_writes(parts: &Parts) -> bool {
    let next = parts.log.borrow().durable_head().next;
    let last_page = parts.io.geometry().segment_bytes - PAGE_BYTES as u32;
    let is_written = parts.io.write_zero_page(Place::new(next, last_page)).await.is_ok();
    is_written && parts.io.flush().await.is_ok() && parts.checkpoints.write_root(false).await.is_ok()
}
