//! Flushes of bulk space: one at a time, shared by all who wait.
//!
//! A flush makes durable what completed before it *started*; so a caller that comes while one runs waits for the next.

use crate::device::io::DriveIo;
use crate::health::Health;
use openlake_io::{Notify, Runtime};
use std::cell::Cell;
use std::rc::Rc;

/// Rounds of flushes.
pub(crate) struct Flushes {
    runtime: Runtime,
    io: Rc<DriveIo>,
    health: Rc<Health>,
    started: Cell<u64>,
    finished: Cell<u64>,
    running: Cell<bool>,
    changed: Notify,
}

impl Flushes {
    /// None yet.
    pub fn new(runtime: &Runtime, io: &Rc<DriveIo>, health: &Rc<Health>) -> Flushes {
        Flushes {
            runtime: runtime.clone(),
            io: io.clone(),
            health: health.clone(),
            started: Cell::new(0),
            finished: Cell::new(0),
            running: Cell::new(false),
            changed: Notify::default(),
        }
    }
    /// Returns when the caller's bulk writes are durable, all of which completed before this call. `failed_flushes`: as the device had
    /// counted them before the first of these writes. Where it counts more by now the bytes may be lost, even if the flush succeeds; after
    /// a failed flush of its own the drive has failed.
    pub async fn flush(self: &Rc<Flushes>, failed_flushes: u64) -> Result<(), String> {
        let ticket = self.started.get() + 1;
        loop {
            if let Some(failure) = self.health.failure() {
                return Err(failure);
            }
            if self.io.failed_flushes() != failed_flushes {
                return Err("a durable write failed before these bytes were flushed: they may be lost".to_owned());
            }
            if self.finished.get() >= ticket {
                return Ok(());
            }
            if !self.running.replace(true) {
                self.started.set(self.started.get() + 1);
                let flushes = self.clone();
                // A separate task, because the caller may be canceled.
                self.runtime.spawn(async move {
                    if let Err(error) = flushes.io.flush().await {
                        flushes.health.fail(format!("a flush of bulk space failed: {error}"));
                    }
                    flushes.finished.set(flushes.started.get());
                    flushes.running.set(false);
                    flushes.changed.notify();
                });
            }
            self.changed.until(|| (!self.running.get()).then_some(())).await;
        }
    }
}
