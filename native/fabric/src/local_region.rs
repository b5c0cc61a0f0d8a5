//! Local memory regions that other processes may access.

use crate::error::FabricError;
use crate::region::RemoteRegion;
use bytes::Bytes;
use openlake_io::Instant;
use std::os::fd::RawFd;
use std::rc::Rc;

/// The remote access that a region permits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    Read,
    /// Not enough for a peer with a NIC, which confirms each write by reading.
    Write,
    ReadAndWrite,
}

/// Where the memory of a region is, which decides how it is registered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemoryKind {
    Host,
    /// Exported by a driver; the region begins at `offset` of the dma-buf. Needs libfabric 1.20, and an RDMA NIC with `FI_HMEM`.
    DmaBuf {
        descriptor: RawFd,
        offset: u64,
    },
}

/// Offers memory to others, at one endpoint.
pub trait LocalRegions {
    /// Registers a region of `length` bytes until it is dropped.
    fn open(&self, length: usize) -> Result<Box<dyn LocalRegion>, FabricError>;
}

/// The endpoints at which a core offers memory to other nodes.
pub trait PeerEndpoints {
    /// The endpoint for a node's next region, if one is open. Its regions are not reused after it was dropped.
    fn endpoint_for(self: Rc<Self>, peer: u32) -> Option<Rc<dyn LocalRegions>>;
    /// Reports whether a node has filled a region of an endpoint in time. After failures, it may get another endpoint.
    fn heard(self: Rc<Self>, _peer: u32, _endpoint: &Rc<dyn LocalRegions>, _has_reached: bool) {}
    /// The time of whatever clock.
    fn now(&self) -> Instant;
}

/// Memory that others may write into until this is dropped. Nothing is written after that, however late it arrives.
pub trait LocalRegion {
    /// The descriptor to send to a peer.
    fn remote(&self) -> &RemoteRegion;
    /// The first `length` bytes. Call this only when no remote write can still arrive.
    fn bytes(&self, length: usize) -> Bytes;
    /// Whether all of those bytes were dropped, so that others may write here again.
    fn is_free(&mut self) -> bool;
}
