//! How long a request has waited for memory, whether or not it got any.
//!
//! The account belongs to the task, not to a result, so that no path can lose a wait: not an error, a restart or a dropped future.

use openlake_io::{Instant, Runtime};
use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::time::Duration;

thread_local! {
    /// That of the future that is being polled.
    static CURRENT: RefCell<Option<Rc<MemoryWaits>>> = const { RefCell::new(None) };
}

/// The time during which a request waited for memory. Waits that overlap, as those of a batch do, count once.
#[derive(Default)]
pub struct MemoryWaits {
    waiting: Cell<u32>,
    since: Cell<Instant>,
    total: Cell<Duration>,
}

impl MemoryWaits {
    /// Runs `work`, and adds its waits.
    pub fn measure<T>(self: &Rc<Self>, mut work: impl Future<Output = T> + Unpin) -> impl Future<Output = T> {
        poll_fn(move |context| {
            let outer = CURRENT.replace(Some(self.clone()));
            let polled = Pin::new(&mut work).poll(context);
            CURRENT.set(outer);
            polled
        })
    }
    /// The waits that have ended since the last call.
    pub fn take(&self) -> Duration {
        self.total.take()
    }
}

/// A wait of the calling task, until it is dropped.
pub(super) struct MemoryWait<'runtime> {
    runtime: &'runtime Runtime,
    waits: Rc<MemoryWaits>,
}

impl MemoryWait<'_> {
    pub fn begin(runtime: &Runtime) -> Option<MemoryWait<'_>> {
        let waits = CURRENT.with_borrow(Clone::clone)?;
        if waits.waiting.replace(waits.waiting.get() + 1) == 0 {
            waits.since.set(runtime.now());
        }
        Some(MemoryWait { runtime, waits })
    }
}

impl Drop for MemoryWait<'_> {
    fn drop(&mut self) {
        let waits = &self.waits;
        if waits.waiting.replace(waits.waiting.get() - 1) == 1 {
            waits.total.update(|total| total + self.runtime.now().since(waits.since.get()));
        }
    }
}
