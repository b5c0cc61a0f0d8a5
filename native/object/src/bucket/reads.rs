//! Quorum reads of bucket records. Callers that arrive while a read is in flight share the next one, which starts after they arrived.

use crate::bucket::buckets::{Buckets, read_record};
use crate::bucket::record::BucketRecord;
use crate::error::StoreError;
use futures_channel::oneshot;
use std::rc::Rc;

/// Names that one core looks up at a time. Others queue: thousands of clients may start at once, each with its own access key.
const MAX_CONCURRENT_NAMES: usize = 64;
/// Beyond this many names, lookups get 503, so that a flood of unknown names does no harm.
const MAX_NAMES: usize = 4096;
/// A lookup that has to queue fails after this many deadlines.
const QUEUED_DEADLINES: u32 = 2;

type Reading = Result<BucketRecord, StoreError>;

/// The record of a bucket, read after this call began.
pub(crate) async fn read_coalesced(buckets: &Rc<Buckets>, name: &str) -> Reading {
    let overloaded = || StoreError::Unavailable("too many bucket names and access keys are being looked up: slow down".to_owned());
    let (sender, receiver) = oneshot::channel();
    let (is_first, is_busy) = {
        let mut waiting = buckets.reads.borrow_mut();
        let (names, is_first) = (waiting.len(), !waiting.contains_key(name));
        if is_first && names >= MAX_NAMES {
            return Err(overloaded());
        }
        waiting.entry(name.to_owned()).or_default().push(sender);
        (is_first, names >= MAX_CONCURRENT_NAMES)
    };
    let coordinator = &buckets.coordinator;
    if is_first && is_busy {
        buckets.queued_reads.borrow_mut().push_back(name.to_owned());
    } else if is_first {
        coordinator.runtime.spawn(read_until_idle(buckets.clone(), name.to_owned()));
    }
    let received = if is_busy {
        let timeout = coordinator.deadline * QUEUED_DEADLINES;
        coordinator.runtime.timeout(timeout, receiver).await.map_err(|_| overloaded())?
    } else {
        receiver.await
    };
    received.unwrap_or_else(|_| Err(StoreError::Unavailable("the runtime is shutting down".to_owned())))
}

/// Reads the record of `first`, then those of queued names until none is left.
async fn read_until_idle(buckets: Rc<Buckets>, first: String) {
    let mut next = Some(first);
    while let Some(name) = next {
        let senders = buckets.reads.borrow_mut().get_mut(&name).map(std::mem::take).unwrap_or_default();
        if senders.iter().any(|sender| !sender.is_canceled()) {
            let reading = read_record(&buckets, &name).await;
            for sender in senders {
                let _ = sender.send(reading.clone());
            }
        }
        let (mut waiting, mut queued) = (buckets.reads.borrow_mut(), buckets.queued_reads.borrow_mut());
        if waiting.get(&name).is_some_and(|later| !later.is_empty()) {
            queued.push_back(name);
        } else {
            waiting.remove(&name);
        }
        next = queued.pop_front();
    }
}
