//! Machines that work, but slowly.

use crate::sim::handle::End;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// What is slow about a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SimSlowness {
    /// The files below each path are read and written one after another, at this rate.
    Drives { paths: Vec<PathBuf>, bytes_per_second: u64 },
    /// Each connection to or from another node carries this much in each direction, with a further delay.
    Link { bytes_per_second: u64, delay: Duration },
    /// Its process runs only at the beginning of each period.
    Starved { runs: Duration, period: Duration },
}

/// The slowness of a node, and the work that waits because of it. Times are nanoseconds of the world.
#[derive(Default)]
pub(crate) struct Slow {
    kind: Option<SimSlowness>,
    /// By the position of its path.
    drive_busy_until: BTreeMap<usize, u64>,
    /// By connection and sending side.
    link_busy_until: BTreeMap<(u64, usize), u64>,
}

/// Queues bytes, and returns how long it takes until they have passed.
fn queue(busy_until: &mut u64, now: u64, bytes: usize, bytes_per_second: u64) -> u64 {
    *busy_until = now.max(*busy_until) + bytes as u64 * 1_000_000_000 / bytes_per_second;
    *busy_until - now
}

impl Slow {
    pub fn new(kind: Option<SimSlowness>) -> Slow {
        Slow { kind, ..Slow::default() }
    }
    pub fn disk_delay(&mut self, now: u64, file: &Path, bytes: usize) -> u64 {
        match &self.kind {
            Some(SimSlowness::Drives { paths, bytes_per_second })
                if let Some(drive) = paths.iter().position(|path| file.starts_with(path)) =>
            {
                queue(self.drive_busy_until.entry(drive).or_default(), now, bytes, *bytes_per_second)
            }
            _ => 0,
        }
    }
    pub fn link_delay(&mut self, now: u64, sender: End, bytes: usize) -> u64 {
        let Some(SimSlowness::Link { bytes_per_second, delay }) = self.kind else {
            return 0;
        };
        let busy_until = self.link_busy_until.entry((sender.connection, sender.side)).or_default();
        queue(busy_until, now, bytes, bytes_per_second) + delay.as_nanos() as u64
    }
    /// When the process runs next, if not now.
    pub fn next_turn(&self, now: u64) -> Option<u64> {
        let Some(SimSlowness::Starved { runs, period }) = self.kind else {
            return None;
        };
        let period = period.as_nanos() as u64;
        (now % period >= runs.as_nanos() as u64).then(|| now.next_multiple_of(period))
    }
}
