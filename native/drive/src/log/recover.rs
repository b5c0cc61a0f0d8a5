//! Recovery: the longest valid prefix of the log, and what was damaged inside it.
//!
//! Batches are read in order, following `next` at a segment's end. At the first invalid batch, where sequence `s` was expected, the log
//! ends, unless something proves that this batch had been acknowledged: a later batch of the same segment with `acknowledged >= s`, or a
//! successor's open batch that names a later end. Then it is damage: reading continues after it, and the drive may no longer claim of any
//! key that it never had it.
//!
//! A page that cannot be read is treated like one that holds no batch, with two differences. It proves nothing while the device answers
//! nothing else either: then nothing is concluded at all. And where the log ends before it without proof, it may have held a promise (see
//! [`Recovered::unreadable_end`]).

use crate::device::io::DriveIo;
use crate::format::{
    AcceptorState, BATCH_HEADER_BYTES, BatchKind, DriveSeed, LogEnd, LogRecord, PAGE_BYTES, Place, STATE_RECORD_TYPE, SegmentOpen,
    decode_state_record, peek_record,
};
use crate::log::reader::{FoundBatch, SegmentReader, given_back};
use std::io;

/// Where reading begins.
#[derive(Clone, Copy, Debug)]
pub(crate) enum LogStart {
    /// At the first batch of a segment that has no predecessor: a log that never saw a checkpoint.
    Segment { segment: u32, generation: u64 },
    /// Behind a batch that a checkpoint names: everything before is in the index.
    Behind(LogEnd),
}

/// A batch, if one was found; why none was, if it could not be read.
type Looked = (Option<FoundBatch>, Option<io::Error>);

/// Consumes the log's records in order.
pub(crate) trait Replay {
    /// For a full scan of the log: its number of segments, and the highest boot number that they name.
    fn survey(&mut self, _segments: usize, _boot: u32) {}
    /// The log continues in this segment.
    fn enter(&mut self, segment: u32, generation: u64);
    /// The records of one batch. An error ends the reading: what the records belong to cannot be found.
    async fn batch(&mut self, records: Vec<(LogRecord<'_>, Found)>) -> Result<(), String>;
}

/// The result of recovering a log.
pub(crate) struct Recovered {
    /// Where it ends.
    pub head: LogEnd,
    pub state: AcceptorState,
    /// Segments read.
    pub segments: usize,
    /// Texts about what was found damaged.
    pub damage: Vec<String>,
    /// The data after the end is unreadable. Most likely it was in flight at a power cut; if it was acknowledged and corrupted later,
    /// nothing on the drive shows that.
    pub unreadable_end: bool,
}

/// Why a log could not be followed.
pub(crate) enum Unfollowed {
    /// What it belongs to is of no use.
    Unusable(String),
    /// The device does not answer: what it holds is not known, and nothing may be concluded from what was read so far.
    Unanswered(String),
}

impl From<String> for Unfollowed {
    fn from(text: String) -> Unfollowed {
        Unfollowed::Unusable(text)
    }
}

impl From<Unfollowed> for String {
    fn from(reason: Unfollowed) -> String {
        match reason {
            Unfollowed::Unusable(text) | Unfollowed::Unanswered(text) => text,
        }
    }
}

/// Where a record was found.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Found {
    pub place: Place,
    /// Of its segment.
    pub generation: u64,
    /// Of its batch.
    pub sequence: u64,
}

pub(super) struct Walk<'walk, R> {
    pub io: &'walk DriveIo,
    pub seed: DriveSeed,
    /// The last batch, if the run before ended in order: nothing was acknowledged behind it, so nothing need be looked for there.
    pub clean_end: Option<u64>,
    pub recovered: Recovered,
    pub replay: &'walk mut R,
}

/// Reads the log from `start` on and hands every record that concerns a key to `replay`. `state` is the acceptor's as of there; `clean_end`
/// the last batch, where the run before surely ended in order.
pub(crate) async fn recover<R: Replay>(
    io: &DriveIo,
    seed: DriveSeed,
    start: LogStart,
    (state, clean_end): (AcceptorState, Option<u64>),
    replay: &mut R,
) -> Result<Recovered, Unfollowed> {
    let head = match start {
        // The walk expects one more than the generation before.
        LogStart::Segment { segment, generation } => LogEnd {
            generation: generation.saturating_sub(1),
            ..LogEnd::before_first(segment)
        },
        LogStart::Behind(head) => head,
    };
    let mut walk = Walk::new(io, seed, (head, state), replay);
    walk.clean_end = clean_end;
    if matches!(start, LogStart::Behind(_)) {
        walk.recovered.segments = 1;
        walk.rest_of_segment().await?;
    }
    walk.following_segments().await?;
    Ok(walk.recovered)
}

impl<'walk, R> Walk<'walk, R> {
    /// A walk of which nothing is known but where it begins, and the acceptor's state there.
    pub fn new(io: &'walk DriveIo, seed: DriveSeed, (head, state): (LogEnd, AcceptorState), replay: &'walk mut R) -> Walk<'walk, R> {
        let recovered = Recovered {
            head,
            state,
            segments: 0,
            damage: Vec::new(),
            unreadable_end: false,
        };
        Walk {
            io,
            seed,
            clean_end: None,
            recovered,
            replay,
        }
    }
}

impl<R: Replay> Walk<'_, R> {
    /// Reads on in the segments that follow, up to the end of the log.
    pub(super) async fn following_segments(&mut self) -> Result<(), Unfollowed> {
        while self.enter(self.recovered.head.next).await? {
            self.rest_of_segment().await?;
        }
        Ok(())
    }

    async fn rest_of_segment(&mut self) -> Result<(), Unfollowed> {
        let end = self.end_named_by(self.recovered.head.next).await;
        self.walk_segment(end).await
    }

    /// Enters the next segment: its open batch, or, where that is damaged, whatever proves that there was one. False: the log ends.
    async fn enter(&mut self, segment: u32) -> Result<bool, Unfollowed> {
        let before = self.recovered.head;
        let first = before.segment == u32::MAX;
        if segment >= self.io.made_segments() {
            return Ok(false);
        }
        let mut reader = SegmentReader::new(self.io, self.seed, segment);
        let (found, _) = self.batch(&mut reader, 0).await?;
        if let Some(found) = found
            && let Some(open) = opening(&found, reader.bytes(0, found.header.used as usize))
            && found.header.generation == before.generation + 1
            && (first
                || open
                    .predecessor
                    .is_some_and(|named| (named.segment, named.generation) == (before.segment, before.generation)))
        {
            self.recovered.segments += 1;
            self.replay.enter(segment, found.header.generation);
            self.recovered.state = open.state;
            let offset = found.header.length;
            let (generation, sequence) = (found.header.generation, found.header.sequence);
            self.recovered.head = LogEnd {
                segment,
                generation,
                offset,
                sequence,
                crc: found.crc,
                next: open.next,
            };
            return Ok(true);
        }
        if given_back(self.io, self.seed, segment).await > before.generation {
            return Ok(false);
        }
        // No open batch. Later batches of that generation which knew it to be durable prove that it was there.
        let expected = before.sequence + 1;
        let Some((offset, found)) = self.proof(&mut reader, PAGE_BYTES, before.generation + 1, expected).await? else {
            return Ok(false);
        };
        let next = self.successor_of(segment, found.header.generation).await;
        self.recovered
            .damage
            .push(format!("the first {offset} bytes of log segment {segment} are damaged"));
        self.recovered.segments += 1;
        self.replay.enter(segment, found.header.generation);
        let sequence = found.header.sequence - 1;
        let (generation, crc) = (found.header.generation, found.header.previous);
        self.recovered.head = LogEnd {
            segment,
            generation,
            offset: offset as u32,
            sequence,
            crc,
            next: next.unwrap_or(u32::MAX),
        };
        Ok(true)
    }

    /// The batch at an offset, or why it cannot be read while the device answers otherwise.
    pub(super) async fn batch(&self, reader: &mut SegmentReader<'_>, offset: usize) -> Result<Looked, Unfollowed> {
        let found = reader.batch(offset).await;
        let Some(error) = reader.take_error() else {
            return Ok((found, None));
        };
        self.check_answers(&error).await?;
        // It may have been silent for a moment.
        let found = reader.batch(offset).await;
        Ok((found, reader.take_error()))
    }

    /// Whether the device answers at all, after an error of it.
    pub(super) async fn check_answers(&self, error: &io::Error) -> Result<(), Unfollowed> {
        match self.io.answers().await {
            true => Ok(()),
            false => Err(Unfollowed::Unanswered(format!("the device does not respond: {error}"))),
        }
    }

    /// Reads the batches of the segment in use up to its end (`named`: the end that its successor names).
    pub(super) async fn walk_segment(&mut self, named: Option<u32>) -> Result<(), Unfollowed> {
        let segment = self.recovered.head.segment;
        let mut reader = SegmentReader::new(self.io, self.seed, segment);
        let limit = named.unwrap_or(self.io.geometry().segment_bytes);
        while self.recovered.head.offset < limit {
            let head = self.recovered.head;
            let (found, error) = self.batch(&mut reader, head.offset as usize).await?;
            let found = found.filter(|found| {
                let header = &found.header;
                (header.generation, header.sequence, header.previous) == (head.generation, head.sequence + 1, head.crc)
            });
            if let Some(found) = found {
                self.take(&reader, head.offset as usize, &found).await?;
                continue;
            }
            let expected = head.sequence + 1;
            let behind = head.offset as usize + PAGE_BYTES;
            let later = match named {
                Some(end) => {
                    self.next_batch(&mut reader, behind, end as usize, head.generation, expected)
                        .await?
                }
                None => self.proof(&mut reader, behind, head.generation, expected).await?,
            };
            let damage = |to: usize| format!("log segment {segment} is damaged from {} to {to}", head.offset);
            match (later, named) {
                (Some((offset, found)), _) => {
                    self.recovered.damage.push(damage(offset));
                    self.recovered.head.offset = offset as u32;
                    self.recovered.head.sequence = found.header.sequence - 1;
                    self.recovered.head.crc = found.header.previous;
                }
                (None, Some(end)) => {
                    self.recovered.damage.push(damage(end as usize));
                    self.recovered.head.offset = end;
                }
                (None, None) => {
                    self.recovered.unreadable_end = error.is_some();
                    break;
                }
            }
        }
        if let Some(predecessor) = self.named_by(self.recovered.head.next).await {
            // The successor knows the end best, damaged or not.
            self.recovered.head.sequence = predecessor.last_sequence;
            self.recovered.head.crc = predecessor.last_crc;
        }
        Ok(())
    }

    async fn take(&mut self, reader: &SegmentReader<'_>, offset: usize, found: &FoundBatch) -> Result<(), String> {
        let segment = self.recovered.head.segment;
        let bytes = reader.bytes(offset, found.header.used as usize);
        let mut at = BATCH_HEADER_BYTES;
        let mut records = Vec::with_capacity(found.header.records.min(4096) as usize);
        for _ in 0..found.header.records {
            let rest = bytes.get(at..).unwrap_or(&[]);
            let Some((kind, total)) = peek_record(rest).filter(|(_, total)| (8..=rest.len()).contains(total)) else {
                break;
            };
            if kind == STATE_RECORD_TYPE {
                self.recovered.state = decode_state_record(rest).unwrap_or(self.recovered.state);
            } else if let Some(record) = LogRecord::decode(rest, self.seed.salt) {
                let (generation, sequence) = (found.header.generation, found.header.sequence);
                let place = Place::new(segment, (offset + at) as u32);
                records.push((
                    record,
                    Found {
                        place,
                        generation,
                        sequence,
                    },
                ));
            } else {
                self.recovered.damage.push(format!(
                    "a record of type {kind} in log segment {segment} at {} is unreadable",
                    offset + at
                ));
            }
            at += total;
        }
        self.replay.batch(records).await?;
        self.recovered.head.offset = offset as u32 + found.header.length;
        self.recovered.head.sequence = found.header.sequence;
        self.recovered.head.crc = found.crc;
        Ok(())
    }

    /// Where the segment in use ends by the word of its successor.
    async fn end_named_by(&self, successor: u32) -> Option<u32> {
        self.named_by(successor).await.map(|predecessor| predecessor.end)
    }

    async fn named_by(&self, successor: u32) -> Option<crate::format::segment_open::Predecessor> {
        let head = &self.recovered.head;
        let (_, open) = self.read_opening(successor).await?;
        open.predecessor
            .filter(|named| (named.segment, named.generation) == (head.segment, head.generation))
    }

    async fn read_opening(&self, segment: u32) -> Option<(u64, SegmentOpen)> {
        let mut reader = SegmentReader::new(self.io, self.seed, segment);
        let found = reader.batch(0).await?;
        let open = opening(&found, reader.bytes(0, found.header.used as usize))?;
        Some((found.header.generation, open))
    }

    /// The segment whose open batch names this one as its predecessor; looked for everywhere, as the one that knew is damaged.
    async fn successor_of(&self, segment: u32, generation: u64) -> Option<u32> {
        for candidate in 0..self.io.made_segments() {
            if let Some((_, open)) = self.read_opening(candidate).await
                && open
                    .predecessor
                    .is_some_and(|named| (named.segment, named.generation) == (segment, generation))
            {
                return Some(candidate);
            }
        }
        None
    }
}

pub(super) fn opening(found: &FoundBatch, bytes: &[u8]) -> Option<SegmentOpen> {
    let record = bytes.get(BATCH_HEADER_BYTES..)?;
    (found.header.kind == BatchKind::Open)
        .then(|| SegmentOpen::decode(record))
        .flatten()
}
