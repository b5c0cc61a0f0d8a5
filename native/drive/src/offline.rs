//! Offline tools for a drive that no node has open: inspection, verification and index rebuild. All of them take the drive's lock, so a
//! running node is never disturbed; only [`rebuild_index`] and [`rebuild_at_start`] change anything. Also identifies paths that may hold a
//! drive or other data.

pub mod place;
pub mod verify;

use crate::device::location::Location;
use crate::device::opening::opening;
use crate::device::options::{Adoption, DriveOptions, MountCheck, Tuning};
use crate::device::roots::Roots;
use crate::drive::Drive;
use crate::format::{Identity, ROOT_BYTES, ROOT_SLOTS, Root, Superblock};
use crate::health::state::{DriveState, OpenError};
pub use crate::offline::place::{Identified, UNKNOWN_DRIVE, identify, repair, wipe};
use crate::offline::verify::{Verification, verify as verify_core};
use crate::parts::Parts;
use crate::protocol::Ballot;
use crate::recovery::manifests::read_manifest;
use crate::recovery::open::{evaluate, recovered};
use crate::recovery::recover::RecoveredDrive;
use crate::space::SegmentClass;
use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use openlake_io::Runtime;
use std::path::Path;
use std::rc::Rc;

/// Memory for rows and filters.
const INDEX_BYTES: u64 = 256 << 20;

/// What is on a drive.
#[derive(Clone, Debug)]
pub struct Inspection {
    pub identity: Identity,
    pub state: DriveState,
    /// Boot number of the node that used it last.
    pub boot: u32,
    pub drive_min_ballot: Ballot,
    /// For ballots up to this one a missing record is unknown.
    pub backfilling: Option<Ballot>,
    pub segment_bytes: u32,
    pub segments: u32,
    pub granule_bytes: u32,
    pub container_bytes: u64,
    /// Containers that exist hold this many segments.
    pub made_segments: u32,
    pub capacity_bytes: u64,
    pub used_bytes: u64,
    pub log_segments: u32,
    pub live_log_bytes: u64,
    pub bulk_segments: u32,
    pub bulk_bytes: u64,
    pub keys: u64,
    /// Newest first.
    pub roots: Vec<InspectedRoot>,
    /// Runs of the index in use, newest first.
    pub runs: Vec<InspectedRun>,
    /// Segments of the log read behind the checkpoint, and the last batch in them.
    pub replayed_segments: u32,
    pub last_sequence: u64,
    /// Why not from the newest checkpoint, if so; damage found in the log.
    pub notes: Vec<String>,
}

/// A root.
#[derive(Clone, Debug)]
pub struct InspectedRoot {
    pub sequence: u64,
    pub clean: bool,
    /// The index is to be rebuilt.
    pub rebuild: bool,
    pub last_sequence: u64,
    /// Number of its checkpoint; `None`: it names none, or one whose manifest is unreadable.
    pub checkpoint: Option<u64>,
    pub has_manifest: bool,
    /// Where its log begins.
    pub log_segment: u32,
    pub log_offset: u32,
    pub log_generation: u64,
}

/// A run of the index.
#[derive(Clone, Debug)]
pub struct InspectedRun {
    pub id: u64,
    pub level: u8,
    pub entries: u64,
    pub bytes: u64,
    pub extents: u32,
}

/// What a rebuild made.
#[derive(Clone, Debug)]
pub struct Rebuilt {
    pub state: DriveState,
    pub keys: u64,
    pub boot: u32,
}

/// Reads a drive's roots, newest checkpoint and the log behind it. Errors as of [`Drive::open`].
pub fn inspect<'a>(runtime: &'a Runtime, path: &'a Path) -> LocalBoxFuture<'a, Result<Inspection, OpenError>> {
    Box::pin(async move {
        let options = stored_options(runtime, path).await?;
        let (parts, found, _) = recovered(runtime, &options, Tuning::default()).await?;
        let mut roots = Vec::new();
        for root in parts.checkpoints.roots.read_all().await {
            roots.push(inspect_root(&parts, &root).await);
        }
        let geometry = *parts.io.geometry();
        let space = parts.volume.space();
        let count = |class: SegmentClass| space.segments().filter(|(_, segment)| segment.class == class).count() as u32;
        let index = parts.index.borrow();
        let runs = index.runs();
        Ok(Inspection {
            identity: parts.ownership.identity().clone(),
            state: evaluate(&found),
            boot: found.log.state.boot,
            drive_min_ballot: found.log.state.drive_min_ballot,
            backfilling: found.log.state.backfilling,
            segment_bytes: geometry.segment_bytes,
            segments: geometry.segments,
            granule_bytes: geometry.granule_bytes,
            container_bytes: geometry.container_bytes,
            made_segments: parts.io.made_segments(),
            capacity_bytes: geometry.capacity_bytes(),
            used_bytes: space.used_bytes(),
            log_segments: count(SegmentClass::Log),
            live_log_bytes: space.live_log_bytes(),
            bulk_segments: count(SegmentClass::Bulk),
            bulk_bytes: space.used_granule_bytes(),
            keys: index.keys(),
            roots,
            runs: runs
                .iter()
                .map(|run| InspectedRun {
                    id: run.id(),
                    level: run.level,
                    entries: run.entries(),
                    bytes: run.blob.length,
                    extents: run.blob.extents.to_vec().len() as u32,
                })
                .collect(),
            replayed_segments: found.log.segments as u32,
            last_sequence: found.log.head.sequence,
            notes: notes(&found),
        })
    })
}

/// The drive's layout record; `None` if it has none. Errors as of [`Drive::open`].
pub fn read_layout<'a>(runtime: &'a Runtime, path: &'a Path) -> LocalBoxFuture<'a, Result<Option<Bytes>, OpenError>> {
    Box::pin(async move {
        let options = stored_options(runtime, path).await?;
        let (parts, _, _) = recovered(runtime, &options, Tuning::default()).await?;
        let content = parts.acceptor.read_layout().await;
        content.map_err(|text| OpenError::Damaged(format!("{}: {text}", path.display())))
    })
}

/// Reads everything on a drive and compares it: see [`Verification`]. Bulk bytes are not read. Errors as of [`Drive::open`].
pub fn verify<'a>(runtime: &'a Runtime, path: &'a Path) -> LocalBoxFuture<'a, Result<Verification, OpenError>> {
    Box::pin(async move {
        let options = stored_options(runtime, path).await?;
        let (parts, found, _) = recovered(runtime, &options, Tuning::default()).await?;
        let damaged = |text: String| OpenError::Damaged(format!("{}: {text}", path.display()));
        let mut verification = verify_core(&parts).await.map_err(damaged)?;
        verification.add(notes(&found));
        Ok(verification)
    })
}

/// Forgets every checkpoint and rebuilds the index from the log, as a start does that finds no checkpoint; the drive counts a boot.
/// Errors as of [`Drive::open`].
pub fn rebuild_index<'a>(runtime: &'a Runtime, path: &'a Path) -> LocalBoxFuture<'a, Result<Rebuilt, OpenError>> {
    Box::pin(async move { rebuild_index_within(runtime, path, INDEX_BYTES).await })
}

/// The same with this much memory for the index: with little, rows are written out on the way.
pub fn rebuild_index_within<'a>(runtime: &'a Runtime, path: &'a Path, index_bytes: u64) -> LocalBoxFuture<'a, Result<Rebuilt, OpenError>> {
    Box::pin(async move {
        let options = DriveOptions {
            index_bytes,
            ..stored_options(runtime, path).await?
        };
        order_rebuild(runtime, path, &options).await?;
        let drive = Drive::open(runtime, options).await?;
        let status = drive.status();
        drive.close().await;
        Ok(Rebuilt {
            state: status.state,
            keys: status.keys,
            boot: status.boot,
        })
    })
}

/// Makes the next start rebuild the index in the background. Errors as for [`Drive::open`].
pub fn rebuild_at_start<'a>(runtime: &'a Runtime, path: &'a Path) -> LocalBoxFuture<'a, Result<(), OpenError>> {
    Box::pin(async move {
        let options = stored_options(runtime, path).await?;
        order_rebuild(runtime, path, &options).await
    })
}

/// Writes a root that marks the index as untrusted.
async fn order_rebuild(runtime: &Runtime, path: &Path, options: &DriveOptions) -> Result<(), OpenError> {
    let in_words = |error: std::io::Error| opening(path, &error);
    let (location, _) = Location::open(runtime, options).await?;
    let superblock = stored_superblock(&location).await?;
    let (roots, found) = Roots::open(location.roots(&superblock.geometry).await.map_err(in_words)?, superblock.salt).await;
    let newest = found.first().ok_or_else(|| {
        let text = format!("none of {ROOT_SLOTS} roots of {ROOT_BYTES} bytes is readable");
        OpenError::Rootless(format!("{}: {text}", path.display()))
    })?;
    let rebuild = Root {
        rebuild: true,
        ..newest.clone()
    };
    roots.write(rebuild).await.map_err(in_words)
}

fn notes(found: &RecoveredDrive) -> Vec<String> {
    found.refused.iter().chain(&found.log.damage).cloned().collect()
}

async fn inspect_root(parts: &Rc<Parts>, root: &Root) -> InspectedRoot {
    let manifest = match &root.manifest {
        Some(place) => read_manifest(parts, place).await.ok(),
        None => None,
    };
    InspectedRoot {
        sequence: root.sequence,
        clean: root.clean,
        rebuild: root.rebuild,
        last_sequence: root.last_sequence,
        checkpoint: manifest.map(|(manifest, _)| manifest.checkpoint),
        has_manifest: root.manifest.is_some(),
        log_segment: root.log_start.segment(),
        log_offset: root.log_start.offset(),
        log_generation: root.log_start_generation,
    }
}

/// Options that match the drive at `path`.
async fn stored_options(runtime: &Runtime, path: &Path) -> Result<DriveOptions, OpenError> {
    let mut options = DriveOptions {
        path: path.to_owned(),
        cluster: [0; 16],
        set: 0,
        slot: 0,
        set_epoch: 0,
        mount_check: MountCheck::Directory,
        adoption: Adoption::Refuse,
        capacity_bytes: None,
        cache_bytes: 0,
        index_bytes: INDEX_BYTES,
        boot_at_least: 0,
    };
    let no_drive = |error: OpenError| match error {
        OpenError::Blank(_) => OpenError::Blank(format!("{} has no superblock: it is not a drive", path.display())),
        other => other,
    };
    let (location, _) = Location::open(runtime, &options).await.map_err(no_drive)?;
    let identity = stored_superblock(&location).await?.identity;
    (options.cluster, options.set, options.slot) = (identity.cluster, identity.set, identity.slot);
    options.set_epoch = identity.set_epoch;
    Ok(options)
}

async fn stored_superblock(location: &Location) -> Result<Superblock, OpenError> {
    let found = location.superblock().await;
    let found = found.map_err(|text| OpenError::Damaged(format!("{}: {text}", location.path().display())))?;
    Ok(found.superblock)
}
