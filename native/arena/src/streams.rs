//! The streams and events of a GPU's transfer engine. They are reused, and never destroyed.
//!
//! The two streams for copies never wait for other work, so no transfer is held up by the caller of another.

use crate::cuda::{Gpu, PerGpu, lock};
use crate::driver::{CopyAttributes, call, query};
use crate::error::{ArenaError, Check, Result};
use openlake_io::blocking;
use std::ffi::{c_int, c_uint};
use std::sync::Mutex;
use std::time::Duration;

const STREAM_NON_BLOCKING: c_uint = 1;
const EVENT_DISABLE_TIMING: c_uint = 2;
const IN_STREAM_ORDER: CopyAttributes = CopyAttributes {
    source_access_order: 1,
    location_hints: [[0; 2]; 2],
    flags: 0,
};
/// A small copy takes about this long, and the shortest sleep of a thread several times as long.
const SPIN: Duration = Duration::from_micros(20);
const MAX_PAUSE: Duration = Duration::from_millis(1);

#[derive(Clone, Copy)]
pub(crate) enum Direction {
    ToGpu,
    ToHost,
}

/// Copies between unified addresses, as the driver takes them.
#[derive(Default)]
pub(crate) struct Batch {
    pub(crate) targets: Vec<u64>,
    pub(crate) sources: Vec<u64>,
    pub(crate) lengths: Vec<usize>,
}

pub(crate) struct Streams {
    pub(crate) gpu: &'static Gpu,
    /// By direction.
    for_copies: [usize; 2],
    spare_streams: Mutex<Vec<usize>>,
    spare_events: Mutex<Vec<usize>>,
}

fn create_stream(gpu: &Gpu) -> Result<usize> {
    let mut handle = 0;
    // SAFETY: `handle` is writable.
    gpu.in_context(|driver| unsafe { call!(driver, cuStreamCreate(&raw mut handle, STREAM_NON_BLOCKING)) })?;
    Ok(handle)
}

/// Sleeps between the queries, because the driver's own waits spin on a core and cannot be interrupted.
pub(crate) fn poll<E: From<ArenaError>>(has_ended: impl Fn() -> Result<bool>, check: Check<'_, E>) -> std::result::Result<(), E> {
    let began = blocking::now();
    while !has_ended()? {
        check()?;
        let waited = blocking::now().since(began);
        if waited > SPIN {
            blocking::sleep(MAX_PAUSE.min(waited / 8));
        }
    }
    Ok(())
}

impl Streams {
    pub(crate) fn of(gpu: &'static Gpu) -> Result<&'static Streams> {
        static ALL: PerGpu<Streams> = PerGpu::new();
        ALL.get(gpu.ordinal, || {
            Ok(Streams {
                gpu,
                for_copies: [create_stream(gpu)?, create_stream(gpu)?],
                spare_streams: Mutex::default(),
                spare_events: Mutex::default(),
            })
        })
    }

    pub(crate) fn for_copies(&self, direction: Direction) -> usize {
        self.for_copies[direction as usize]
    }

    /// # Safety
    /// All ranges stay valid, and nothing else writes them or reads the targets, until the stream has passed the copies.
    pub(crate) unsafe fn start(&self, direction: Direction, batch: &Batch) -> Result<()> {
        let (stream, count) = (self.for_copies(direction), batch.lengths.len());
        self.gpu.in_context(|driver| {
            // Drivers before CUDA 12.8 have no batches.
            if count == 1 || driver.cuMemcpyBatchAsync.is_none() {
                let mut copies = batch.targets.iter().zip(&batch.sources).zip(&batch.lengths);
                // SAFETY: promised by the caller.
                return copies
                    .try_for_each(|((target, source), length)| unsafe { call!(driver, cuMemcpyAsync(*target, *source, *length, stream)) });
            }
            let (targets, sources, lengths) = (batch.targets.as_ptr(), batch.sources.as_ptr(), batch.lengths.as_ptr());
            let mut failed = 0;
            // SAFETY: the lists have `count` entries, and one set of attributes applies from the first on. The caller promises the rest.
            unsafe {
                call!(
                    driver,
                    cuMemcpyBatchAsync(targets, sources, lengths, count, &IN_STREAM_ORDER, &0, 1, &raw mut failed, stream)
                )
            }
        })
    }

    pub(crate) fn synchronize(&self, direction: Direction) -> Result<()> {
        // SAFETY: the stream is never destroyed.
        self.gpu
            .in_context(|driver| unsafe { call!(driver, cuStreamSynchronize(self.for_copies(direction))) })
    }

    /// # Safety
    /// `stream` is a stream of this GPU.
    pub(crate) unsafe fn is_capturing(&self, stream: usize) -> Result<bool> {
        let mut status: c_int = 0;
        self.gpu.in_context(|driver| {
            // SAFETY: `status` is writable, and the caller promises the rest.
            unsafe { call!(driver, cuStreamIsCapturing(stream, &raw mut status)) }
        })?;
        Ok(status != 0)
    }

    /// An event after the work that `stream` has now.
    ///
    /// # Safety
    /// `stream` is a stream of this GPU.
    pub(crate) unsafe fn record(&'static self, stream: usize) -> Result<Event> {
        let spare = lock(&self.spare_events).pop();
        self.gpu.in_context(|driver| {
            let mut handle = spare.unwrap_or_default();
            if spare.is_none() {
                // SAFETY: `handle` is writable.
                unsafe { call!(driver, cuEventCreate(&raw mut handle, EVENT_DISABLE_TIMING)) }?;
            }
            let event = Event { streams: self, handle };
            // SAFETY: the event exists, and the caller promises the rest.
            unsafe { call!(driver, cuEventRecord(handle, stream)) }.map(|()| event)
        })
    }

    /// A stream without work, for one user.
    pub(crate) fn lend(&'static self) -> Result<LentStream> {
        let mut spare = lock(&self.spare_streams);
        // The stream of a cancelled call may still wait for that caller's work.
        let idle = spare.iter().rposition(|handle| self.is_idle(*handle).unwrap_or(false));
        let handle = idle.map_or_else(|| create_stream(self.gpu), |index| Ok(spare.swap_remove(index)))?;
        Ok(LentStream { streams: self, handle })
    }

    fn is_idle(&self, own_stream: usize) -> Result<bool> {
        // SAFETY: the stream is never destroyed.
        self.gpu.in_context(|driver| unsafe { query!(driver, cuStreamQuery(own_stream)) })
    }

    fn take_back(&self, spare: &Mutex<Vec<usize>>, handle: usize) {
        // A forked child may have inherited the lock in any state.
        if !self.gpu.is_inherited() {
            lock(spare).push(handle);
        }
    }
}

pub(crate) struct Event {
    streams: &'static Streams,
    handle: usize,
}

impl Event {
    pub(crate) fn has_passed(&self) -> Result<bool> {
        // SAFETY: the event is never destroyed.
        self.streams
            .gpu
            .in_context(|driver| unsafe { query!(driver, cuEventQuery(self.handle)) })
    }
}

impl Drop for Event {
    fn drop(&mut self) {
        self.streams.take_back(&self.streams.spare_events, self.handle);
    }
}

pub(crate) struct LentStream {
    streams: &'static Streams,
    pub(crate) handle: usize,
}

impl LentStream {
    pub(crate) fn is_idle(&self) -> Result<bool> {
        self.streams.is_idle(self.handle)
    }
}

impl Drop for LentStream {
    fn drop(&mut self) {
        self.streams.take_back(&self.streams.spare_streams, self.handle);
    }
}
