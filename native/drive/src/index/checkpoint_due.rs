//! Tracks when the next checkpoint is due. Components request one here; the checkpoint task waits here.

use openlake_io::Notify;
use std::cell::Cell;

/// What speaks for a checkpoint.
pub(crate) struct CheckpointDue {
    is_wanted: Cell<bool>,
    /// Bytes of log since the last freeze.
    log_bytes: Cell<u64>,
    log_limit_bytes: u64,
    /// Wakes the task that makes checkpoints.
    pub changed: Notify,
}

impl CheckpointDue {
    /// One is due after `log_limit_bytes` of log.
    pub fn new(log_limit_bytes: u64) -> CheckpointDue {
        CheckpointDue {
            is_wanted: Cell::new(false),
            log_bytes: Cell::new(0),
            log_limit_bytes,
            changed: Notify::default(),
        }
    }
    /// Asks for a checkpoint soon.
    pub fn request(&self) {
        self.is_wanted.set(true);
        self.changed.notify();
    }
    /// The last one came to nothing. Who had asked for it will not ask again.
    pub fn retry(&self) {
        self.is_wanted.set(true);
    }
    /// This many bytes of log were written.
    pub fn note_log(&self, bytes: usize) {
        self.log_bytes.set(self.log_bytes.get() + bytes as u64);
    }
    /// A checkpoint took up everything so far.
    pub fn note_freeze(&self) {
        self.log_bytes.set(0);
        self.is_wanted.set(false);
    }
    /// Whether one was requested, or enough log was written.
    pub fn is_due(&self) -> bool {
        self.is_wanted.get() || self.log_bytes.get() >= self.log_limit_bytes
    }
    /// Whether a checkpoint is late: a start would read much more of the log than it should.
    pub fn is_late(&self) -> bool {
        self.log_bytes.get() >= self.log_limit_bytes / 2
    }
}
