//! The memory of one request, and the copies between it and the caller's buffers. No copy is pending when a method returns.

use crate::buffer::{Buffer, BufferMut};
use crate::copies::{Copies, Targets};
use crate::cuda::Gpu;
use crate::endpoint::{Endpoint, Registration};
use crate::error::{Result, fail};
use crate::memory::{DeviceMemory, HostMemory};
use crate::streams::Direction;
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

/// Reads the next slice of a slot in host memory.
pub(crate) type Visitor<'a> = &'a mut dyn FnMut(&[u8]);

pub(crate) struct Slot {
    /// Declared first, so that it is dropped before the memory.
    pub(crate) registration: Option<Registration>,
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
    pub(crate) unsafe fn new(capacity: usize, place: Place, gpu: Option<&'static Gpu>, endpoint: &Arc<Endpoint>) -> Result<Slot> {
        let memory = match gpu {
            Some(gpu) if place != Place::Host => Memory::Device(DeviceMemory::new(gpu, capacity)?),
            _ => Memory::Host(HostMemory::new(capacity, gpu)?),
        };
        let mut slot = Slot {
            registration: None,
            memory,
            capacity,
            place,
            gpu,
            is_verified: false,
        };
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

    /// Copies the first `length` bytes to the targets that they cover, which are sorted by their offsets and disjoint.
    pub(crate) fn scatter(&mut self, length: usize, targets: Vec<(usize, BufferMut<'_>)>, visit: Visitor<'_>) -> Result<()> {
        assert!(length <= self.capacity);
        let step = match &self.memory {
            Memory::Device(memory) => memory.gpu().flush_remote_writes().map(|()| self.capacity)?,
            Memory::Host(_) if self.gpu.is_some() => GPU_STEP_BYTES,
            Memory::Host(_) => HOST_STEP_BYTES,
        };
        let is_on_host = matches!(self.memory, Memory::Host(_));
        let (mut targets, mut copies) = (Targets::new(targets), Copies::new(self.gpu, Direction::ToGpu)?);
        for start in (0..length).step_by(step) {
            let (address, count) = (self.address() + start as u64, step.min(length - start));
            // SAFETY: the range is within the slot, no node has access to it, and the copies end before this borrow of the slot does.
            unsafe {
                if is_on_host {
                    visit(std::slice::from_raw_parts(address as *const u8, count));
                }
                copies.scatter(address, count, is_on_host, &mut targets);
            }
            copies.start()?;
        }
        copies.finish()
    }

    /// Concatenates `sources` in a slot in host memory.
    pub(crate) fn gather(&mut self, sources: &[Buffer<'_>]) -> Result<&[u8]> {
        let length: usize = sources.iter().map(Buffer::len).sum();
        assert!(length <= self.capacity && matches!(self.memory, Memory::Host(_)));
        let mut copies = Copies::new(self.gpu, Direction::ToHost)?;
        // SAFETY: the sources fit into the slot, and the copies end before it is read.
        unsafe {
            copies.gather([(self.address(), length)], sources);
            copies.finish()?;
            Ok(std::slice::from_raw_parts(self.address() as *const u8, length))
        }
    }

    /// The first `length` bytes, as the GPU sees them if the slot is on one.
    pub(crate) fn read_back(&mut self, length: usize) -> Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.scatter(length, vec![(0, BufferMut::Host(&mut bytes))], &mut |_| {})?;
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
