//! Queue pairs: reliable RDMA connections between this process and one other.
//!
//! Some client libraries connect queue pairs themselves, and exchange the addresses out of band. One side then writes into the other's
//! memory.

use crate::library::FabricError;
use crate::region::Unreachable;
use bytes::Bytes;
use futures_util::future::{LocalBoxFuture, ready};
use openlake_io::Runtime;

/// The address of a port: an IPv6 address, or an IPv4 address written as one.
pub type Gid = [u8; 16];

/// What one side has to know of the other to connect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PairAddress {
    pub gid: Gid,
    /// By which InfiniBand finds the port.
    pub lid: u16,
    /// The port number on the NIC.
    pub port: u8,
    /// The number of the queue pair, of 24 bits.
    pub number: u32,
    /// The number of the first packet that it sends, of 24 bits.
    pub first_packet: u32,
}

/// Registered memory, as the other side names it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PairMemory {
    pub address: u64,
    pub key: u32,
}

/// Which side writes into the memory of the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    ToPeer,
    FromPeer,
}

/// What a queue pair is to be.
#[derive(Clone, Debug)]
pub struct PairRequest {
    /// Whose transfer it is for. No user gets all of the memory.
    pub user: String,
    /// The port that it will be connected to. `None` means the NIC's own port.
    pub peer: Option<Gid>,
    pub direction: Direction,
    /// How much will be written.
    pub bytes: u64,
    /// See [`PairAddress::first_packet`].
    pub first_packet: u32,
}

/// Why there is no queue pair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NoQueuePair {
    /// This machine has none, or none that leads to the peer.
    Unsupported(String),
    /// It would need more memory than the queue pairs of one user may have, which is this many bytes.
    TooLarge(u64),
    /// All that there may be are in use.
    Busy,
}

/// A queue pair, as soon as there is one.
pub type MakingPair<'a> = LocalBoxFuture<'a, Result<Box<dyn QueuePair>, NoQueuePair>>;

/// A connection, as soon as there is one.
pub type Connecting = LocalBoxFuture<'static, Result<Box<dyn Connection>, FabricError>>;

/// Makes queue pairs.
pub trait QueuePairs {
    /// Creates an unconnected queue pair.
    fn make(&self, wish: PairRequest) -> MakingPair<'_>;
}

/// A queue pair that waits for its peer. Any core may connect it.
pub trait QueuePair: Send {
    /// What the peer has to know.
    fn address(&self) -> PairAddress;
    /// The memory that the peer may write.
    fn memory(&self) -> PairMemory;
    /// Connects it to the peer.
    fn connect(self: Box<Self>, runtime: &Runtime, peer: PairAddress) -> Connecting;
}

/// What the peer wrote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arrival {
    /// The number that came with the bytes.
    pub mark: u32,
    pub bytes: u64,
}

/// A queue pair that is connected. If it is dropped, it is closed a moment later.
pub trait Connection {
    /// Writes into the peer's memory, after all earlier writes. A write with a mark (immediate data) is the last one: it completes when
    /// everything has arrived, and the peer receives the mark.
    fn write(&mut self, to: PairMemory, bytes: Bytes, mark: Option<u32>) -> LocalBoxFuture<'_, Result<(), FabricError>>;
    /// Waits until the peer has written.
    fn arrival(&mut self) -> LocalBoxFuture<'_, Result<Arrival, FabricError>>;
    /// Closes it: nothing is written by either side any more. Returns its memory.
    fn close(self: Box<Self>) -> LocalBoxFuture<'static, Result<Bytes, FabricError>>;
}

impl QueuePairs for Unreachable {
    fn make(&self, _wish: PairRequest) -> MakingPair<'_> {
        Box::pin(ready(Err(NoQueuePair::Unsupported(self.0.clone()))))
    }
}
