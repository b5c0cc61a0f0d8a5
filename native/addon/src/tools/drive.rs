//! Tools for a drive that no node has open: inspect it, verify it, rebuild its index.

use crate::tools::runtime::{Blocking, on_drive};
use napi::bindgen_prelude::{AsyncTask, Buffer};
use napi_derive::napi;
use openlake_checksum::hex;
use openlake_drive::offline::{Inspection, inspect, read_layout, rebuild_at_start, rebuild_index, verify};
use openlake_drive::{Ballot, DriveState};
use std::path::Path;

/// A root of the drive's log.
#[napi(object)]
pub struct DriveRoot {
    pub sequence: f64,
    pub clean: bool,
    pub rebuild: bool,
    pub last_sequence: f64,
    /// Absent if the root names no checkpoint, or one that can't be read; `hasManifest` is true then.
    pub checkpoint: Option<f64>,
    pub has_manifest: bool,
    pub log_segment: u32,
    pub log_offset: u32,
    pub log_generation: f64,
}

/// A run of the index.
#[napi(object)]
pub struct DriveRun {
    /// 16 hex digits.
    pub id: String,
    pub level: u32,
    pub entries: f64,
    pub bytes: f64,
    pub extents: u32,
}

/// What is on a drive.
#[napi(object)]
pub struct DriveInspection {
    /// 32 hex digits.
    pub cluster: String,
    pub drive: String,
    pub set: u32,
    pub slot: u32,
    pub generation: u32,
    pub set_epoch: u32,
    /// `Healthy` or `Suspect`, and why.
    pub state: String,
    pub reason: String,
    pub boot: u32,
    pub drive_floor: String,
    /// Up to this ballot, a missing record may not be backfilled yet. Absent: the drive needs no backfill.
    pub dirty: Option<String>,
    pub segment_bytes: u32,
    pub segments: u32,
    pub granule_bytes: u32,
    pub container_bytes: f64,
    pub made_segments: u32,
    pub capacity_bytes: f64,
    pub used_bytes: f64,
    pub log_segments: u32,
    pub live_log_bytes: f64,
    pub bulk_segments: u32,
    pub bulk_bytes: f64,
    pub keys: f64,
    /// Newest first, like `runs`.
    pub roots: Vec<DriveRoot>,
    pub runs: Vec<DriveRun>,
    pub replayed_segments: u32,
    pub last_sequence: f64,
    /// Why the newest checkpoint was not used, and damage found in the log.
    pub notes: Vec<String>,
}

/// The result of a verification.
#[napi(object)]
pub struct DriveVerification {
    pub rows: f64,
    pub records: f64,
    pub bulk_extents: f64,
    pub log_segments: f64,
    pub error_count: f64,
    /// The first 100.
    pub errors: Vec<String>,
}

/// A drive whose index was rebuilt.
#[napi(object)]
pub struct DriveRebuilt {
    pub state: String,
    pub reason: String,
    pub keys: f64,
    pub boot: u32,
}

/// Schedules an index rebuild for the next start of the drive's node, which serves meanwhile. Rejects like `inspectDrive`.
#[napi(ts_return_type = "Promise<void>")]
pub fn order_drive_rebuild(path: String) -> AsyncTask<Blocking<()>> {
    on_drive(async move |runtime| rebuild_at_start(runtime, Path::new(&path)).await)
}

/// Describes the drive at a path. Rejects if there is none, or if a process has it open.
#[napi(ts_return_type = "Promise<DriveInspection>")]
pub fn inspect_drive(path: String) -> AsyncTask<Blocking<DriveInspection>> {
    on_drive(async move |runtime| inspect(runtime, Path::new(&path)).await.map(inspection_object))
}

/// The layout record of the drive at a path, if it has one. Rejects like `inspectDrive`.
#[napi(ts_return_type = "Promise<Buffer | null>")]
pub fn read_drive_layout(path: String) -> AsyncTask<Blocking<Option<Buffer>>> {
    on_drive(async move |runtime| {
        let content = read_layout(runtime, Path::new(&path)).await?;
        Ok(content.map(|bytes| Buffer::from(bytes.to_vec())))
    })
}

/// Cross-checks a drive's records, space allocation, accounting and index. Rejects like `inspectDrive`.
#[napi(ts_return_type = "Promise<DriveVerification>")]
pub fn verify_drive(path: String) -> AsyncTask<Blocking<DriveVerification>> {
    on_drive(async move |runtime| {
        let found = verify(runtime, Path::new(&path)).await?;
        Ok(DriveVerification {
            rows: found.rows as f64,
            records: found.records as f64,
            bulk_extents: found.bulk_extents as f64,
            log_segments: found.log_segments as f64,
            error_count: found.error_count as f64,
            errors: found.errors,
        })
    })
}

/// Rebuilds a drive's index from its log. Rejects like `inspectDrive`.
#[napi(ts_return_type = "Promise<DriveRebuilt>")]
pub fn rebuild_drive_index(path: String) -> AsyncTask<Blocking<DriveRebuilt>> {
    on_drive(async move |runtime| {
        let rebuilt = rebuild_index(runtime, Path::new(&path)).await?;
        let (state, reason) = state_and_reason(rebuilt.state);
        Ok(DriveRebuilt {
            state,
            reason,
            keys: rebuilt.keys as f64,
            boot: rebuilt.boot,
        })
    })
}

fn state_and_reason(state: DriveState) -> (String, String) {
    match state {
        DriveState::Healthy => ("Healthy".to_owned(), String::new()),
        DriveState::Suspect(concern) => ("Suspect".to_owned(), concern.to_string()),
        DriveState::Rebuilding(reason) => ("Rebuilding".to_owned(), reason),
        DriveState::Failed(reason) => ("Failed".to_owned(), reason),
    }
}

fn inspection_object(found: Inspection) -> DriveInspection {
    let (state, reason) = state_and_reason(found.state);
    let roots = found.roots.iter().map(|root| DriveRoot {
        sequence: root.sequence as f64,
        clean: root.clean,
        rebuild: root.rebuild,
        last_sequence: root.last_sequence as f64,
        checkpoint: root.checkpoint.map(|number| number as f64),
        has_manifest: root.has_manifest,
        log_segment: root.log_segment,
        log_offset: root.log_offset,
        log_generation: root.log_generation as f64,
    });
    let runs = found.runs.iter().map(|run| DriveRun {
        id: format!("{:016x}", run.id),
        level: run.level.into(),
        entries: run.entries as f64,
        bytes: run.bytes as f64,
        extents: run.extents,
    });
    DriveInspection {
        cluster: hex(&found.identity.cluster),
        drive: hex(&found.identity.drive),
        set: found.identity.set,
        slot: found.identity.slot,
        generation: found.identity.generation,
        set_epoch: found.identity.set_epoch,
        state,
        reason,
        boot: found.boot,
        drive_floor: found.drive_min_ballot.to_string(),
        dirty: found.backfilling.map(|ballot: Ballot| ballot.to_string()),
        segment_bytes: found.segment_bytes,
        segments: found.segments,
        granule_bytes: found.granule_bytes,
        container_bytes: found.container_bytes as f64,
        made_segments: found.made_segments,
        capacity_bytes: found.capacity_bytes as f64,
        used_bytes: found.used_bytes as f64,
        log_segments: found.log_segments,
        live_log_bytes: found.live_log_bytes as f64,
        bulk_segments: found.bulk_segments,
        bulk_bytes: found.bulk_bytes as f64,
        keys: found.keys as f64,
        roots: roots.collect(),
        runs: runs.collect(),
        replayed_segments: found.replayed_segments,
        last_sequence: found.last_sequence as f64,
        notes: found.notes,
    }
}
