//! A finished run: its filter and fences in memory, its blocks on the drive.

use crate::device::io::DriveIo;
use crate::format::PAGE_BYTES;
use crate::index::block::{Block, RunSeed};
use crate::index::fences::Fences;
use crate::index::filter::{Filter, KeyHash};
use crate::index::run_encoder::EncodedRun;
use crate::index::run_footer::RunFooter;
use crate::index::run_key::special_range_start;
use crate::index::shape::RunSize;
use crate::volume::blob::Blob;
use bytes::{Bytes, BytesMut};
use std::{fmt, io};

/// A block is given up after this many reads: an index is long to rebuild.
const ATTEMPTS: u32 = 3;
/// Up to this many unneeded pages are read if that saves a separate read.
const PAGES_READ_OVER: u64 = 7;
/// A filter is read in such steps, so that it is never in memory twice.
const FILTER_STEP_BYTES: u64 = 1 << 20;

/// Why a run cannot be used.
#[derive(Debug)]
pub(crate) enum RunError {
    /// The device did not give its bytes.
    Unreadable(io::Error),
    /// It gave others than were written; what and where.
    Damaged(String),
}

impl fmt::Display for RunError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RunError::Unreadable(error) => write!(formatter, "a run of the index is unreadable: {error}"),
            RunError::Damaged(text) => write!(formatter, "a run of the index is damaged: {text}"),
        }
    }
}

impl From<io::Error> for RunError {
    fn from(error: io::Error) -> RunError {
        RunError::Unreadable(error)
    }
}

/// An immutable run. Its space is given back when the last holder is gone: running reads count.
pub(crate) struct Run {
    pub blob: Blob,
    /// The number of merges that produced it: 0 for one that a checkpoint wrote.
    pub level: u8,
    seed: RunSeed,
    entries: u64,
    data_bytes: u64,
    fences: Fences,
    filter: Filter,
    /// The highest key that is not special (empty: there is none), where it is known.
    last_plain: Option<Vec<u8>>,
}

impl Run {
    /// A run that was just written to `blob`.
    pub fn written(blob: Blob, level: u8, encoded: EncodedRun) -> Run {
        Run {
            blob,
            level,
            seed: encoded.seed,
            entries: encoded.entries,
            data_bytes: encoded.data_bytes,
            fences: encoded.fences,
            filter: encoded.filter,
            last_plain: Some(encoded.last_plain),
        }
    }
    /// Reads footer, fences and filter of a run. It does without the filter if that and the fences exceed `room_bytes`.
    pub async fn open(io: &DriveIo, salt: u64, blob: Blob, level: u8, room_bytes: u64) -> Result<Run, RunError> {
        let damaged = |what: &str| RunError::Damaged(format!("{what} of a run of {} bytes", blob.length));
        let last = blob.length.checked_sub(PAGE_BYTES as u64).ok_or_else(|| damaged("the footer"))?;
        let page = blob.read_at(io, last, PAGE_BYTES).await?;
        let footer = RunFooter::decode(&page, salt, blob.length).ok_or_else(|| damaged("the footer"))?;
        let seed = RunSeed { salt, run: footer.run };
        let fences_at = footer.data_bytes;
        let bytes = blob.read_at(io, fences_at, footer.fences_bytes as usize).await?;
        let fences = (seed.checksum(fences_at, &bytes) == footer.fences_crc)
            .then(|| Fences::decode(&bytes, footer.blocks, footer.data_bytes))
            .flatten()
            .ok_or_else(|| damaged("the fences"))?;
        drop(bytes);
        let filter = if fences.memory_bytes() as u64 + footer.filter_bytes <= room_bytes {
            read_filter(io, &blob, seed, &footer).await?.ok_or_else(|| damaged("the filter"))?
        } else {
            Filter::passing_all()
        };
        let mut run = Run {
            blob,
            level,
            seed,
            entries: footer.entries,
            data_bytes: footer.data_bytes,
            fences,
            filter,
            last_plain: None,
        };
        run.last_plain = run.find_last_plain(io).await;
        Ok(run)
    }
    async fn find_last_plain(&self, io: &DriveIo) -> Option<Vec<u8>> {
        let special = special_range_start();
        let mut number = self.fences.find(&special);
        while let Some(block) = number {
            let read = self.read_at_once(io, &[block]).await.ok()?;
            let (block_read, mut last) = (read.first()?, None);
            let mut position = block_read.start();
            while block_read.advance(&mut position)? && position.key() < &special[..] {
                last = Some(position.key().to_vec());
            }
            if last.is_some() {
                return last;
            }
            number = block.checked_sub(1);
        }
        Some(Vec::new())
    }
    /// Its random number.
    pub fn id(&self) -> u64 {
        self.seed.run
    }
    /// Entries, those of removed keys included.
    pub fn entries(&self) -> u64 {
        self.entries
    }
    /// Bytes of filter and fences.
    pub fn memory_bytes(&self) -> usize {
        self.size().memory_bytes() as usize + self.last_plain.as_ref().map_or(0, Vec::capacity)
    }
    /// Its measures.
    pub fn size(&self) -> RunSize {
        RunSize {
            entries: self.entries,
            blocks: self.blocks() as u64,
            data_bytes: self.data_bytes,
            stored_bytes: self.blob.length,
            fences_bytes: self.fences.memory_bytes() as u64,
            filter_bytes: self.filter.bytes() as u64,
        }
    }
    /// Up to this many unneeded blocks are read if that saves a separate read.
    pub(super) fn blocks_read_over(&self) -> usize {
        let pages = self.data_bytes / PAGE_BYTES as u64 / (self.blocks() as u64).max(1);
        (PAGES_READ_OVER / pages.max(1)) as usize
    }
    /// Number of blocks.
    pub fn blocks(&self) -> usize {
        self.fences.len()
    }
    /// The one block that may hold a key; `None` when the run certainly lacks it.
    pub fn block_for(&self, key: &[u8], hash: KeyHash) -> Option<usize> {
        if !self.filter.may_hold(hash) {
            return None;
        }
        self.fences.find(key)
    }
    /// The first block to look at for keys from `key` on.
    pub fn block_from(&self, key: &[u8]) -> usize {
        self.fences.find(key).unwrap_or(0)
    }
    /// The block that may hold a key, filter or not; `None`: it sorts before all.
    pub fn block_of(&self, key: &[u8]) -> Option<usize> {
        self.fences.find(key)
    }
    /// Whether all keys that are not special are below `key`, which is not special either.
    pub fn ends_before(&self, key: &[u8]) -> bool {
        self.last_plain.as_deref().is_some_and(|last| last < key)
    }
    /// Where a block begins; `None` behind the last.
    pub fn fence(&self, block: usize) -> Option<&[u8]> {
        (block < self.fences.len()).then(|| self.fences.fence(block))
    }
    /// Bytes of a block.
    pub fn block_bytes(&self, block: usize) -> usize {
        self.fences.block(block).map_or(0, |(_, length)| length)
    }
    /// Reads blocks from `first` on with one read: as many as `limit_bytes` holds, at least one; none behind the last.
    pub async fn read_blocks(&self, io: &DriveIo, first: usize, limit_bytes: usize) -> Result<Vec<Block>, RunError> {
        let (mut end, mut bytes) = (first, 0);
        while let Some((_, length)) = self.fences.block(end) {
            if end > first && bytes + length > limit_bytes {
                break;
            }
            bytes += length;
            end += 1;
        }
        self.read_at_once(io, &(first..end).collect::<Vec<usize>>()).await
    }
    /// Reads blocks, whose numbers rise, all at the same time: neighbours, and those with few blocks between them, with one read.
    pub async fn read_chosen(&self, io: &DriveIo, numbers: &[usize]) -> Result<Vec<Block>, RunError> {
        let read_over = self.blocks_read_over();
        let groups = numbers.chunk_by(|one, next| next - one <= read_over + 1);
        let mut read = futures_util::future::try_join_all(groups.map(|group| self.read_at_once(io, group))).await?;
        match read.len() {
            1 => Ok(read.pop().unwrap_or_default()),
            _ => Ok(read.into_iter().flatten().collect()),
        }
    }
    /// Reads blocks, whose numbers rise, with one read.
    async fn read_at_once(&self, io: &DriveIo, numbers: &[usize]) -> Result<Vec<Block>, RunError> {
        let (Some((start, _)), Some((last, length))) = (self.place_of(numbers.first()), self.place_of(numbers.last())) else {
            return Ok(Vec::new());
        };
        let bytes = (last - start) as usize + length;
        let mut attempt = 1;
        loop {
            let blocks = match self.blob.read_pieces(io, start, bytes).await {
                Ok(read) => numbers.iter().map(|number| self.verify(&read, start, *number)).collect(),
                Err(error) => Err(error.into()),
            };
            if blocks.is_ok() || attempt == ATTEMPTS {
                return blocks;
            }
            attempt += 1;
        }
    }
    fn place_of(&self, number: Option<&usize>) -> Option<(u64, usize)> {
        self.fences.block(*number?)
    }
    /// The block out of pieces that were read from `start` on.
    fn verify(&self, read: &[Bytes], start: u64, number: usize) -> Result<Block, RunError> {
        let block = self.fences.block(number).and_then(|(offset, length)| {
            let bytes = cut(read, (offset - start) as usize, length)?;
            Block::verify(bytes, self.seed, offset)
        });
        block.ok_or_else(|| self.damaged(number))
    }
    /// The error of a block that makes no sense.
    pub fn damaged(&self, block: usize) -> RunError {
        let (run, blocks) = (self.id(), self.blocks());
        RunError::Damaged(format!("block {block} of {blocks} of run {run:016x}"))
    }
}

/// `None`: it is damaged.
async fn read_filter(io: &DriveIo, blob: &Blob, seed: RunSeed, footer: &RunFooter) -> io::Result<Option<Filter>> {
    let start = footer.data_bytes + footer.fences_bytes;
    let (mut filter, mut crc) = (Filter::with_capacity(footer.filter_bytes as usize), seed.begin_checksum(start));
    for done in (0..footer.filter_bytes).step_by(FILTER_STEP_BYTES as usize) {
        let length = (footer.filter_bytes - done).min(FILTER_STEP_BYTES);
        let bytes = blob.read_at(io, start + done, length as usize).await?;
        crc.update(&bytes);
        let Some(piece) = Filter::decode(&bytes) else { return Ok(None) };
        filter.append(piece);
    }
    Ok((filter.blocks() > 0 && crc.finish() == footer.filter_crc).then_some(filter))
}

/// `length` bytes from `at` on out of pieces that follow each other; copied only if they span several.
fn cut(pieces: &[Bytes], mut at: usize, length: usize) -> Option<Bytes> {
    let mut joined = BytesMut::new();
    for piece in pieces {
        let part = piece.get(at..).unwrap_or_default();
        at = at.saturating_sub(piece.len());
        let part = part.get(..length - joined.len()).unwrap_or(part);
        if part.len() == length {
            return Some(piece.slice_ref(part));
        }
        joined.extend_from_slice(part);
        if joined.len() == length {
            return Some(joined.freeze());
        }
    }
    None
}
