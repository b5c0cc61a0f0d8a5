//! The client's registered memory, on the host and on GPUs. Nodes access only this memory, and never a caller's buffer:
//! docs/internals/decisions/0057-client-library.md.
//!
//! ```text
//! nics          orders the NICs by their distance, and sizes their credit
//!   rail          the arena of one NIC or provider: lends slots, and probes GPUDirect RDMA
//!     standing      what the declines of nodes say about a rail
//!     slot          the memory of one request, and the copies between it and the caller's buffers
//!       endpoint      a libfabric endpoint on its own thread
//! engine        the transfer engine of a GPU: moves bytes between it and sockets or host memory
//!   ring          its pinned memory, which it lends in steps
//!     memory        host and device allocations, also those of slots
//!   copies        batches of copies, also those of slots
//!     buffer        a caller's memory
//!       fence         the caller's work that a transfer must follow
//!         streams       the engine's streams and events
//!           cuda          a GPU and its context
//!             driver        the CUDA driver, loaded at run time
//! access        whether a caller's memory is mapped
//! ```

mod access;
mod buffer;
mod copies;
mod cuda;
mod driver;
mod endpoint;
pub mod engine;
mod error;
mod fence;
mod memory;
mod nics;
mod rail;
mod ring;
mod slot;
mod standing;
mod streams;

pub use access::is_accessible;
pub use buffer::{Buffer, BufferMut, DeviceSpan};
pub use cuda::{Gpu, Pinned, RelaxedCapture};
pub use error::ArenaError;
pub use fence::Fence;
pub use memory::{DeviceMemory, HostMemory};
pub use nics::{Provider, nearest_first, open_rails};
pub use openlake_fabric::{DECLINED_HEADER, Decline, IF_TRUSTED_HEADER};
pub use rail::{Need, Rail, RailStats, SlotLease};
pub use standing::{DECLINES_TO_SUSPEND, Obstacle, Witness};
