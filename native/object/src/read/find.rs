//! Finds a version of an object: the newest one, or the one that a client names.

use crate::error::{DeleteMarker, StoreError};
use crate::metadata::info::last_modified_ms;
use crate::metadata::version_id::{VersionId, VersionPlace};
use crate::read::locate::{Need, locate};
use crate::read::version::Located;
use crate::set::noncurrent_key::noncurrent_key;
use crate::set::operation::Operation;
use openlake_drive::{Ballot, Kind};
use std::rc::Rc;

/// Finds a version of the object that `operation` is about, and the operation on the key that stores it. A delete marker is an error.
pub(crate) async fn find(
    operation: &Rc<Operation>,
    version: Option<VersionId>,
    need: Need,
) -> Result<(Rc<Operation>, Located), StoreError> {
    let newest = match locate(operation, need).await {
        // An older version does not need the shards of the newest one.
        Err(error) if version.is_some() && error.is_outage() && !matches!(need, Need::Head | Need::Peek) => {
            let is_other = |newest: &Located| VersionPlace::of(&newest.head).is_some_and(|place| Some(place.id) != version);
            let newest = Box::pin(locate(operation, Need::Head)).await.ok().flatten();
            newest.filter(is_other).map(Some).ok_or(error)
        }
        newest => newest,
    };
    let newest = newest.map_err(|error| operation.target().read_error(error))?;
    let place = newest.as_ref().and_then(|newest| VersionPlace::of(&newest.head));
    let (Some(newest), Some(place)) = (newest, place) else {
        // Without a newest version there is none.
        return Err(version.map_or(StoreError::NoSuchKey, |_| StoreError::NoSuchVersion));
    };
    let Some(version) = version else {
        return live(operation, newest, StoreError::Deleted);
    };
    if place.id == version {
        return live(operation, newest, StoreError::IsDeleteMarker);
    }
    if !place.keeps(version) {
        return Err(StoreError::NoSuchVersion);
    }
    let noncurrent = operation.sibling(noncurrent_key(&operation.key, version))?;
    match locate(&noncurrent, need).await? {
        Some(located) if VersionPlace::of(&located.head).is_some() => live(&noncurrent, located, StoreError::IsDeleteMarker),
        _ => Err(StoreError::NoSuchVersion),
    }
}

/// Whether the version that was first proposed at `origin` was kept by another write.
pub(crate) async fn was_preserved(operation: &Rc<Operation>, origin: Ballot) -> Result<bool, StoreError> {
    let noncurrent = operation.sibling(noncurrent_key(&operation.key, VersionId::Named(origin)))?;
    let found = locate(&noncurrent, Need::Head).await?;
    Ok(found.is_some_and(|located| VersionPlace::of(&located.head).is_some()))
}

fn live(
    operation: &Rc<Operation>,
    located: Located,
    marker: impl Fn(DeleteMarker) -> StoreError,
) -> Result<(Rc<Operation>, Located), StoreError> {
    if located.head.kind == Kind::Data {
        return Ok((operation.clone(), located));
    }
    let place = VersionPlace::of(&located.head);
    Err(place.map_or(StoreError::NoSuchKey, |place| {
        marker(DeleteMarker {
            version: place.id.to_string(),
            last_modified_ms: last_modified_ms(&located.head),
        })
    }))
}
