//! The options of a drive's benchmark, and how its phases are measured.

use crate::report::OperationReport;
use openlake_io::process_time;
use std::path::PathBuf;
use std::time::Duration;

/// What to measure.
#[derive(Clone, Debug)]
pub struct DriveBenchOptions {
    /// An empty folder, or a blank block device. The drive that is created there stays.
    pub path: PathBuf,
    /// How many records to store.
    pub count: u64,
    /// Size of each record, up to 64 KiB, so that it is stored in the log.
    pub size_bytes: usize,
    /// Requests at the same time.
    pub concurrency: usize,
    /// How many extents of 1 MiB to append.
    pub bulk_count: u64,
    /// Memory for cached records in the phase "get hot"; "get cold" has none.
    pub cache_bytes: u64,
    /// Memory for the index.
    pub index_bytes: u64,
    /// Bytes that the drive may use.
    pub capacity_bytes: Option<u64>,
}

/// The results of one phase.
#[derive(Clone, Debug)]
pub struct DrivePhase {
    pub name: &'static str,
    /// Measures the bare disk, not the store.
    pub is_baseline: bool,
    pub figures: OperationReport,
    pub elapsed: Duration,
    /// CPU time of the process, without the kernel's own threads.
    pub cpu_time: Duration,
}

impl DrivePhase {
    /// Operations per second.
    pub fn rate(&self) -> f64 {
        self.figures.count as f64 / self.elapsed.as_secs_f64().max(1e-9)
    }
}

/// Runs a phase and measures it.
pub(super) async fn timed(name: &'static str, work: impl Future<Output = Result<OperationReport, String>>) -> Result<DrivePhase, String> {
    let (start, cpu_time) = (std::time::Instant::now(), process_time());
    let figures = work.await?;
    Ok(DrivePhase {
        name,
        is_baseline: false,
        figures,
        elapsed: start.elapsed(),
        cpu_time: process_time().saturating_sub(cpu_time),
    })
}
