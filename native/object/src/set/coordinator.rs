//! One core's coordinator: what every operation on any key needs.

use crate::body::memory::{BodyBudget, Hold};
use crate::body::wrapping_keys::WrappingKeys;
use crate::error::StoreError;
use crate::requester::account::has_client_gone;
use crate::set::ballots::{Ballots, ballot_boot};
use crate::set::bucket_view::{BucketView, SignerView};
use crate::set::cache_slot::record::CacheRecords;
use crate::set::client_latency::CoreLatency;
use crate::set::cluster_version::RecordedVersion;
use crate::set::degraded_reads::DegradedReads;
use crate::set::drive_queues::DriveQueues;
use crate::set::hedge_budget::HedgeBudget;
use crate::set::hints::Hints;
use crate::set::key_queue::KeyQueue;
use crate::set::manifest_cache::ManifestCache;
use crate::set::narrow_coding;
use crate::set::node_work::CoreWork;
use crate::set::read_load::ReadLoad;
use crate::set::recent_reads::RecentReads;
use crate::set::routing::Routing;
use crate::set::slot_calls::SlotCalls;
use crate::set::slot_health::SlotHealth;
use crate::set::slots::Slots;
use crate::set::slow_members::SlowMembers;
use foldhash::HashMap;
use futures_util::future::LocalBoxFuture;
use openlake_drive::{Ballot, WriteId};
use openlake_encryption::KeyRing;
use openlake_erasure::Code;
use openlake_io::{Instant, Runtime};
use openlake_peer::SlotId;
use openlake_qos::Direction;
use std::cell::{Cell, OnceCell, RefCell};
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::time::Duration;

/// Reloads the record of a bucket for a request that met a newer revision. A trait, because buckets are read through a coordinator and so
/// depend on it.
pub(crate) trait BucketRevisions {
    fn renew(self: Rc<Self>, bucket: u64) -> LocalBoxFuture<'static, Result<BucketView, StoreError>>;
    fn renew_signer(self: Rc<Self>, known: SignerView) -> LocalBoxFuture<'static, Result<SignerView, StoreError>>;
}

/// Enough for a few large versions, or some hundred small ones, at the same time.
const PRESERVE_BYTES: usize = 32 << 20;

/// What a coordinator is, and may use.
pub(crate) struct CoordinatorOptions {
    pub node: u32,
    pub boot: u32,
    /// How long one operation may take in all, without the time that its body takes.
    pub deadline: Duration,
    /// Memory for bodies on their way.
    pub body_bytes: usize,
    pub manifest_bytes: usize,
    pub ballots: Arc<Ballots>,
    pub keys: Arc<KeyRing>,
    pub cluster_version: Arc<RecordedVersion>,
    pub slow_members: Arc<SlowMembers>,
}

/// The mean of the last values; those further back count less.
#[derive(Default)]
pub(crate) struct RunningMean {
    /// Sixteen times the mean.
    scaled: Cell<u64>,
}

impl RunningMean {
    pub fn add(&self, value: u64) {
        let scaled = self.scaled.get();
        self.scaled.set(scaled - scaled / 16 + value);
    }
    pub fn mean(&self) -> u64 {
        self.scaled.get() / 16
    }
}

pub(crate) struct Coordinator {
    pub runtime: Runtime,
    pub slots: Rc<dyn Slots>,
    pub deadline: Duration,
    pub slot_health: SlotHealth,
    pub routing: RefCell<Routing>,
    /// A placement epoch that enough sets have entered, so that the copies of earlier ones cannot be read.
    pub entered_epoch: Cell<u32>,
    pub key_queue: KeyQueue,
    pub hints: Hints,
    pub body_budget: Rc<BodyBudget>,
    /// Memory for versions that are being preserved. The writer already holds memory for its own body, and must not wait on that budget
    /// again.
    pub preserve_budget: Rc<BodyBudget>,
    pub drive_queues: DriveQueues,
    pub hedge_budget: HedgeBudget,
    pub read_load: RefCell<ReadLoad>,
    /// Requests of clients that move bytes, so far: healing steps back while there are many.
    pub client_requests: Cell<u64>,
    /// Of reads until their first bytes, and of small writes.
    pub client_latency: Arc<CoreLatency>,
    /// Estimate of the bytes that a drive sends with a head, for which reads request grants before the size is known.
    pub first_bytes: RunningMean,
    /// The same for cache buckets.
    pub first_cache_bytes: RunningMean,
    pub cache_records: CacheRecords,
    pub degraded_reads: RefCell<DegradedReads>,
    pub slot_calls: RefCell<SlotCalls>,
    pub work: Arc<CoreWork>,
    pub recent_reads: RecentReads,
    pub manifests: ManifestCache,
    pub keys: WrappingKeys,
    pub node: u32,
    boot: u32,
    ballots: Arc<Ballots>,
    cluster_version: Arc<RecordedVersion>,
    turns: Cell<u64>,
    codes: RefCell<HashMap<(u8, u8), Rc<Code>>>,
    buckets: OnceCell<Weak<dyn BucketRevisions>>,
    on_suspicion: OnceCell<Box<dyn Fn(SlotId)>>,
}

impl Coordinator {
    pub fn new(runtime: &Runtime, slots: Rc<dyn Slots>, options: CoordinatorOptions) -> Rc<Coordinator> {
        let boot = ballot_boot(options.boot, slots.incarnation());
        Rc::new(Coordinator {
            runtime: runtime.clone(),
            slots,
            deadline: options.deadline,
            slot_health: SlotHealth::new(runtime, options.slow_members),
            routing: RefCell::default(),
            entered_epoch: Cell::default(),
            key_queue: KeyQueue::default(),
            hints: Hints::default(),
            hedge_budget: HedgeBudget::default(),
            read_load: RefCell::default(),
            turns: Cell::default(),
            body_budget: BodyBudget::new(options.body_bytes),
            preserve_budget: BodyBudget::new(PRESERVE_BYTES),
            drive_queues: DriveQueues::new(runtime),
            client_requests: Cell::default(),
            client_latency: Arc::default(),
            first_bytes: RunningMean::default(),
            first_cache_bytes: RunningMean::default(),
            cache_records: CacheRecords::default(),
            degraded_reads: RefCell::default(),
            slot_calls: RefCell::default(),
            work: Arc::default(),
            recent_reads: RecentReads::default(),
            manifests: ManifestCache::new(options.manifest_bytes),
            keys: WrappingKeys::new(runtime, options.keys),
            node: options.node,
            boot,
            ballots: options.ballots,
            cluster_version: options.cluster_version,
            codes: RefCell::default(),
            buckets: OnceCell::new(),
            on_suspicion: OnceCell::new(),
        })
    }
    /// Sets what has a slot probed. It is set once.
    pub fn on_suspicion(&self, report: Box<dyn Fn(SlotId)>) {
        let _ = self.on_suspicion.set(report);
    }
    /// A slot may be slow.
    pub fn suspect(&self, slot: SlotId) {
        self.on_suspicion.get().inspect(|report| report(slot));
    }
    /// Sets the reader of bucket records. Without it, requests that meet a newer revision fail.
    pub fn set_buckets(&self, buckets: Weak<dyn BucketRevisions>) {
        // There is one for each coordinator, and it is set once.
        let _ = self.buckets.set(buckets);
    }
    /// A bucket's view according to its current record.
    pub async fn renewed_view(&self, bucket: u64) -> Result<BucketView, StoreError> {
        self.buckets()?.renew(bucket).await
    }
    /// The same for a signer.
    pub async fn renewed_signer(&self, known: SignerView) -> Result<SignerView, StoreError> {
        self.buckets()?.renew_signer(known).await
    }
    fn buckets(&self) -> Result<Rc<dyn BucketRevisions>, StoreError> {
        let buckets = self.buckets.get().and_then(Weak::upgrade);
        buckets.ok_or_else(|| StoreError::Unavailable("the node is shutting down".to_owned()))
    }
    /// The newest protocol version that every node understands. A new stored format may be written only from its version on.
    pub fn cluster_version(&self) -> u8 {
        self.cluster_version.current(&*self.slots)
    }
    pub fn raise_cluster_version(&self, recorded: u8) {
        self.cluster_version.raise(recorded);
    }
    pub fn after(&self, duration: Duration) -> Instant {
        self.runtime.now().after(duration)
    }
    /// A number for each operation. A plain count would repeat with the number of sets, and give each set the same slots in every listing.
    pub fn next_turn(&self) -> u32 {
        self.turns.update(|turns| turns + 1);
        let spread = (self.turns.get() ^ u64::from(self.node) << 40).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        ((spread ^ spread >> 32).wrapping_mul(0xd6e8_feb8_6659_fd93) >> 32) as u32
    }
    /// The time of day as far as it can be trusted, in milliseconds since 1970.
    pub fn wall_ms(&self) -> u64 {
        self.ballots.sound_wall_ms(self.runtime.wall_ms(), self.runtime.now())
    }
    /// A client reads or writes bytes.
    pub fn note_client(&self) {
        self.client_requests.set(self.client_requests.get() + 1);
    }
    /// Records the latency of a client's request that has succeeded.
    pub fn note_served(&self, began: Instant) {
        self.client_latency.record(self.runtime.now().since(began));
    }
    /// Waits for the memory that a client's body needs to make progress.
    pub async fn admit(&self, direction: Direction, bytes: u64) -> Result<Hold, StoreError> {
        let (bytes, began) = (usize::try_from(bytes).unwrap_or(usize::MAX), self.runtime.now());
        let hold = self.body_budget.admit(&self.runtime, direction, bytes, self.deadline).await;
        let is_awaited = !has_client_gone(self.runtime.now().since(began));
        hold.filter(|_| is_awaited).ok_or(StoreError::Busy)
    }
    /// A ballot never used before, above `min_ballot`.
    pub fn next_ballot(&self, min_ballot: Ballot) -> Ballot {
        self.ballots.next(self.wall_ms(), min_ballot, self.node, self.boot)
    }
    /// A drive refused because of `min_ballot`.
    pub fn learn_min_ballot(&self, min_ballot: Ballot) {
        self.ballots.learn_min_ballot(self.wall_ms(), min_ballot);
    }
    /// It is random, but has the mark that gives a small object the narrow coding.
    pub fn new_write_id(&self) -> WriteId {
        let mut bytes = [0; 16];
        self.runtime.fill_random(&mut bytes);
        narrow_coding::marked(WriteId(bytes))
    }
    /// Waits before another round, so that writers who race each other part: a random time up to twice as long each round. It starts at 4
    /// ms, or at what a round usually takes if that is more, and ends at half a second.
    pub async fn back_off(&self, round: u32, usual: Duration) {
        let first_us = (usual.as_micros() as u64).max(4_000);
        let most_us = (first_us << round.min(7)).min(500_000);
        self.runtime
            .sleep(Duration::from_micros(self.runtime.random_u64() % most_us + 200))
            .await;
    }
    /// The code of k data and m parity shards; its tables are built once a core.
    pub fn code(&self, data: u8, parity: u8) -> Result<Rc<Code>, StoreError> {
        if let Some(code) = self.codes.borrow().get(&(data, parity)) {
            return Ok(code.clone());
        }
        let code = Code::new(data, parity).map_err(|error| StoreError::Unavailable(format!("no code for {data}+{parity}: {error:?}")))?;
        let code = Rc::new(code);
        self.codes.borrow_mut().insert((data, parity), code.clone());
        Ok(code)
    }
}
