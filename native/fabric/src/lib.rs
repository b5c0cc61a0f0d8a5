//! One-sided RDMA reads and writes of memory regions that other processes have registered.
//!
//! libfabric performs the transfers over InfiniBand, RoCE, shared memory or TCP. It is loaded at run time, so that a node also works
//! without it. `docs/internals/decisions/0028-libfabric.md` explains why it is used instead of verbs.
//!
//! ```text
//! fabric.rs       one core's access to remote regions, with an endpoint for each route
//! pool.rs         reuses registered regions
//! offered.rs      registers local memory for remote access
//!   transfers.rs    reads and writes in flight, completed by the core's event loop
//!     endpoint.rs     the objects of libfabric, in the order in which they must be closed
//!       provider.rs     which provider and device they are made with
//!         library.rs      the loaded library
//!           abi.rs          its structures, as far as they are used
//! devices.rs      network devices, and which of them are in use
//! address.rs      addresses as the library has them
//! verbs.rs        connections that clients make themselves, by the verbs beneath
//!   queue_pair.rs   what others see of them
//! local_region.rs, region.rs   the traits for local and remote regions
//! simulated.rs    the same for simulated nodes
//! wire.rs         the wire protocols of endpoints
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
