//! The port through which a node receives what others send: a switch puts it into a buffer and sends it on at the port's speed. What finds the
//! buffer full is lost.

/// Speed and buffer of a port.
#[derive(Clone, Copy, Debug)]
pub struct SimPort {
    pub bytes_per_second: u64,
    pub buffer_bytes: u64,
}

/// What a node's port has seen so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PortCounts {
    pub bytes: u64,
    /// Pieces that found the buffer full.
    pub losses: u64,
    /// The most that ever lay in the buffer.
    pub longest_queue_bytes: u64,
}

/// The buffer of a port.
#[derive(Default)]
pub struct PortState {
    /// When everything in the buffer will have left it.
    free_at: u64,
    pub counts: PortCounts,
}

impl PortState {
    /// Takes a piece in. Returns when its last byte leaves the port; `None`: the buffer is full.
    pub fn take(&mut self, port: SimPort, now: u64, bytes: u64) -> Option<u64> {
        let free_at = self.free_at.max(now);
        let queued = (u128::from(free_at - now) * u128::from(port.bytes_per_second) / 1_000_000_000) as u64 + bytes;
        if queued > port.buffer_bytes && bytes > 0 {
            self.counts.losses += 1;
            return None;
        }
        self.counts.bytes += bytes;
        self.counts.longest_queue_bytes = self.counts.longest_queue_bytes.max(queued);
        self.free_at = free_at + (u128::from(bytes) * 1_000_000_000 / u128::from(port.bytes_per_second)) as u64;
        Some(self.free_at)
    }
}
