//! One-sided RDMA reads and writes of memory regions that other processes have registered.
//!
//! libfabric performs the transfers over InfiniBand, RoCE, shared memory or TCP. It is loaded at run time, so that a node also works
//! without it. `docs/internals/decisions/0028-libfabric.md` explains why it is used instead of verbs.
//!
//! ```text
//! probe.rs        tests a device
//! pool.rs         reuses registered regions
//! failover.rs     chooses the NIC at which each peer gets its regions
//! offered.rs      registers local memory for remote access
//! shared.rs       runs each transfer on the core that owns its connection, which owners.rs chooses
//! fabric.rs       one core's connections to remote endpoints
//!   open_region.rs  reads, and writes that end when they are visible
//!   peer.rs         connects to one remote endpoint, trying the devices in the order of provider.rs
//!     endpoints.rs    the core's endpoints, one for each NIC that it uses
//!       transfers.rs    reads and writes in flight, completed by the core's event loop
//!         remotes.rs, local_buffer.rs   the address vector; the memory of a transfer
//!           endpoint.rs, registrations.rs   the objects of libfabric, in the order in which they must be closed
//!             library.rs      the usable devices; pinned.rs counts their memory
//!               api.rs, abi.rs  the loaded library, and its structures as far as they are used
//! devices.rs      network devices, and which of them are in use
//! address.rs      addresses as the library has them
//! aside.rs        blocking calls, on helper threads
//! local_region.rs, region.rs   the traits for local and remote regions
//! simulated.rs    the same for simulated nodes, NICs and connections
//! decline.rs      why a node declines a client's token
//! wire.rs         the wire protocols of endpoints
//! ```

mod abi;
mod address;
mod api;
mod aside;
mod decline;
mod devices;
mod endpoint;
mod endpoints;
mod error;
mod fabric;
mod failover;
mod library;
mod local_buffer;
mod local_region;
mod offered;
mod open_region;
mod owners;
mod peer;
mod pinned;
mod pool;
mod probe;
mod provider;
mod region;
mod registrations;
mod remotes;
mod shared;
#[cfg(feature = "simulation")]
mod simulated;
mod transfers;
mod wire;

pub use decline::{DECLINED_HEADER, Decline, IF_TRUSTED_HEADER};
pub use devices::{Affinity, Device, Nic};
pub use error::FabricError;
pub use fabric::Fabric;
pub use failover::Failover;
pub use library::Library;
pub use local_region::{Access, LocalRegion, LocalRegions, MemoryKind, PeerEndpoints};
pub use offered::{Binding, ForeignRegion, OfferedRegion, Offers};
pub use owners::{Owner, Owners, Routes, kept_peers, receiving_endpoints};
pub use pinned::{ENDPOINT_BYTES, PinnedMemory};
pub use pool::{NoRegion, PooledRegion, RegionPath, RegionPool};
pub use probe::{Probe, probe};
pub use region::{Opening, Region, Regions, RemoteRegion, TRANSFER_TIMEOUT, Unreachable};
pub use shared::{CoreEndpoints, SharedEndpoints, SharedRegions};
#[cfg(feature = "simulation")]
pub use simulated::{
    SimConnectionCounts, SimEndpointCounts, SimHost, SimLocalRegion, SimMemory, SimRegions, SimTransferCounts, SimTransferFaults, SimWrite,
};
pub use wire::Wire;
