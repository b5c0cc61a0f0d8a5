//! Tracks when the parts of an upload were last read: those of a replaced object are retained for ongoing readers.

use crate::protocol::{Key, Space};
use openlake_io::{Instant, Runtime};
use std::cell::RefCell;
use std::collections::HashMap;

/// At least this many uploads are tracked, and at most twice as many. Continued reading renews an entry.
const LIMIT: usize = 16_384;

type Reads = HashMap<[u8; 16], Instant>;

/// Uploads whose parts were read recently.
#[derive(Default)]
pub(crate) struct PartReads {
    latest: RefCell<Reads>,
    before: RefCell<Reads>,
}

impl PartReads {
    /// Bytes under this key are read.
    pub fn note(&self, key: &Key, runtime: &Runtime) {
        if key.space != Space::Part {
            return;
        }
        let Some(upload) = key.upload() else { return };
        let mut latest = self.latest.borrow_mut();
        if latest.len() >= LIMIT {
            self.before.replace(std::mem::take(&mut latest));
        }
        latest.insert(upload, runtime.now());
    }
    /// When parts of an upload were read last, if that is recorded.
    pub fn last(&self, upload: [u8; 16]) -> Option<Instant> {
        let latest = self.latest.borrow().get(&upload).copied();
        latest.or_else(|| self.before.borrow().get(&upload).copied())
    }
}
