//! Spreads the reconstruction of large shards over the cores of a node. A drive belongs to one core, but receiving, verifying and decoding
//! k blocks for each one that is written needs only links to the other drives, and every core has those.

use crate::error::StoreError;
use crate::read::version::{Located, ReadError, Version};
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, bit};
use futures_channel::{mpsc, oneshot};
use futures_util::StreamExt;
use openlake_drive::{Block, Chunk, Head, Key};
use openlake_peer::SlotId;
use std::ops::Range;
use std::rc::Rc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The blocks of some stripes that a slot lacks.
#[derive(Clone, Debug)]
pub(crate) struct WantedSpan {
    pub slot: SlotId,
    pub key: Key,
    pub head: Head,
    /// Other slots that have the version.
    pub holders: SlotMask,
    pub stripes: Range<u64>,
}

type Job = (WantedSpan, oneshot::Sender<Result<Chunk, ReadError>>);

#[derive(Debug)]
struct Worker {
    jobs: mpsc::UnboundedSender<Job>,
    /// Jobs that it has not finished.
    load: AtomicUsize,
}

/// The cores of a node that reconstruct spans. The caller accounts for their memory.
#[derive(Debug, Default)]
pub(crate) struct SpanWorkers(Mutex<Vec<Arc<Worker>>>);

impl SpanWorkers {
    /// Makes the calling core a worker for as long as it runs.
    pub fn join(&self, coordinator: &Rc<Coordinator>) {
        let (jobs, mut queue) = mpsc::unbounded::<Job>();
        let load = AtomicUsize::new(0);
        self.workers().push(Arc::new(Worker { jobs, load }));
        let own = coordinator.clone();
        coordinator.runtime.spawn(async move {
            while let Some((span, done)) = queue.next().await {
                let coordinator = own.clone();
                own.runtime.spawn(async move {
                    // The caller's core may have stopped.
                    let _ = done.send(reconstruct_span(&coordinator, span).await);
                });
            }
        });
    }
    pub fn count(&self) -> usize {
        self.workers().len()
    }
    /// Reconstructs a span on the core that has the fewest, or on the caller's if that one has stopped.
    pub async fn reconstruct(&self, coordinator: &Rc<Coordinator>, span: WantedSpan) -> Result<Chunk, ReadError> {
        if let Some(worker) = self.least_loaded() {
            let (done, result) = oneshot::channel();
            worker.load.fetch_add(1, Ordering::Relaxed);
            // A job that cannot be sent is dropped, which cancels `result`.
            drop(worker.jobs.unbounded_send((span.clone(), done)));
            let result = result.await;
            worker.load.fetch_sub(1, Ordering::Relaxed);
            if let Ok(result) = result {
                return result;
            }
        }
        reconstruct_span(coordinator, span).await
    }
    fn least_loaded(&self) -> Option<Arc<Worker>> {
        let workers = self.workers();
        let running = workers.iter().filter(|worker| !worker.jobs.is_closed());
        running.min_by_key(|worker| worker.load.load(Ordering::Relaxed)).cloned()
    }
    fn workers(&self) -> MutexGuard<'_, Vec<Arc<Worker>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// An operation of healing on a key of the set with this id.
pub(crate) fn healing_operation(coordinator: &Rc<Coordinator>, set: u32, key: Key) -> Result<Rc<Operation>, StoreError> {
    let operation = Operation::of_set(coordinator, key, None, set)?;
    operation.note_healing();
    Ok(operation)
}

/// Every block that is used was verified by its checksum.
async fn reconstruct_span(coordinator: &Rc<Coordinator>, span: WantedSpan) -> Result<Chunk, ReadError> {
    let operation = healing_operation(coordinator, span.slot.set, span.key).map_err(ReadError::Failed)?;
    let mut version = Version::new(&operation, Located::new(span.head, span.holders));
    version.unhurried = true;
    let wanted = bit(span.slot.slot);
    let ahead = version.fetch(span.stripes.clone(), wanted).await;
    let mut chunk = Chunk::default();
    for index in span.stripes {
        coordinator.runtime.bulk_turn().await;
        let blocks = version.blocks_with(index, wanted, &ahead).await?.into_iter();
        let blocks = blocks.filter(|(_, bytes)| !bytes.is_empty());
        chunk.blocks.extend(blocks.map(|(_, bytes)| Block::new(bytes)));
    }
    Ok(chunk)
}
