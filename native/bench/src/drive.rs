//! Measures one drive without any network. The results are compared with a baseline of the raw disk from the same run.

mod baseline;
mod content;
mod load;
pub(crate) mod phase;

use crate::drive::phase::{DriveBenchOptions, DrivePhase, timed};
use openlake_drive::{Adoption, Drive, DriveOptions, MountCheck};
use openlake_io::{EngineKind, Runtime};
use std::time::Duration;

/// The results of all phases, and information about the drive.
#[derive(Clone, Debug)]
pub struct DriveReport {
    pub phases: Vec<DrivePhase>,
    pub durability_class: String,
    pub keys: u64,
    pub used_bytes: u64,
    /// Estimated memory of the index with all records.
    pub index_used_bytes: u64,
    pub records_per_batch: f64,
    /// How long the drive takes to open with all records, after it was closed and after a crash.
    pub open_clean: Duration,
    pub open_crashed: Duration,
}

/// Runs all phases on the calling thread. Fails if no drive can be created at the path, or the disk has an error.
pub fn run_drive(options: &DriveBenchOptions, engine: EngineKind) -> Result<DriveReport, String> {
    let runtime = Runtime::new(engine).map_err(|error| format!("cannot start the I/O engine: {error}"))?;
    let report = runtime.run(measure(&runtime, options));
    runtime.shutdown();
    report
}

async fn measure(runtime: &Runtime, options: &DriveBenchOptions) -> Result<DriveReport, String> {
    let mut phases = Vec::new();
    phases.extend(baseline::measure(runtime, options).await?);
    let drive = open(runtime, options, Adoption::FormatNew, options.cache_bytes).await?;
    let load = load::Load::new(runtime, &drive, options);
    phases.push(timed("put", load.put_all()).await?);
    let status = drive.status();
    let records_per_batch = status.records as f64 / status.batches.max(1) as f64;
    let index_used_bytes = status.memory.index_used();
    phases.push(timed("get hot", load.get_all(1000)).await?);
    phases.push(timed("list", load.list_all()).await?);
    phases.push(timed("append 1 MiB", load.append_bulk()).await?);
    drop(load);
    // Dropped without closing it, as in a crash.
    drop(drive);
    runtime.sleep(Duration::from_millis(100)).await;
    let start = runtime.now();
    let drive = open(runtime, options, Adoption::Refuse, 0).await?;
    let open_crashed = runtime.now().since(start);
    drive.close().await;
    drop(drive);
    runtime.sleep(Duration::from_millis(100)).await;
    let start = runtime.now();
    let drive = open(runtime, options, Adoption::Refuse, 0).await?;
    let open_clean = runtime.now().since(start);
    phases.push(timed("get cold", load::Load::new(runtime, &drive, options).get_all(u64::MAX)).await?);
    let status = drive.status();
    drive.close().await;
    Ok(DriveReport {
        phases,
        durability_class: format!("{:?}", status.durability_class),
        keys: status.keys,
        used_bytes: status.used_bytes,
        index_used_bytes,
        records_per_batch,
        open_clean,
        open_crashed,
    })
}

async fn open(runtime: &Runtime, options: &DriveBenchOptions, adoption: Adoption, cache_bytes: u64) -> Result<Drive, String> {
    let options = DriveOptions {
        path: options.path.clone(),
        cluster: [0xbe; 16],
        set: 0,
        slot: 0,
        set_epoch: 1,
        mount_check: MountCheck::Directory,
        adoption,
        capacity_bytes: options.capacity_bytes,
        cache_bytes,
        index_bytes: options.index_bytes,
        boot_at_least: 0,
    };
    Drive::open(runtime, options).await.map_err(|error| format!("{error:?}"))
}
