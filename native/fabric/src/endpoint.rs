//! A libfabric endpoint with its domain, completion queue and address vector.

use crate::abi::{self, AddressVector, CompletionError, CompletionQueue, Domain, Fabric, Info, MemoryRegion, Object};
use crate::devices::{Device, Use};
use crate::library::{FabricError, Library, device_of};
use crate::local_region::Access;
use crate::provider::{Purpose, Search};
use crate::wire::Wire;
use std::ffi::{c_int, c_void};
use std::os::fd::BorrowedFd;
use std::sync::Arc;

/// The maximum number of transfers in flight on an endpoint. libfabric preallocates memory for each.
pub(crate) const TRANSFERS: usize = 256;

/// An endpoint. Only registered memory is accessible through it.
pub(crate) struct Endpoint {
    library: Arc<Library>,
    in_use: Use,
    /// Open objects, in the order of their opening.
    open: Vec<*mut Object>,
    info: *mut Info,
    fabric: *mut Fabric,
    domain: *mut Domain,
    queue: *mut CompletionQueue,
    addresses: *mut AddressVector,
    endpoint: *mut abi::Endpoint,
}

impl Endpoint {
    /// Opens an endpoint with the first provider that is there.
    pub(crate) fn open(library: &Arc<Library>, wire: Wire, purpose: Purpose) -> Result<Endpoint, FabricError> {
        Endpoint::open_alternative(library, wire, purpose, &[])
    }

    /// Like `open`, but avoids the `shunned` devices if possible.
    pub(crate) fn open_alternative(
        library: &Arc<Library>,
        wire: Wire,
        purpose: Purpose,
        shunned: &[String],
    ) -> Result<Endpoint, FabricError> {
        let mut failures = Vec::new();
        for provider in library.providers(wire) {
            let mut shunned = shunned.to_vec();
            loop {
                let search = Search {
                    library,
                    wire,
                    provider,
                    purpose,
                    shunned: &shunned,
                };
                let info = match search.run() {
                    Ok(info) => info,
                    Err(FabricError(text)) => {
                        failures.push(text);
                        break;
                    }
                };
                // SAFETY: the library returned it, and this is the only pointer to it.
                let name = device_of(unsafe { &*info }).name;
                match Endpoint::open_by(library, info) {
                    Ok(endpoint) => return Ok(endpoint),
                    Err(FabricError(text)) => failures.push(text),
                }
                // Another device may open, but none twice.
                if shunned.contains(&name) {
                    break;
                }
                shunned.push(name);
            }
        }
        if failures.is_empty() {
            failures.push("the client is reachable only over TCP, and network.rdma requires an RDMA NIC".to_owned());
        }
        Err(FabricError(failures.join("; ")))
    }

    /// `info` becomes the endpoint's.
    fn open_by(library: &Arc<Library>, info: *mut Info) -> Result<Endpoint, FabricError> {
        // SAFETY: the library returned it, and this is the only pointer to it.
        let device = device_of(unsafe { &*info });
        let provider = device.provider.clone();
        let mut endpoint = Endpoint {
            library: library.clone(),
            in_use: library.uses.begin(device),
            open: Vec::new(),
            info,
            fabric: std::ptr::null_mut(),
            domain: std::ptr::null_mut(),
            queue: std::ptr::null_mut(),
            addresses: std::ptr::null_mut(),
            endpoint: std::ptr::null_mut(),
        };
        // Whatever was opened before a failure is closed by `drop`.
        endpoint
            .prepare()
            .map_err(|FabricError(text)| FabricError(format!("{provider}: {text}")))?;
        Ok(endpoint)
    }

    /// The device that it uses.
    pub(crate) fn device(&self) -> &Device {
        &self.in_use.device
    }

    fn prepare(&mut self) -> Result<(), FabricError> {
        let library = self.library.clone();
        let check = |action: &str, code: c_int| {
            if code == 0 {
                Ok(())
            } else {
                Err(library.error(action, code as isize))
            }
        };
        let nothing = std::ptr::null_mut();
        // SAFETY: every call gets objects that were opened before and are still open, and attributes that outlive it. An object that was
        // opened begins with `Object`.
        unsafe {
            self.fabric = library.open_fabric(self.info)?;
            self.open.push(self.fabric.cast());
            let open = (*(*self.fabric).operations).domain;
            check("opening the domain", open(self.fabric, self.info, &raw mut self.domain, nothing))?;
            let domain = self.domain;
            self.open.push(domain.cast());
            let operations = &*(*domain).operations;

            let mut wishes = abi::CompletionQueueAttributes {
                size: TRANSFERS,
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
                (operations.endpoint)(domain, self.info, &raw mut self.endpoint, nothing),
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

    /// Registers memory for remote access. `number` must be unique among this endpoint's regions.
    ///
    /// # Safety
    /// The memory must stay valid and otherwise unused until [`Endpoint::withdraw`] closes the region.
    pub(crate) unsafe fn offer(
        &self,
        start: *mut u8,
        length: usize,
        access: Access,
        number: u64,
    ) -> Result<*mut MemoryRegion, FabricError> {
        let mut region = std::ptr::null_mut();
        let access = match access {
            Access::Write => abi::REMOTE_WRITE,
            Access::ReadAndWrite => abi::REMOTE_READ | abi::REMOTE_WRITE,
        };
        // SAFETY: the domain is open; the memory is promised by the caller.
        let code = unsafe {
            let register = (*(*self.domain).memory).register;
            let nothing = std::ptr::null_mut();
            register(
                self.domain.cast(),
                start.cast(),
                length,
                access,
                0,
                number,
                0,
                &raw mut region,
                nothing,
            )
        };
        if code == 0 {
            Ok(region)
        } else {
            Err(self.error("registering memory", code as isize))
        }
    }

    /// The address and the key by which others reach registered memory.
    ///
    /// # Safety
    /// `region` comes from [`Endpoint::offer`], with this start, and was not withdrawn.
    pub(crate) unsafe fn place(&self, region: *mut MemoryRegion, start: *mut u8) -> (u64, u64) {
        // SAFETY: promised by the caller; the description has all attributes.
        unsafe {
            let by_address = (*(*self.info).domain).memory_mode & abi::MR_VIRTUAL_ADDRESS != 0;
            (if by_address { start.addr() as u64 } else { 0 }, (*region).key)
        }
    }

    /// Deregisters the memory, which ends remote access.
    ///
    /// # Safety
    /// `region` comes from [`Endpoint::offer`], and was not withdrawn.
    pub(crate) unsafe fn withdraw(&self, region: *mut MemoryRegion) {
        let object: *mut Object = region.cast();
        // SAFETY: promised by the caller.
        unsafe { ((*(*object).operations).close)(object) };
    }

    /// Whether the descriptor will signal the next completion. If not, a completion is already available.
    pub(crate) fn may_sleep(&self) -> bool {
        let mut object: *mut Object = self.queue.cast();
        // SAFETY: fabric and queue are open, and the list has one entry.
        unsafe { ((*(*self.fabric).operations).try_wait)(self.fabric, &raw mut object, 1) == 0 }
    }

    /// Makes an endpoint known by its name, and returns its number.
    ///
    /// # Safety
    /// `name` is an address as the provider has them, whole.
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

    /// Starts a write to or a read from a remote region. Returns 0, or an error such as [`abi::TRY_AGAIN`].
    ///
    /// # Safety
    /// If 0 is returned, `memory` and `context` (64 bytes) must stay unchanged until the operation completes or this endpoint is
    /// dropped. The target of a read must not be accessed in that time.
    pub(crate) unsafe fn begin(&self, memory: Span, at: RemoteSpan, context: *mut c_void) -> isize {
        let RemoteSpan { endpoint, address, key } = at;
        let nothing = std::ptr::null_mut();
        // SAFETY: the endpoint is open; the rest is promised by the caller.
        unsafe {
            let operations = &*(*self.endpoint).remote_memory;
            match memory {
                Span::Source(start, length) => {
                    (operations.write)(self.endpoint, start.cast(), length, nothing, endpoint, address, key, context)
                }
                Span::Target(start, length) => {
                    (operations.read)(self.endpoint, start.cast(), length, nothing, endpoint, address, key, context)
                }
            }
        }
    }

    /// Converts a negative result into an error.
    pub(crate) fn error(&self, action: &str, code: isize) -> FabricError {
        self.library.error(action, code)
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
                            outcome: Err(self.library.error("the transfer failed", -(entry.error as isize))),
                        })),
                        code => Err(self.library.error("reading an error of the completion queue", code)),
                    }
                }
                code => Err(self.library.error("reading the completion queue", code)),
            }
        }
    }
}

impl Drop for Endpoint {
    fn drop(&mut self) {
        // The endpoint itself was opened last, and must be closed first.
        for object in self.open.drain(..).rev() {
            // SAFETY: each object is closed once, after all that use it.
            unsafe { ((*(*object).operations).close)(object) };
        }
        // SAFETY: it came from the library, and nothing that was opened with it is left.
        unsafe { (self.library.free_info)(self.info) };
    }
}

/// A completed operation, by the context that it began with.
pub(crate) struct Completion {
    pub(crate) context: *mut c_void,
    pub(crate) outcome: Result<(), FabricError>,
}

/// Memory of this process.
#[derive(Clone, Copy)]
pub(crate) enum Span {
    /// The source of a write.
    Source(*const u8, usize),
    /// The target of a read.
    Target(*mut u8, usize),
}

/// A position in a remote region.
#[derive(Clone, Copy)]
pub(crate) struct RemoteSpan {
    /// The number of its endpoint.
    pub(crate) endpoint: u64,
    pub(crate) address: u64,
    pub(crate) key: u64,
}
