//! `Stage` and `Accept` of cache keys. A write that cannot be stored is declined: its key is removed.

use crate::cache::contents::Contents;
use crate::cache::staging::{STAGING_BYTES, Staging};
use crate::cache::version::{Body, Piece, Version, digest};
use crate::cache::{CacheBuckets, Refusal};
use crate::loans::{Loan, NotStored};
use crate::protocol::chunk::STAGED_BLOCK_SHIFTS;
use crate::protocol::{Answer, Ballot, Block, Chunk, Key, Kind, Record, Route, Shard, Space, StagePart};
use crate::shards::stage::why_malformed;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

/// An object up to this size stays in memory, where it takes less than a granule of the device.
const RESIDENT_BYTES: usize = 1024;
/// Rounds of eviction for one chunk. Each frees its size, but the space may be fragmented, or go to another write.
const MAX_ROUNDS: usize = 16;
const STAGED: Answer = Answer::Staged { min_ballot: Ballot::ZERO };

impl Contents {
    /// Reserves room for a chunk, and returns the serial of its write. `None`: the chunk is not to be stored.
    fn reserve(&mut self, key: &Key, part: &StagePart, (first, digest): (u32, u64), serial: u64, now: Duration) -> Option<u64> {
        let bucket = self.buckets.get(&key.bucket)?;
        let is_too_large = part.shard_length > bucket.limits.max_bytes;
        let staging = self.staged.entry(part.write_id).or_insert_with(|| Staging {
            serial,
            key: key.to_own(),
            block_shift: part.block_shift,
            touched_at: now,
            reserved: Some(bucket.reserved.charge(0)),
            memory: bucket.footprint.index.charge((STAGING_BYTES + key.name.len()) as u64),
            chunks: BTreeMap::new(),
        });
        staging.touched_at = now;
        if is_too_large || staging.key != *key || staging.block_shift != part.block_shift {
            staging.decline();
        }
        let is_needed = staging.needs(first, digest);
        if !self.fit_index(key.bucket, now) {
            self.staged.remove(&part.write_id);
            return None;
        }
        if !is_needed {
            return None;
        }
        let bytes = part.chunk.len() as u64;
        let fits = self.fit_share(key, part.write_id, bytes, now);
        let staging = self.staged.get_mut(&part.write_id)?;
        if !fits {
            staging.decline();
        }
        staging.reserved.as_mut()?.add(bytes);
        Some(staging.serial)
    }
}

fn check_space(key: &Key) -> Result<(), Refusal> {
    match key.space {
        Space::Version => Err(Answer::Failed("a cache bucket has no noncurrent versions".to_owned()).into()),
        Space::Object | Space::Upload | Space::Part => Ok(()),
    }
}

impl CacheBuckets {
    /// Answers `Stage`. Whether the chunk was stored shows only at the `Accept`.
    pub(super) async fn stage(self: &Rc<Self>, route: Route, part: &StagePart) -> Result<Answer, Refusal> {
        let key = &part.key;
        check_space(key)?;
        let now = self.admit(route, key)?.now;
        if let Some(text) = why_malformed(part) {
            return Err(Answer::Failed(text).into());
        }
        let Ok(first) = u32::try_from(part.offset >> part.block_shift) else {
            return Err(Answer::Failed(format!("offset {} is too large: expected a block below 2^32", part.offset)).into());
        };
        if part.chunk.is_empty() {
            return Ok(STAGED);
        }
        let digest = digest(first, &part.chunk.blocks);
        let reserved = self
            .contents
            .borrow_mut()
            .reserve(key, part, (first, digest), self.next_serial(), now);
        let Some(serial) = reserved else { return Ok(STAGED) };
        let loan = self.write_device(key.bucket, &part.chunk).await;
        let admitted = self.admit(route, key);
        let mut contents = self.contents.borrow_mut();
        if let Some(staging) = contents.staged.get_mut(&part.write_id).filter(|staging| staging.serial == serial) {
            match loan.filter(|_| admitted.is_ok()) {
                Some(loan) => staging.add(first, loan, digest),
                None => staging.decline(),
            }
        }
        admitted.map(|_| STAGED)
    }
    /// Answers `Accept`. The last admission, the comparison of the base and the change are one step.
    pub(super) async fn accept(self: &Rc<Self>, route: Route, key: &Key, record: &Record) -> Result<Answer, Refusal> {
        check_space(key)?;
        let mut at = self.admit(route, key)?;
        if let Some(answer) = self.contents.borrow_mut().why_unchanged(key, record, at) {
            return Ok(answer);
        }
        let mut body = None;
        if let (Kind::Data, Shard::Inline(bytes) | Shard::Copied(bytes)) = (record.kind, &record.shard) {
            body = self.inline_body(key, record, bytes, at.now).await;
            if bytes.len() > RESIDENT_BYTES {
                at = self.admit(route, key)?;
                if let Some(answer) = self.contents.borrow_mut().why_unchanged(key, record, at) {
                    return Ok(answer);
                }
            }
        }
        let mut contents = self.contents.borrow_mut();
        let staging = contents.staged.remove(&record.write_id);
        let body = match record.shard {
            Shard::None | Shard::Staged { length: 0 } => Some(Body::default()),
            Shard::Staged { length } => staging.and_then(|staging| staging.into_body(key, length, record.coding.block_shift)),
            Shard::Inline(_) | Shard::Copied(_) | Shard::Held => body,
        };
        let answer = if record.kind == Kind::Tombstone {
            contents.delete(key, at.now);
            Answer::Ack
        } else {
            let in_bucket = body.zip(contents.buckets.get(&key.bucket));
            let version = in_bucket.map(|(body, bucket)| Version::new(self.next_serial(), key, record, body, &bucket.footprint));
            if version.is_some_and(|version| contents.store(key, version, at)) {
                Answer::Ack
            } else {
                contents.decline(key, record.write_id, at.now);
                Answer::Declined
            }
        };
        drop(contents);
        self.report_memory();
        Ok(answer)
    }
    /// Stores bytes that came with their record. It waits only for more than `RESIDENT_BYTES`.
    async fn inline_body(&self, key: &Key, record: &Record, bytes: &Bytes, now: Duration) -> Option<Body> {
        let length = bytes.len() as u64;
        let _reserved = {
            let mut contents = self.contents.borrow_mut();
            contents.fit_share(key, record.write_id, length, now).then_some(())?;
            contents.buckets.get(&key.bucket)?.reserved.charge(length)
        };
        let mut body = Body {
            bytes: length,
            ..Body::default()
        };
        if bytes.len() <= RESIDENT_BYTES {
            body.resident = (length > 0).then(|| Block::new(Bytes::copy_from_slice(bytes)));
            body.digest = digest(0, body.resident.as_slice());
            return Some(body);
        }
        let chunk = match record.coding.block_shift {
            0 => Chunk::new(bytes, *STAGED_BLOCK_SHIFTS.end()),
            shift if STAGED_BLOCK_SHIFTS.contains(&shift) => Chunk::new(bytes, shift),
            _ => return None,
        };
        body.digest = digest(0, &chunk.blocks);
        let loan = self.write_device(key.bucket, &chunk).await?;
        body.pieces = vec![Piece { first: 0, loan }];
        Some(body)
    }
    /// Writes a chunk within the daily limit, and evicts while the drive lends no more space.
    async fn write_device(&self, bucket: u64, chunk: &Chunk) -> Option<Rc<Loan>> {
        let (bytes, buckets) = (chunk.len() as u64, self.contents.borrow().buckets.len());
        if !self.write_limit.borrow_mut().take(bucket, buckets, bytes, self.moment().now) {
            return None;
        }
        for _ in 0..MAX_ROUNDS {
            match self.loans.store(&chunk.blocks).await {
                Ok(loan) => return Some(loan),
                Err(NotStored::Failed) => return None,
                Err(NotStored::NoSpace) => {}
            }
            if self.loans.borrowed_bytes() == 0 || !self.contents.borrow_mut().free_space(bucket, bytes, self.moment().now) {
                break;
            }
        }
        self.write_limit.borrow_mut().refund(bucket, bytes);
        None
    }
}
