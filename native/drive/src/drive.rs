//! The drive's public interface: open, requests, status, close.

pub mod healing;
pub mod membership;
pub mod takes_writes;

use crate::device::options::{DriveOptions, Tuning};
use crate::format::Identity;
use crate::health::latency::LatencySnapshot;
use crate::health::rebuilding::RebuildProgress;
use crate::health::state::{DriveState, OpenError};
use crate::parts::Parts;
use crate::parts::memory::DriveMemory;
use crate::parts::status::Over;
use crate::protocol::{Answer, Ballot, Key, Request, Want};
use crate::queries::copy::HeldBlocks;
use crate::recovery::open::{Handover, open};
use crate::volume::staged::StagePart;
use futures_util::future::LocalBoxFuture;
use openlake_io::{DurabilityClass, Runtime, StorageInfo};
use std::rc::Rc;
use std::time::Duration;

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
    /// It takes no new data until some is deleted.
    pub full: bool,
    pub reads: u64,
    pub read_bytes: u64,
    pub writes: u64,
    pub written_bytes: u64,
    pub flushes: u64,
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
    /// Answers a read or a commit mark at once, if memory holds all that it needs.
    pub fn answer_in_memory(&self, request: &Request) -> Option<Answer> {
        let parts = &self.handle.parts;
        match request {
            Request::Read { key, want } if self.why_refused(request).is_none() => {
                let answer = parts.queries.read_in_memory(key, *want)?;
                self.note_read(request);
                parts.health.counters.requests.add(1);
                Some(answer)
            }
            Request::MarkCommitted { key, ballot } if self.why_refused(request).is_none() && parts.io.why_silent().is_none() => {
                parts.acceptor.commit_in_memory(key, *ballot)
            }
            _ => None,
        }
    }
    /// Records reads of parts of multipart objects.
    fn note_read(&self, request: &Request) {
        let parts = &self.handle.parts;
        if let Request::Read {
            key,
            want: Want::Blocks { .. },
        }
        | Request::Blocks { key, .. }
        | Request::StageCopy { source: key, .. } = request
        {
            parts.queries.part_reads.note(key, &parts.runtime);
        }
    }
    /// Why the drive answers nothing, or not this.
    fn why_refused(&self, request: &Request) -> Option<Answer> {
        let parts = &self.handle.parts;
        if parts.health.is_closed() || parts.health.is_closing() {
            return Some(Answer::Failed("the drive is closed".to_owned()));
        }
        let is_about_slots = matches!(request, Request::SlotOwnership { .. });
        let ownership = &parts.ownership;
        let out_of_service = parts.rebuilding.reason().or_else(|| ownership.superseded());
        if out_of_service.is_none() && ownership.is_blank() {
            return Some(Answer::Blank);
        }
        out_of_service
            .or_else(|| ownership.why_silent().filter(|_| !is_about_slots).map(str::to_owned))
            .map(Answer::Failed)
    }
    /// Decides one request (atomically per key) and answers when the answer is durable where it must be.
    pub fn handle(&self, request: Request) -> LocalBoxFuture<'static, Answer> {
        self.note_read(&request);
        self.handle_own(request)
    }
    /// The same for a request of the drive's healer, whose reads of parts do not count as clients'.
    pub fn handle_own(&self, request: Request) -> LocalBoxFuture<'static, Answer> {
        let drive = self.clone();
        Box::pin(async move {
            if let Some(refusal) = drive.why_refused(&request) {
                return refusal;
            }
            let parts = &drive.handle.parts;
            if let Some(text) = parts.io.why_silent() {
                match request {
                    Request::Missed { .. } | Request::Unstage { .. } => {}
                    // Whatever else waited for the device would only pile up.
                    other => return drive.answer_in_memory(&other).unwrap_or(Answer::Failed(text)),
                }
            }
            if let Request::Read { .. } | Request::Blocks { .. } | Request::Stage { .. } | Request::Accept { .. } = &request {
                parts.health.counters.requests.add(1);
            }
            let (acceptor, queries) = (&parts.acceptor, &parts.queries);
            // A future is as large as its largest branch. The boxes keep it small for accepts, which are the most frequent.
            match request {
                Request::Read { key, want } => Box::pin(queries.read(key, want)).await,
                Request::Blocks {
                    key,
                    write_id,
                    first,
                    count,
                } => Box::pin(queries.read_by_write_id(key, write_id, first, count)).await,
                Request::Stage {
                    key,
                    write_id,
                    block_shift,
                    shard_length,
                    offset,
                    chunk,
                } => {
                    let part = StagePart {
                        write_id,
                        block_shift,
                        shard_length,
                        offset,
                        chunk,
                    };
                    Box::pin(acceptor.stage(key, part)).await
                }
                Request::StageCopy {
                    key,
                    write_id,
                    source,
                    source_write_id,
                    first,
                    count,
                } => {
                    let blocks = HeldBlocks {
                        key: source,
                        write_id: source_write_id,
                        first,
                        count,
                    };
                    Box::pin(queries.stage_copy(key, write_id, blocks)).await
                }
                Request::StageShare {
                    key,
                    write_id,
                    source,
                    source_write_id,
                } => Box::pin(queries.stage_share(key, write_id, (source, source_write_id))).await,
                Request::Unstage { write_id } => {
                    parts.volume.unstage(write_id);
                    Answer::Nothing
                }
                Request::Prepare { key, ballot } => Box::pin(acceptor.prepare(key, ballot)).await,
                Request::Accept { key, record } => acceptor.accept(key, record).await,
                Request::MarkCommitted { key, ballot } => acceptor.commit(&key, ballot).await,
                Request::Drop { key, ballot } => Box::pin(acceptor.drop_key(key, ballot)).await,
                Request::Scan {
                    bucket,
                    space,
                    prefix,
                    from,
                    limit,
                } => Box::pin(queries.scan(bucket, space, prefix, from, limit)).await,
                Request::List {
                    bucket,
                    space,
                    prefix,
                    delimiter,
                    from,
                    limit,
                } => Box::pin(queries.list((bucket, space), (prefix, delimiter), from, limit)).await,
                Request::Barrier { min_ballot } => Box::pin(acceptor.barrier(min_ballot)).await,
                Request::NextSpace { after } => Box::pin(queries.next_space(after)).await,
                Request::HealScan {
                    bucket,
                    space,
                    from,
                    limit,
                    barrier,
                } => Box::pin(queries.heal_scan((bucket, space), from, limit, barrier)).await,
                Request::InlineShards { names } => Box::pin(queries.inline_shards(names)).await,
                Request::Digest { bucket, space, from, to } => Box::pin(queries.digest(bucket, space, from, to)).await,
                Request::Missed { keys, lost } => {
                    parts.repairs.note_missed(keys, lost);
                    Answer::Ack
                }
                Request::Usage { from, limit } => queries.usage(from, limit),
                Request::SlotOwnership { step } => Box::pin(parts.ownership.answer(step)).await,
            }
        })
    }
    pub(crate) fn refuse_unless_serving(&self) -> Result<(), String> {
        self.handle.parts.rebuilding.reason().map_or(Ok(()), Err)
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
        self.handle.parts.marks.unresolved_since(age, limit)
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
        DriveStatus {
            identity: self.identity(),
            state: parts.state(),
            durability_class: parts.storage.info.durability_class(),
            storage: parts.storage.info.clone(),
            warnings: parts.storage.warnings.clone(),
            boot: self.boot(),
            keys: parts.index.borrow().keys(),
            capacity_bytes: parts.io.geometry().capacity_bytes(),
            used_bytes: parts.volume.space().used_bytes(),
            full: parts.capacity.is_full(),
            reads: counters.reads.get(),
            read_bytes: counters.read_bytes.get(),
            writes: counters.writes.get(),
            written_bytes: counters.written_bytes.get(),
            flushes: counters.flushes.get(),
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
        }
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
                self.handle.parts.close().await;
            }
        })
    }
}
