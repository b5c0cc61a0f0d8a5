//! A drive that is still opening while the node and its other drives serve: its index is being rebuilt, or its device is slow.
//!
//! Until then the drive fails all requests, which its set counts as no answer: lost state is unknown, including the minimum ballots. From
//! the start it reports only its identity and a new boot number.

use crate::health::Health;
use crate::health::state::OpenError;
use openlake_io::{Notify, Runtime};
use std::cell::{Cell, RefCell};

/// Records put into the index between two looks at what else there is to do: about 200 us of work.
const STEP_RECORDS: usize = 128;

/// How far a rebuild is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RebuildProgress {
    /// Segments of the log read. Where memory does not hold all rows they are read twice.
    pub read_segments: u64,
    /// All that are to be read.
    pub segments: u64,
}

/// A drive's progress between being found and serving.
#[derive(Default)]
pub(crate) struct Rebuilding {
    /// The rebuild is running in the background, or has failed: the drive serves nothing.
    closed_to_all: Cell<bool>,
    /// How it ended.
    ended: RefCell<Option<Result<(), OpenError>>>,
    /// The log's segments are counted.
    surveyed: Cell<bool>,
    progress: Cell<RebuildProgress>,
    boot: Cell<u32>,
    records: Cell<usize>,
    changed: Notify,
}

impl Rebuilding {
    /// The drive is given out; until [`Rebuilding::end`] it answers nothing. `boot`: at least the number of this start.
    pub fn begin(&self, boot: u32) {
        self.closed_to_all.set(true);
        self.boot.set(self.boot.get().max(boot));
    }
    /// Announces the number of segments to read, the newest of which was written in run `boot`.
    pub fn note_survey(&self, segments: usize, boot: u32) {
        let mut progress = self.progress.get();
        progress.segments += segments as u64;
        self.progress.set(progress);
        self.boot.set(self.boot.get().max(boot.saturating_add(1)));
        self.surveyed.set(true);
        self.changed.notify();
    }
    /// Another segment is being read.
    pub fn note_segment(&self) {
        let mut progress = self.progress.get();
        progress.read_segments += 1;
        self.progress.set(progress);
    }
    /// The drive serves, or never will.
    pub fn end(&self, result: Result<(), OpenError>) {
        self.closed_to_all.set(result.is_err());
        *self.ended.borrow_mut() = Some(result);
        self.changed.notify();
    }
    /// Yields periodically during an index rebuild. Fails if the drive was closed meanwhile.
    pub async fn step(&self, runtime: &Runtime, health: &Health) -> Result<(), String> {
        self.records.set(self.records.get() + 1);
        if self.progress().is_none() || !self.records.get().is_multiple_of(STEP_RECORDS) {
            return Ok(());
        }
        runtime.yield_now().await;
        if health.is_closed() {
            return Err("the drive is closed".to_owned());
        }
        Ok(())
    }
    /// Waits until the index is being rebuilt and it is known how much there is to do.
    pub async fn is_surveyed(&self) {
        self.changed.until(|| self.surveyed.get().then_some(())).await;
    }
    /// Waits until the drive serves; or why it never will.
    pub async fn over(&self) -> Result<(), OpenError> {
        let ended = || match self.closed_to_all.get() {
            false => Some(Ok(())),
            true => self.ended.borrow().clone(),
        };
        self.changed.until(ended).await
    }
    /// How far it is; `None` when it is over.
    pub fn progress(&self) -> Option<RebuildProgress> {
        let is_in_progress = self.closed_to_all.get() && self.ended.borrow().is_none();
        is_in_progress.then(|| self.progress.get())
    }
    /// It will never serve.
    pub fn has_failed(&self) -> bool {
        matches!(&*self.ended.borrow(), Some(Err(_)))
    }
    /// The boot number of a drive that does not serve.
    pub fn boot(&self) -> Option<u32> {
        self.closed_to_all.get().then(|| self.boot.get())
    }
    /// Why the drive does not serve, if so.
    pub fn reason(&self) -> Option<String> {
        if !self.closed_to_all.get() {
            return None;
        }
        if let Some(Err(error)) = &*self.ended.borrow() {
            return Some(format!("it cannot be opened: {}", error.text()));
        }
        if !self.surveyed.get() {
            return Some("it is still being opened; until then its erasure set is degraded".to_owned());
        }
        let RebuildProgress { read_segments, segments } = self.progress.get();
        Some(format!(
            "its index is being rebuilt from the log, {read_segments} of {segments} segments read; until then its erasure \
             set is degraded"
        ))
    }
}
