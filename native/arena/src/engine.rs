//! The transfer engine of a GPU: docs/internals/gpu.md. No copy is pending when a function returns.
//!
//! The fences of the buffers must have passed, except for [`copy`], which waits for them.

use crate::buffer::{Buffer, BufferMut, DeviceSpan};
use crate::copies::{Copies, Targets};
use crate::cuda::Gpu;
use crate::error::{ArenaError, Check};
use crate::ring::{Lease, Ring, STEP_BYTES};
use crate::streams::Direction;

/// Of a batch of copies from or to a caller's pinned memory. With two in flight, other copies and Ctrl-C wait for about a millisecond.
const BATCH_BYTES: usize = 32 << 20;
const BATCH_COPIES: usize = 1024;

/// Fills the beginning of a slice with the next bytes, and returns how many: at least one.
pub type Fill<'a, E> = &'a mut dyn FnMut(&mut [u8]) -> Result<usize, E>;

/// Gets `length` bytes from `fill`, and copies them to the targets that they cover, which are sorted by their offsets and disjoint. One
/// step is filled while the previous one is on its way to the GPU.
pub fn receive<E: From<ArenaError>>(
    gpu: &'static Gpu,
    length: usize,
    targets: Vec<(usize, BufferMut<'_>)>,
    fill: Fill<'_, E>,
    check: Check<'_, E>,
) -> Result<(), E> {
    let lease = Ring::of(gpu)?.lease(Direction::ToGpu, length.min(2 * STEP_BYTES), check)?;
    let (mut targets, mut left, mut turn) = (Targets::new(targets), length, 0);
    // Declared last, so that they end before the steps are returned.
    let mut copies = [Copies::new(Some(gpu), Direction::ToGpu)?, Copies::new(Some(gpu), Direction::ToGpu)?];
    while left > 0 {
        let (address, copies) = (lease.addresses[turn], &mut copies[turn]);
        copies.finish()?;
        // SAFETY: the step is lent to this call, and its previous copies have ended.
        let step = unsafe { std::slice::from_raw_parts_mut(address as *mut u8, left.min(STEP_BYTES)) };
        let count = fill(step)?;
        assert!((1..=step.len()).contains(&count));
        // SAFETY: the copies end before the step is filled again, and before the targets' borrow does.
        unsafe { copies.scatter(address, count, true, &mut targets) };
        copies.start()?;
        (left, turn) = (left - count, (turn + 1) % lease.addresses.len());
    }
    Ok(copies.iter_mut().try_for_each(Copies::finish)?)
}

/// The concatenation of some buffers, in the ring.
pub struct Staged {
    lease: Lease,
    length: usize,
}

impl Staged {
    pub fn new<E: From<ArenaError>>(gpu: &'static Gpu, sources: &[Buffer<'_>], check: Check<'_, E>) -> Result<Staged, E> {
        let length = sources.iter().map(Buffer::len).sum();
        let lease = Ring::of(gpu)?.lease(Direction::ToHost, length, check)?;
        let mut copies = Copies::new(Some(gpu), Direction::ToHost)?;
        // SAFETY: the steps are lent to this call and hold all sources, and the copies end at once.
        unsafe { copies.gather(lease.addresses.iter().map(|address| (*address, STEP_BYTES)), sources) };
        copies.finish()?;
        Ok(Staged { lease, length })
    }

    pub fn slices(&self) -> Vec<&[u8]> {
        let steps = self.lease.addresses.iter().zip((0..self.length).step_by(STEP_BYTES));
        // SAFETY: the steps stay lent to this value, and nothing writes them.
        let slice = |(address, start): (&u64, usize)| unsafe {
            std::slice::from_raw_parts(*address as *const u8, STEP_BYTES.min(self.length - start))
        };
        steps.map(slice).collect()
    }
}

/// Copies from or to memory that the caller has pinned. One batch is queued while the previous one runs.
struct Pipeline {
    batches: [Copies; 2],
    queued_bytes: usize,
    queued_copies: usize,
}

impl Pipeline {
    fn new(gpu: &'static Gpu, direction: Direction) -> Result<Pipeline, ArenaError> {
        Ok(Pipeline {
            batches: [Copies::new(Some(gpu), direction)?, Copies::new(Some(gpu), direction)?],
            queued_bytes: 0,
            queued_copies: 0,
        })
    }

    /// # Safety
    /// As for [`Copies::add`].
    unsafe fn add<E: From<ArenaError>>(&mut self, target: u64, source: u64, length: usize, check: Check<'_, E>) -> Result<(), E> {
        let mut done = 0;
        while done < length {
            let count = (length - done).min(BATCH_BYTES - self.queued_bytes);
            // SAFETY: promised by the caller.
            unsafe { self.batches[0].add(target + done as u64, source + done as u64, count, false) };
            (done, self.queued_bytes, self.queued_copies) = (done + count, self.queued_bytes + count, self.queued_copies + 1);
            if self.queued_bytes == BATCH_BYTES || self.queued_copies == BATCH_COPIES {
                self.batches[0].start()?;
                self.batches.swap(0, 1);
                self.batches[0].finish()?;
                (self.queued_bytes, self.queued_copies) = (0, 0);
                check()?;
            }
        }
        Ok(())
    }
}

/// Copies each source to its target, which has the same length. One of the two is on the host, and the other on `gpu`. Host memory that is
/// not pinned passes through the ring.
pub fn copy<E: From<ArenaError>>(gpu: &'static Gpu, pairs: Vec<(BufferMut<'_>, Buffer<'_>)>, check: Check<'_, E>) -> Result<(), E> {
    let (mut to_gpu, mut to_host) = (Pipeline::new(gpu, Direction::ToGpu)?, Pipeline::new(gpu, Direction::ToHost)?);
    for (target, source) in pairs {
        let length = source.len();
        let fence = target.shared().fence().or(source.fence());
        let Some(fence) = fence.filter(|fence| fence.gpu().ordinal == gpu.ordinal && target.len() == length) else {
            return Err(ArenaError("a copy needs buffers of one length, of which one is on its GPU".to_owned()).into());
        };
        fence.wait(check)?;
        match (target, source) {
            (BufferMut::Device(span), Buffer::Host(bytes)) if gpu.is_pinned(bytes) => {
                // SAFETY: both are borrowed until this function returns, and the pipeline ends before that.
                unsafe { to_gpu.add(span.address, bytes.as_ptr() as u64, length, check) }?;
            }
            (BufferMut::Host(bytes), Buffer::Device(span)) if gpu.is_pinned(bytes) => {
                // SAFETY: as above.
                unsafe { to_host.add(bytes.as_mut_ptr() as u64, span.address, length, check) }?;
            }
            (BufferMut::Device(span), Buffer::Host(bytes)) => copy_from_pageable(gpu, span, bytes, check)?,
            (BufferMut::Host(bytes), Buffer::Device(_)) => copy_to_pageable(gpu, bytes, source, check)?,
            _ => return Err(ArenaError("a copy needs a buffer on the host".to_owned()).into()),
        }
    }
    Ok(to_gpu.batches.iter_mut().chain(&mut to_host.batches).try_for_each(Copies::finish)?)
}

fn copy_from_pageable<E: From<ArenaError>>(
    gpu: &'static Gpu,
    target: DeviceSpan<'_>,
    mut source: &[u8],
    check: Check<'_, E>,
) -> Result<(), E> {
    let length = source.len();
    let fill = &mut |step: &mut [u8]| {
        step.copy_from_slice(source.split_off(..step.len()).unwrap_or_default());
        check().map(|()| step.len())
    };
    receive(gpu, length, vec![(0, BufferMut::Device(target))], fill, check)
}

fn copy_to_pageable<E: From<ArenaError>>(
    gpu: &'static Gpu,
    target: &mut [u8],
    mut source: Buffer<'_>,
    check: Check<'_, E>,
) -> Result<(), E> {
    for part in target.chunks_mut(BATCH_BYTES / 4) {
        let (first, rest) = source.split_at(part.len());
        let staged = Staged::new(gpu, &[first], check)?;
        part.chunks_mut(STEP_BYTES)
            .zip(staged.slices())
            .for_each(|(to, from)| to.copy_from_slice(from));
        source = rest;
        check()?;
    }
    Ok(())
}
