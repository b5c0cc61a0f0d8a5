//! Reads a log without a checkpoint that marks its start: every segment that was opened and not reused since, in the order in which they
//! were opened.
//!
//! Segments freed long ago are among them; newer ones supersede their records. Each batch is self-validating (its checksum ties it to place
//! and generation); only the last segment has a regular end.

use crate::device::io::DriveIo;
use crate::format::{AcceptorState, DriveSeed, LogEnd, PAGE_BYTES, SegmentOpen};
use crate::log::reader::{SegmentReader, given_back};
use crate::log::recover::{Recovered, Replay, Walk, opening};
use std::collections::{BTreeMap, HashSet};

/// The segments with live records at a checkpoint: any other one of an earlier generation may have been freed, and its remaining bytes are
/// void, whatever overwrote its start.
pub(crate) struct KnownSegments {
    /// Generation of the segment in use at the checkpoint.
    pub generation: u64,
    /// Numbers and generations.
    pub segments: HashSet<(u32, u64)>,
}

impl KnownSegments {
    fn is_void(&self, segment: u32, generation: u64) -> bool {
        generation < self.generation && !self.segments.contains(&(segment, generation))
    }
}

/// What was salvaged.
pub(crate) struct Salvaged {
    /// `damage` is empty: see below.
    pub recovered: Recovered,
    /// Damage by segment; in a segment that was used for something else since, it is none.
    pub damage: Vec<(u32, String)>,
}

/// A segment by its first batch.
struct Opened {
    segment: u32,
    open: SegmentOpen,
    offset: u32,
    sequence: u64,
    crc: u64,
}

/// The highest generation of all segments that begin as one of the log.
pub(crate) async fn newest_generation(io: &DriveIo, seed: DriveSeed) -> u64 {
    let mut newest = 0;
    for segment in 0..io.made_segments() {
        if let Some(found) = SegmentReader::new(io, seed, segment).batch(0).await {
            newest = newest.max(found.header.generation);
        }
    }
    newest
}

/// Reads all that is there and hands it to `replay`, oldest segment first. `state`: the acceptor's, if no segment is found. `known`: from
/// the newest manifest, if one is readable.
pub(crate) async fn salvage<R: Replay>(
    io: &DriveIo,
    seed: DriveSeed,
    state: AcceptorState,
    known: Option<&KnownSegments>,
    replay: &mut R,
) -> Result<Salvaged, String> {
    let mut opened: BTreeMap<u64, Opened> = BTreeMap::new();
    let mut walk = Walk::new(io, seed, (LogEnd::before_first(0), state), replay);
    for segment in 0..io.made_segments() {
        let mut reader = SegmentReader::new(io, seed, segment);
        let Some(found) = walk.batch(&mut reader, 0).await?.0 else {
            continue;
        };
        let Some(open) = opening(&found, reader.bytes(0, found.header.used as usize)) else {
            continue;
        };
        let first = Opened {
            segment,
            open,
            offset: found.header.length,
            sequence: found.header.sequence,
            crc: found.crc,
        };
        opened.insert(found.header.generation, first);
    }
    // A segment whose first batch is damaged is identified by its successor, unless it is marked as freed.
    let mut headless: BTreeMap<u64, (u32, u32)> = BTreeMap::new();
    for predecessor in opened.values().filter_map(|first| first.open.predecessor) {
        let reused = opened.values().any(|first| first.segment == predecessor.segment);
        let void = known.is_some_and(|known| known.is_void(predecessor.segment, predecessor.generation));
        let freed = void || given_back(io, seed, predecessor.segment).await >= predecessor.generation;
        if !reused && !freed && !opened.contains_key(&predecessor.generation) {
            headless.insert(predecessor.generation, (predecessor.segment, predecessor.end));
        }
    }
    let mut damage = Vec::new();
    let mut generations: Vec<u64> = opened.keys().chain(headless.keys()).copied().collect();
    generations.sort_unstable();
    let boot = opened.values().map(|first| first.open.state.boot).max().unwrap_or(0);
    walk.replay.survey(generations.len(), boot);
    for generation in generations {
        let successor = opened.get(&(generation + 1)).and_then(|first| first.open.predecessor);
        let segment = match (opened.get(&generation), headless.get(&generation)) {
            (Some(first), _) => {
                walk.recovered.state = first.open.state;
                walk.recovered.head = LogEnd {
                    segment: first.segment,
                    generation,
                    offset: first.offset,
                    sequence: first.sequence,
                    crc: first.crc,
                    next: first.open.next,
                };
                first.segment
            }
            (None, Some((segment, end))) => {
                let mut reader = SegmentReader::new(io, seed, *segment);
                let found = walk.next_batch(&mut reader, PAGE_BYTES, *end as usize, generation, 0).await?;
                let Some((offset, found)) = found else { continue };
                walk.recovered.head = LogEnd {
                    segment: *segment,
                    generation,
                    offset: offset as u32,
                    sequence: found.header.sequence - 1,
                    crc: found.header.previous,
                    next: opened.get(&(generation + 1)).map_or(u32::MAX, |first| first.segment),
                };
                damage.push((*segment, format!("the first {offset} bytes of log segment {segment} are damaged")));
                *segment
            }
            (None, None) => continue,
        };
        walk.recovered.segments += 1;
        walk.replay.enter(segment, generation);
        let end = successor
            .filter(|named| (named.segment, named.generation) == (segment, generation))
            .map(|named| named.end);
        walk.walk_segment(end).await?;
        damage.extend(std::mem::take(&mut walk.recovered.damage).into_iter().map(|text| (segment, text)));
    }
    if !opened.is_empty() {
        // The newest segment may be one whose first batch is damaged: no later segment names it.
        walk.following_segments().await?;
        let segment = walk.recovered.head.segment;
        damage.extend(std::mem::take(&mut walk.recovered.damage).into_iter().map(|text| (segment, text)));
    }
    Ok(Salvaged {
        recovered: walk.recovered,
        damage,
    })
}
