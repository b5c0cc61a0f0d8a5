//! Files, sockets, clocks and random numbers for everything above, so that a whole cluster can also run in a simulated world.
//!
//! A node's data plane is asynchronous code on a [`Runtime`]: one for each core, on one thread, which is never blocked. Below it, an
//! engine completes the I/O.
//!
//! ```text
//! runtime/      tasks, timers, files and sockets of one core
//!   uring/ poll/ sim/   the engines: io_uring, epoll or kqueue, and a simulated world (which starts runtimes of its own)
//!     system/       system calls that both real engines need
//!       engine/       what every engine must offer, and the values that go in and out
//!         process/      CPUs, threads and limits of this process
//!         memory/       aligned buffers, from an arena or a pool
//! ```
//!
//! [`utc_date`] is the calendar, and [`line_format`] decodes stored settings. [`blocking`] serves the client library, which has no runtime.
//! [`ReceiveWindow`] sizes the traffic to a network port, for nodes and clients. [`chunked`] and [`http_date`] are the syntax that the
//! HTTP server shares with the client for remotes, like [`percent`]. [`Notify`] wakes the tasks of one core.

pub mod blocking;
pub mod chunked;
mod engine;
pub mod http_date;
pub mod line_format;
mod memory;
mod notify;
pub mod percent;
mod poll;
mod process;
mod receive_window;
mod runtime;
#[cfg_attr(not(feature = "simulation"), expect(dead_code, reason = "only simulations make a simulated world"))]
mod sim;
mod system;
#[cfg(target_os = "linux")]
mod uring;
pub mod utc_date;
mod work;

pub use engine::EngineKind;
pub use engine::file_options::{Durability, FileInfo, OpenOptions};
pub use engine::storage::{DurabilityClass, Filesystem, FilesystemKind, StorageInfo};
pub use engine::time::{Elapsed, Instant};
pub use memory::arena::{SharedArena, arena_bytes};
pub use memory::buffer::{ALIGNMENT_BYTES, AlignedBuffer};
pub use memory::recycling::{BufferMemory, buffer_memory, keep_at_most};
pub use notify::Notify;
pub use process::affinity;
pub use process::cpu::{available_cores, process_time, spawn_thread};
pub use process::limits::{is_locked_memory_unlimited, raise_open_files, refuse_giant_pages};
pub use process::line_output::LineOutput;
pub use process::numa;
pub use process::residency;
pub use process::route::has_own_route;
#[doc(hidden)]
pub use process::skip::skip_test;
pub use process::topology;
pub use process::workers::Workers;
pub use receive_window::ReceiveWindow;
pub use runtime::RemoteHandle;
pub use runtime::executor::Runtime;
pub use runtime::file::File;
pub use runtime::socket::{DetachedSocket, Listener, Socket, WRITE_BEHIND_BYTES};
pub use runtime::watch::Watch;
#[cfg(feature = "simulation")]
pub use sim::fault_counts::DeviceFaults;
#[cfg(feature = "simulation")]
pub use sim::options::{SimDiscards, SimOptions};
#[cfg(feature = "simulation")]
pub use sim::port::{PortCounts, PortState, SimPort};
#[cfg(feature = "simulation")]
pub use sim::slowness::SimSlowness;
#[cfg(feature = "simulation")]
pub use sim::world::SimWorld;
pub use system::beneath::{Entry, EntryKind, EntryStatus, is_symlink_error, uptime};
pub use system::extended_attributes::AttributeSet;
pub use work::{CountingAllocator, WorkCounts, allocated_bytes, work_counts};
