//! Remote memory regions: memory that another process has registered for RDMA.

use crate::address::Address;
use crate::error::FabricError;
use crate::wire::Wire;
use bytes::Bytes;
use futures_util::future::{LocalBoxFuture, ready};
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

/// This long after the call of [`Region::write`] or [`Region::read`], the transfer has completed, failed or been canceled, even if its
/// future was dropped or never polled. It includes connecting, and a margin for packets that are still in the network.
pub const TRANSFER_TIMEOUT: Duration = Duration::from_secs(16);

/// The descriptor of a remote memory region.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteRegion {
    /// The wire protocol of the remote endpoint.
    pub wire: Wire,
    /// The endpoint's name, as libfabric has it.
    pub endpoint: Vec<u8>,
    /// The address of its first byte, or 0 where addresses are offsets.
    pub address: u64,
    pub length: u64,
    /// The remote key that authorizes access.
    pub key: u64,
}

impl RemoteRegion {
    /// The value of `x-amz-rdma-token` for this region.
    pub fn token(&self) -> String {
        let name = const_hex::encode(&self.endpoint);
        format!(
            "{:x}:{:x}:ofi1:{}:{name}:{:x}",
            self.address,
            self.length,
            self.wire.name(),
            self.key
        )
    }

    /// The IP address or GID of its endpoint; `None` for shared memory, or if it has no valid one.
    pub fn host(&self) -> Option<IpAddr> {
        self.address_of_endpoint().ok()?.1.map(|address| address.ip().to_canonical())
    }

    /// The endpoint's name in libfabric's format, and its address. A truncated name is rejected, because libfabric would read past its end.
    pub(crate) fn address_of_endpoint(&self) -> Result<(Vec<u8>, Option<Address>), FabricError> {
        let name = &self.endpoint[..];
        let invalid = || FabricError("the endpoint name of the memory region is not a valid address".to_owned());
        if self.wire == Wire::Shm {
            let text = name.strip_suffix(&[0]).unwrap_or(name);
            if text.is_empty() || text.contains(&0) {
                return Err(invalid());
            }
            return Ok(([text, &[0]].concat(), None));
        }
        let address = Address::parse(name).ok_or_else(invalid)?;
        Ok((name.to_vec(), Some(address)))
    }
}

/// Resolves when a region is ready for use.
pub type Opening<'a> = LocalBoxFuture<'a, Result<Rc<dyn Region>, FabricError>>;

/// Opens remote memory regions.
pub trait Regions {
    /// Prepares access to a region. Nothing is sent yet.
    fn open<'a>(&'a self, region: &'a RemoteRegion) -> Opening<'a>;
    /// Whether `open` has failed because this node has no RDMA at all.
    fn is_off(&self) -> bool {
        false
    }
}

/// The implementation for a node without RDMA. Holds the reason.
pub struct Unreachable(pub String);

impl Regions for Unreachable {
    fn open<'a>(&'a self, _region: &'a RemoteRegion) -> Opening<'a> {
        Box::pin(ready(Err(FabricError(self.0.clone()))))
    }

    fn is_off(&self) -> bool {
        true
    }
}

/// A memory region that can be read and written.
pub trait Region {
    /// Writes bytes at an offset. Completes when the owner of the region can see them.
    fn write(&self, offset: u64, bytes: Bytes) -> LocalBoxFuture<'static, Result<(), FabricError>>;
    /// Reads `length` bytes from an offset.
    fn read(&self, offset: u64, length: usize) -> LocalBoxFuture<'static, Result<Bytes, FabricError>>;
}
