//! Selects the provider and device for an endpoint.
//!
//! The device on the Linux kernel's route to the client is preferred. If it is not allowed or has recently failed, the others are tried by
//! their own addresses. That works where each has a route to the client, as on hosts with several NICs.

use crate::abi::{self, Info};
use crate::address;
use crate::library::{FabricError, Library, device_of};
use crate::wire::Wire;
use std::collections::BTreeSet;
use std::ffi::CString;
use std::net::{IpAddr, SocketAddr};

/// The purpose of an endpoint.
#[derive(Clone, Copy)]
pub(crate) enum Purpose {
    /// Reads and writes regions at this address, which is `None` for shared memory.
    Reach(Option<SocketAddr>),
    /// Offers regions at this address.
    Offer(Option<IpAddr>),
}

/// A search for the description that an endpoint is opened by.
pub(crate) struct Search<'s> {
    pub(crate) library: &'s Library,
    pub(crate) wire: Wire,
    pub(crate) provider: &'s str,
    pub(crate) purpose: Purpose,
    /// Names of devices that are the last choice.
    pub(crate) shunned: &'s [String],
}

impl Search<'_> {
    /// The best match. The caller frees it.
    pub(crate) fn run(&self) -> Result<*mut Info, FabricError> {
        let first = self.choose(None, self.shunned);
        let found = first.or_else(|reason| {
            let mut others = self.own_addresses().into_iter();
            others.find_map(|own| self.choose(Some(own), self.shunned).ok()).ok_or(reason)
        });
        let found = found.or_else(|reason| match self.shunned {
            [] => Err(reason),
            _ => self.choose(None, &[]),
        });
        found.map_err(|FabricError(text)| FabricError(format!("{}: {text}", self.provider)))
    }

    /// The first description that may be used. `own`: the address of the device that it must be of.
    fn choose(&self, own: Option<IpAddr>, shunned: &[String]) -> Result<*mut Info, FabricError> {
        let (address, flags) = match self.purpose {
            Purpose::Reach(target) => (target, 0),
            Purpose::Offer(own) => (own.map(|own| SocketAddr::new(own, 0)), abi::SOURCE),
        };
        let list = self.ask(own, address, if address.is_some() { flags } else { 0 })?;
        let mut reason = "no provider matches".to_owned();
        for info in list.infos() {
            match self.check(info, shunned) {
                Ok(()) => return self.library.copy(info),
                Err(text) => reason = text,
            }
        }
        Err(FabricError(reason))
    }

    fn check(&self, info: &Info, shunned: &[String]) -> Result<(), String> {
        let name = device_of(info).name;
        // SAFETY: a description has all its attributes.
        let (protocol, version) = unsafe { ((*info.endpoint).protocol, (*info.endpoint).protocol_version) };
        if !self.library.allows(&name) {
            let allowed = self.library.allowed().join(", ");
            return Err(format!("the route uses {name}, and network.rdma_devices allows only {allowed}"));
        }
        if shunned.contains(&name) {
            return Err(format!("the route uses {name}, on which a transfer recently timed out"));
        }
        if (protocol, version) != (self.wire.protocol(), 1) {
            return Err(format!(
                "the provider uses protocol {protocol} version {version}, but the remote endpoint uses {:?} version 1",
                self.wire
            ));
        }
        Ok(())
    }

    /// Addresses of this machine that a client elsewhere may be reached from.
    fn own_addresses(&self) -> BTreeSet<IpAddr> {
        let Purpose::Reach(Some(target)) = self.purpose else {
            return BTreeSet::new();
        };
        let Ok(list) = self.ask(None, None, 0) else {
            return BTreeSet::new();
        };
        let sources = list.infos().filter_map(|info| {
            // SAFETY: the library wrote the address and its length.
            let bytes =
                unsafe { (!info.source.is_null()).then(|| std::slice::from_raw_parts(info.source.cast::<u8>(), info.source_length)) }?;
            Some(address::parse(bytes)?.ip())
        });
        let fits = |own: &IpAddr| own.is_ipv4() == target.is_ipv4() && !own.is_loopback() && !target.ip().is_loopback();
        sources.filter(fits).collect()
    }

    /// All that the provider has. `own`: the address that the endpoint must have. `address`: one that it must reach, or with `abi::SOURCE`
    /// among the flags its own.
    fn ask(&self, own: Option<IpAddr>, address: Option<SocketAddr>, flags: u64) -> Result<List<'_>, FabricError> {
        let name = CString::new(self.provider).map_err(|_| FabricError("the provider name contains a NUL byte".to_owned()))?;
        let wishes = self.library.new_info()?;
        let capabilities = match self.purpose {
            Purpose::Reach(_) => abi::READ | abi::WRITE,
            Purpose::Offer(_) => abi::REMOTE_READ | abi::REMOTE_WRITE,
        };
        // SAFETY: a new description has all its attributes, and owns name and address: `free_info` frees them with the C allocator, which made
        // them here.
        let first = unsafe {
            (*wishes).capabilities = abi::RMA | capabilities;
            // FI_CONTEXT and FI_CONTEXT2: the library may use 64 bytes at each context pointer.
            (*wishes).mode = (1 << 59) | (1 << 52);
            (*(*wishes).endpoint).kind = abi::ENDPOINT_DATAGRAM_RELIABLE;
            (*(*wishes).domain).memory_mode = abi::MR_VIRTUAL_ADDRESS | abi::MR_ALLOCATED | abi::MR_PROVIDER_KEY;
            (*(*wishes).transmit).operation_flags = abi::DELIVERY_COMPLETE;
            (*(*wishes).fabric).provider = libc::strdup(name.as_ptr());
            if let Some(own) = own {
                let bytes = address::bytes_of(own);
                let source = libc::malloc(bytes.len());
                if !source.is_null() {
                    std::ptr::copy_nonoverlapping(bytes.as_ptr(), source.cast(), bytes.len());
                    (*wishes).address_format = if own.is_ipv4() { abi::ADDRESS_V4 } else { abi::ADDRESS_V6 };
                    ((*wishes).source, (*wishes).source_length) = (source, bytes.len());
                }
            }
            let first = self.library.find(wishes, address, flags);
            (self.library.free_info)(wishes);
            first?
        };
        Ok(List {
            library: self.library,
            first,
        })
    }
}

/// Descriptions that the library returned; they are freed with this.
struct List<'l> {
    library: &'l Library,
    first: *mut Info,
}

impl List<'_> {
    fn infos(&self) -> impl Iterator<Item = &Info> {
        // SAFETY: each description is valid as long as the list, and `null` ends it.
        let reach = |info: *mut Info| unsafe { info.as_ref() };
        std::iter::successors(reach(self.first), move |info| reach(info.next))
    }
}

impl Drop for List<'_> {
    fn drop(&mut self) {
        // SAFETY: the list came from the library and is no longer used.
        unsafe { (self.library.free_info)(self.first) };
    }
}
