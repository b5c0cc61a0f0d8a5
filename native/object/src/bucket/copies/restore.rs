//! Restores the records of sets that were written off, from their copies (protocol.md, "Writing off a set").
//!
//! The record `cluster-write-off/EPOCH` of the reserved bucket, without payload, marks that this is complete.

use crate::bucket::copies::copy::{COMPLETE, Source, original_label};
use crate::bucket::copies::held::{HeldCopy, copies_in};
use crate::bucket::copies::place::{epoch_of, prefix_in, without_salt};
use crate::bucket::copies::read::read_head;
use crate::bucket::reserved::{at_home, read_stored};
use crate::commit::condition::Condition;
use crate::commit::label::Label;
use crate::commit::rules::{Bounds, Permit, WriteRules};
use crate::error::StoreError;
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use crate::write::put::put_payload_under;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::try_join_all;
use openlake_peer::ClusterLayout;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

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
    let mut copies = held_copies(coordinator, &layout).await?;
    copies.sort_by_cached_key(|copy| Source::of(&copy.head));
    // The layout no longer names the placement epoch before the write-off. Copies of any earlier one may be outdated.
    let epochs = copies.iter().filter_map(|copy| epoch_of(&copy.key));
    let least = earlier.last().map_or(0, |write_off| write_off.epoch);
    let epoch = epochs.filter(|epoch| *epoch < latest.epoch).fold(least, u32::max);
    for set in &latest.sets {
        let prefix = prefix_in(*set, epoch);
        let mut newest: BTreeMap<&str, &HeldCopy> = BTreeMap::new();
        for copy in &copies {
            newest.extend(copy.key.strip_prefix(&prefix).map(|rest| (without_salt(rest), copy)));
        }
        if newest.remove(COMPLETE).is_none() {
            // The copies are deleted once another node has finished.
            if is_marked(coordinator, &mark).await? {
                return Ok(());
            }
            let text = format!("set {set} cannot be written off: no other set has complete copies of its records");
            return Err(StoreError::Invalid(text));
        }
        let records: Vec<(&str, &HeldCopy)> = newest.into_iter().collect();
        for batch in records.chunks(RECORDS_AT_ONCE) {
            try_join_all(batch.iter().map(|(name, copy)| restore(coordinator, &layout, name, copy, &mark))).await?;
        }
    }
    at_home(coordinator, &mark, async |operation| {
        create(operation, &Bytes::new(), &Label::default(), None).await
    })
    .await
}

/// By set instead of by placement, because a move may have begun since the write-off.
async fn held_copies(coordinator: &Rc<Coordinator>, layout: &Arc<ClusterLayout>) -> Result<Vec<HeldCopy>, StoreError> {
    let sets = layout.sets_with_keys().map(|position| copies_in(coordinator, layout, position));
    Ok(try_join_all(sets).await?.into_iter().flatten().collect())
}

async fn is_marked(coordinator: &Rc<Coordinator>, mark: &str) -> Result<bool, StoreError> {
    match read_head(coordinator, mark).await {
        Err(StoreError::NoSuchKey) => Ok(false),
        found => found.map(|_| true),
    }
}

async fn restore(
    coordinator: &Rc<Coordinator>,
    layout: &Arc<ClusterLayout>,
    name: &str,
    copy: &HeldCopy,
    mark: &str,
) -> Result<(), StoreError> {
    let found = read_stored(&copy.operation(coordinator, layout)?).await?;
    let Some(copy) = found.filter(|copy| copy.is_live() && !Source::of(&copy.head).is_removed) else {
        return Ok(());
    };
    at_home(coordinator, name, async |operation| {
        create(
            operation,
            &copy.payload,
            &original_label(&copy.head),
            Some(permit_until_marked(operation, mark)),
        )
        .await
    })
    .await
}

/// Once a faster node has finished, its clients may remove the record. A slower one must not bring it back.
fn permit_until_marked(operation: &Operation, mark: &str) -> Permit {
    let (coordinator, mark) = (operation.coordinator.clone(), mark.to_owned());
    Box::new(move |_| {
        let (coordinator, mark) = (coordinator.clone(), mark.clone());
        async move {
            match is_marked(&coordinator, &mark).await {
                Ok(true) => Err(StoreError::PreconditionFailed),
                other => other.map(drop),
            }
        }
        .boxed_local()
    })
}

/// Writes a record unless it exists.
async fn create(operation: &Rc<Operation>, payload: &Bytes, label: &Label, permit: Option<Permit>) -> Result<(), StoreError> {
    let rules = WriteRules {
        permit,
        ..WriteRules::new(&Condition::Absent)
    };
    match put_payload_under(
        operation,
        operation.coordinator.new_write_id(),
        payload,
        label,
        &rules,
        Bounds::default(),
    )
    .await
    {
        Err(StoreError::PreconditionFailed) => Ok(()),
        written => written.map(drop),
    }
}
