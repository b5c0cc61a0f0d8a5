//! The drive as the home of cache keys: one copy of each, indexed in memory only, in space that durable data can take back (cache.md).
//!
//! ```text
//!   requests    read, write, list, upkeep     wait for the device, and are admitted again after every wait
//!      |
//!   contents    commit, fairness              decide and evict, in atomic steps
//!      |
//!   bucket      staging, retired, hot         rows and units; writes in progress; versions still being read; blocks in memory
//!      |
//!   policy      version, meter, write_limit
//! ```

mod bucket;
mod commit;
mod contents;
mod fairness;
mod hot;
mod list;
mod meter;
mod policy;
mod read;
mod requests;
mod retired;
mod staging;
mod upkeep;
mod version;
mod write;
mod write_limit;

use crate::cache::bucket::{Bucket, Moment};
use crate::cache::contents::Contents;
use crate::cache::write_limit::WriteLimit;
use crate::device::io::DriveIo;
use crate::handoff::Handoff;
use crate::health::Health;
use crate::loans::Loans;
use crate::mutation::{Mutation, is_on};
use crate::ownership::Ownership;
use crate::protocol::{Answer, CacheUsage, Key, LOCAL_BUCKET, RESERVED_BUCKET, Route, WriteId};
use crate::shards::read::ShardReader;
use crate::volume::DeviceParts;
use openlake_io::{Instant, Runtime};
use std::cell::{Cell, RefCell};
use std::rc::Rc;

/// The answer to a request that is not served.
type Refusal = Box<Answer>;

/// The cache buckets of one drive.
pub(crate) struct CacheBuckets {
    runtime: Runtime,
    io: Rc<DriveIo>,
    health: Rc<Health>,
    loans: Rc<Loans>,
    reader: Rc<ShardReader>,
    ownership: Rc<Ownership>,
    handoff: Rc<Handoff>,
    opened_at: Instant,
    memory_bytes: u64,
    /// Of the slot, by the set's cache record. 0 after a start.
    generation: Cell<u64>,
    serials: Cell<u64>,
    has_upkeep: Cell<bool>,
    contents: RefCell<Contents>,
    write_limit: RefCell<WriteLimit>,
}

impl CacheBuckets {
    /// Empty. Its memory comes out of the budget of `reader`.
    pub fn new(device: DeviceParts, loans: &Rc<Loans>, reader: &Rc<ShardReader>, ownership: &Rc<Ownership>, handoff: &Rc<Handoff>) -> Self {
        let memory_bytes = reader.budget_bytes();
        CacheBuckets {
            runtime: device.runtime.clone(),
            io: device.io.clone(),
            health: device.health.clone(),
            loans: loans.clone(),
            reader: reader.clone(),
            ownership: ownership.clone(),
            handoff: handoff.clone(),
            opened_at: device.runtime.now(),
            memory_bytes,
            generation: Cell::new(0),
            serials: Cell::new(0),
            has_upkeep: Cell::new(false),
            contents: RefCell::new(Contents::new(memory_bytes)),
            write_limit: RefCell::default(),
        }
    }
    /// Limits the bytes written to the device. 0: no limit. `None`: by its capacity.
    pub fn set_bytes_per_day(&self, bytes: Option<u64>, capacity_bytes: u64) {
        let bytes = bytes.unwrap_or_else(|| write_limit::default_bytes_per_day(capacity_bytes));
        self.write_limit.borrow_mut().set(bytes);
    }
    /// The counters of all buckets, by id.
    pub fn usage(&self) -> Vec<(u64, CacheUsage)> {
        self.contents
            .borrow()
            .buckets
            .iter()
            .map(|(id, bucket)| (*id, bucket.usage))
            .collect()
    }
    /// Frees staged bytes that no accept will follow.
    pub fn unstage(&self, write_id: WriteId) {
        self.contents.borrow_mut().staged.remove(&write_id);
    }
    fn moment(&self) -> Moment {
        Moment {
            now: self.runtime.now().since(self.opened_at),
            revocations: self.loans.revocations(),
        }
    }
    fn next_serial(&self) -> u64 {
        self.serials.replace(self.serials.get() + 1)
    }
    /// Shrinks the record cache by the memory in use here.
    fn report_memory(&self) {
        let contents = self.contents.borrow();
        self.reader.lend_memory(contents.index.bytes() + contents.hot.bytes());
    }
    /// Why the drive serves no cache request. Any of this can happen while a request waits.
    fn why_out_of_service(&self) -> Option<Answer> {
        let closed = || (self.health.is_closed() || self.health.is_closing()).then(|| "the drive is closed".to_owned());
        let reason = self.health.failure().or_else(closed).or_else(|| self.ownership.superseded());
        reason.map(Answer::Failed)
    }
    /// Admits a request about a key. It passes a seal, for which its coordinator has waited.
    fn admit(self: &Rc<Self>, route: Route, key: &Key) -> Result<Moment, Refusal> {
        self.enter(route, key.bucket, self.handoff.why_unavailable(route, key, true))
    }
    /// Admits a request about many keys. The caller omits those that have moved.
    fn admit_many(self: &Rc<Self>, route: Route, bucket: u64) -> Result<Moment, Refusal> {
        self.enter(route, bucket, self.handoff.why_misrouted(route))
    }
    /// Adopts the generation and the limits of a request, unless it is refused.
    fn enter(self: &Rc<Self>, route: Route, id: u64, misrouted: Option<Answer>) -> Result<Moment, Refusal> {
        if let Some(refusal) = self.why_out_of_service().or(misrouted) {
            return Err(refusal.into());
        }
        let Some(limits) = route.cache else {
            return Err(Answer::Failed("the request has no cache route: expected a generation and limits".to_owned()).into());
        };
        if id == RESERVED_BUCKET || id >= LOCAL_BUCKET {
            return Err(Answer::Failed(format!("bucket {id} is reserved: expected a cache bucket")).into());
        }
        let (asked, own) = (limits.generation, self.generation.get());
        if asked < own {
            return Err(Answer::Wrong(format!("the drive serves cache generation {own}, not {asked}")).into());
        }
        if asked > own {
            self.generation.set(asked);
            if !is_on(Mutation::CacheKeepsGeneration) {
                self.empty();
            }
        }
        self.start_upkeep();
        let (at, mut contents) = (self.moment(), self.contents.borrow_mut());
        let Contents { buckets, index, .. } = &mut *contents;
        let bucket = buckets.entry(id).or_insert_with(|| Bucket::new(limits, index));
        if bucket.limits != limits {
            bucket.set_limits(limits, self.handoff.is_gaining_keys());
        }
        bucket.asked_at = at.now;
        Ok(at)
    }
}
