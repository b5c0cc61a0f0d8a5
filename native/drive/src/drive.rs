//! The drive's public interface: open, status, close.

pub mod handoff;
pub mod healing;
pub mod membership;
pub mod requests;
pub mod rollback;
pub mod takes_writes;

use crate::device::options::{DriveOptions, Tuning};
use crate::discarder::DiscardOptions;
use crate::format::Identity;
use crate::health::latency::LatencySnapshot;
use crate::health::rebuilding::RebuildProgress;
use crate::health::state::{DriveState, OpenError};
use crate::parts::Parts;
use crate::parts::memory::DriveMemory;
use crate::parts::status::Over;
use crate::protocol::{Answer, Ballot, CacheUsage, Key};
use crate::recovery::open::{Handover, open};
use futures_util::future::LocalBoxFuture;
use openlake_io::{DurabilityClass, Runtime, StorageInfo};
use std::rc::Rc;
use std::time::Duration;

/// A record without its shard, if key and metadata are short. It stands for the rows that no run holds yet.
const USUAL_RECORD_BYTES: u64 = 230;
/// By how much a record without its shard exceeds its row in a run, which has the same key and metadata.
const RECORD_BEYOND_ROW_BYTES: u64 = 90;

/// Counters and state for status and metrics.
#[derive(Clone, Debug)]
pub struct DriveStatus {
    pub identity: Identity,
    pub state: DriveState,
    pub durability_class: DurabilityClass,
    pub storage: StorageInfo,
    /// Warnings about its underlying storage; the drive serves regardless.
    pub warnings: Vec<String>,
    pub boot: u32,
    pub keys: u64,
    pub capacity_bytes: u64,
    pub used_bytes: u64,
    /// Those of them that no compaction frees.
    pub live_bytes: u64,
    /// About how many of the live bytes are not shards: the headers, keys and metadata of records, and the index.
    pub record_bytes: u64,
    /// It takes no new data until some is deleted.
    pub full: bool,
    pub reads: u64,
    pub read_bytes: u64,
    pub writes: u64,
    pub written_bytes: u64,
    pub flushes: u64,
    pub discards: u64,
    pub discarded_bytes: u64,
    pub failed_discards: u64,
    /// How often it was taken back into service after a rollback.
    pub rollbacks: u64,
    /// An upper bound on the free space that awaits its discard.
    pub discard_pending_bytes: u64,
    pub batches: u64,
    pub records: u64,
    pub errors: u64,
    pub corrupt_blocks: u64,
    /// Bytes of live records that the cleaner has copied.
    pub compacted_bytes: u64,
    pub cache_hits: u64,
    pub cache_misses: u64,
    pub read_latency: LatencySnapshot,
    pub write_latency: LatencySnapshot,
    pub flush_latency: LatencySnapshot,
    /// What memory is used for, and how much of it may be.
    pub memory: DriveMemory,
    /// Requests that waited because too many rows were unwritten.
    pub memory_waits: u64,
    /// How far the rebuild of the index is that keeps the drive from serving.
    pub rebuild: Option<RebuildProgress>,
    /// The counters of cache buckets, by bucket id.
    pub cache_buckets: Vec<(u64, CacheUsage)>,
    /// Free space that cache buckets occupy. It is no part of `used_bytes`.
    pub borrowed_bytes: u64,
}

/// An open drive. A cheap handle; all clones are the same drive. When the last one goes, the drive's tasks end.
#[derive(Clone)]
pub struct Drive {
    handle: Rc<Handle>,
}

struct Handle {
    parts: Rc<Parts>,
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.parts.stop();
    }
}

impl Drive {
    /// Opens (or, where allowed, formats) a drive and recovers its log: every acknowledged record is there afterwards.
    pub fn open(runtime: &Runtime, options: DriveOptions) -> LocalBoxFuture<'_, Result<Drive, OpenError>> {
        Box::pin(async move { Drive::open_tuned(runtime, options, Tuning::default()).await })
    }
    /// The same with sizes that tests make small.
    pub fn open_tuned(runtime: &Runtime, options: DriveOptions, tuning: Tuning) -> LocalBoxFuture<'_, Result<Drive, OpenError>> {
        Box::pin(async move { Ok(Drive::of(open(runtime, options, tuning, Handover::Complete).await?)) })
    }
    /// Like [`Drive::open`], but does not wait for an index rebuild or a slow device: such a drive reports its identity, and fails every
    /// request until [`Drive::serving`]. One that does not even report that times out.
    pub fn open_early(runtime: &Runtime, options: DriveOptions) -> LocalBoxFuture<'_, Result<Drive, OpenError>> {
        Box::pin(async move { Drive::open_early_tuned(runtime, options, Tuning::default()).await })
    }
    /// The same with sizes that tests make small.
    pub fn open_early_tuned(runtime: &Runtime, options: DriveOptions, tuning: Tuning) -> LocalBoxFuture<'_, Result<Drive, OpenError>> {
        Box::pin(async move { Ok(Drive::of(open(runtime, options, tuning, Handover::Early).await?)) })
    }
    /// Like [`Drive::open_early`] while other drives already serve: a device that hangs is waited for.
    pub fn open_late(runtime: &Runtime, options: DriveOptions) -> LocalBoxFuture<'_, Result<Drive, OpenError>> {
        Box::pin(async move { Ok(Drive::of(open(runtime, options, Tuning::default(), Handover::Late).await?)) })
    }
    fn of(parts: Rc<Parts>) -> Drive {
        Drive {
            handle: Rc::new(Handle { parts }),
        }
    }
    /// Waits until the drive serves; or why it never will.
    pub fn serving(&self) -> LocalBoxFuture<'_, Result<(), OpenError>> {
        Box::pin(async move { self.handle.parts.rebuilding.over().await })
    }
    pub(crate) fn refuse_unless_serving(&self) -> Result<(), String> {
        self.handle.parts.rebuilding.reason().map_or(Ok(()), Err)
    }
    /// Runs `work`, unless the drive does not serve yet.
    fn if_serving<'a, T>(&'a self, work: impl Future<Output = Result<T, Answer>> + 'a) -> LocalBoxFuture<'a, Result<T, Answer>> {
        Box::pin(async move {
            self.refuse_unless_serving().map_err(Answer::Failed)?;
            work.await
        })
    }
    pub(crate) fn parts(&self) -> &Rc<Parts> {
        &self.handle.parts
    }
    /// Who it is.
    pub fn identity(&self) -> Identity {
        self.handle.parts.ownership.identity()
    }
    /// The node's boot number as persisted on this drive.
    pub fn boot(&self) -> u32 {
        let parts = &self.handle.parts;
        parts.rebuilding.boot().unwrap_or_else(|| parts.acceptor.state().boot)
    }
    /// Keys whose newest record has had no commit mark for longer than `age`, at most `limit`: to be resolved with the set.
    pub fn unresolved(&self, age: Duration, limit: usize) -> Vec<(Key, Ballot)> {
        let parts = &self.handle.parts;
        parts.marks.unresolved_since(age, limit, |key| !parts.handoff.has_moved(key))
    }
    /// Looks whether its files are still where they were opened; a drive whose files are not takes no more writes, as what is written to
    /// them is gone when the process ends. Asks the filesystem what it has in memory, nothing of the device.
    pub fn check_place(&self) {
        self.handle.parts.check_place();
    }
    /// Why the drive is permanently out of service, if so: it never served, it was replaced, or its disk was removed. One that only rejects
    /// writes can still be read.
    pub fn why_over(&self) -> Option<Over> {
        self.handle.parts.why_over()
    }
    /// Requests so far that read what it holds or bring more.
    pub fn requests(&self) -> u64 {
        self.handle.parts.health.counters.requests.get()
    }
    /// State and counters.
    pub fn status(&self) -> DriveStatus {
        let parts = &self.handle.parts;
        let counters = &parts.health.counters;
        let (keys, runs_bytes) = (parts.index.borrow().keys(), parts.index.runs_bytes());
        let live_bytes = parts.volume.space().live_log_bytes() + parts.volume.space().used_granule_bytes();
        DriveStatus {
            identity: self.identity(),
            state: parts.state(),
            durability_class: parts.storage.info.durability_class(),
            storage: parts.storage.info.clone(),
            warnings: parts.storage.warnings.clone(),
            boot: self.boot(),
            keys,
            capacity_bytes: parts.io.geometry().capacity_bytes(),
            used_bytes: parts.volume.space().used_bytes(),
            live_bytes,
            record_bytes: runs_bytes + (keys * USUAL_RECORD_BYTES).max(runs_bytes + keys * RECORD_BEYOND_ROW_BYTES),
            full: parts.capacity.is_full(),
            reads: counters.reads.get(),
            read_bytes: counters.read_bytes.get(),
            writes: counters.writes.get(),
            written_bytes: counters.written_bytes.get(),
            flushes: counters.flushes.get(),
            discards: counters.discards.get(),
            discarded_bytes: counters.discarded_bytes.get(),
            failed_discards: counters.failed_discards.get(),
            rollbacks: counters.rollbacks.get(),
            discard_pending_bytes: parts.discarder.pending_bytes(),
            batches: counters.batches.get(),
            records: counters.records.get(),
            errors: counters.errors.get(),
            corrupt_blocks: counters.corrupt_blocks.get(),
            compacted_bytes: parts.cleaner.moved_bytes.get(),
            cache_hits: counters.cache_hits.get(),
            cache_misses: counters.cache_misses.get(),
            read_latency: counters.read_latency.snapshot(),
            write_latency: counters.write_latency.snapshot(),
            flush_latency: counters.flush_latency.snapshot(),
            memory: parts.memory(),
            memory_waits: counters.memory_waits.get(),
            rebuild: parts.rebuilding.progress(),
            cache_buckets: parts.cache.usage(),
            borrowed_bytes: parts.loans.borrowed_bytes(),
        }
    }
    /// Limits the bytes that cache buckets write to the device in a day. 0: no limit. `None`: by its capacity.
    pub fn set_cache_bytes_per_day(&self, bytes: Option<u64>) {
        let parts = &self.handle.parts;
        parts.cache.set_bytes_per_day(bytes, parts.io.geometry().capacity_bytes());
    }
    /// Discards free space from the time that the drive serves, if the options apply to it. Without this call it discards nothing.
    pub fn start_discards(&self, options: DiscardOptions) {
        let parts = self.handle.parts.clone();
        self.handle.parts.runtime.spawn(async move {
            if parts.rebuilding.over().await.is_ok() {
                parts.discarder.run(options).await;
            }
        });
    }
    /// The ids of the cache buckets that it knows.
    pub fn cache_bucket_ids(&self) -> Vec<u64> {
        self.handle.parts.cache.bucket_ids()
    }
    /// Frees all that it holds of a deleted cache bucket.
    pub fn forget_cache_bucket(&self, id: u64) -> LocalBoxFuture<'_, ()> {
        Box::pin(self.handle.parts.cache.forget(id))
    }
    /// Ends its tasks at once, as the end of the process would: for one that is of no more use. Its files are closed with their last user.
    pub fn abandon(&self) {
        self.handle.parts.stop();
    }
    /// Whether it was closed or abandoned.
    pub fn is_closed(&self) -> bool {
        self.handle.parts.health.is_closed()
    }
    /// Writes pending marks and a clean-shutdown root; the drive answers `Failed` afterwards.
    pub fn close(&self) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            if !self.handle.parts.end_rebuild().await {
                if self.handle.parts.state() == DriveState::Healthy {
                    self.handle.parts.ownership.watermarks.store_witnessed().await;
                }
                self.handle.parts.close().await;
            }
        })
    }
}
