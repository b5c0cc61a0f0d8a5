//! Rebuilds the index from the log alone, for a drive whose checkpoints are all unreadable.
//!
//! Segments are read in the order in which they were opened, so the newest record of every key comes last. Space is counted when all is
//! known: in between, dead records claim what live ones use. If the rows do not fit into memory, a second pass writes them out on the way,
//! to space that no record of the log claims.

use crate::format::{AcceptorState, Extent, LogRecord, LogSegmentImage, mark_bytes};
use crate::index::Run;
use crate::log::recover::{Found, Recovered, Replay};
use crate::log::salvage::{Salvaged, salvage};
use crate::parts::Parts;
use crate::protocol::Key;
use crate::recovery::manifests::known_segments;
use crate::recovery::replay::{apply, claimed_twice};
use crate::recovery::walk::walk_rows;
use crate::space::{Ledger, SegmentClass, ShardStart, Space};
use crate::versions::Row;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// Gathers rows; knows nothing of space but what might be in use.
struct Gatherer {
    parts: Rc<Parts>,
    /// Rows did not fit: only claims are gathered.
    overflowed: bool,
    /// Generation and last sequence of every segment read.
    segments: BTreeMap<u32, (u64, u64)>,
    /// Collects what any record claims, as used space. `None`: that is known, and rows may be written to the remaining space.
    claims: Option<Space>,
}

impl Replay for Gatherer {
    fn survey(&mut self, segments: usize, boot: u32) {
        self.parts.rebuilding.note_survey(segments, boot);
    }
    fn enter(&mut self, segment: u32, generation: u64) {
        self.parts.rebuilding.note_segment();
        self.segments.insert(segment, (generation, 0));
    }
    async fn batch(&mut self, records: Vec<(LogRecord<'_>, Found)>) -> Result<(), String> {
        for (record, found) in &records {
            if let LogRecord::Version(version) = record {
                self.parts.acceptor.note_record(version.head.ballot);
                if let Some(claims) = &mut self.claims {
                    version.extents.iter().for_each(|extent| claims.reserve_extent(*extent));
                }
            }
            if let Some((_, last)) = self.segments.get_mut(&found.place.segment()) {
                *last = found.sequence;
            }
        }
        if self.overflowed {
            return Ok(());
        }
        let spills = self.claims.is_none();
        if spills {
            self.parts.index.load_all(records.iter().map(|(record, _)| record.key())).await?;
        }
        for (record, found) in records {
            self.parts.rebuild_step().await?;
            if spills {
                self.parts.index.load_or_explain(&record.key()).await?;
            }
            let mut ledger = Ledger::default();
            apply(
                &mut self.parts.index.borrow_mut(),
                self.parts.volume.extents(),
                &mut ledger,
                record,
                found,
            );
            self.parts.volume.extents().take_returned();
        }
        if self.parts.index.rows_overflow() {
            if spills {
                self.parts.checkpoints.spill().await?;
                self.parts.cleaner.merge_spilled().await;
            } else {
                self.overflowed = true;
                self.parts.forget_recovered();
            }
        }
        Ok(())
    }
}

/// Rebuilds rows and space of `parts`, which knows nothing yet.
pub(crate) async fn rebuild(parts: &Rc<Parts>, state: AcceptorState) -> Result<Recovered, String> {
    let mut gatherer = Gatherer {
        parts: parts.clone(),
        overflowed: false,
        segments: BTreeMap::new(),
        claims: Some(Space::new(*parts.io.geometry(), parts.io.made_segments())),
    };
    let known = known_segments(parts).await;
    let mut salvaged = salvage(&parts.io, parts.log.seed, state, known.as_ref(), &mut gatherer).await?;
    if let Some(claims) = gatherer.claims.take_if(|_| gatherer.overflowed) {
        parts.forget_recovered();
        reserve(parts, claims, &gatherer.segments, &salvaged);
        gatherer = Gatherer {
            parts: parts.clone(),
            overflowed: false,
            segments: BTreeMap::new(),
            claims: None,
        };
        salvaged = salvage(&parts.io, parts.log.seed, state, known.as_ref(), &mut gatherer).await?;
    }
    let conflicts = count(parts, &gatherer).await?;
    let space = parts.volume.space();
    let is_log = |segment: u32| space.segment(segment).is_some_and(|row| row.class == SegmentClass::Log);
    let damage = salvaged.damage.into_iter().filter(|(segment, _)| is_log(*segment));
    let mut recovered = salvaged.recovered;
    recovered.damage = damage.map(|(_, text)| text).chain(conflicts).collect();
    Ok(recovered)
}

/// Marks as used what any record might use, so that runs can be written elsewhere.
fn reserve(parts: &Parts, mut claims: Space, segments: &BTreeMap<u32, (u64, u64)>, salvaged: &Salvaged) {
    for (segment, (generation, _)) in segments {
        claims.claim_log(*segment, *generation);
    }
    claims.claim_log(salvaged.recovered.head.next, 0);
    *parts.volume.space_mut() = claims;
}

/// Counts the space from the rows as they are in the end; returns texts about what is claimed twice.
async fn count(parts: &Rc<Parts>, gatherer: &Gatherer) -> Result<Vec<String>, String> {
    let runs: Rc<Vec<Rc<Run>>> = parts.index.borrow().runs();
    let mut counted = Counted::new(parts);
    runs.iter()
        .flat_map(|run| run.blob.extents.to_vec())
        .for_each(|extent| counted.claim(extent));
    walk_rows(parts, |key, row| counted.add(key, row)).await?;
    let (mut space, mut conflicts) = (counted.space, counted.conflicts);
    for (segment, (generation, last)) in &gatherer.segments {
        let live = counted.live.remove(segment).unwrap_or_default();
        let class = space.segment(*segment).map(|row| row.class);
        match (class, live) {
            // Used for something else since.
            (Some(SegmentClass::Bulk), Live { bytes: 0, records: 0 }) => {}
            (Some(SegmentClass::Bulk), _) => conflicts.push(format!("segment {segment} holds both bulk and records of the log")),
            _ => space.restore_log(LogSegmentImage {
                segment: *segment,
                generation: *generation,
                live_bytes: live.bytes,
                live_records: live.records,
                last_sequence: *last,
            }),
        }
    }
    parts.volume.extents().take_returned();
    parts.volume.extents().restore_shares(counted.shares);
    *parts.volume.space_mut() = space;
    Ok(conflicts)
}

/// The live records of a log segment.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Live {
    pub bytes: u64,
    pub records: u64,
}

/// Space that is referred to.
pub(crate) struct Counted {
    /// Bytes and records by log segment.
    pub live: BTreeMap<u32, Live>,
    /// The bulk of it.
    pub space: Space,
    /// Extents of rows.
    pub extents: u64,
    /// Texts about what is claimed twice.
    pub conflicts: Vec<String>,
    /// Shards that several rows refer to, and the number of these rows.
    pub shares: BTreeMap<ShardStart, u32>,
    /// Shards that a record flags as possibly shared.
    flagged: BTreeSet<ShardStart>,
}

impl Counted {
    /// Nothing yet.
    pub fn new(parts: &Parts) -> Counted {
        Counted {
            live: BTreeMap::new(),
            space: Space::new(*parts.io.geometry(), parts.io.made_segments()),
            extents: 0,
            conflicts: Vec::new(),
            shares: BTreeMap::new(),
            flagged: BTreeSet::new(),
        }
    }
    /// Adds bulk that no row names.
    pub fn claim(&mut self, extent: Extent) {
        if !self.space.claim_extent(extent) {
            self.conflicts.push(claimed_twice(extent));
        }
    }
    /// Adds one row.
    pub fn add(&mut self, key: &Key, row: &Row) {
        let mut sets: Vec<(Vec<Extent>, bool)> = Vec::new();
        for entry in row.entries() {
            let Some(place) = entry.place() else { continue };
            self.add_live(place.segment(), u64::from(entry.total));
            let Some(set) = &entry.extents else { continue };
            match sets.iter_mut().find(|(extents, _)| set.is_at(extents)) {
                Some((_, shared)) => *shared |= entry.shared,
                None => sets.push((set.to_vec(), entry.shared)),
            }
        }
        sets.into_iter().for_each(|(extents, shared)| self.add_shard(&extents, shared));
        if let Some(mark) = row.mark() {
            self.add_live(mark.segment(), mark_bytes(key) as u64);
        }
    }
    /// Rows come in any order, so the one that lacks the flag may come after others.
    fn add_shard(&mut self, extents: &[Extent], shared: bool) {
        let Some(start) = ShardStart::of(extents) else { return };
        if shared {
            self.flagged.insert(start);
        }
        if self.flagged.contains(&start) && self.space.holds_bulk(extents) {
            *self.shares.entry(start).or_insert(1) += 1;
            return;
        }
        self.extents += extents.len() as u64;
        extents.iter().for_each(|extent| self.claim(*extent));
    }
    fn add_live(&mut self, segment: u32, bytes: u64) {
        let live = self.live.entry(segment).or_default();
        live.bytes += bytes;
        live.records += 1;
    }
}
