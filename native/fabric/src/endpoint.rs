//! A libfabric endpoint with its domain, completion queue, address vector and registered memory.

use crate::abi::{self, AddressVector, CompletionError, CompletionQueue, Domain, Fabric, Object};
use crate::api::Description;
use crate::aside::drop_aside;
use crate::devices::{Device, Use};
use crate::error::FabricError;
use crate::library::Library;
use crate::pinned::endpoint_bytes;
use crate::registrations::Registrations;
use std::cell::Cell;
use std::ffi::{c_int, c_void};
use std::os::fd::BorrowedFd;
use std::sync::Arc;

/// The size of the completion queue. RxM keeps further completions in a list.
const COMPLETIONS: usize = 1024;

/// An endpoint. Only registered memory is accessible through it.
pub(crate) struct Endpoint {
    library: Arc<Library>,
    in_use: Use,
    /// Open objects, in the order of their opening.
    open: Vec<*mut Object>,
    description: Description,
    fabric: *mut Fabric,
    domain: *mut Domain,
    queue: *mut CompletionQueue,
    addresses: *mut AddressVector,
    endpoint: *mut abi::Endpoint,
    pub(crate) memory: Registrations,
    /// Its part of the limit on pinned memory.
    reserved_bytes: Cell<u64>,
}

// SAFETY: libfabric's objects belong to no thread, and these pointers are not shared.
unsafe impl Send for Endpoint {}

impl Endpoint {
    /// Blocks for milliseconds, or for seconds if the description has a destination that does not respond.
    pub(crate) fn open(library: &Arc<Library>, description: Description) -> Result<Endpoint, FabricError> {
        let mut endpoint = Endpoint {
            library: library.clone(),
            in_use: library.uses.begin(description.device()),
            open: Vec::new(),
            memory: Registrations::new(library, &description),
            description,
            fabric: std::ptr::null_mut(),
            domain: std::ptr::null_mut(),
            queue: std::ptr::null_mut(),
            addresses: std::ptr::null_mut(),
            endpoint: std::ptr::null_mut(),
            reserved_bytes: Cell::new(0),
        };
        // Whatever was opened before a failure is closed by `drop`.
        if let Err(error) = endpoint.reserve_for(1).and_then(|()| endpoint.prepare()) {
            return Err(FabricError(format!("{}: {error}", endpoint.device().provider)));
        }
        // SAFETY: the domain is open, and `drop` closes the registrations before it.
        unsafe { endpoint.memory.attach(endpoint.domain) };
        Ok(endpoint)
    }

    /// The device that it uses.
    pub(crate) fn device(&self) -> &Device {
        &self.in_use.device
    }

    /// Reserves the memory that libfabric pins for this many peers. Its pools never shrink.
    pub(crate) fn reserve_for(&self, peers: usize) -> Result<(), FabricError> {
        let more = endpoint_bytes(peers).saturating_sub(self.reserved_bytes.get());
        if self.device().is_nic() && more > 0 {
            self.library.pinned.reserve(more)?;
            self.reserved_bytes.set(self.reserved_bytes.get() + more);
        }
        Ok(())
    }

    /// Closes an endpoint without transfers. Unpinning takes milliseconds, so that of a NIC is closed on another thread.
    pub(crate) fn close_idle(self) {
        if self.device().is_nic() {
            let busy = self.library.busy();
            drop_aside((self, busy));
        }
    }

    fn prepare(&mut self) -> Result<(), FabricError> {
        let api = self.library.api;
        let check = |action: &str, code: c_int| {
            if code == 0 { Ok(()) } else { Err(api.error(action, code as isize)) }
        };
        let nothing = std::ptr::null_mut();
        // SAFETY: every call gets objects that were opened before and are still open, and attributes that outlive it. An object that was
        // opened begins with `Object`.
        unsafe {
            self.fabric = self.description.open_fabric()?;
            self.open.push(self.fabric.cast());
            let open = (*(*self.fabric).operations).domain;
            check(
                "opening the domain",
                open(self.fabric, self.description.pointer(), &raw mut self.domain, nothing),
            )?;
            let domain = self.domain;
            self.open.push(domain.cast());
            let operations = &*(*domain).operations;

            let mut wishes = abi::CompletionQueueAttributes {
                size: COMPLETIONS,
                format: abi::CQ_CONTEXT,
                wait: abi::WAIT_DESCRIPTOR,
                ..Default::default()
            };
            if (operations.completion_queue)(domain, &raw mut wishes, &raw mut self.queue, nothing) != 0 {
                // Some providers can only be asked.
                wishes.wait = abi::WAIT_NONE;
                let code = (operations.completion_queue)(domain, &raw mut wishes, &raw mut self.queue, nothing);
                check("opening the completion queue", code)?;
            }
            self.open.push(self.queue.cast());

            let mut wishes = abi::AddressVectorAttributes {
                kind: abi::AV_TABLE,
                count: 64,
                ..Default::default()
            };
            let code = (operations.address_vector)(domain, &raw mut wishes, &raw mut self.addresses, nothing);
            check("opening the address vector", code)?;
            self.open.push(self.addresses.cast());

            check(
                "opening the endpoint",
                (operations.endpoint)(domain, self.description.pointer(), &raw mut self.endpoint, nothing),
            )?;
            self.open.push(self.endpoint.cast());
            let object: *mut Object = self.endpoint.cast();
            let operations = &*(*object).operations;
            let code = (operations.bind)(object, self.queue.cast(), abi::TRANSMIT | abi::RECEIVE);
            check("binding the completion queue", code)?;
            check("binding the address vector", (operations.bind)(object, self.addresses.cast(), 0))?;
            check("enabling the endpoint", (operations.control)(object, abi::CONTROL_ENABLE, nothing))
        }
    }

    /// The descriptor that is readable when there are completions, if the provider has one.
    pub(crate) fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        let mut descriptor: c_int = -1;
        let object: *mut Object = self.queue.cast();
        // SAFETY: the queue is open, and writes one number. The descriptor stays open as long as the queue.
        unsafe {
            let code = ((*(*object).operations).control)(object, abi::CONTROL_GET_WAIT, (&raw mut descriptor).cast());
            (code == 0 && descriptor >= 0).then(|| BorrowedFd::borrow_raw(descriptor))
        }
    }

    /// The name by which others reach it.
    pub(crate) fn name(&self) -> Result<Vec<u8>, FabricError> {
        let mut name = vec![0; 256];
        let mut length = name.len();
        // SAFETY: the endpoint is open, and gets the true size of the buffer.
        let code = unsafe { ((*(*self.endpoint).connections).name)(self.endpoint.cast(), name.as_mut_ptr().cast(), &raw mut length) };
        if code != 0 || length > name.len() {
            return Err(self.error("getting the endpoint's name", code as isize));
        }
        name.truncate(length);
        Ok(name)
    }

    /// Whether the descriptor will signal the next completion. If not, a completion is already available.
    pub(crate) fn may_sleep(&self) -> bool {
        let mut object: *mut Object = self.queue.cast();
        // SAFETY: fabric and queue are open, and the list has one entry.
        unsafe { ((*(*self.fabric).operations).try_wait)(self.fabric, &raw mut object, 1) == 0 }
    }

    /// Adds an endpoint to the address vector, and returns its number.
    ///
    /// # Safety
    /// `name` is a complete address in the provider's format.
    pub(crate) unsafe fn insert(&self, name: &[u8]) -> Result<u64, FabricError> {
        let mut number = u64::MAX;
        // SAFETY: the address vector is open; the name is promised by the caller.
        let inserted = unsafe {
            let insert = (*(*self.addresses).operations).insert;
            insert(self.addresses, name.as_ptr().cast(), 1, &raw mut number, 0, std::ptr::null_mut())
        };
        if inserted != 1 {
            return Err(FabricError("the endpoint address of the memory region is invalid".to_owned()));
        }
        Ok(number)
    }

    /// Removes an endpoint from the address vector. With `FI_AV_REMOVE_CLEANUP`, RxM closes its connection and fails its transfers.
    ///
    /// # Safety
    /// `number` is in the address vector, and no attempt to connect to it is unfinished: RxM would close a null pointer if one had failed.
    pub(crate) unsafe fn remove(&self, mut number: u64) {
        // SAFETY: the address vector is open; the number is promised by the caller.
        unsafe { ((*(*self.addresses).operations).remove)(self.addresses, &raw mut number, 1, 0) };
    }

    /// Starts a write to or a read from a remote region. Returns 0, or an error such as [`abi::TRY_AGAIN`].
    ///
    /// # Safety
    /// `peer` is in the address vector. If 0 is returned, `local`, its registration and `context` (64 bytes) must stay unchanged until the
    /// operation completes or this endpoint is dropped. The target of a read must not be accessed in that time.
    pub(crate) unsafe fn begin(&self, local: LocalSpan, peer: u64, at: RemoteSpan, context: *mut c_void) -> isize {
        let (start, length, descriptor) = (local.start.cast::<c_void>(), local.length, local.descriptor);
        // SAFETY: the endpoint is open; the rest is promised by the caller.
        unsafe {
            let operations = &*(*self.endpoint).remote_memory;
            if local.is_source {
                (operations.write)(self.endpoint, start, length, descriptor, peer, at.address, at.key, context)
            } else {
                (operations.read)(self.endpoint, start, length, descriptor, peer, at.address, at.key, context)
            }
        }
    }

    /// Converts a negative result into an error.
    pub(crate) fn error(&self, action: &str, code: isize) -> FabricError {
        self.library.api.error(action, code)
    }

    /// The next completed operation. An error is one of the queue itself.
    pub(crate) fn next_completion(&self) -> Result<Option<Completion>, FabricError> {
        let mut context: *mut c_void = std::ptr::null_mut();
        // SAFETY: the queue is open, and an entry is one pointer in the format that was asked for.
        unsafe {
            let operations = &*(*self.queue).operations;
            match (operations.read)(self.queue, (&raw mut context).cast(), 1) {
                1 => Ok(Some(Completion { context, outcome: Ok(()) })),
                0 | abi::TRY_AGAIN => Ok(None),
                abi::ERROR_AVAILABLE => {
                    let mut entry = CompletionError::default();
                    match (operations.read_error)(self.queue, &raw mut entry, 0) {
                        1 => Ok(Some(Completion {
                            context: entry.context,
                            outcome: Err(self.library.api.error("the transfer failed", -(entry.error as isize))),
                        })),
                        code => Err(self.library.api.error("reading an error of the completion queue", code)),
                    }
                }
                code => Err(self.library.api.error("reading the completion queue", code)),
            }
        }
    }
}

impl Drop for Endpoint {
    fn drop(&mut self) {
        for object in self.open.drain(..).rev() {
            if object == self.domain.cast::<Object>() {
                self.memory.close_all();
            }
            // SAFETY: each object is closed once, after all that use it.
            unsafe { ((*(*object).operations).close)(object) };
        }
        self.library.pinned.release(self.reserved_bytes.get());
    }
}

/// A completed operation, by the context that it began with.
pub(crate) struct Completion {
    pub(crate) context: *mut c_void,
    pub(crate) outcome: Result<(), FabricError>,
}

/// The source of a write, or the target of a read.
#[derive(Clone, Copy)]
pub(crate) struct LocalSpan {
    pub(crate) is_source: bool,
    pub(crate) start: *mut u8,
    pub(crate) length: usize,
    /// Of its registration; null if the provider needs none.
    pub(crate) descriptor: *mut c_void,
}

/// A position in a remote region.
#[derive(Clone, Copy)]
pub(crate) struct RemoteSpan {
    pub(crate) address: u64,
    pub(crate) key: u64,
}
