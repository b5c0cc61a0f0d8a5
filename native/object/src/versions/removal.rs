//! Permanently deletes one version of an object (protocol.md, "Object versioning").
//!
//! ```text
//! noncurrent version prepare it; have its object's key promise a higher ballot, and see that it is not the newest; propose a tombstone
//! the newest one     prepare the object's key; see that the next older version is still there; propose that one in its place
//! ```
//! So of two concurrent removals, the second one to reach the object's key retries.

use crate::commit::condition::Condition;
use crate::commit::rules::WriteRules;
use crate::error::StoreError;
use crate::metadata::info::last_modified_ms;
use crate::metadata::link_mark::{EXPIRED, LinkMark, Residency};
use crate::metadata::version_id::{VersionId, VersionPlace, as_restored, as_same_version, with_removal};
use crate::metadata::without_pairs;
use crate::protocol::proposal::Proposal;
use crate::read::locate::{Need, locate};
use crate::read::loss::find_loss;
use crate::read::resolve::repropose_on_top;
use crate::read::version::{Located, ReadError};
use crate::set::bucket_view::LinkView;
use crate::set::noncurrent_key::{noncurrent_key, twin};
use crate::set::operation::Operation;
use crate::versions::noncurrent::NoncurrentVersions;
use crate::write::copy_version::{copy_marked, copy_version};
use crate::write::preserve::only_while_preserved;
use crate::write::put::propose_tombstone;
use crate::write::traces::{finish_removal, forget};
use bytes::Bytes;
use futures_util::FutureExt;
use openlake_drive::{Ballot, Head, Kind, LINK_MARK};
use std::rc::Rc;

/// How often to begin again because others changed the object meanwhile.
const TRIES: u32 = 16;
/// Noncurrent versions that are asked for to find the next older one.
const FEW_ROWS: usize = 8;

/// Decides from its record whether a version may be removed.
pub(crate) type MayGo = Rc<dyn Fn(&Head) -> Result<(), StoreError>>;

/// What must succeed before a version is removed. It gets the object's operation and the version's record.
pub(crate) trait BeforeRemoval: AsyncFn(&Rc<Operation>, &Head) -> Result<(), StoreError> + Copy {}

impl<F: AsyncFn(&Rc<Operation>, &Head) -> Result<(), StoreError> + Copy> BeforeRemoval for F {}

/// A version that was removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Removed {
    pub was_marker: bool,
}

/// Removes a version of the object that `object` is about. `None`: there is none of this id. `link`: that of its bucket.
pub(crate) async fn remove(
    object: &Rc<Operation>,
    version: VersionId,
    may_go: &MayGo,
    before: impl BeforeRemoval,
    link: Option<LinkView>,
) -> Result<Option<Removed>, StoreError> {
    let mut unknown = false;
    for round in 0..TRIES {
        if round > 0 {
            object.back_off(round.min(6)).await;
        }
        object.deadline.restart();
        match remove_once(object, version, may_go, before, link).await {
            // The next attempt shows whether it took effect.
            Err(StoreError::Unknown(_)) => unknown = true,
            Err(StoreError::ConditionalConflict) => {}
            // An earlier round may have changed something.
            Err(error) if unknown => return Err(error.after_a_write()),
            removed => return removed,
        }
    }
    let error = object.unavailable("remove: concurrent requests changed the object's versions during every attempt");
    Err(if unknown { error.after_a_write() } else { error })
}

async fn remove_once(
    object: &Rc<Operation>,
    version: VersionId,
    may_go: &MayGo,
    before: impl BeforeRemoval,
    link: Option<LinkView>,
) -> Result<Option<Removed>, StoreError> {
    let Some(newest) = locate(object, Need::Head).await? else {
        return Ok(None);
    };
    let Some(place) = VersionPlace::of(&newest.head) else {
        return Ok(None);
    };
    if place.id == version {
        Box::pin(before(object, &newest.head)).await?;
        remove_newest(object, &newest.head, place, may_go, link).await
    } else if place.keeps(version) {
        remove_noncurrent(object, version, may_go, before).await
    } else {
        // If its removal was cut short, it ends here.
        finish_removal(object, &newest.head).await.map(|()| None)
    }
}

async fn remove_noncurrent(
    object: &Rc<Operation>,
    version: VersionId,
    may_go: &MayGo,
    before: impl BeforeRemoval,
) -> Result<Option<Removed>, StoreError> {
    let noncurrent = object.sibling(noncurrent_key(&object.key, version))?;
    let Some(found) = locate(&noncurrent, Need::Head).await? else {
        return Ok(None);
    };
    if VersionPlace::of(&found.head).is_none() {
        return Ok(None);
    }
    let was_marker = found.head.kind == Kind::Tombstone;
    may_go(&found.head)?;
    Box::pin(before(object, &found.head)).await?;
    let may_go = may_go.clone();
    let rules = only_while_preserved(&Condition::None, object, version, move |found| may_go(found));
    let nothing = Proposal::tombstone(&noncurrent, noncurrent.coordinator.new_write_id(), true);
    propose_tombstone(&noncurrent, nothing, &rules).await?;
    Ok(Some(Removed { was_marker }))
}

async fn remove_newest(
    object: &Rc<Operation>,
    newest: &Head,
    place: VersionPlace,
    may_go: &MayGo,
    link: Option<LinkView>,
) -> Result<Option<Removed>, StoreError> {
    may_go(newest)?;
    // This record's note of another unfinished removal is about to be lost.
    finish_removal(object, newest).await?;
    let next = next_older(object, place).await?;
    let write = object.sibling(object.key.clone())?;
    let write_id = match &next {
        Some((_, located)) => twin(located.head.write_id),
        None => write.coordinator.new_write_id(),
    };
    let noncurrent = next.as_ref().map(|(noncurrent, located)| (noncurrent.clone(), located.head.origin));
    let (may_go, expected) = (may_go.clone(), newest.origin);
    let rules = WriteRules::depending_on(
        &Condition::None,
        Box::new(move |found| {
            let (noncurrent, may_go) = (noncurrent.clone(), may_go.clone());
            async move {
                match found {
                    Some(found) if found.origin == expected => may_go(&found)?,
                    // This removal, found again.
                    Some(found) if found.write_id == write_id => {}
                    _ => return Err(StoreError::ConditionalConflict),
                }
                match noncurrent {
                    Some((noncurrent, origin)) => must_be_there(&noncurrent, origin).await,
                    None => Ok(()),
                }
            }
            .boxed_local()
        }),
    );
    // A key that stays deleted is no new delete for a remote, which may have kept its object on purpose.
    let settled = link.filter(|link| newest.kind == Kind::Tombstone && !link.pending().admits_head(newest));
    let of_tombstone = |metadata: Bytes| match settled {
        Some(link) => LinkMark {
            link: link.id,
            residency: Residency::Clean,
            etag: "",
        }
        .put_on(&metadata),
        None => metadata,
    };
    match next {
        None => {
            let nothing = Proposal::tombstone(&write, write_id, false).with_metadata(of_tombstone(with_removal(&Bytes::new(), place.id)));
            propose_tombstone(&write, nothing, &rules).await?;
        }
        Some((noncurrent, located)) => {
            let head = located.head.clone();
            // A remote that had this version has a later one by now.
            let pending = without_pairs(&head.metadata, &[LINK_MARK, EXPIRED]);
            let metadata = with_removal(&as_same_version(&head, &pending, last_modified_ms(&head)), place.id);
            let metadata = if head.kind == Kind::Tombstone {
                of_tombstone(metadata)
            } else {
                metadata
            };
            let metadata = if head.kind == Kind::Data {
                as_restored(&metadata)
            } else {
                metadata
            };
            let copied = copy_version(&noncurrent, located, &write, write_id, metadata, &rules).await;
            match copied {
                Ok(_) => {}
                Err(ReadError::Vanished) => return Err(StoreError::ConditionalConflict),
                Err(ReadError::Failed(StoreError::Unavailable(_))) if Box::pin(mark_if_lost(object, &noncurrent, &head)).await => {
                    return Err(StoreError::ConditionalConflict);
                }
                Err(ReadError::Failed(error)) => return Err(error),
            }
        }
    }
    // A write that took its place at the same time may have kept it.
    forget(object, place.id).await.map_err(StoreError::after_a_write)?;
    Ok(Some(Removed {
        was_marker: newest.kind == Kind::Tombstone,
    }))
}

/// The youngest version below the newest one, and the operation on its key.
async fn next_older(object: &Rc<Operation>, newest: VersionPlace) -> Result<Option<(Rc<Operation>, Located)>, StoreError> {
    let mut walk = NoncurrentVersions::new(object, FEW_ROWS)?;
    let Some((next, _)) = walk.of_object(object, newest, Some(newest)).await?.next().await? else {
        return Ok(None);
    };
    let noncurrent = object.sibling(noncurrent_key(&object.key, next.id))?;
    let located = match locate(&noncurrent, Need::Data { first: 0, count: 1 }).await {
        // It may be unrecoverable, which its copy finds out.
        Err(error) if error.is_outage() => Box::pin(locate(&noncurrent, Need::Head)).await.map_err(|_| error)?,
        located => located?,
    };
    match located {
        Some(located) if VersionPlace::of(&located.head).is_some() => Ok(Some((noncurrent, located))),
        _ => Err(StoreError::ConditionalConflict),
    }
}

/// Replaces the record of an unrecoverable noncurrent version by a marked one, which can be re-proposed. Returns whether it did.
async fn mark_if_lost(object: &Rc<Operation>, noncurrent: &Rc<Operation>, head: &Head) -> bool {
    let Some(marked) = find_loss(noncurrent, head).await else {
        return false;
    };
    let (Some(place), Ok(again)) = (VersionPlace::of(head), noncurrent.sibling(noncurrent.key.clone())) else {
        return false;
    };
    let rules = only_while_preserved(&Condition::Version(head.origin), object, place.id, |_| Ok(()));
    let write_id = again.coordinator.new_write_id();
    let copied = copy_marked(noncurrent, marked, &again, write_id, head.metadata.clone(), &rules).await;
    copied.is_ok()
}

/// `ConditionalConflict` if a noncurrent version is being removed. Re-proposing it makes drives refuse a removal that was prepared earlier.
async fn must_be_there(noncurrent: &Rc<Operation>, origin: Ballot) -> Result<(), StoreError> {
    match repropose_on_top(noncurrent).await? {
        Some(located) if located.head.origin == origin => Ok(()),
        _ => Err(StoreError::ConditionalConflict),
    }
}
