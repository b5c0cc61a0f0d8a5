//! Tracks sends that post no completion if they succeed, so that one system call can submit them and sleep until the next event
//! (docs/internals/decisions/0051-buffers-and-sends.md).
//!
//! `MSG_DONTWAIT` makes the kernel finish the attempt during its submission. `MSG_WAITALL` makes a partial send a failure, which posts a
//! completion with the count despite `IOSQE_CQE_SKIP_SUCCESS`. A submitted send without a completion has therefore sent everything.

use crate::engine::Token;
use crate::uring::slot::Slot;
use io_uring::IoUring;

#[derive(Default)]
pub(super) struct QuietSends {
    /// Since Linux 6.1. Older kernels cannot skip completions, or lose the count of a partial send.
    pub(super) is_supported: bool,
    /// A task waits for one of the sends, so the engine must not sleep.
    pub(super) is_awaited: bool,
    pub(super) tokens: Vec<Token>,
}

impl QuietSends {
    /// Removes the next send that has had no completion, and returns its length. Only valid if [`are_attempted`] was true before the
    /// completions were read.
    pub(super) fn pop_succeeded(&mut self, slots: &[Box<Slot>]) -> Option<(Token, usize)> {
        self.is_awaited = false;
        std::iter::from_fn(|| self.tokens.pop()).find_map(|token| Some((token, slots[token].quiet_bytes()?)))
    }
}

/// Whether the kernel has attempted all quiet sends, and the completions of those that failed can be read.
pub(super) fn are_attempted(ring: &mut IoUring) -> bool {
    let queue = ring.submission();
    queue.is_empty() && !queue.cq_overflow()
}
