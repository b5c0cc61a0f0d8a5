//! Copies between staging memory and a caller's buffers. Those that involve a GPU are started in batches, on the engine's streams.

use crate::buffer::{Buffer, BufferMut};
use crate::cuda::Gpu;
use crate::error::{ArenaError, Result, fail};
use crate::streams::{Batch, Direction, Event, Streams, poll};

/// The buffers that a range of bytes is still to fill.
pub(crate) struct Targets<'a> {
    /// With their offsets in the range. The next one is last.
    left: Vec<(usize, BufferMut<'a>)>,
    position: usize,
}

impl<'a> Targets<'a> {
    /// They are sorted by their offsets, and disjoint.
    pub(crate) fn new(mut targets: Vec<(usize, BufferMut<'a>)>) -> Targets<'a> {
        targets.reverse();
        Targets {
            left: targets,
            position: 0,
        }
    }
}

/// Dropping it waits for the copies that were started.
pub(crate) struct Copies {
    streams: Option<&'static Streams>,
    direction: Direction,
    queued: Batch,
    /// After the last batch that was started.
    pending: Option<Event>,
}

impl Copies {
    /// Without a GPU, all memory must be on the host.
    pub(crate) fn new(gpu: Option<&'static Gpu>, direction: Direction) -> Result<Copies> {
        Ok(Copies {
            streams: gpu.map(Streams::of).transpose()?,
            direction,
            queued: Batch::default(),
            pending: None,
        })
    }

    /// A copy within the host is made at once, and any other is queued.
    ///
    /// # Safety
    /// The ranges do not overlap. They stay valid, and nothing else writes them or reads the target, until the copies have ended.
    pub(crate) unsafe fn add(&mut self, target: u64, source: u64, length: usize, is_within_host: bool) {
        if is_within_host {
            // SAFETY: promised by the caller.
            unsafe { std::ptr::copy_nonoverlapping(source as *const u8, target as *mut u8, length) };
        } else if length > 0 {
            self.queued.targets.push(target);
            self.queued.sources.push(source);
            self.queued.lengths.push(length);
        }
    }

    /// Adds the copies of the next `length` bytes of a range, which are at `source`.
    ///
    /// # Safety
    /// As for [`Copies::add`].
    pub(crate) unsafe fn scatter(&mut self, source: u64, length: usize, is_on_host: bool, targets: &mut Targets<'_>) {
        let (start, end) = (targets.position, targets.position + length);
        while let Some((offset, target)) = targets.left.pop_if(|(offset, _)| *offset < end) {
            let count = target.len().min(end - offset);
            let (first, rest) = target.split_at(count);
            let (address, is_host_target) = match first {
                BufferMut::Host(bytes) => (bytes.as_mut_ptr() as u64, true),
                BufferMut::Device(span) => (span.address, false),
            };
            // SAFETY: both ranges have `count` bytes, and the caller promises the rest.
            unsafe { self.add(address, source + (offset - start) as u64, count, is_on_host && is_host_target) };
            targets.left.extend((!rest.is_empty()).then_some((end, rest)));
        }
        targets.position = end;
    }

    /// Adds the copies that concatenate `sources` in ranges of host memory, each an address and a length. The ranges must suffice.
    ///
    /// # Safety
    /// As for [`Copies::add`].
    pub(crate) unsafe fn gather(&mut self, targets: impl IntoIterator<Item = (u64, usize)>, sources: &[Buffer<'_>]) {
        let (mut targets, mut target, mut room) = (targets.into_iter(), 0, 0);
        for mut rest in sources.iter().copied() {
            while !rest.is_empty() {
                if room == 0 {
                    (target, room) = targets.next().expect("the targets hold all sources");
                }
                let (first, after) = rest.split_at(room.min(rest.len()));
                let address = match first {
                    Buffer::Host(bytes) => bytes.as_ptr() as u64,
                    Buffer::Device(span) => span.address,
                };
                // SAFETY: both ranges have that length, and the caller promises the rest.
                unsafe { self.add(target, address, first.len(), first.host().is_some()) };
                (target, room, rest) = (target + first.len() as u64, room - first.len(), after);
            }
        }
    }

    /// Starts the queued copies.
    pub(crate) fn start(&mut self) -> Result<()> {
        let batch = std::mem::take(&mut self.queued);
        if batch.lengths.is_empty() {
            return Ok(());
        }
        let Some(streams) = self.streams else {
            return fail("a buffer is on a GPU, but its slot was leased for host memory");
        };
        // SAFETY: promised by the callers of `add`. The stream is one of this GPU.
        let started = unsafe {
            streams
                .start(self.direction, &batch)
                .and_then(|()| streams.record(streams.for_copies(self.direction)))
        };
        // Some copies may have started, and no event tells when they end.
        self.pending = Some(started.inspect_err(|_| drop(streams.synchronize(self.direction)))?);
        Ok(())
    }

    /// Starts the queued copies, and waits for all. A copy cannot be cancelled, but it waits for nothing but other copies.
    pub(crate) fn finish(&mut self) -> Result<()> {
        self.start()?;
        self.wait()
    }

    fn wait(&mut self) -> Result<()> {
        let pending = self.pending.take();
        pending.map_or(Ok(()), |event| poll::<ArenaError>(|| event.has_passed(), &|| Ok(())))
    }
}

impl Drop for Copies {
    fn drop(&mut self) {
        let _ = self.wait();
    }
}
