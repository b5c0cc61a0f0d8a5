//! Recovers a drive's state from its roots: the newest intact checkpoint and the log after it, or, without one, the entire log.

use crate::checkpoint::RETAINED;
use crate::checkpoint::retained::RootBase;
use crate::format::{AcceptorState, Extent, LogSegmentImage, Manifest, ManifestPlace, ROOT_SLOTS, Root};
use crate::index::{MergeCursor, Run, SpecialKey, decode_special_key, special_range_start};
use crate::log::recover::{LogStart, Recovered, Unfollowed, recover};
use crate::log::salvage::newest_generation;
use crate::marks::backlog::BACKLOG_ROWS;
use crate::parts::Parts;
use crate::protocol::Key;
use crate::recovery::manifests::read_manifest;
use crate::recovery::rebuild::rebuild;
use crate::recovery::replay::Follower;
use crate::space::{BitmapImage, SegmentClass, decode_shares};
use crate::volume::blob::Blob;
use std::rc::Rc;

/// Reads of the runs at a start.
const SCAN_BYTES: usize = 256 << 10;
/// Rows loaded at once.
const LOADS: usize = 64;

/// How a drive was recovered.
pub(crate) struct RecoveredDrive {
    pub log: Recovered,
    /// Why not from the newest checkpoint, if so.
    pub refused: Vec<String>,
    /// No checkpoint was of use: one must be made before anything is promised.
    pub rebuilt: bool,
}

/// Recovers rows, space and checkpoints of a fresh `parts`, whose log is not touched. `roots`: newest first, at least one. An error
/// explains why nothing could be recovered.
pub(crate) async fn recover_drive(parts: &Rc<Parts>, roots: &[Root]) -> Result<RecoveredDrive, String> {
    match from_checkpoint(parts, roots).await? {
        Ok(recovered) => Ok(recovered),
        Err(refused) => from_log(parts, roots, refused).await,
    }
}

/// The same from the newest checkpoint that is intact. `Ok(Err)`: there is none, and why not of each; the log has to be read.
pub(crate) async fn from_checkpoint(parts: &Rc<Parts>, roots: &[Root]) -> Result<Result<RecoveredDrive, Vec<String>>, String> {
    let mut refused = Vec::new();
    let newest = newest_of(roots)?;
    // After an older checkpoint, log segments may have been reused, which looks like damage; only the entire log can decide.
    let overwritten = |log: &Recovered, tried: usize| log.damage.first().filter(|_| tried > 1).cloned();
    let mut tried: Vec<&Option<ManifestPlace>> = Vec::new();
    if newest.rebuild {
        refused.push("part of the index could not be read".to_owned());
    } else {
        for root in roots {
            if tried.contains(&&root.manifest) {
                continue;
            }
            if tried.len() == RETAINED {
                // What older ones rest on may be used for something else.
                break;
            }
            tried.push(&root.manifest);
            parts.forget_recovered();
            // With all slots readable, no newer root can have been lost.
            let is_newest = tried.len() == 1 && roots.len() == ROOT_SLOTS as usize;
            let clean_end = (root.clean && is_newest).then_some(root.last_sequence);
            match from_root(parts, root, clean_end).await {
                Ok(log) => match ends_early(&log, newest)
                    .or_else(|| overwritten(&log, tried.len()))
                    .or(continues(parts, newest, &log).await)
                {
                    None => {
                        let rebuilt = false;
                        return Ok(Ok(RecoveredDrive { log, refused, rebuilt }));
                    }
                    Some(text) => refused.push(text),
                },
                Err(Unfollowed::Unusable(text)) => refused.push(text),
                Err(Unfollowed::Unanswered(text)) => return Err(text),
            }
        }
    }
    Ok(Err(refused))
}

/// The same from the entire log. `refused`: why no checkpoint was usable.
pub(crate) async fn from_log(parts: &Rc<Parts>, roots: &[Root], refused: Vec<String>) -> Result<RecoveredDrive, String> {
    let newest = newest_of(roots)?;
    parts.forget_recovered();
    let mut log = rebuild(parts, newest.state).await?;
    if log.segments == 0 && newest.last_sequence > 0 {
        return Err(format!("the log is missing; batch {} had been written", newest.last_sequence));
    }
    log.damage.extend(ends_early(&log, newest));
    parts.acceptor.restore_unrecoverable().await?;
    Ok(RecoveredDrive {
        log,
        refused,
        rebuilt: true,
    })
}

fn newest_of(roots: &[Root]) -> Result<&Root, String> {
    roots.first().ok_or_else(|| "no root is readable".to_owned())
}

fn ends_early(log: &Recovered, newest: &Root) -> Option<String> {
    let last = log.head.sequence;
    (last < newest.last_sequence).then(|| format!("the log ends with batch {last}, but batch {} was durable", newest.last_sequence))
}

/// Whether the log continues after its end, with a description. Checked only if the newest root is a copy: an older release may have
/// written more since, and reused segments that lead from there to the true end.
async fn continues(parts: &Parts, newest: &Root, log: &Recovered) -> Option<String> {
    if !newest.restored {
        return None;
    }
    let (last, generation) = (newest_generation(&parts.io, parts.log.seed).await, log.head.generation);
    (last > generation).then(|| format!("the log ends in its segment {generation}, but there is a segment {last}"))
}

/// One checkpoint and the log behind it.
async fn from_root(parts: &Rc<Parts>, root: &Root, clean_end: Option<u64>) -> Result<Recovered, Unfollowed> {
    let base = RootBase {
        log_start: root.log_start,
        log_start_generation: root.log_start_generation,
        manifest: root.manifest.clone(),
    };
    let start = match &root.manifest {
        None => {
            parts.checkpoints.begin(base, 0, Vec::new(), None);
            LogStart::Segment {
                segment: root.log_start.segment(),
                generation: root.log_start_generation,
            }
        }
        Some(place) => {
            let manifest = take_in(parts, place, base).await?;
            LogStart::Behind(manifest.log)
        }
    };
    let mut follower = Follower::new(parts);
    let mut recovered = recover(&parts.io, parts.log.seed, start, (root.state, clean_end), &mut follower).await?;
    recovered.damage.append(&mut follower.conflicts);
    parts.acceptor.restore_unrecoverable().await?;
    Ok(recovered)
}

/// Reads a manifest and what it names; rows stay where they are, but for unresolved ones.
async fn take_in(parts: &Rc<Parts>, place: &ManifestPlace, base: RootBase) -> Result<Manifest, String> {
    let (manifest, blob) = read_manifest(parts, place).await?;
    claim(parts, &place.extents, "the manifest")?;
    let mut runs = Vec::with_capacity(manifest.runs.len());
    let mut room_bytes = parts.index.borrow().runs_budget().most_at_start_bytes();
    for run in &manifest.runs {
        claim(parts, &run.extents, "a run")?;
        let blob = Blob::new(run.extents.clone(), run.length, parts.volume.extents());
        let opened = Run::open(&parts.io, parts.log.seed.salt, blob, run.level, room_bytes).await;
        let opened = opened.map_err(|error| error.to_string())?;
        room_bytes = room_bytes.saturating_sub(opened.size().memory_bytes());
        runs.push(Rc::new(opened));
    }
    for row in &manifest.log_segments {
        let mut space = parts.volume.space_mut();
        if space
            .segment(row.segment)
            .is_some_and(|segment| segment.class == SegmentClass::Bulk)
        {
            // Empty at the freeze, free soon after, and used for this very checkpoint.
            if row.live_records > 0 {
                return Err(format!("segment {} holds both a part of the index and records", row.segment));
            }
            continue;
        }
        space.restore_log(*row);
    }
    {
        let mut index = parts.index.borrow_mut();
        index.set_runs(runs.clone());
        index.set_keys(manifest.keys);
        index.set_usage(manifest.usage.as_ref().map(|usage| usage.iter().copied().collect()));
    }
    parts.acceptor.note_record(manifest.highest);
    parts.checkpoints.begin(base, manifest.checkpoint, runs.clone(), Some(blob.extents));
    let before = |row: &&LogSegmentImage| row.live_records == 0 && row.generation < manifest.log.generation;
    let emptied = manifest.log_segments.iter().filter(before).map(|row| (row.segment, row.generation));
    parts.checkpoints.set_emptied(emptied.collect());
    let mut unresolved = scan_special(parts, &runs).await?;
    if unresolved.len() > BACKLOG_ROWS {
        unresolved.truncate(BACKLOG_ROWS);
        parts.index.borrow_mut().note_unresolved_elsewhere();
    }
    for keys in unresolved.chunks(LOADS) {
        parts.index.load_all(keys.iter().cloned()).await?;
        let mut index = parts.index.borrow_mut();
        keys.iter().for_each(|key| index.set_marked(key));
    }
    Ok(manifest)
}

/// Restores reference counts and bitmaps; returns keys whose newest record has no commit mark, at most one more than the backlog takes.
async fn scan_special(parts: &Rc<Parts>, runs: &[Rc<Run>]) -> Result<Vec<Key>, String> {
    let mut unresolved = Vec::new();
    let in_words = |error: crate::index::run::RunError| error.to_string();
    let mut cursor = MergeCursor::seek(runs, &parts.io, &special_range_start(), SCAN_BYTES)
        .await
        .map_err(in_words)?;
    while let Some(key) = cursor.key() {
        let value = cursor.value();
        match decode_special_key(key).filter(|_| !value.is_empty()) {
            Some(SpecialKey::Shares(segment)) => {
                let shares = decode_shares(segment, &value);
                let shares = shares.ok_or_else(|| format!("the reference counts of segment {segment} are malformed"))?;
                parts.volume.extents().restore_shares(shares);
            }
            Some(SpecialKey::Bitmap(segment)) => {
                let words = value.as_chunks::<8>().0.iter();
                let words = words.map(|word| u64::from_le_bytes(*word)).collect();
                if !parts.volume.space_mut().restore_bitmap(&BitmapImage { segment, words }) {
                    return Err(format!("the bitmap of segment {segment} is inconsistent with the segment's state"));
                }
            }
            Some(SpecialKey::Unresolved(_)) if unresolved.len() > BACKLOG_ROWS => break,
            Some(SpecialKey::Unresolved(key)) => unresolved.push(key),
            None => {}
        }
        cursor.advance(&parts.io).await.map_err(in_words)?;
    }
    Ok(unresolved)
}

fn claim(parts: &Parts, extents: &[Extent], what: &str) -> Result<(), String> {
    let mut space = parts.volume.space_mut();
    let fits = extents.iter().all(|extent| space.claim_extent(*extent));
    fits.then_some(()).ok_or_else(|| format!("{what} overlaps other data"))
}

/// The acceptor state in the newest roots, regardless of the log.
pub(crate) fn known_state(roots: &[Root]) -> AcceptorState {
    roots.first().map(|root| root.state).unwrap_or_default()
}
