//! All that the cache holds, and what it evicts to make room. Nothing here waits, so each call is one atomic step.

use crate::cache::bucket::{Bucket, Moment, Row, Unit};
use crate::cache::hot::Hot;
use crate::cache::meter::Meter;
use crate::cache::retired::Retired;
use crate::cache::staging::Staging;
use crate::protocol::{Key, Space, WriteId};
use std::collections::BTreeMap;
use std::time::Duration;

/// A HEAD or `exists` pins what it finds, so that the GET that follows finds it too.
pub(super) const LOOKUP_PIN: Duration = Duration::from_secs(10);
/// A block read pins its object until the next read of the same GET.
pub(super) const READ_PIN: Duration = Duration::from_secs(2);
/// A write pins its open upload until the next part. A staged write that is silent for as long gives way to others.
pub(super) const WRITE_PIN: Duration = Duration::from_secs(60);
const MIN_INDEX_BYTES: u64 = 256 << 10;

pub(super) struct Contents {
    pub buckets: BTreeMap<u64, Bucket>,
    pub staged: BTreeMap<WriteId, Staging>,
    pub retired: Retired,
    pub hot: Hot,
    /// Memory of rows, retired versions and staged writes.
    pub index: Meter,
    pub index_limit_bytes: u64,
}

impl Contents {
    /// `memory_bytes`: the budget of the record cache, of which it takes up to three quarters.
    pub fn new(memory_bytes: u64) -> Contents {
        Contents {
            buckets: BTreeMap::new(),
            staged: BTreeMap::new(),
            retired: Retired::default(),
            hot: Hot::new(memory_bytes / 4),
            index: Meter::default(),
            index_limit_bytes: (memory_bytes / 2).max(MIN_INDEX_BYTES),
        }
    }
    /// The row of a name. A stale one is evicted instead.
    pub fn find(&mut self, bucket: u64, space: Space, name: &[u8], at: Moment) -> Option<Row> {
        let bucket = self.buckets.get(&bucket)?;
        let row = bucket.get(space, name)?.clone();
        if bucket.is_stale(&row.unit, at) {
            self.evict(&row.unit, at.now);
            return None;
        }
        Some(row)
    }
    /// Removes one row, and leaves its unit.
    pub fn remove_row(&mut self, key: &Key, now: Duration) {
        let row = self.buckets.get_mut(&key.bucket).and_then(|bucket| bucket.remove(key));
        if let Some(row) = row.and_then(|row| self.retired.keep(key, row, now)) {
            self.hot.forget(&row.version);
        }
    }
    /// Removes a unit with all its rows. False: it was removed before.
    pub fn remove_unit(&mut self, unit: &Unit, now: Duration) -> bool {
        let id = unit.item.key.bucket;
        let Some(bucket) = self.buckets.get_mut(&id) else { return false };
        let members = bucket.members(unit).map(|(space, name, _)| Key::new(id, space, name.clone()));
        let keys: Vec<Key> = members.collect();
        bucket.queue.remove(unit);
        keys.iter().for_each(|key| self.remove_row(key, now));
        !keys.is_empty()
    }
    /// The same, counted as an eviction.
    pub fn evict(&mut self, unit: &Unit, now: Duration) {
        if self.remove_unit(unit, now)
            && let Some(bucket) = self.buckets.get_mut(&unit.item.key.bucket)
        {
            bucket.usage.evictions += 1;
            bucket.usage.eviction_age_ms += now.saturating_sub(unit.item.written_at.get()).as_millis() as u64;
        }
    }
    /// Evicts the next unit of a bucket, and returns its bytes. `None`: all are pinned.
    pub fn evict_next(&mut self, bucket: u64, now: Duration) -> Option<u64> {
        let victim = self.buckets.get_mut(&bucket)?.queue.victim(now)?;
        let bytes = victim.item.bytes.get();
        self.evict(&victim, now);
        Some(bytes)
    }
    /// Drops a retired version that has not been read for `idle`, and returns its bytes.
    pub fn drop_retired(&mut self, idle: Duration, now: Duration) -> Option<u64> {
        let row = self.retired.pop(idle, now)?;
        self.hot.forget(&row.version);
        Some(row.version.body.bytes)
    }
    /// Drops the staged writes that `is_dropped` selects. False: there was none.
    pub fn drop_staged(&mut self, is_dropped: impl Fn(&Staging) -> bool) -> bool {
        let before = self.staged.len();
        self.staged.retain(|_, staging| !is_dropped(staging));
        self.staged.len() < before
    }
    /// Drops a bucket's staged writes that have been silent for `idle`. False: there was none.
    pub fn drop_staged_of(&mut self, bucket: u64, idle: Duration, now: Duration) -> bool {
        self.drop_staged(|staging| staging.key.bucket == bucket && now >= staging.touched_at + idle)
    }
    /// Evicts until `bytes` more of a write fit into the bucket's share. False: it is declined.
    pub fn fit_share(&mut self, key: &Key, write_id: WriteId, bytes: u64, now: Duration) -> bool {
        let Some(bucket) = self.buckets.get(&key.bucket) else {
            return false;
        };
        let upload = bucket.upload_of(key, write_id);
        match &upload {
            Some(unit) if unit.item.is_complete.get() => {}
            Some(unit) => unit.pin(now + WRITE_PIN),
            None if key.space == Space::Part => return false,
            None => {}
        }
        let reserved: u64 = match upload.as_ref().filter(|_| key.space == Space::Part) {
            // Parts are uploaded in parallel.
            Some(unit) => {
                let is_part = |staging: &&Staging| staging.key.bucket == key.bucket && staging.key.name.starts_with(&unit.item.key.name);
                self.staged.values().filter(is_part).map(Staging::reserved_bytes).sum()
            }
            None => self.staged.get(&write_id).map_or(0, Staging::reserved_bytes),
        };
        let stored = upload.map_or(0, |unit| unit.item.bytes.get());
        let own = stored + reserved + bytes;
        // The record and the manifest of an upload are no part of its object's size.
        let is_payload = key.space == Space::Part || stored == 0;
        if is_payload && own > bucket.limits.max_bytes {
            return false;
        }
        let limit = bucket.limits.share_bytes.max(own);
        while let Some(bucket) = self.buckets.get(&key.bucket) {
            // The object that this write replaces may be pinned, but its bytes will be free.
            let replaced = bucket.get(key.space, &key.name).filter(|_| key.space == Space::Object);
            let kept = bucket.usage.bytes - replaced.map_or(0, |row| row.unit.item.bytes.get());
            let in_progress = bucket.reserved.bytes() + bytes;
            if bytes == 0 || kept + in_progress <= limit {
                return true;
            }
            let has_evicted = stored + in_progress <= limit && self.evict_next(key.bucket, now).is_some();
            if !has_evicted && !self.drop_staged_of(key.bucket, WRITE_PIN, now) {
                break;
            }
        }
        false
    }
}
