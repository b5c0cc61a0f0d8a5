//! Allocations that can be registered: mappings on the host, and memory on a GPU.

use crate::cuda::Gpu;
use crate::error::{Result, fail};
use openlake_io::blocking::prefer_huge_pages;

/// A GPU page, and a multiple of every host page size.
const DEVICE_ALIGNMENT_BYTES: usize = 64 << 10;
const PRIVATE: libc::c_int = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS;

pub struct HostMemory {
    pub(crate) address: usize,
    length: usize,
    /// A forked child does not inherit the mapping.
    process_id: u32,
    pinned_by: Option<&'static Gpu>,
    /// Another process may still copy to this address, so it must never be mapped again.
    pub(crate) is_abandoned: bool,
}

impl HostMemory {
    /// With `gpu`, the memory is pinned for asynchronous copies if that is possible.
    pub fn new(length: usize, gpu: Option<&'static Gpu>) -> Result<HostMemory> {
        // SAFETY: a new anonymous mapping affects no other memory.
        let start = unsafe { libc::mmap(std::ptr::null_mut(), length, libc::PROT_READ | libc::PROT_WRITE, PRIVATE, -1, 0) };
        if start == libc::MAP_FAILED {
            return fail(format!("cannot allocate {length} bytes: {}", std::io::Error::last_os_error()));
        }
        let mut memory = HostMemory {
            address: start as usize,
            length,
            process_id: std::process::id(),
            pinned_by: None,
            is_abandoned: false,
        };
        // SAFETY: the mapping is new, and `drop` unpins it before it unmaps it.
        unsafe {
            // After a fork, copy-on-write would separate this process from the pages that the NIC has pinned.
            #[cfg(target_os = "linux")]
            libc::madvise(start, length, libc::MADV_DONTFORK);
            prefer_huge_pages(std::slice::from_raw_parts_mut(start.cast(), length));
            memory.pinned_by = gpu.filter(|gpu| gpu.pin(start.cast(), length));
        }
        Ok(memory)
    }

    pub fn address(&self) -> usize {
        self.address
    }
}

impl Drop for HostMemory {
    fn drop(&mut self) {
        if self.process_id != std::process::id() {
            return;
        }
        let start = self.address as *mut libc::c_void;
        // SAFETY: this value owns the mapping, and its owner has ended all copies and registrations.
        unsafe {
            if let Some(gpu) = self.pinned_by {
                gpu.unpin(start.cast(), self.length);
            }
            if self.is_abandoned {
                // Frees the pages, and makes a late copy fail.
                libc::mmap(start, self.length, libc::PROT_NONE, PRIVATE | libc::MAP_FIXED, -1, 0);
            } else {
                libc::munmap(start, self.length);
            }
        }
    }
}

pub struct DeviceMemory {
    gpu: &'static Gpu,
    allocation: u64,
    length: usize,
}

impl DeviceMemory {
    pub fn new(gpu: &'static Gpu, length: usize) -> Result<DeviceMemory> {
        // CUDA guarantees an alignment of only 256 bytes.
        let allocation = gpu.allocate(length.saturating_add(DEVICE_ALIGNMENT_BYTES))?;
        let memory = DeviceMemory { gpu, allocation, length };
        gpu.synchronize_memory_operations(allocation)?;
        Ok(memory)
    }

    pub fn gpu(&self) -> &'static Gpu {
        self.gpu
    }

    pub fn address(&self) -> u64 {
        self.allocation.next_multiple_of(DEVICE_ALIGNMENT_BYTES as u64)
    }

    pub fn size_bytes(&self) -> usize {
        self.length
    }
}

impl Drop for DeviceMemory {
    fn drop(&mut self) {
        // SAFETY: this value owns the allocation.
        unsafe { self.gpu.free(self.allocation) };
    }
}
