//! Reads of cache keys: heads, blocks and batched lookups, with their pins and counters.

use crate::cache::bucket::{Moment, Row};
use crate::cache::contents::{Contents, LOOKUP_PIN, READ_PIN};
use crate::cache::version::Version;
use crate::cache::{CacheBuckets, Refusal};
use crate::protocol::{Answer, Block, CacheUsage, Key, KeyState, Route, ShardBytes, Space, Want, WriteId};
use bytes::Bytes;
use futures_util::future::join_all;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

type Blocks = Vec<Option<Block>>;

/// How far memory takes a `Read`.
enum Progress {
    Answered(Answer),
    OnDevice(Row, Range<u32>),
}

fn shard(version: &Version, first: u32, blocks: Blocks) -> ShardBytes {
    let write_id = version.head.write_id;
    ShardBytes { write_id, first, blocks }
}

impl Contents {
    fn count(&mut self, bucket: u64, count: impl FnOnce(&mut CacheUsage)) {
        if let Some(bucket) = self.buckets.get_mut(&bucket) {
            count(&mut bucket.usage);
        }
    }
    /// Grants a second chance and a pin. False: the unit is overage and gets neither, or steady reads would keep it forever.
    fn protect(&self, row: &Row, pin: Duration, now: Duration) -> bool {
        let bucket = self.buckets.get(&row.unit.item.key.bucket);
        let is_young = bucket.is_some_and(|bucket| !bucket.is_overage(&row.unit, now));
        // Reads of an open upload are part of writing it.
        if is_young && row.unit.item.is_complete.get() {
            row.unit.mark_read();
            row.unit.pin(now + pin);
        }
        is_young
    }
    /// A lookup finds an object only if it can pin it.
    fn look_up(&mut self, bucket: u64, name: &[u8], at: Moment) -> Option<Row> {
        let row = self.find(bucket, Space::Object, name, at);
        let row = row.filter(|row| self.protect(row, LOOKUP_PIN, at.now));
        self.count(bucket, |usage| match row {
            Some(_) => usage.lookup_hits += 1,
            None => usage.lookup_misses += 1,
        });
        row
    }
    /// The row that a `Read` finds. Parts outlive their object for a GET that has begun.
    fn readable(&mut self, key: &Key, at: Moment) -> Option<Row> {
        let row = self.find(key.bucket, key.space, &key.name, at);
        row.or_else(|| (key.space == Space::Part).then(|| self.retired.part(key).cloned()).flatten())
    }
    fn note_block_read(&self, row: &Row, now: Duration) {
        row.unit.item.read_at.set(Some(now));
        self.protect(row, READ_PIN, now);
    }
    fn blocks_in_memory(&self, version: &Version, range: &Range<u32>) -> Option<Blocks> {
        match &version.body.resident {
            _ if range.is_empty() => Some(Vec::new()),
            Some(block) => Some(vec![Some(block.clone())]),
            None => self.hot.get(version, range),
        }
    }
    fn count_bytes(&mut self, key: &Key, blocks: &Blocks) {
        let bytes: usize = blocks.iter().flatten().map(|block| block.bytes.len()).sum();
        self.count(key.bucket, |usage| usage.read_bytes += bytes as u64);
    }
    /// Counts a GET that finds its key, and answers it.
    fn hit(&mut self, key: &Key, version: &Version, shard: Option<ShardBytes>, is_from_memory: bool) -> Answer {
        if key.space == Space::Object {
            self.count(key.bucket, |usage| {
                usage.hits += 1;
                usage.memory_hits += u64::from(is_from_memory && !version.head.coding.manifest);
            });
        }
        if let Some(shard) = &shard {
            self.count_bytes(key, &shard.blocks);
        }
        let state = version.state();
        Answer::State { state, shard }
    }
    fn miss(&mut self, key: &Key) -> Answer {
        self.count(key.bucket, |usage| usage.misses += u64::from(key.space == Space::Object));
        let state = KeyState::default();
        Answer::State { state, shard: None }
    }
    fn begin_read(&mut self, key: &Key, want: Want, at: Moment) -> Progress {
        let Want::Blocks { first, count } = want else {
            let row = match key.space {
                Space::Object if want == Want::Heads => self.look_up(key.bucket, &key.name, at),
                _ => self.readable(key, at),
            };
            // A GET may ask for the head first, and for the blocks by write id.
            if let Some(row) = row.as_ref().filter(|_| key.space != Space::Upload && want == Want::Heads) {
                row.unit.item.read_at.set(Some(at.now));
            }
            let state = row.map(|row| row.version.state()).unwrap_or_default();
            return Progress::Answered(Answer::State { state, shard: None });
        };
        let Some(row) = self.readable(key, at) else {
            return Progress::Answered(self.miss(key));
        };
        self.note_block_read(&row, at.now);
        let version = &row.version;
        if version.head.coding.is_large_manifest(version.head.payload_size) {
            return Progress::Answered(self.hit(key, version, None, false));
        }
        let range = version.blocks_for(first, count);
        match self.blocks_in_memory(version, &range) {
            Some(blocks) => {
                // The blocks are asked for later, by write id.
                let is_from_memory = !range.is_empty() || self.blocks_in_memory(version, &(0..1)).is_some();
                if !is_from_memory {
                    self.hot.note_miss(version);
                }
                Progress::Answered(self.hit(key, version, Some(shard(version, range.start, blocks)), is_from_memory))
            }
            None => Progress::OnDevice(row, range),
        }
    }
}

impl CacheBuckets {
    /// Answers a `Read` unless it needs the device.
    pub(super) fn read_in_memory(self: &Rc<Self>, route: Route, key: &Key, want: Want) -> Option<Answer> {
        match self
            .admit(route, key)
            .map(|at| self.contents.borrow_mut().begin_read(key, want, at))
        {
            Ok(Progress::Answered(answer)) => Some(answer),
            Err(refusal) => Some(*refusal),
            Ok(Progress::OnDevice(..)) => None,
        }
    }
    /// Answers a `Read`. A key with a damaged block is evicted and absent.
    pub(super) async fn read(self: &Rc<Self>, route: Route, key: &Key, want: Want) -> Result<Answer, Refusal> {
        let at = self.admit(route, key)?;
        let progress = self.contents.borrow_mut().begin_read(key, want, at);
        let (row, range) = match progress {
            Progress::Answered(answer) => return Ok(answer),
            Progress::OnDevice(row, range) => (row, range),
        };
        let version = &row.version;
        self.contents.borrow_mut().hot.note_miss(version);
        let blocks = self.read_device(&row, &range).await?;
        self.admit(route, key)?;
        let mut contents = self.contents.borrow_mut();
        if blocks.iter().any(Option::is_none) {
            return Ok(contents.miss(key));
        }
        Ok(contents.hit(key, version, Some(shard(version, range.start, blocks)), false))
    }
    /// Answers `Blocks`. It needs no admission, because the bytes under a write id never change.
    pub(super) async fn read_by_write_id(&self, key: &Key, write_id: WriteId, first: u32, count: u32) -> Result<Answer, Refusal> {
        if let Some(refusal) = self.why_out_of_service() {
            return Err(refusal.into());
        }
        let (row, range, in_memory) = {
            let (at, mut contents) = (self.moment(), self.contents.borrow_mut());
            let current = contents.find(key.bucket, key.space, &key.name, at);
            let row = current.filter(|row| row.version.head.write_id == write_id);
            let row = row.or_else(|| contents.retired.get(key, write_id).cloned()).ok_or(Answer::Gone)?;
            contents.note_block_read(&row, at.now);
            let range = row.version.blocks_for(first, count);
            let in_memory = contents.blocks_in_memory(&row.version, &range);
            (row, range, in_memory)
        };
        let blocks = match in_memory {
            Some(blocks) => blocks,
            None => self.read_device(&row, &range).await?,
        };
        self.contents.borrow_mut().count_bytes(key, &blocks);
        Ok(Answer::Blocks(shard(&row.version, range.start, blocks)))
    }
    /// Answers `CacheLookup`.
    pub(super) fn look_up(self: &Rc<Self>, route: Route, bucket: u64, names: &[Bytes]) -> Result<Answer, Refusal> {
        let at = self.admit_many(route, bucket)?;
        let moved = self.handoff.moved_names((bucket, Space::Object));
        let (mut found, mut contents) = (vec![0_u8; names.len().div_ceil(8)], self.contents.borrow_mut());
        for (index, name) in names.iter().enumerate() {
            if !moved.as_ref().is_some_and(|moved| moved(name)) && contents.look_up(bucket, name, at).is_some() {
                found[index / 8] |= 1 << (index % 8);
            }
        }
        Ok(Answer::Found(found.into()))
    }
    /// Reads verified blocks. If one is missing, the unit is removed.
    async fn read_device(&self, row: &Row, range: &Range<u32>) -> Result<Blocks, Refusal> {
        if let Some(text) = self.io.why_silent() {
            return Err(Answer::Failed(text).into());
        }
        let pieces = &row.version.body.pieces;
        let skipped = pieces.partition_point(|piece| piece.first + piece.loan.blocks() <= range.start);
        let reads = pieces[skipped..].iter().take_while(|piece| piece.first < range.end).map(|piece| {
            let (first, end) = (range.start.max(piece.first), range.end.min(piece.first + piece.loan.blocks()));
            self.loans.read(&piece.loan, first - piece.first, end - first)
        });
        let blocks: Blocks = join_all(reads).await.into_iter().flatten().collect();
        let (now, mut contents) = (self.moment().now, self.contents.borrow_mut());
        if blocks.iter().all(Option::is_some) {
            contents.hot.offer(&row.version, range.start, &blocks);
        } else {
            contents.evict(&row.unit, now);
        }
        drop(contents);
        self.report_memory();
        Ok(blocks)
    }
}
