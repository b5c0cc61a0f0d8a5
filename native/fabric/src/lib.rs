//! Remote memory: writes into windows that other processes registered, and reads from them, without a word of theirs.
//!
//! libfabric moves the bytes: over InfiniBand and RoCE, EFA, shared memory or plain TCP. It is loaded when a node runs, so that a node also
//! works where it is missing. `docs/internals/decisions/0028-libfabric.md` says why it and not the verbs beneath it.
//!
//! ```text
//! fabric.rs       the windows of one core: an endpoint for each way to reach them, and the addresses behind it
//! pool.rs         windows of this process that serve again and again
//! offered.rs      windows of this process
//!   transfers.rs    reads and writes under way, completed by the core's own event loop
//!     endpoint.rs     the objects of libfabric, in the order in which they must be closed
//!       provider.rs     which provider and device they are made with
//!         library.rs      the loaded library
//!           abi.rs          its structures, as far as they are used
//! devices.rs      network devices, and which of them are in use
//! address.rs      addresses as the library has them
//! verbs.rs        connections that clients make themselves, by the verbs beneath
//!   queue_pair.rs   what others see of them
//! own_window.rs, window.rs   windows of this process and of others, for those who only need that
//! simulated.rs    the same for simulated nodes
//! wire.rs         the wire protocols that a window can be reached by
//! ```

mod abi;
mod address;
mod devices;
mod endpoint;
mod fabric;
mod library;
mod local_region;
mod offered;
mod pool;
mod provider;
mod queue_pair;
mod region;
#[cfg(feature = "simulation")]
mod simulated;
mod transfers;
mod verbs;
mod wire;

pub use devices::Device;
pub use fabric::Fabric;
pub use library::{FabricError, Library};
pub use local_region::{Access, LocalRegion, LocalRegions};
pub use offered::{OfferedRegion, Offers};
pub use pool::{PooledRegion, RegionPool};
pub use queue_pair::{
    Arrival, Connecting, Connection, Direction, Gid, MakingPair, NoQueuePair, PairAddress, PairMemory, PairRequest, QueuePair, QueuePairs,
};
pub use region::{Opening, Region, Regions, RemoteRegion, Unreachable};
#[cfg(feature = "simulation")]
pub use simulated::{SimMemory, SimRegions, SimTransferCounts, SimTransferFaults};
pub use verbs::Verbs;
pub use wire::Wire;
