//! The functions of libfabric, which is loaded at run time, and the descriptions of endpoints that it returns.

use crate::abi::{self, Fabric, FabricAttributes, Info};
use crate::address::Address;
use crate::devices::{Device, without_prefix_matches};
use crate::error::FabricError;
use crate::wire::NICS;
use std::ffi::{CStr, CString, c_char, c_int, c_void};

/// Names under which systems install it. The first is what all its releases are called since 2015.
const NAMES: [&CStr; 2] = [c"libfabric.so.1", c"libfabric.so"];

/// The newest interface that this crate uses: 1.20, which added dma-buf. Older libraries get their own version, as they refuse a newer one.
const VERSION: u32 = (1 << 16) | 20;

/// A library of the system, loaded for as long as the process lives.
struct SharedLibrary {
    name: &'static CStr,
    handle: *mut c_void,
}

impl SharedLibrary {
    /// Loads the first one that is there.
    fn load(names: &[&'static CStr]) -> Result<SharedLibrary, FabricError> {
        for name in names {
            // SAFETY: loading runs the constructors of a library of the system, which expect nothing of this process.
            let handle = unsafe { libc::dlopen(name.as_ptr(), libc::RTLD_NOW | libc::RTLD_LOCAL) };
            if !handle.is_null() {
                return Ok(SharedLibrary { name, handle });
            }
        }
        let name = names.first().map(|name| name.to_string_lossy()).unwrap_or_default();
        Err(FabricError(format!("{name} is not installed")))
    }

    /// The address of a function.
    fn find(&self, function: &CStr) -> Result<*mut c_void, FabricError> {
        // SAFETY: the handle is valid, as the library is never unloaded.
        let address = unsafe { libc::dlsym(self.handle, function.as_ptr()) };
        if address.is_null() {
            let (name, function) = (self.name.to_string_lossy(), function.to_string_lossy());
            return Err(FabricError(format!("{name} has no {function}")));
        }
        Ok(address)
    }
}

type GetInfo = unsafe extern "C" fn(u32, *const c_char, *const c_char, u64, *const Info, *mut *mut Info) -> c_int;
type DuplicateInfo = unsafe extern "C" fn(*const Info) -> *mut Info;
type FreeInfo = unsafe extern "C" fn(*mut Info);
type OpenFabric = unsafe extern "C" fn(*mut FabricAttributes, *mut *mut Fabric, *mut c_void) -> c_int;
type ErrorText = unsafe extern "C" fn(c_int) -> *const c_char;
type Version = unsafe extern "C" fn() -> u32;

/// What an endpoint does.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// Reads and writes remote regions.
    Initiator,
    /// Offers regions.
    Target,
    /// Offers regions, also as dma-bufs.
    DeviceTarget,
}

/// The requirements for an endpoint.
#[derive(Clone, Copy)]
pub(crate) struct Query {
    pub(crate) provider: &'static str,
    pub(crate) role: Role,
    pub(crate) own: Option<Address>,
    /// Resolving it blocks for up to 2 s.
    pub(crate) target: Option<Address>,
    /// Asks for native InfiniBand addresses even if neither address is given.
    pub(crate) is_infiniband: bool,
}

impl Query {
    pub(crate) fn new(provider: &'static str, role: Role, own: Option<Address>, target: Option<Address>) -> Query {
        Query {
            provider,
            role,
            own,
            target,
            is_infiniband: own.or(target).is_some_and(|address| address.socket().is_none()),
        }
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Api {
    get_info: GetInfo,
    duplicate_info: DuplicateInfo,
    free_info: FreeInfo,
    open_fabric: OpenFabric,
    error_text: ErrorText,
    version: u32,
}

impl Api {
    pub(crate) fn load() -> Result<Api, FabricError> {
        let file = SharedLibrary::load(&NAMES)?;
        let find = |name| file.find(name);
        // SAFETY: each function has the type that the library's headers declare for it.
        unsafe {
            Ok(Api {
                get_info: std::mem::transmute::<*mut c_void, GetInfo>(find(c"fi_getinfo")?),
                duplicate_info: std::mem::transmute::<*mut c_void, DuplicateInfo>(find(c"fi_dupinfo")?),
                free_info: std::mem::transmute::<*mut c_void, FreeInfo>(find(c"fi_freeinfo")?),
                open_fabric: std::mem::transmute::<*mut c_void, OpenFabric>(find(c"fi_fabric")?),
                error_text: std::mem::transmute::<*mut c_void, ErrorText>(find(c"fi_strerror")?),
                version: std::mem::transmute::<*mut c_void, Version>(find(c"fi_version")?)(),
            })
        }
    }

    /// Major and minor version.
    pub(crate) fn release(&self) -> (u32, u32) {
        (self.version >> 16, self.version & 0xffff)
    }

    pub(crate) fn has_dma_buf(&self) -> bool {
        self.version >= VERSION
    }

    /// Converts a negative result of `action` into an error.
    pub(crate) fn error(&self, action: &str, code: isize) -> FabricError {
        // SAFETY: every number has a text, which is never freed.
        let text = unsafe { CStr::from_ptr((self.error_text)(-code as c_int)) };
        FabricError(format!("{action}: {}", text.to_string_lossy()))
    }

    /// # Safety
    /// `info` is a valid description, or null for an empty one.
    unsafe fn duplicate(&self, info: *const Info) -> Result<Description, FabricError> {
        // SAFETY: promised by the caller.
        let info = unsafe { (self.duplicate_info)(info) };
        if info.is_null() {
            return Err(FabricError("libfabric is out of memory".to_owned()));
        }
        Ok(Description { api: *self, info })
    }

    /// The matching descriptions, the best first.
    pub(crate) fn find(&self, query: Query) -> Result<Vec<Description>, FabricError> {
        let hints = self.hints(query)?;
        let socket = query.target.or(query.own).and_then(|address| address.socket());
        let flags = if socket.is_some() && query.target.is_none() {
            abi::SOURCE
        } else {
            0
        };
        let host = socket.and_then(|socket| CString::new(socket.ip().to_string()).ok());
        let port = socket.and_then(|socket| CString::new(socket.port().to_string()).ok());
        let [host, port] = [&host, &port].map(|text| text.as_ref().map_or(std::ptr::null(), |text| text.as_ptr()));
        let mut first = std::ptr::null_mut();
        // SAFETY: the strings and the hints live until the call returns. The result is a list that ends with null, and is freed as a whole.
        let found: Vec<Description> = unsafe {
            let code = (self.get_info)(self.version.min(VERSION), host, port, flags, hints.info, &raw mut first);
            if code != 0 {
                return Err(self.error("no provider matches", code as isize));
            }
            let (mut found, mut info) = (Vec::new(), first);
            while !info.is_null() {
                found.push(self.duplicate(info));
                info = (*info).next;
            }
            (self.free_info)(first);
            found.into_iter().collect::<Result<_, _>>()?
        };
        let describe = |description: &Description| (description.device(), description.source().map(|own| own.ip()));
        Ok(without_prefix_matches(found, describe))
    }

    fn hints(&self, query: Query) -> Result<Description, FabricError> {
        let name = CString::new(query.provider).map_err(|_| FabricError("the provider name contains a NUL byte".to_owned()))?;
        let (capabilities, device_mode) = match query.role {
            Role::Initiator => (abi::READ | abi::WRITE, 0),
            Role::Target => (abi::REMOTE_READ | abi::REMOTE_WRITE, 0),
            Role::DeviceTarget => (abi::REMOTE_READ | abi::REMOTE_WRITE | abi::DEVICE_MEMORY, abi::MR_DEVICE_MEMORY),
        };
        // Without it, RxM would register the buffer of every transfer.
        let local_mode = if query.provider == NICS { abi::MR_LOCAL } else { 0 };
        // SAFETY: a new description has all its attributes, and owns its name and addresses: the library frees them with the C allocator,
        // which allocates them here.
        unsafe {
            let description = self.duplicate(std::ptr::null())?;
            let hints = &mut *description.info;
            hints.capabilities = abi::RMA | capabilities;
            hints.mode = abi::CONTEXTS;
            (*hints.endpoint).kind = abi::ENDPOINT_DATAGRAM_RELIABLE;
            (*hints.domain).memory_mode = abi::MR_VIRTUAL_ADDRESS | abi::MR_ALLOCATED | abi::MR_PROVIDER_KEY | local_mode | device_mode;
            (*hints.transmit).operation_flags = abi::DELIVERY_COMPLETE;
            (*hints.fabric).provider = libc::strdup(name.as_ptr());
            // `find` passes one IP address as text. All other addresses go here.
            if let Some(own) = query.own.filter(|_| query.is_infiniband || query.target.is_some()) {
                hints.address_format = if own.ip().is_ipv4() { abi::ADDRESS_V4 } else { abi::ADDRESS_V6 };
                (hints.source, hints.source_length) = allocate(own.bytes());
            }
            if query.is_infiniband {
                hints.address_format = abi::ADDRESS_INFINIBAND;
                if let Some(target) = query.target {
                    (hints.target, hints.target_length) = allocate(target.bytes());
                }
            }
            Ok(description)
        }
    }
}

/// A copy on the C heap, and its length.
fn allocate(bytes: &[u8]) -> (*mut c_void, usize) {
    // SAFETY: the new memory has room for the bytes.
    unsafe {
        let copy = libc::malloc(bytes.len());
        if copy.is_null() {
            return (copy, 0);
        }
        std::ptr::copy_nonoverlapping(bytes.as_ptr(), copy.cast(), bytes.len());
        (copy, bytes.len())
    }
}

/// An `fi_info`: the provider, device and attributes of an endpoint.
pub(crate) struct Description {
    api: Api,
    info: *mut Info,
}

// SAFETY: it is plain data on the heap, which nothing else refers to.
unsafe impl Send for Description {}

impl Description {
    pub(crate) fn pointer(&self) -> *mut Info {
        self.info
    }

    pub(crate) fn device(&self) -> Device {
        // SAFETY: a description that the library found has all its attributes, and these have names.
        let [provider, name] = unsafe { [(*(*self.info).fabric).provider, (*(*self.info).domain).name].map(|name| CStr::from_ptr(name)) };
        Device {
            provider: provider.to_string_lossy().into_owned(),
            name: name.to_string_lossy().into_owned(),
        }
    }

    /// The endpoint's own address; `None` for shared memory.
    pub(crate) fn source(&self) -> Option<Address> {
        // SAFETY: the library wrote the address and its length.
        let bytes = unsafe {
            let info = &*self.info;
            (!info.source.is_null()).then(|| std::slice::from_raw_parts(info.source.cast::<u8>(), info.source_length))
        };
        Address::parse(bytes?)
    }

    /// The wire protocol and its version.
    pub(crate) fn protocol(&self) -> (u32, u32) {
        // SAFETY: a description has all its attributes.
        unsafe { ((*(*self.info).endpoint).protocol, (*(*self.info).endpoint).protocol_version) }
    }

    pub(crate) fn has_capability(&self, capability: u64) -> bool {
        // SAFETY: the description is valid until it is dropped.
        unsafe { (*self.info).capabilities & capability != 0 }
    }

    pub(crate) fn has_memory_mode(&self, mode: c_int) -> bool {
        // SAFETY: a description has all its attributes.
        unsafe { (*(*self.info).domain).memory_mode & mode != 0 }
    }

    pub(crate) fn open_fabric(&self) -> Result<*mut Fabric, FabricError> {
        let mut fabric = std::ptr::null_mut();
        // SAFETY: a description has all its attributes.
        match unsafe { (self.api.open_fabric)((*self.info).fabric, &raw mut fabric, std::ptr::null_mut()) } {
            0 => Ok(fabric),
            code => Err(self.api.error("opening the fabric", code as isize)),
        }
    }
}

impl Drop for Description {
    fn drop(&mut self) {
        // SAFETY: it came from the library, and is freed once.
        unsafe { (self.api.free_info)(self.info) };
    }
}
