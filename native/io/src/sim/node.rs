//! A simulated machine: its process may end and start again, its disk stays.

use crate::engine::{Completion, Operation, Token};
use crate::memory::buffer::AlignedBuffer;
use crate::sim::event::EventKey;
use crate::sim::fault_counts::DeviceFaults;
use crate::sim::file_system::FileSystem;
use crate::sim::handle::{End, OpenFile};
use crate::sim::port::PortState;
use crate::sim::random::SimRandom;
use crate::sim::slowness::Slow;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::path::PathBuf;

/// The first port that is chosen automatically.
pub(crate) const FIRST_EPHEMERAL_PORT: u16 = 32768;

pub(crate) struct Node {
    pub(crate) address: IpAddr,
    /// Counts starts and ends. What belongs to an earlier number is void.
    pub(crate) life: u64,
    pub(crate) running: bool,
    /// The machine answers, even if no process runs.
    pub(crate) powered: bool,
    pub(crate) paused: bool,
    pub(crate) iteration: Option<EventKey>,
    /// An iteration was due while the process was paused.
    pub(crate) iteration_missed: bool,
    pub(crate) completions: Vec<Completion>,
    /// Operations in flight.
    pub(crate) pending: BTreeMap<Token, Pending>,
    pub(crate) random: SimRandom,
    pub(crate) clock_offset_ms: i64,
    pub(crate) files: FileSystem,
    /// Numbers writes in the order in which they complete.
    pub(crate) writes_completed: u64,
    pub(crate) next_port: u16,
    pub(crate) failed_paths: BTreeSet<PathBuf>,
    /// Operations below these paths complete when the path is released.
    pub(crate) stalled_paths: BTreeSet<PathBuf>,
    /// Everyone gets a lock who asks for one, as on some mounts.
    pub(crate) ignores_locks: bool,
    /// Faults of its devices so far.
    pub(crate) device_faults: DeviceFaults,
    pub(crate) disk_capacity_bytes: u64,
    /// Where it receives what others send.
    pub(crate) port: PortState,
    pub(crate) slow: Slow,
}

pub(crate) enum Pending {
    /// `writes_before`: how many writes were complete when it was submitted. A flush covers those.
    Disk {
        file: OpenFile,
        operation: Operation,
        writes_before: u64,
    },
    Accept {
        listener: u64,
    },
    Connect {
        connection: u64,
    },
    Receive {
        end: End,
        buffer: AlignedBuffer,
    },
    Send {
        end: End,
        buffers: VecDeque<Bytes>,
        /// It ends with the last byte, not with the first that are taken.
        sends_all: bool,
    },
}

impl Node {
    pub(crate) fn new(address: IpAddr, files: FileSystem, disk_capacity_bytes: u64) -> Node {
        Node {
            address,
            life: 0,
            running: false,
            powered: false,
            paused: false,
            iteration: None,
            iteration_missed: false,
            completions: Vec::new(),
            pending: BTreeMap::new(),
            random: SimRandom::new(0),
            clock_offset_ms: 0,
            files,
            writes_completed: 0,
            next_port: FIRST_EPHEMERAL_PORT,
            failed_paths: BTreeSet::new(),
            stalled_paths: BTreeSet::new(),
            ignores_locks: false,
            device_faults: DeviceFaults::default(),
            disk_capacity_bytes,
            port: PortState::default(),
            slow: Slow::default(),
        }
    }

    /// A port that was not used for a long time.
    pub(crate) fn new_port(&mut self) -> u16 {
        let port = self.next_port;
        self.next_port = if port == u16::MAX { FIRST_EPHEMERAL_PORT } else { port + 1 };
        port
    }

    /// Whether a test made this path fail.
    pub(crate) fn is_failed(&self, path: &std::path::Path) -> bool {
        self.failed_paths.iter().any(|prefix| path.starts_with(prefix))
    }

    /// Whether a test made this path hang.
    pub(crate) fn is_stalled(&self, path: &std::path::Path) -> bool {
        self.stalled_paths.iter().any(|prefix| path.starts_with(prefix))
    }
}
