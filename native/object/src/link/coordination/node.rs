//! What the cores of a node share for links: the queues of their jobs, counters, and the times of recent reads.

use crate::link::coordination::job::{Job, Outcome};
use crate::link::record::link_status::LinkStatus;
use futures_channel::{mpsc, oneshot};
use openlake_checksum::stable_hash;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

/// A read replaces that of another key with the same place, which then counts as read when it was stored.
const READ_PLACES: usize = 1 << 16;
/// An entry has a tag of the key in its upper bits, and a time in milliseconds in these.
const TIME_MASK: u64 = (1 << 44) - 1;

pub(crate) type Queued = (Job, oneshot::Sender<Outcome>);

/// Reports between nodes list the counts in this order.
#[derive(Clone, Copy)]
pub(crate) enum Count {
    Hits,
    Misses,
    Evictions,
    UploadedObjects,
    UploadedBytes,
    DownloadedBytes,
    SucceededRequests,
    ThrottledRequests,
    FailedRequests,
}

/// Indexed by [`Count`].
pub(crate) type Counts = [u64; 9];

/// What nodes have counted for a link since they started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkCounters {
    pub hits: u64,
    pub misses: u64,
    pub evictions: u64,
    pub uploaded_objects: u64,
    pub uploaded_bytes: u64,
    pub downloaded_bytes: u64,
    pub succeeded_requests: u64,
    pub throttled_requests: u64,
    pub failed_requests: u64,
}

impl LinkCounters {
    pub(crate) fn of(counts: Counts) -> LinkCounters {
        LinkCounters {
            hits: counts[Count::Hits as usize],
            misses: counts[Count::Misses as usize],
            evictions: counts[Count::Evictions as usize],
            uploaded_objects: counts[Count::UploadedObjects as usize],
            uploaded_bytes: counts[Count::UploadedBytes as usize],
            downloaded_bytes: counts[Count::DownloadedBytes as usize],
            succeeded_requests: counts[Count::SucceededRequests as usize],
            throttled_requests: counts[Count::ThrottledRequests as usize],
            failed_requests: counts[Count::FailedRequests as usize],
        }
    }
}

/// A linked bucket on this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeLink {
    pub bucket: String,
    pub counters: LinkCounters,
    /// Only on the link's leader.
    pub status: Option<LinkStatus>,
}

/// One core's counters of one link.
#[derive(Default)]
pub(crate) struct Counters([AtomicU64; 9]);

impl Counters {
    pub fn add(&self, count: Count, more: u64) {
        self.0[count as usize].fetch_add(more, Relaxed);
    }
}

/// One for each node, which all its cores get.
#[derive(Default)]
pub struct NodeLinks {
    queues: Mutex<Vec<mpsc::UnboundedSender<Queued>>>,
    /// By link id.
    counters: Mutex<BTreeMap<u64, Vec<Arc<Counters>>>>,
    /// The use of each core's fullest drive, in thousandths.
    fills: Mutex<BTreeMap<usize, u32>>,
    reads: OnceLock<Vec<AtomicU64>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl NodeLinks {
    /// Adds a core, and returns its number. Core 0 leads links.
    pub(crate) fn join(&self, queue: mpsc::UnboundedSender<Queued>) -> usize {
        let mut queues = lock(&self.queues);
        queues.push(queue);
        queues.len() - 1
    }
    /// Jobs of the same affinity go to the same core. The result is canceled if that has stopped.
    pub(crate) fn submit(&self, affinity: u64, job: Job) -> oneshot::Receiver<Outcome> {
        let ((done, outcome), queues) = (oneshot::channel(), lock(&self.queues));
        if let Some(queue) = queues.get(affinity as usize % queues.len().max(1)) {
            let _ = queue.unbounded_send((job, done));
        }
        outcome
    }
    pub(crate) fn new_counters(&self, link: u64) -> Arc<Counters> {
        let counters = Arc::<Counters>::default();
        lock(&self.counters).entry(link).or_default().push(counters.clone());
        counters
    }
    pub(crate) fn counted(&self, link: u64) -> Counts {
        let all = lock(&self.counters);
        std::array::from_fn(|index| all.get(&link).into_iter().flatten().map(|core| core.0[index].load(Relaxed)).sum())
    }
    pub(crate) fn has_links(&self) -> bool {
        !lock(&self.counters).is_empty()
    }
    pub(crate) fn set_fill(&self, core: usize, fill: u32) {
        lock(&self.fills).insert(core, fill);
    }
    pub(crate) fn fill(&self) -> u32 {
        lock(&self.fills).values().copied().max().unwrap_or_default()
    }
    pub(crate) fn note_read(&self, bucket: u64, key: &[u8], now_ms: u64) {
        let reads = self.reads.get_or_init(|| (0..READ_PLACES).map(|_| AtomicU64::new(0)).collect());
        let key_hash = stable_hash(bucket, key);
        reads[key_hash as usize % READ_PLACES].store(key_hash & !TIME_MASK | now_ms & TIME_MASK, Relaxed);
    }
    /// All places, or none.
    pub(crate) fn reads(&self) -> Vec<u64> {
        self.reads.get().into_iter().flatten().map(|read| read.load(Relaxed)).collect()
    }
}

/// The recent reads of several nodes.
#[derive(Default)]
pub(crate) struct Reads(BTreeMap<(usize, u64), u64>);

impl Reads {
    pub fn merge(&mut self, of_node: &[u64]) {
        for (place, read) in of_node.iter().enumerate().filter(|(_, read)| **read != 0) {
            if self.0.len() < 16 * READ_PLACES {
                let read_ms = self.0.entry((place, read & !TIME_MASK)).or_default();
                *read_ms = (read & TIME_MASK).max(*read_ms);
            }
        }
    }
    /// 0 if it is not known.
    pub fn last_ms(&self, bucket: u64, key: &[u8]) -> u64 {
        let key_hash = stable_hash(bucket, key);
        let read_ms = self.0.get(&(key_hash as usize % READ_PLACES, key_hash & !TIME_MASK));
        read_ms.copied().unwrap_or_default()
    }
}
