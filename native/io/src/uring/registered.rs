//! Registers the core's arena with its ring, so that direct reads and writes do not pin and unpin their pages each time
//! (docs/internals/decisions/0051-buffers-and-sends.md).
//!
//! The table has one entry, which covers the arena from its start. It grows with use, because registered pages count as locked memory.

use crate::memory::arena::{Arena, HUGE_PAGE_BYTES};
use crate::process::limits::{is_locked_memory_unlimited, locked_memory_limit};
use io_uring::{IoUring, Probe, opcode};
use std::sync::Arc;

/// The arena's index in the ring's buffer table.
pub(super) const BUFFER_INDEX: u16 = 0;

/// All processes of a user share `RLIMIT_MEMLOCK`, and some kernels count rings against it. Under a smaller limit, registered buffers could
/// leave another process without a ring.
const AMPLE_LOCKED_BYTES: u64 = 1 << 30;

pub(super) struct Registered {
    /// Held so that no other memory can take the registered addresses, for which the kernel would still use the arena's pages.
    arena: Arc<Arena>,
    registered_bytes: usize,
    /// False after the kernel refused to register more.
    may_grow: bool,
    /// `IORING_OP_WRITEV_FIXED`, since Linux 6.15.
    has_vectored_writes: bool,
}

impl Registered {
    /// `None` if the kernel has no sparse buffer tables.
    pub(super) fn new(ring: &IoUring, probe: &Probe, arena: Arc<Arena>) -> Option<Registered> {
        // They came with IORING_OP_SOCKET in Linux 5.19. Trying is no test: before 5.13, the call waits for all operations in flight.
        if !probe.is_supported(opcode::Socket::CODE) {
            return None;
        }
        ring.submitter().register_buffers_sparse(1).ok()?;
        Some(Registered {
            arena,
            registered_bytes: 0,
            may_grow: true,
            has_vectored_writes: probe.is_supported(opcode::WritevFixed::CODE),
        })
    }

    /// Whether one operation can transfer `vectors` as a registered buffer. Extends the registration if needed.
    pub(super) fn covers(&mut self, ring: &IoUring, vectors: &[libc::iovec]) -> bool {
        if vectors.len() > 1 && !self.has_vectored_writes {
            return false;
        }
        let end = vectors.iter().try_fold(0, |end, vector| Some(self.arena.end_of(vector)?.max(end)));
        let Some(end) = end else { return false };
        if end > self.registered_bytes && self.may_grow {
            let prefix = libc::iovec {
                iov_base: self.arena.start().cast(),
                iov_len: end.next_multiple_of(HUGE_PAGE_BYTES),
            };
            // SAFETY: the range is inside the arena, which outlives the ring. Operations in flight keep the registration that they use,
            // and a refusal leaves it in the table.
            match unsafe { ring.submitter().register_buffers_update(BUFFER_INDEX.into(), &[prefix], None) } {
                Ok(()) => self.registered_bytes = prefix.iov_len,
                Err(_) => self.may_grow = false,
            }
        }
        end <= self.registered_bytes
    }
}

/// Whether the process can lock its arenas without exhausting its user's limit.
pub(super) fn has_ample_locked_memory() -> bool {
    locked_memory_limit() >= AMPLE_LOCKED_BYTES || is_locked_memory_unlimited()
}
