//! Tells a drive that nobody waits for a read any more, so that it leaves the drive's queue.

use super::{Line, PeerConnection};
use crate::codec::frame::{CANCEL_VERSION, FrameKind};
use std::time::Duration;

/// A younger call was not given up for being late, and its answer is probably on its way.
const MIN_AGE: Duration = Duration::from_millis(2);

/// Runs its action if the future that holds it is dropped early.
pub struct OnDrop<Action: FnOnce()>(pub Option<Action>);

impl<Action: FnOnce()> OnDrop<Action> {
    pub fn disarm(mut self) {
        self.0 = None;
    }
}

impl<Action: FnOnce()> Drop for OnDrop<Action> {
    fn drop(&mut self) {
        if let Some(action) = self.0.take() {
            action();
        }
    }
}

impl PeerConnection {
    /// For a request that was just queued.
    pub(super) fn canceling(&self, line: &Line, id: u64, is_read: bool) -> OnDrop<impl FnOnce()> {
        let runtime = &self.shared.runtime;
        let sent = runtime.now();
        let cancel = move || {
            if runtime.now().since(sent) >= MIN_AGE && !line.outgoing.is_closed() {
                // An empty frame always fits.
                let _ = line.outgoing.push(FrameKind::Cancel, id, &[0_u8; 0]);
            }
        };
        OnDrop((is_read && self.version() >= CANCEL_VERSION).then_some(cancel))
    }
}
