//! Removes leftover noncurrent records: a writer may have preserved a version while another request removed or replaced it.

use crate::commit::condition::Condition;
use crate::commit::promises::is_blank_for_good;
use crate::commit::rules::WriteRules;
use crate::error::StoreError;
use crate::metadata::version_id::{VersionId, VersionPlace, removed_below};
use crate::protocol::proposal::Proposal;
use crate::read::gather::Gather;
use crate::set::bucket_view::Versioning;
use crate::set::noncurrent_key::noncurrent_key;
use crate::set::operation::Operation;
use crate::write::put::propose_tombstone;
use futures_util::FutureExt;
use openlake_drive::{Ballot, Head};
use std::rc::Rc;

/// The newest record of a key, committed or not. `None`: it holds nothing.
async fn newest_of(object: &Rc<Operation>) -> Result<Option<Head>, StoreError> {
    object.deadline.restart();
    let answers = Gather::all(object).await;
    let finding = answers.evaluate();
    match finding.found() {
        Some(found) => Ok(Some(found.head.clone())),
        None if answers.answers.len() >= object.quorum.read() => Ok(None),
        None => Err(object.unavailable("preserve: too few slots reported the key's current version")),
    }
}

/// `ConditionalConflict` unless the record first proposed at `origin` is the newest one. The remover of a noncurrent version checks this.
pub(crate) async fn must_hold(object: &Rc<Operation>, origin: Ballot) -> Result<(), StoreError> {
    match newest_of(object).await? {
        Some(newest) if newest.origin == origin => Ok(()),
        _ => Err(StoreError::ConditionalConflict),
    }
}

/// `ConditionalConflict` if, according to the newest record, a noncurrent version with this id may exist.
async fn must_be_gone(object: &Rc<Operation>, version: VersionId) -> Result<(), StoreError> {
    match newest_of(object).await?.as_ref().and_then(VersionPlace::of) {
        Some(newest) if newest.keeps(version) => Err(StoreError::ConditionalConflict),
        _ => Ok(()),
    }
}

/// Removes the noncurrent record of a version whose removal, according to the newest record, was interrupted.
pub(crate) async fn finish_removal(object: &Rc<Operation>, newest: &Head) -> Result<(), StoreError> {
    match removed_below(newest) {
        Some(removed) => forget(object, removed).await,
        None => Ok(()),
    }
}

/// Removes the noncurrent record of a version, and has every earlier proposal of it refused. A reader may still find one that reached a
/// single drive, so a tombstone is written on top, unless every drive reports that it has nothing.
///
/// If others wrote since, they have done this before, and there may be another version of this id.
pub(crate) async fn forget(object: &Rc<Operation>, version: VersionId) -> Result<(), StoreError> {
    let noncurrent = object.sibling(noncurrent_key(&object.key, version))?;
    if is_blank_for_good(&noncurrent).await? {
        return Ok(());
    }
    let object = object.sibling(object.key.clone())?;
    let rules = WriteRules::depending_on(
        &Condition::None,
        Box::new(move |_| {
            let object = object.clone();
            async move { must_be_gone(&object, version).await }.boxed_local()
        }),
    );
    let nothing = Proposal::tombstone(&noncurrent, noncurrent.coordinator.new_write_id(), true);
    match propose_tombstone(&noncurrent, nothing, &rules).await {
        Ok(_) | Err(StoreError::ConditionalConflict) => Ok(()),
        Err(error) => Err(error),
    }
}

/// To be called when a client's write has succeeded. In a suspended bucket it replaced the null version, which may have been noncurrent.
pub(crate) fn end_write(operation: &Rc<Operation>) {
    if operation.terms.versioning() != Versioning::Suspended {
        return;
    }
    let operation = operation.clone();
    let runtime = operation.coordinator.runtime.clone();
    runtime.spawn(async move {
        let _ = forget(&operation, VersionId::Null).await;
    });
}
