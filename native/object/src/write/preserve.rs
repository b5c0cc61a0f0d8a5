//! Preserves the version that a write replaces as a noncurrent version (protocol.md, "Object versioning").
//!
//! The current version is stored under the object's key, all others in the space `Version`. A write copies the current one there between
//! its prepare and its proposal: if the key changes meanwhile, the proposal is refused and the write retries.

use crate::commit::condition::Condition;
use crate::commit::promises::newest_without;
use crate::commit::rules::WriteRules;
use crate::error::StoreError;
use crate::metadata::info::last_modified_ms;
use crate::metadata::version_id::{VersionId, VersionPlace, as_same_version, without_removal};
use crate::read::locate::{Need, locate};
use crate::read::version::{Located, ReadError};
use crate::set::bucket_view::Versioning;
use crate::set::noncurrent_key::{noncurrent_key, twin};
use crate::set::operation::Operation;
use crate::set::slot_mask::SlotMask;
use crate::write::copy_version::{copy_version, is_bulk};
use crate::write::traces::{finish_removal, must_hold};
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use openlake_drive::Head;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_qos::Direction;
use std::rc::Rc;

/// Binds `operation` to the versioning state of its bucket, and returns the rules under which a client's write must be made on it.
pub(crate) fn versioned_write(operation: &Operation, versioning: Versioning, condition: &Condition) -> WriteRules {
    operation.terms.require_versioning(versioning);
    WriteRules {
        preserve: (versioning != Versioning::Off).then_some(preserve),
        ..WriteRules::new(condition)
    }
}

/// Keeps the version `head` that `operation` is about to take the place of, if the bucket wants that. `false`: the key holds another one by
/// now.
fn preserve(operation: Rc<Operation>, head: Head, holders: SlotMask) -> LocalBoxFuture<'static, Result<bool, StoreError>> {
    async move {
        // What takes time here is not the write's own.
        let left = operation.deadline.remaining();
        let source = operation.sibling(operation.key.clone())?;
        let noncurrent = preserve_found(&source, operation.terms.versioning(), &head, holders).await;
        match noncurrent {
            Ok(()) => {
                operation.deadline.extend(left);
                Ok(true)
            }
            Err(ReadError::Vanished | ReadError::Failed(StoreError::ConditionalConflict)) => Ok(false),
            Err(ReadError::Failed(StoreError::Moved)) => Err(StoreError::Moved),
            // The write itself has proposed nothing for this.
            Err(ReadError::Failed(error)) => Err(error.before_any_write()),
        }
    }
    .boxed_local()
}

async fn preserve_found(source: &Rc<Operation>, versioning: Versioning, head: &Head, holders: SlotMask) -> Result<(), ReadError> {
    finish_removal(source, head).await.map_err(ReadError::Failed)?;
    let Some(place) = VersionPlace::of(head) else { return Ok(()) };
    if versioning == Versioning::Suspended && place.id == VersionId::Null {
        return Ok(());
    }
    let noncurrent = source.sibling(noncurrent_key(&source.key, place.id)).map_err(ReadError::Failed)?;
    let metadata = as_same_version(head, &without_removal(&head.metadata), last_modified_ms(head));
    // Large bytes are not copied twice. All others are recognised by their write id.
    let write_id = match is_bulk(head) {
        true if is_preserved(&noncurrent, head, &metadata).await.map_err(ReadError::Failed)? => return Ok(()),
        true => source.coordinator.new_write_id(),
        false => twin(head.write_id),
    };
    let (newest, origin) = (source.clone(), head.origin);
    let rules = WriteRules::depending_on(
        &Condition::None,
        Box::new(move |_| {
            let newest = newest.clone();
            async move {
                match is_on(Mutation::PreservedUnchecked) {
                    true => Ok(()),
                    false => must_hold(&newest, origin).await,
                }
            }
            .boxed_local()
        }),
    );
    let coordinator = &source.coordinator;
    let bytes = usize::try_from(head.payload_size).unwrap_or(usize::MAX).min(MAX_BYTES);
    let hold = coordinator
        .preserve_budget
        .admit(&coordinator.runtime, Direction::Upload, 2 * bytes, coordinator.deadline)
        .await;
    let _hold = hold.ok_or(ReadError::Failed(StoreError::Busy))?;
    let located = Located::new(head.clone(), holders);
    copy_version(source, located, &noncurrent, write_id, metadata, &rules)
        .await
        .map(drop)
}

/// What copying one version takes at most, as large ones go piece by piece.
const MAX_BYTES: usize = 4 << 20;

/// Whether the same version is already preserved, as after an interrupted write.
async fn is_preserved(noncurrent: &Rc<Operation>, head: &Head, metadata: &Bytes) -> Result<bool, StoreError> {
    let found = locate(noncurrent, Need::Head).await?;
    Ok(found.is_some_and(|found| found.head.metadata == *metadata && (found.head.etag, found.head.size) == (head.etag, head.size)))
}

/// Lets changes of a version take effect only while it is noncurrent: a removal may be about to make it current.
pub(crate) fn only_while_preserved(
    condition: &Condition,
    object: &Rc<Operation>,
    version: VersionId,
    allows: impl Fn(&Head) -> Result<(), StoreError> + Clone + 'static,
) -> WriteRules {
    let object = object.clone();
    WriteRules::depending_on(
        condition,
        Box::new(move |found| {
            let (object, allows) = (object.clone(), allows.clone());
            async move {
                found.as_ref().map_or(Ok(()), allows)?;
                let newest = match is_on(Mutation::RemovalOnRead) {
                    true => locate(&object, Need::Head).await?.map(|located| located.head),
                    // A removal of the newest version may have put this one in its place on a single drive.
                    false => newest_without(&object, |head| VersionPlace::of(head).is_some_and(|place| place.id == version)).await?,
                };
                let newest = newest.as_ref().and_then(VersionPlace::of);
                let is_preserved = newest.is_some_and(|newest| newest.id != version && newest.keeps(version));
                if is_preserved {
                    Ok(())
                } else {
                    Err(StoreError::ConditionalConflict)
                }
            }
            .boxed_local()
        }),
    )
}
