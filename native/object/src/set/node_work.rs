//! How much the cores of a node ask of slots, in bytes, with a fixed amount for each call. A node that does more than others may be slower.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// Only its core writes it.
#[derive(Debug, Default)]
#[repr(align(128))]
pub(crate) struct CoreWork(AtomicU64);

impl CoreWork {
    pub fn add(&self, bytes: u64) {
        self.0.store(self.0.load(Ordering::Relaxed) + bytes, Ordering::Relaxed);
    }
}

#[derive(Debug, Default)]
pub(crate) struct NodeWork(Mutex<Vec<Arc<CoreWork>>>);

impl NodeWork {
    pub fn add_core(&self, core: Arc<CoreWork>) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(core);
    }
    /// Since the node started.
    pub fn bytes(&self) -> u64 {
        let cores = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        cores.iter().map(|core| core.0.load(Ordering::Relaxed)).sum()
    }
}
