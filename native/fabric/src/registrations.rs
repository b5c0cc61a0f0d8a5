//! The memory that is registered with the domain of one endpoint.

use crate::abi::{self, Domain, MemoryRegion, Object};
use crate::api::Description;
use crate::error::FabricError;
use crate::library::Library;
use crate::local_region::MemoryKind;
use openlake_io::{SharedArena, blocking, is_locked_memory_unlimited};
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::ffi::c_void;
use std::ptr::null_mut;
use std::sync::Arc;

#[derive(Clone, Copy)]
pub(crate) struct Registration {
    pub(crate) number: u64,
    /// Identifies the registration in local transfers.
    pub(crate) descriptor: *mut c_void,
    /// How peers name the first byte.
    pub(crate) address: u64,
    pub(crate) key: u64,
}

struct Entry {
    region: *mut MemoryRegion,
    /// Start and length, if it is host memory that a NIC has pinned.
    pinned: Option<(usize, usize)>,
}

pub(crate) struct Registrations {
    library: Arc<Library>,
    /// Null until the endpoint is open.
    domain: *mut Domain,
    is_nic: bool,
    has_device_memory: bool,
    has_virtual_addresses: bool,
    /// Whether the local buffers of transfers must be registered.
    pub(crate) needs_local: bool,
    entries: RefCell<HashMap<u64, Entry>>,
    numbers: Cell<u64>,
    /// With their descriptors.
    arenas: Vec<(SharedArena, *mut c_void)>,
}

impl Registrations {
    pub(crate) fn new(library: &Arc<Library>, description: &Description) -> Registrations {
        Registrations {
            library: library.clone(),
            domain: null_mut(),
            is_nic: description.device().is_nic(),
            has_device_memory: description.has_capability(abi::DEVICE_MEMORY),
            has_virtual_addresses: description.has_memory_mode(abi::MR_VIRTUAL_ADDRESS),
            needs_local: description.has_memory_mode(abi::MR_LOCAL),
            entries: RefCell::default(),
            numbers: Cell::new(0),
            arenas: Vec::new(),
        }
    }

    /// # Safety
    /// The domain stays open until [`Registrations::close_all`], after which nothing is registered.
    pub(crate) unsafe fn attach(&mut self, domain: *mut Domain) {
        self.domain = domain;
    }

    /// Registers the arenas for local access only. The first is the core's own. Blocks for milliseconds.
    pub(crate) fn register_arenas(&mut self, mut arenas: Vec<SharedArena>) {
        if !self.needs_local {
            return;
        }
        // Linux charges each registration to RLIMIT_MEMLOCK, even if its pages are already pinned.
        if !is_locked_memory_unlimited() {
            arenas.truncate(1);
        }
        for arena in arenas {
            let (start, length) = arena.memory();
            // SAFETY: `self.arenas` keeps the memory mapped. Only transfers use the registration, each within a buffer that it owns.
            if let Ok(registration) = unsafe { self.register(start, length, MemoryKind::Host, abi::READ | abi::WRITE) } {
                self.arenas.push((arena, registration.descriptor));
            }
        }
    }

    /// The descriptor of the registered arena that contains `bytes`.
    pub(crate) fn arena_of(&self, bytes: &[u8]) -> Option<*mut c_void> {
        let inner = bytes.as_ptr_range();
        self.arenas.iter().find_map(|(arena, descriptor)| {
            let (start, length) = arena.memory();
            (start.addr() <= inner.start.addr() && inner.end.addr() <= start.addr() + length).then_some(*descriptor)
        })
    }

    /// # Safety
    /// The memory is of that kind, and stays valid until it is deregistered or the endpoint is closed.
    pub(crate) unsafe fn register(
        &self,
        start: *mut u8,
        length: usize,
        kind: MemoryKind,
        access: u64,
    ) -> Result<Registration, FabricError> {
        self.check(kind)?;
        let number = self.numbers.get() + 1;
        self.numbers.set(number);
        // The key is all that protects a region from any host that reaches the endpoint. A NIC ignores this one and chooses its own.
        let requested_key = blocking::random_u64();
        let mut region = null_mut();
        let attributes = abi::MemoryAttributes {
            count: 1,
            access,
            requested_key,
            ..Default::default()
        };
        // SAFETY: the domain is open, the attributes outlive the call, and the memory is promised by the caller.
        let code = unsafe {
            let (domain, operations) = (self.domain.cast::<Object>(), &*(*self.domain).memory);
            match kind {
                MemoryKind::Host => (operations.register)(
                    domain,
                    start.cast(),
                    length,
                    access,
                    0,
                    requested_key,
                    0,
                    &raw mut region,
                    null_mut(),
                ),
                MemoryKind::DmaBuf { descriptor, offset } => {
                    let buffer = abi::DmaBuf {
                        descriptor,
                        offset,
                        length,
                        base: start.wrapping_sub(offset as usize).cast(),
                    };
                    let memory = (&raw const buffer).cast();
                    let attributes = abi::MemoryAttributes { memory, ..attributes };
                    (operations.register_attributes)(domain, &raw const attributes, abi::REGISTER_DMA_BUF, &raw mut region)
                }
            }
        };
        if code != 0 {
            return Err(self.library.api.error("registering memory", code as isize));
        }
        let pinned = (self.is_nic && kind == MemoryKind::Host).then_some((start.addr(), length));
        if let Some(buffer) = pinned {
            self.library.pinned.add_buffer(buffer);
        }
        self.entries.borrow_mut().insert(number, Entry { region, pinned });
        // SAFETY: the region was just opened.
        let (descriptor, key) = unsafe { ((*region).descriptor, (*region).key) };
        Ok(Registration {
            number,
            descriptor,
            address: if self.has_virtual_addresses { start.addr() as u64 } else { 0 },
            key,
        })
    }

    /// Refuses device memory that libfabric would silently treat as host memory.
    fn check(&self, kind: MemoryKind) -> Result<(), FabricError> {
        let problem = match kind {
            MemoryKind::DmaBuf { .. } if !self.is_nic => "dma-buf needs an RDMA NIC".to_owned(),
            MemoryKind::DmaBuf { .. } if !self.library.api.has_dma_buf() => {
                format!("dma-buf needs libfabric 1.20, but this is {}", self.library.release())
            }
            MemoryKind::DmaBuf { .. } if !self.has_device_memory => {
                "dma-buf needs the capability FI_HMEM, which libfabric does not offer on this NIC".to_owned()
            }
            _ => return Ok(()),
        };
        Err(FabricError(problem))
    }

    /// Returns whether the provider has closed the registration.
    pub(crate) fn deregister(&self, number: u64) -> bool {
        let entry = self.entries.borrow_mut().remove(&number);
        entry.is_none_or(|entry| self.close(entry))
    }

    pub(crate) fn close_all(&self) {
        for entry in self.entries.take().into_values() {
            self.close(entry);
        }
    }

    fn close(&self, entry: Entry) -> bool {
        if let Some(buffer) = entry.pinned {
            self.library.pinned.remove_buffer(buffer);
        }
        let object: *mut Object = entry.region.cast();
        // SAFETY: the entry was removed, so its region is closed once.
        unsafe { ((*(*object).operations).close)(object) == 0 }
    }
}
