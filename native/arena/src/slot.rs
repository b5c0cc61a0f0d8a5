//! The memory of one request, and the copies between it and the caller's buffers. No copy is pending when a method returns.

use crate::buffer::{Buffer, BufferMut};
use crate::cuda::{Gpu, Stream};
use crate::endpoint::{Endpoint, Registration};
use crate::error::{ArenaError, Result, fail};
use crate::memory::{DeviceMemory, HostMemory};
use bytes::Bytes;
use openlake_fabric::MemoryKind;
use openlake_io::blocking;
use std::os::fd::AsRawFd;
use std::sync::Arc;

/// A slice is copied while it is still in the CPU's cache.
const HOST_STEP_BYTES: usize = 256 << 10;
/// Larger, because each copy is a call to the driver.
const GPU_STEP_BYTES: usize = 1 << 20;
/// Many packets at any MTU, and many GPU pages.
pub(crate) const PROBE_BYTES: usize = 2 << 20;

/// Where a slot is, and how it is registered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    Host,
    DmaBuf,
    /// The kernel module nvidia-peermem lets a NIC register a GPU address like a host address.
    PeerMemory,
}

impl Place {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Place::Host => "pinned host memory",
            Place::DmaBuf => "dma-buf",
            Place::PeerMemory => "peer memory",
        }
    }
}

enum Memory {
    Host(HostMemory),
    Device(DeviceMemory),
}

/// Fills or reads the next slice of a slot in host memory.
pub(crate) type Visitor<'a, E> = &'a mut dyn FnMut(&mut [u8]) -> std::result::Result<(), E>;

pub(crate) struct Slot {
    /// Declared first, so that it is dropped before the memory.
    pub(crate) registration: Option<Registration>,
    stream: Option<Stream>,
    memory: Memory,
    pub(crate) capacity: usize,
    pub(crate) place: Place,
    pub(crate) gpu: Option<&'static Gpu>,
    /// Whether a node's write into it has matched its checksum.
    pub(crate) is_verified: bool,
}

impl Slot {
    /// # Safety
    /// Unless `place` is the host, the endpoint's provider does not access the GPU's memory with the CPU.
    pub(crate) unsafe fn new(capacity: usize, place: Place, gpu: Option<&'static Gpu>, endpoint: Option<&Arc<Endpoint>>) -> Result<Slot> {
        let memory = match gpu {
            Some(gpu) if place != Place::Host => Memory::Device(DeviceMemory::new(gpu, capacity)?),
            _ => Memory::Host(HostMemory::new(capacity, gpu)?),
        };
        let mut slot = Slot {
            registration: None,
            stream: gpu.map(Stream::new).transpose()?,
            memory,
            capacity,
            place,
            gpu,
            is_verified: false,
        };
        let Some(endpoint) = endpoint else { return Ok(slot) };
        // The registration keeps its own reference to the dma-buf.
        let exported = gpu
            .filter(|_| place == Place::DmaBuf)
            .map(|gpu| gpu.export_dma_buf(slot.address(), capacity));
        let exported = exported.transpose()?;
        let kind = exported.as_ref().map_or(MemoryKind::Host, |file| MemoryKind::DmaBuf {
            descriptor: file.as_raw_fd(),
            offset: 0,
        });
        // SAFETY: the slot owns the memory, and ends the registration first. The rest is promised by the caller.
        slot.registration = Some(unsafe { endpoint.register(slot.address() as usize, capacity, kind) }?);
        Ok(slot)
    }

    fn address(&self) -> u64 {
        match &self.memory {
            Memory::Host(memory) => memory.address as u64,
            Memory::Device(memory) => memory.address(),
        }
    }

    /// Ends remote access although transfers may be in flight, and frees the memory.
    pub(crate) fn revoke(mut self) {
        let is_reusable = self.registration.take().is_none_or(Registration::revoke);
        if let Memory::Host(memory) = &mut self.memory {
            memory.is_abandoned = !is_reusable;
        }
    }

    /// # Safety
    /// As for [`Stream::copy`], until [`Slot::synchronize`]. `is_on_host` means that both ranges are.
    unsafe fn copy(&self, target: u64, source: u64, length: usize, is_on_host: bool) -> Result<()> {
        if is_on_host {
            // SAFETY: promised by the caller. A slot never overlaps a buffer.
            unsafe { std::ptr::copy_nonoverlapping(source as *const u8, target as *mut u8, length) };
            return Ok(());
        }
        match &self.stream {
            // SAFETY: promised by the caller.
            Some(stream) => unsafe { stream.copy(target, source, length) },
            None => fail("a buffer is on a GPU, but its slot was leased for host memory"),
        }
    }

    fn synchronize(&self) -> Result<()> {
        self.stream.as_ref().map_or(Ok(()), Stream::synchronize)
    }

    /// Copies the first `length` bytes to the targets that they cover, which are sorted by their offsets and disjoint.
    pub(crate) fn scatter<E: From<ArenaError>>(
        &mut self,
        length: usize,
        targets: Vec<(usize, BufferMut<'_>)>,
        visit: Visitor<'_, E>,
    ) -> std::result::Result<(), E> {
        assert!(length <= self.capacity);
        let started = self.start_scatter(length, targets, visit);
        let finished = self.synchronize();
        started?;
        Ok(finished?)
    }

    fn start_scatter<E: From<ArenaError>>(
        &self,
        length: usize,
        targets: Vec<(usize, BufferMut<'_>)>,
        visit: Visitor<'_, E>,
    ) -> std::result::Result<(), E> {
        let step = match &self.memory {
            Memory::Device(memory) => memory.gpu().flush_remote_writes().map(|()| self.capacity)?,
            Memory::Host(_) if self.gpu.is_some() => GPU_STEP_BYTES,
            Memory::Host(_) => HOST_STEP_BYTES,
        };
        let is_on_host = matches!(self.memory, Memory::Host(_));
        let mut targets = targets.into_iter();
        let mut next = targets.next();
        for start in (0..length).step_by(step) {
            let end = length.min(start + step);
            if is_on_host {
                // SAFETY: the range is within the mapping, no node has access to it, and the pending copies read only earlier bytes.
                visit(unsafe { std::slice::from_raw_parts_mut((self.address() as usize + start) as *mut u8, end - start) })?;
            }
            while let Some((offset, target)) = next.take_if(|(offset, _)| *offset < end) {
                let count = target.len().min(end - offset);
                let (first, rest) = target.split_at(count);
                let (address, is_host_target) = match first {
                    BufferMut::Host(bytes) => (bytes.as_mut_ptr() as u64, true),
                    BufferMut::Device(span) => (span.address, false),
                };
                // SAFETY: both ranges have `count` bytes, and `scatter` synchronizes while it still borrows the target.
                unsafe { self.copy(address, self.address() + offset as u64, count, is_on_host && is_host_target) }?;
                next = if rest.is_empty() { targets.next() } else { Some((end, rest)) };
            }
        }
        Ok(())
    }

    /// Concatenates `sources` in a slot in host memory.
    pub(crate) fn gather(&mut self, sources: &[Buffer<'_>]) -> Result<&[u8]> {
        let length: usize = sources.iter().map(Buffer::len).sum();
        assert!(length <= self.capacity && matches!(self.memory, Memory::Host(_)));
        let mut target = self.address();
        let started = sources.iter().filter(|source| !source.is_empty()).try_for_each(|source| {
            let address = match source {
                Buffer::Host(bytes) => bytes.as_ptr() as u64,
                Buffer::Device(span) => span.address,
            };
            // SAFETY: the sources fit into the slot, and stay borrowed until it has synchronized.
            let copied = unsafe { self.copy(target, address, source.len(), source.gpu().is_none()) };
            target += source.len() as u64;
            copied
        });
        started.and(self.synchronize())?;
        // SAFETY: the range is within the mapping, and all copies have ended.
        Ok(unsafe { std::slice::from_raw_parts(self.address() as *const u8, length) })
    }

    /// The first `length` bytes, as the GPU sees them if the slot is on one.
    pub(crate) fn read_back(&mut self, length: usize) -> Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.scatter::<ArenaError>(length, vec![(0, BufferMut::Host(&mut bytes))], &mut |_| Ok(()))?;
        Ok(bytes)
    }

    /// Writes random bytes through the provider, and compares what arrived.
    pub(crate) fn probe(mut self) -> Result<()> {
        let seed = blocking::random_u64() | 1;
        let words = (1..=PROBE_BYTES as u64 / 8).map(|index| index.wrapping_mul(seed));
        let content = Bytes::from(words.flat_map(u64::to_le_bytes).collect::<Vec<u8>>());
        let written = self
            .registration
            .as_ref()
            .map(|registration| registration.write_from_here(content.clone()));
        if let Some(Err(error)) = written {
            self.revoke();
            return fail(format!("a test transfer failed: {}", error.0));
        }
        if self.read_back(PROBE_BYTES)?[..] != content[..] {
            return fail("a test transfer delivered other bytes; check the IOMMU and PCIe ACS settings");
        }
        Ok(())
    }
}
