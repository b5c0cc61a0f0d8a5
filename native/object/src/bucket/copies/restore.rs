//! Restores the records of sets that were written off, from their copies (protocol.md, "Writing off a set").
//!
//! The record `cluster-write-off/EPOCH` of the reserved bucket, without payload, marks that this is complete.

use crate::bucket::copies::copy::{COMPLETE, Source, original_label};
use crate::bucket::copies::place::{COPIES_PREFIX, epoch_of, prefix_in, without_salt};
use crate::bucket::copies::read::read_head;
use crate::bucket::reserved::{at_home, list_all, read_stored};
use crate::error::StoreError;
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use crate::write::condition::Condition;
use crate::write::put::{Label, put_payload};
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::try_join_all;
use std::collections::BTreeMap;
use std::rc::Rc;

const RECORDS_AT_ONCE: usize = 8;

/// Returns once every record is in its home set. Until then a missing record does not mean that there is none. Any number of nodes may
/// run it at the same time.
pub(crate) async fn restore_records(coordinator: &Rc<Coordinator>) -> Result<(), StoreError> {
    let layout = coordinator.slots.layout();
    // A write-off is confirmed on a node that has joined, so all earlier ones are complete.
    let Some((latest, earlier)) = layout.write_offs.split_last() else {
        return Ok(());
    };
    let mark = format!("cluster-write-off/{}", latest.epoch);
    if is_marked(coordinator, &mark).await? {
        return Ok(());
    }
    for set in &latest.sets {
        let mut epoch = earlier.last().map_or(0, |write_off| write_off.epoch);
        if layout.placements.epoch != 0 {
            // The layout no longer names the placement epoch before the write-off.
            let copies = list_all(coordinator, &format!("{COPIES_PREFIX}{set}@")).await?;
            epoch = copies.iter().filter_map(|(key, _)| epoch_of(key)).fold(epoch, u32::max);
        }
        let prefix = prefix_in(*set, epoch);
        let mut copies = list_all(coordinator, &prefix).await?;
        copies.sort_by_cached_key(|(_, copy)| Source::of(copy));
        let name_of = |key: &str| without_salt(key.strip_prefix(&prefix).unwrap_or(key)).to_owned();
        let mut newest: BTreeMap<String, String> = copies.into_iter().map(|(key, _)| (name_of(&key), key)).collect();
        if newest.remove(COMPLETE).is_none() {
            // The copies are deleted once another node has finished.
            if is_marked(coordinator, &mark).await? {
                return Ok(());
            }
            let text = format!("set {set} cannot be written off: no other set has complete copies of its records");
            return Err(StoreError::Invalid(text));
        }
        let records: Vec<(String, String)> = newest.into_iter().collect();
        for batch in records.chunks(RECORDS_AT_ONCE) {
            try_join_all(batch.iter().map(|(name, copy)| restore(coordinator, name, copy, &mark))).await?;
        }
    }
    at_home(coordinator, &mark, async |operation| {
        create(operation, &Bytes::new(), &Label::default()).await
    })
    .await
}

async fn is_marked(coordinator: &Rc<Coordinator>, mark: &str) -> Result<bool, StoreError> {
    match read_head(coordinator, mark).await {
        Err(StoreError::NoSuchKey) => Ok(false),
        found => found.map(|_| true),
    }
}

async fn restore(coordinator: &Rc<Coordinator>, name: &str, copy: &str, mark: &str) -> Result<(), StoreError> {
    let found = at_home(coordinator, copy, read_stored).await?;
    let Some(copy) = found.filter(|copy| copy.is_live() && !Source::of(&copy.head).is_removed) else {
        return Ok(());
    };
    at_home(coordinator, name, async |operation| {
        permit_until_marked(operation, mark);
        create(operation, &copy.payload, &original_label(&copy.head)).await
    })
    .await
}

/// Once a faster node has finished, its clients may remove the record. A slower one must not bring it back.
fn permit_until_marked(operation: &Operation, mark: &str) {
    let (coordinator, mark) = (operation.coordinator.clone(), mark.to_owned());
    operation.set_permit(Box::new(move |_| {
        let (coordinator, mark) = (coordinator.clone(), mark.clone());
        async move {
            match is_marked(&coordinator, &mark).await {
                Ok(true) => Err(StoreError::PreconditionFailed),
                other => other.map(drop),
            }
        }
        .boxed_local()
    }));
}

/// Writes a record unless it exists.
async fn create(operation: &Rc<Operation>, payload: &Bytes, label: &Label) -> Result<(), StoreError> {
    match put_payload(operation, operation.coordinator.new_write_id(), payload, label, &Condition::Absent).await {
        Err(StoreError::PreconditionFailed) => Ok(()),
        written => written.map(drop),
    }
}
