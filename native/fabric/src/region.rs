//! Windows: memory that another process registered, and told the address of.

use crate::address;
use crate::library::FabricError;
use crate::wire::Wire;
use bytes::Bytes;
use futures_util::future::{LocalBoxFuture, ready};
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;

/// Where a window is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteRegion {
    /// What the other side's endpoint speaks.
    pub wire: Wire,
    /// The endpoint's name, as libfabric has it.
    pub endpoint: Vec<u8>,
    /// The address of its first byte, or 0 where addresses are offsets.
    pub address: u64,
    pub length: u64,
    /// What the other side's provider demands of whoever uses it.
    pub key: u64,
}

impl RemoteRegion {
    /// What a client sends as `x-amz-rdma-token`.
    pub fn token(&self) -> String {
        let name: String = self.endpoint.iter().map(|byte| format!("{byte:02x}")).collect();
        format!(
            "{:x}:{:x}:ofi1:{}:{name}:{:x}",
            self.address,
            self.length,
            self.wire.name(),
            self.key
        )
    }

    /// The address of its endpoint; `None` for shared memory, or if it has no valid one.
    pub fn host(&self) -> Option<IpAddr> {
        self.address_of_endpoint().ok()?.1.map(|address| address.ip().to_canonical())
    }

    /// The endpoint's name as the library reads it, and the address in it. Whatever is shorter than it says is refused, as the library would
    /// read on.
    pub(crate) fn address_of_endpoint(&self) -> Result<(Vec<u8>, Option<SocketAddr>), FabricError> {
        let name = &self.endpoint[..];
        let invalid = || FabricError("the name of the window's endpoint is no address".to_owned());
        if self.wire == Wire::Shm {
            let text = name.strip_suffix(&[0]).unwrap_or(name);
            if text.is_empty() || text.contains(&0) {
                return Err(invalid());
            }
            return Ok(([text, &[0]].concat(), None));
        }
        let address = address::parse(name).ok_or_else(invalid)?;
        Ok((name.to_vec(), Some(address)))
    }
}

/// A window, as soon as it can be used.
pub type Opening<'a> = LocalBoxFuture<'a, Result<Rc<dyn Region>, FabricError>>;

/// Reaches windows.
pub trait Regions {
    /// Prepares the use of a window. Nothing is sent yet.
    fn open<'a>(&'a self, region: &'a RemoteRegion) -> Opening<'a>;
}

/// Where no window can be reached, and why.
pub struct Unreachable(pub String);

impl Regions for Unreachable {
    fn open<'a>(&'a self, _region: &'a RemoteRegion) -> Opening<'a> {
        Box::pin(ready(Err(FabricError(self.0.clone()))))
    }
}

/// A window that can be written and read.
pub trait Region {
    /// Writes bytes at an offset. Done when they are in the window.
    fn write(&self, offset: u64, bytes: Bytes) -> LocalBoxFuture<'static, Result<(), FabricError>>;
    /// Reads `length` bytes from an offset.
    fn read(&self, offset: u64, length: usize) -> LocalBoxFuture<'static, Result<Bytes, FabricError>>;
}

/// Memory that was received whole.
impl Region for Bytes {
    fn write(&self, _offset: u64, _bytes: Bytes) -> LocalBoxFuture<'static, Result<(), FabricError>> {
        Box::pin(ready(Err(FabricError("this memory can only be read".to_owned()))))
    }

    fn read(&self, offset: u64, length: usize) -> LocalBoxFuture<'static, Result<Bytes, FabricError>> {
        let start = usize::try_from(offset).unwrap_or(usize::MAX);
        let end = start.saturating_add(length);
        let read = (end <= self.len()).then(|| self.slice(start..end));
        Box::pin(ready(
            read.ok_or_else(|| FabricError(format!("the memory has only {} bytes", self.len()))),
        ))
    }
}
