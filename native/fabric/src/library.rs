//! Loads libfabric at run time and discovers its devices.

use crate::abi::{self, Fabric, FabricAttributes, Info};
use crate::devices::{Device, Uses};
use crate::wire::{NICS, Wire};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{CStr, CString, c_char, c_int, c_void};
use std::fmt;
use std::net::SocketAddr;

/// Names under which systems install it. The first is what all its releases are called since 2015.
const NAMES: [&CStr; 2] = [c"libfabric.so.1", c"libfabric.so"];

/// The interface that this crate was written for: 1.17. Older libraries get their own version, as they refuse a newer one.
const VERSION: u32 = (1 << 16) | 17;

/// An RDMA error, with its message for the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FabricError(pub String);

impl fmt::Display for FabricError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl std::error::Error for FabricError {}

/// A library of the system, loaded for as long as the process lives.
pub(crate) struct SharedLibrary {
    name: &'static CStr,
    handle: *mut c_void,
}

impl SharedLibrary {
    /// Loads the first one that is there.
    pub(crate) fn load(names: &[&'static CStr]) -> Result<SharedLibrary, FabricError> {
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
    pub(crate) fn find(&self, function: &CStr) -> Result<*mut c_void, FabricError> {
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

/// libfabric, loaded once and for as long as the process lives.
pub struct Library {
    get_info: GetInfo,
    duplicate_info: DuplicateInfo,
    pub(crate) free_info: FreeInfo,
    open_fabric: OpenFabric,
    error_text: ErrorText,
    version: u32,
    /// Devices or interfaces that may be used; none: any.
    allowed: Vec<String>,
    /// The devices discovered at load time.
    found: Vec<Device>,
    /// Whether only RDMA NICs and shared memory may be used.
    only_nics: bool,
    pub(crate) uses: Uses,
}

impl Library {
    /// Loads libfabric and probes for hardware, which takes up to a second. `allowed` lists the permitted devices; if empty, all are.
    pub fn load(allowed: Vec<String>) -> Result<Library, FabricError> {
        let file = SharedLibrary::load(&NAMES)?;
        let find = |name| file.find(name);
        // SAFETY: each function has the type that the library's headers declare for it.
        let mut library = unsafe {
            let version = std::mem::transmute::<*mut c_void, Version>(find(c"fi_version")?);
            Library {
                get_info: std::mem::transmute::<*mut c_void, GetInfo>(find(c"fi_getinfo")?),
                duplicate_info: std::mem::transmute::<*mut c_void, DuplicateInfo>(find(c"fi_dupinfo")?),
                free_info: std::mem::transmute::<*mut c_void, FreeInfo>(find(c"fi_freeinfo")?),
                open_fabric: std::mem::transmute::<*mut c_void, OpenFabric>(find(c"fi_fabric")?),
                error_text: std::mem::transmute::<*mut c_void, ErrorText>(find(c"fi_strerror")?),
                version: version(),
                allowed,
                found: Vec::new(),
                only_nics: false,
                uses: Uses::default(),
            }
        };
        // The first query makes every provider probe for its hardware. Run it here, so that no data core blocks on it.
        library.found = library.look();
        Ok(library)
    }

    /// Disables the fallback to TCP. Fails if there is no allowed NIC.
    pub fn only_nics(mut self) -> Result<Library, FabricError> {
        self.only_nics = true;
        if self.found.iter().any(|device| device.is_nic() && self.allows(&device.name)) {
            return Ok(self);
        }
        Err(FabricError(format!("{} found no allowed RDMA device", self.describe())))
    }

    /// The library version and the usable NICs.
    pub fn describe(&self) -> String {
        let names = |wanted: &dyn Fn(&Device) -> bool| {
            let names: BTreeSet<&str> = self
                .found
                .iter()
                .filter(|device| wanted(device))
                .map(|device| &*device.name)
                .collect();
            names.into_iter().collect::<Vec<_>>().join(", ")
        };
        let nics = names(&|device| device.is_nic() && self.allows(&device.name));
        let release = format!("libfabric {}", self.release());
        if !nics.is_empty() {
            format!("{release} with {nics}")
        } else if names(&|device| self.allows(&device.name)).is_empty() {
            let (allowed, all) = (self.allowed.join(", "), names(&|device| device.name != "shm"));
            format!("{release}, but network.rdma_devices allows only {allowed}, and the available devices are {all}")
        } else {
            format!("{release} without an RDMA device, using TCP and shared memory")
        }
    }

    /// The allowed NICs and any other device that was used, with the number of open endpoints on each.
    pub fn devices(&self) -> BTreeMap<Device, usize> {
        let mut devices = self.uses.counts();
        for device in self.found.iter().filter(|device| device.is_nic() && self.allows(&device.name)) {
            devices.entry(device.clone()).or_default();
        }
        devices
    }

    /// The devices discovered at load time, once for each provider that supports them.
    pub fn found(&self) -> &[Device] {
        &self.found
    }

    fn look(&self) -> Vec<Device> {
        let mut interfaces = Vec::new();
        let Ok(wishes) = self.new_info() else { return interfaces };
        // SAFETY: the description is new and has all attributes. What is found is a list of such, which is freed as a whole.
        unsafe {
            (*wishes).capabilities = abi::RMA | abi::READ | abi::WRITE;
            (*(*wishes).endpoint).kind = abi::ENDPOINT_DATAGRAM_RELIABLE;
            if let Ok(first) = self.find(wishes, None, 0) {
                let mut info = first;
                while !info.is_null() {
                    interfaces.push(device_of(&*info).by_its_nic());
                    info = (*info).next;
                }
                (self.free_info)(first);
            }
            (self.free_info)(wishes);
        }
        interfaces.sort();
        interfaces.dedup();
        interfaces
    }

    /// Its release, as `1.17`.
    pub fn release(&self) -> String {
        format!("{}.{}", self.version >> 16, self.version & 0xffff)
    }

    /// Whether a device may be used.
    pub(crate) fn allows(&self, name: &str) -> bool {
        self.allowed.is_empty() || self.allowed.iter().any(|device| device == name)
    }

    /// Names of devices that may be used; none: any.
    pub(crate) fn allowed(&self) -> &[String] {
        &self.allowed
    }

    /// Providers that an endpoint may have, the fastest first.
    pub(crate) fn providers(&self, wire: Wire) -> impl Iterator<Item = &'static str> {
        let all = wire.providers().iter().copied();
        all.filter(move |provider| !self.only_nics || *provider == NICS || wire == Wire::Shm)
    }

    /// Converts a negative result of `action` into an error.
    pub(crate) fn error(&self, action: &str, code: isize) -> FabricError {
        // SAFETY: every number has a text, which is never freed.
        let text = unsafe { CStr::from_ptr((self.error_text)(-code as c_int)) };
        FabricError(format!("{action}: {}", text.to_string_lossy()))
    }

    /// An empty description, to be filled with wishes.
    pub(crate) fn new_info(&self) -> Result<*mut Info, FabricError> {
        // SAFETY: null asks for an empty one with all its attributes.
        let info = unsafe { (self.duplicate_info)(std::ptr::null()) };
        if info.is_null() {
            return Err(no_memory());
        }
        Ok(info)
    }

    /// Duplicates a provider description.
    pub(crate) fn copy(&self, info: &Info) -> Result<*mut Info, FabricError> {
        // SAFETY: the description is valid, and the library only reads it.
        let copy = unsafe { (self.duplicate_info)(info) };
        if copy.is_null() { Err(no_memory()) } else { Ok(copy) }
    }

    /// The providers that match the hints. `address` is the destination, or with `abi::SOURCE` in the flags the endpoint's own.
    ///
    /// # Safety
    /// `wishes` comes from [`Library::new_info`].
    pub(crate) unsafe fn find(&self, wishes: *const Info, address: Option<SocketAddr>, flags: u64) -> Result<*mut Info, FabricError> {
        let text = address.and_then(|address| {
            Some((
                CString::new(address.ip().to_string()).ok()?,
                CString::new(address.port().to_string()).ok()?,
            ))
        });
        let (host, port) = text
            .as_ref()
            .map_or((std::ptr::null(), std::ptr::null()), |(host, port)| (host.as_ptr(), port.as_ptr()));
        let mut found = std::ptr::null_mut();
        // SAFETY: the strings live until the call returns; `wishes` is promised by the caller.
        match unsafe { (self.get_info)(self.version.min(VERSION), host, port, flags, wishes, &raw mut found) } {
            0 => Ok(found),
            code => Err(self.error("no provider matches", code as isize)),
        }
    }

    /// Opens the fabric of a description.
    ///
    /// # Safety
    /// `info` comes from [`Library::find`].
    pub(crate) unsafe fn open_fabric(&self, info: *mut Info) -> Result<*mut Fabric, FabricError> {
        let mut fabric = std::ptr::null_mut();
        // SAFETY: promised by the caller.
        match unsafe { (self.open_fabric)((*info).fabric, &raw mut fabric, std::ptr::null_mut()) } {
            0 => Ok(fabric),
            code => Err(self.error("opening the fabric", code as isize)),
        }
    }
}

fn no_memory() -> FabricError {
    FabricError("libfabric is out of memory".to_owned())
}

/// The device of a description that the library returned.
pub(crate) fn device_of(info: &Info) -> Device {
    // SAFETY: it has all its attributes, and these have names.
    let text = |name: *const c_char| unsafe { CStr::from_ptr(name) }.to_string_lossy().into_owned();
    // SAFETY: as above.
    let (provider, name) = unsafe { ((*info.fabric).provider, (*info.domain).name) };
    Device {
        provider: text(provider),
        name: text(name),
    }
}
