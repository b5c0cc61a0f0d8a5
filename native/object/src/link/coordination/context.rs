//! What one core knows of links, and how it has other nodes work for them.

use crate::body::memory::BodyBudget;
use crate::bucket::settings;
use crate::commit::condition::Condition;
use crate::error::StoreError;
use crate::link::coordination::job::{Job, Outcome, Task};
use crate::link::coordination::lease::Lease;
use crate::link::coordination::node::{Count, Counters, Counts, LinkCounters, NodeLinks, Reads};
use crate::link::coordination::strikes::Strikes;
use crate::link::record::failure::{Cause, Failure};
use crate::link::record::settings::{Binding, LinkSettings, setting_name};
use crate::link::record::state::State;
use crate::link::record::wire::{decode, encode};
use crate::set::bucket_view::{BucketView, LinkView};
use crate::set::coordinator::Coordinator;
use crate::store::Store;
use bytes::Bytes;
use foldhash::HashMap;
use futures_util::future::join_all;
use futures_util::lock::Mutex;
use openlake_checksum::stable_hash;
use openlake_drive::Ballot;
use openlake_io::Instant;
use openlake_peer::{CallError, NodeAnswer, NodeRequest, SlotId};
use openlake_remote::{
    Call, Fault, Observation, PART_BYTES, RemoteBucket, RemoteError, RemoteObject, Remotes, Window, is_in_listing, observe,
};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// Transfers end by their own timeouts long before, and a link to a node that is silent fails within seconds.
const JOB_TIMEOUT: Duration = Duration::from_secs(3600);
const KEPT_BYTES: usize = 192 << 20;
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);
const NODES_KNOWN_FOR: Duration = Duration::from_millis(250);

pub(crate) struct Context {
    pub store: Store,
    pub node: Arc<NodeLinks>,
    pub remotes: Rc<dyn Remotes>,
    /// The links that this core leads, by bucket id.
    pub leases: RefCell<BTreeMap<u64, Rc<Lease>>>,
    /// The most objects that a round keeps in memory.
    pub plan_keys: Cell<usize>,
    /// Bounds what uploads take of the memory for bodies, as a slow remote makes them hold it for long.
    pub kept: Rc<BodyBudget>,
    pub strikes: Strikes,
    links: RefCell<HashMap<u64, Rc<Link>>>,
    /// By link id.
    counters: RefCell<HashMap<u64, Arc<Counters>>>,
    reachable: RefCell<(Instant, Rc<[u32]>)>,
}

/// A link as of one revision of its bucket.
pub(crate) struct Link {
    pub context: Rc<Context>,
    pub name: String,
    /// The owner's view.
    pub bucket: BucketView,
    pub view: LinkView,
    pub settings: LinkSettings,
    pub binding: Binding,
    /// Of the setting that has both.
    pub setting_etag: [u8; 16],
    pub counters: Arc<Counters>,
    pub is_imported: Cell<bool>,
    /// The pending bytes, and when to read them again.
    pub backlog: Cell<(u64, Instant)>,
    /// Of warm-ups, and of the parts that evictions read back.
    pub window: Window,
    pub room: Evictions,
}

/// What a core remembers between evictions.
#[derive(Default)]
pub(crate) struct Evictions {
    /// Held while room is made for a write.
    pub turn: Mutex<()>,
    /// The origins of objects that could not be evicted, and until when they are passed over.
    pub kept: RefCell<BTreeMap<Ballot, Instant>>,
    /// Until when writes of at least so many bytes are refused.
    pub hopeless: Cell<Option<(u64, Instant)>>,
    /// Until when writes wait for uploads without another look for room.
    pub awaits_uploads_until: Cell<Option<Instant>>,
    /// The last eviction for full drives.
    pub relieved_at: Cell<Option<Instant>>,
    pub kept_misses: Mutex<KeptMisses>,
}

/// The bucket's usage with the misses that were admitted since it was read.
#[derive(Default)]
pub(crate) struct KeptMisses {
    pub bytes: u64,
    pub objects: u64,
    pub admitted: BTreeSet<u64>,
    /// When to read the usage again.
    pub known_until: Instant,
    /// Until then, it may lack some of them.
    pub fetching_until: Instant,
}

/// Of all nodes that answer.
#[derive(Default)]
pub(crate) struct Reports {
    pub counters: LinkCounters,
    /// The use of the fullest drive, in thousandths.
    pub fill: u32,
    pub reads: Reads,
}

pub(crate) fn not_linked(name: &str) -> StoreError {
    StoreError::invalid_state(format!("The bucket {name} is not linked to a remote."))
}

impl Context {
    pub fn new(store: &Store, node: Arc<NodeLinks>, remotes: Rc<dyn Remotes>) -> Rc<Context> {
        Rc::new(Context {
            store: store.clone(),
            node,
            remotes,
            leases: RefCell::default(),
            plan_keys: Cell::new(50_000),
            kept: BodyBudget::new(KEPT_BYTES),
            strikes: Strikes::default(),
            links: RefCell::default(),
            counters: RefCell::default(),
            reachable: RefCell::new((Instant(0), Rc::default())),
        })
    }
    /// The link of the bucket with this name, as far as this node knows.
    pub async fn link(self: &Rc<Self>, name: &str) -> Result<Rc<Link>, StoreError> {
        let bucket = self.store.buckets.find(name).await?.for_owner();
        let view = bucket.link.ok_or_else(|| not_linked(name))?;
        if let Some(link) = self.links.borrow().get(&bucket.id).filter(|link| link.bucket == bucket) {
            return Ok(link.clone());
        }
        let text = Box::pin(settings::read(&self.store.buckets, name, &setting_name(view.id))).await?;
        let changed = || StoreError::Unavailable(format!("the link of bucket {name} was changed concurrently"));
        let setting = text.ok_or_else(changed)?;
        let link = Rc::new(Link {
            context: self.clone(),
            name: name.to_owned(),
            bucket,
            view,
            settings: LinkSettings::decode(&setting.text, view).ok_or_else(changed)?,
            binding: Binding::decode(&setting.text, view.mode),
            setting_etag: setting.etag,
            counters: self.counters(view.id),
            is_imported: Cell::new(false),
            backlog: Cell::new((0, Instant(0))),
            window: Window::default(),
            room: Evictions::default(),
        });
        self.links.borrow_mut().insert(bucket.id, link.clone());
        Ok(link)
    }
    /// The same for a request's view.
    pub async fn link_of(self: &Rc<Self>, bucket: BucketView) -> Result<Rc<Link>, StoreError> {
        let known = self.links.borrow().get(&bucket.id).cloned();
        if let Some(link) = known.filter(|link| link.bucket.revision == bucket.revision) {
            return Ok(link);
        }
        let name = self.store.buckets.table.name_of(bucket.id).ok_or(StoreError::NoSuchBucket)?;
        match Box::pin(self.link(&name)).await {
            Ok(link) if link.bucket.id != bucket.id => Err(StoreError::NoSuchBucket),
            Err(error) if error == not_linked(&name) => Err(StoreError::Unavailable(format!("bucket {name} was unlinked meanwhile"))),
            link => link,
        }
    }
    /// Drops the cached links that `keeps` does not select. They refer to this context.
    pub fn forget_links(&self, keeps: impl Fn(&Link) -> bool) {
        let forgotten: Vec<_> = self.links.borrow_mut().extract_if(|_, link| !keeps(link)).collect();
        drop(forgotten);
    }
    pub fn counters(&self, link: u64) -> Arc<Counters> {
        let mut counters = self.counters.borrow_mut();
        counters.entry(link).or_insert_with(|| self.node.new_counters(link)).clone()
    }
    pub fn note_read(&self, bucket: BucketView, key: &[u8], count: Count) {
        let Some(link) = bucket.link else { return };
        self.counters(link.id).add(count, 1);
        self.node.note_read(bucket.id, key, self.store.coordinator.runtime.wall_ms());
    }
    /// This node, and those to which it has a connection.
    pub fn reachable(&self) -> Rc<[u32]> {
        let coordinator = &self.store.coordinator;
        let mut known = self.reachable.borrow_mut();
        if known.1.is_empty() || coordinator.runtime.now() >= known.0 {
            let (layout, mut nodes) = (coordinator.slots.layout(), BTreeSet::from([coordinator.node]));
            for set in &layout.sets {
                let is_reachable = |slot| coordinator.slots.is_reachable(SlotId { set: set.id, slot });
                let slots = (0..).zip(&set.slots).filter(|(slot, _)| is_reachable(*slot));
                nodes.extend(slots.map(|(_, place)| place.node));
            }
            *known = (coordinator.after(NODES_KNOWN_FOR), nodes.into_iter().collect());
        }
        known.1.clone()
    }
    /// The node for a piece of work, by rendezvous hashing: all nodes that reach the same others choose alike.
    pub fn node_for(&self, work: u64) -> u32 {
        let best = self
            .reachable()
            .iter()
            .copied()
            .max_by_key(|node| stable_hash(work, &node.to_le_bytes()));
        best.unwrap_or(self.store.coordinator.node)
    }
    /// Waits before another attempt, longer each time and with jitter.
    pub async fn back_off(&self, attempt: u32) {
        let (runtime, most_ms) = (&self.store.coordinator.runtime, 100_u64 << attempt.min(7));
        runtime
            .sleep(Duration::from_millis(most_ms / 2 + runtime.random_u64() % most_ms / 2))
            .await;
    }
    /// Repeats a read from the remote while that may help, and a client can be expected to wait.
    pub async fn retrying<T>(&self, attempt: impl AsyncFn() -> Result<T, Failure>) -> Result<T, Failure> {
        let until = self.store.coordinator.after(Duration::from_secs(5));
        for round in 0.. {
            let most = |cause| if cause == Cause::Throttled { 6 } else { 2 };
            match attempt().await {
                Err(Failure {
                    cause: cause @ (Cause::Throttled | Cause::Unavailable),
                    ..
                }) if round < most(cause) && self.store.coordinator.runtime.now() < until => self.back_off(round).await,
                result => return result,
            }
        }
        Err(Failure::superseded())
    }
    /// Runs a job on the core of this node that it belongs to.
    pub fn submit(&self, job: Job) -> impl Future<Output = Outcome> + use<> {
        let affinity = match job.task {
            Task::Flush { .. } => 0,
            _ => stable_hash(job.task.number().into(), &job.key),
        };
        let outcome = self.node.submit(affinity, job);
        let failure = || Failure::new(Cause::Lost, "a core of the node has stopped");
        async move { outcome.await.unwrap_or_else(|_| Outcome::Failed { failure: failure() }) }
    }
}

impl Link {
    pub fn store(&self) -> &Store {
        &self.context.store
    }
    pub fn coordinator(&self) -> &Rc<Coordinator> {
        &self.context.store.coordinator
    }
    /// The store that has the clean objects.
    pub async fn remote(&self) -> Result<Rc<dyn RemoteBucket>, Failure> {
        let remote = self.any_remote().await?;
        self.check_endpoint(&*remote).map(|()| remote)
    }
    /// Whichever store is declared now, for requests that change neither side.
    pub async fn any_remote(&self) -> Result<Rc<dyn RemoteBucket>, Failure> {
        Ok(self.context.remotes.open(&self.name, &self.settings.target).await?)
    }
    pub fn check_endpoint(&self, remote: &dyn RemoteBucket) -> Result<(), Failure> {
        let (name, known, declared) = (&self.settings.target.remote, &self.binding.endpoint, remote.endpoint());
        if known.is_empty() || known == declared {
            return Ok(());
        }
        let text = format!("The endpoint of the remote {name} has changed from {known} to {declared}");
        Err(Failure::new(Cause::Suspended, text))
    }
    /// Fails if the link's options have changed meanwhile.
    pub async fn rebind(&self, binding: &Binding) -> Result<(), Failure> {
        let (text, etag, buckets) = (self.settings.encode(binding), self.setting_etag, &self.store().buckets);
        let (name, unchanged) = (setting_name(self.view.id), Condition::Matches { etag, parts: 0 });
        Ok(Box::pin(settings::write(buckets, &self.name, &name, Some(text.into()), &unchanged)).await?)
    }
    pub async fn is_remote_empty(&self) -> Result<bool, Failure> {
        let page = self.any_remote().await?.list("", "", 1).await;
        Ok(page.map_err(RemoteError::of_remote)?.objects.is_empty())
    }
    /// `None`: the remote has no such key. `Rejected`: it refuses to tell.
    pub async fn observe(&self, remote: &dyn RemoteBucket, key: &[u8]) -> Result<Option<RemoteObject>, Failure> {
        let name = self.settings.remote_key(key)?;
        let observed = async || match observe(remote, name).await {
            Observation::Present(object) => Ok(Some(object)),
            Observation::Absent => Ok(None),
            Observation::Refused(error) | Observation::Unknown(error) => Err(error),
        };
        self.ask(observed).await
    }
    pub async fn is_in_listing(&self, remote: &dyn RemoteBucket, key: &[u8]) -> Result<bool, Failure> {
        let name = self.settings.remote_key(key)?;
        self.ask(async || is_in_listing(remote, name).await).await
    }
    /// A read that is counted, and repeated while that may help.
    pub async fn ask<T>(&self, request: impl AsyncFn() -> Result<T, RemoteError>) -> Result<T, Failure> {
        self.context.retrying(async || self.counted(Box::pin(request())).await).await
    }
    /// Whether the remote answers at all.
    pub async fn probe(&self) -> Result<(), Failure> {
        self.is_remote_empty().await.map(drop)
    }
    /// Counts a request to the remote.
    pub async fn counted<T>(&self, call: Call<'_, T>) -> Result<T, Failure> {
        let result = call.await;
        let count = match result.as_ref().err().map(|error| error.fault) {
            None | Some(Fault::NotFound | Fault::Changed) => Count::SucceededRequests,
            Some(Fault::Throttled) => Count::ThrottledRequests,
            Some(_) => Count::FailedRequests,
        };
        self.counters.add(count, 1);
        Ok(result?)
    }
    pub async fn state(&self) -> Result<State, StoreError> {
        let (state, _) = State::read(self.coordinator(), self.bucket.id, self.view.id).await?;
        self.is_imported.set(state.imported.is_some());
        Ok(state)
    }
    /// Runs a task on a node.
    pub async fn run_on(&self, node: u32, key: &Bytes, task: Task) -> Result<Outcome, Failure> {
        let timeout = if matches!(task, Task::Report { .. }) {
            REPORT_TIMEOUT
        } else {
            JOB_TIMEOUT
        };
        let (bucket, link, key) = (self.name.clone(), self.view.id, key.clone());
        let (job, coordinator) = (Job { bucket, link, key, task }, self.coordinator());
        let outcome = match node == coordinator.node {
            true => Some(self.context.submit(job).await),
            false => match coordinator.slots.call_node(node, NodeRequest::Job(encode(&job)), timeout).await {
                Ok(NodeAnswer::Job(outcome)) => decode(&outcome),
                Ok(_) | Err(CallError::Unreachable(_)) => None,
                Err(_) => return Err(Failure::new(Cause::Lost, format!("node {node} did not answer"))),
            },
        };
        match outcome {
            Some(Outcome::Failed { failure }) => Err(failure),
            Some(outcome) => Ok(outcome),
            None => Err(Failure::new(Cause::Local, format!("node {node} takes no transfers at present"))),
        }
    }
    /// Runs a read from the remote on the node that joins all requests for it, or here if that one does not answer.
    pub async fn run_joined(&self, key: &Bytes, task: Task) -> Result<Outcome, Failure> {
        let (node, own) = (
            self.context.node_for(stable_hash(self.bucket.id ^ u64::from(task.number()), key)),
            self.coordinator().node,
        );
        match self.run_on(node, key, task.clone()).await {
            Err(failure) if node != own && matches!(failure.cause, Cause::Lost | Cause::Local) => self.run_on(own, key, task).await,
            outcome => outcome,
        }
    }
    pub async fn reports(&self, with_reads: bool) -> Reports {
        let (nodes, key, mut all) = (self.context.reachable(), Bytes::new(), Reports::default());
        let mut counts = Counts::default();
        for report in join_all(nodes.iter().map(|node| self.run_on(*node, &key, Task::Report { with_reads }))).await {
            if let Ok(Outcome::Report { counters, fill, reads }) = report {
                counts.iter_mut().zip(counters).for_each(|(sum, count)| *sum += count);
                all.fill = all.fill.max(fill);
                all.reads.merge(&reads);
            }
        }
        all.counters = LinkCounters::of(counts);
        all
    }
    /// As how many requests the transfer of an object, or of one of its parts, counts. Few nodes must not get many large ones.
    pub fn weight_of(&self, size: u64) -> usize {
        1 + (size.min(PART_BYTES) >> 20) as usize / self.context.reachable().len()
    }
}
