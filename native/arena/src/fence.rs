//! The work on a GPU that a transfer must follow: what the caller's stream had when the caller made the call.
//!
//! A thread waits for it, and not a stream for copies, which would hold up the transfers of other callers.

use crate::cuda::Gpu;
use crate::error::{ArenaError, Check, Result, fail};
use crate::streams::{Event, LentStream, Streams, poll};
use std::sync::atomic::{AtomicBool, Ordering};

enum Marker {
    Event(Event),
    Stream(LentStream),
}

pub struct Fence {
    gpu: &'static Gpu,
    marker: Marker,
    /// All buffers of a call usually share one fence.
    has_passed: AtomicBool,
}

impl Fence {
    /// The handle of the legacy default stream.
    pub const DEFAULT_STREAM: usize = 1;

    /// # Safety
    /// `stream` is a stream of `gpu`.
    pub unsafe fn after(gpu: &'static Gpu, stream: usize) -> Result<Fence> {
        let streams = Streams::of(gpu)?;
        // SAFETY: promised by the caller.
        if unsafe { streams.is_capturing(stream) }? {
            return fail(
                "the current stream is capturing a CUDA graph, which cannot contain a transfer; make the call outside the capture",
            );
        }
        // SAFETY: promised by the caller.
        Ok(Fence::new(gpu, Marker::Event(unsafe { streams.record(stream) }?)))
    }

    /// Follows the work that DLPack producers make [`Fence::stream`] wait for. They must do so before the first wait.
    pub fn for_producers(gpu: &'static Gpu) -> Result<Fence> {
        Ok(Fence::new(gpu, Marker::Stream(Streams::of(gpu)?.lend()?)))
    }

    fn new(gpu: &'static Gpu, marker: Marker) -> Fence {
        let has_passed = AtomicBool::new(false);
        Fence { gpu, marker, has_passed }
    }

    pub fn gpu(&self) -> &'static Gpu {
        self.gpu
    }

    pub fn stream(&self) -> Option<usize> {
        match &self.marker {
            Marker::Event(_) => None,
            Marker::Stream(stream) => Some(stream.handle),
        }
    }

    pub fn wait<E: From<ArenaError>>(&self, check: Check<'_, E>) -> std::result::Result<(), E> {
        if !self.has_passed.load(Ordering::Acquire) {
            let has_passed = || match &self.marker {
                Marker::Event(event) => event.has_passed(),
                Marker::Stream(stream) => stream.is_idle(),
            };
            poll(has_passed, check)?;
            self.has_passed.store(true, Ordering::Release);
        }
        Ok(())
    }
}
