//! Reads a version to its end despite concurrent writes. In a versioned bucket, an overwritten version moves to a noncurrent key.

use crate::error::StoreError;
use crate::metadata::info::last_modified_ms;
use crate::metadata::version_id::VersionPlace;
use crate::read::find::find;
use crate::read::locate::Need;
use crate::read::version::{ReadError, Version};
use bytes::Bytes;
use openlake_drive::{Head, Key, Space};
use std::cell::RefCell;
use std::rc::Rc;

/// Where a version that moved was found last.
pub(crate) type FoundAgain = Rc<RefCell<Option<Rc<Version>>>>;

/// Payload bytes `first..first + length`, from wherever the version is stored.
pub(crate) async fn read(version: &Version, moved: &FoundAgain, first: u64, length: u64) -> Result<Vec<Bytes>, ReadError> {
    let known = moved.borrow().clone();
    let read = match &known {
        Some(known) => {
            known.operation.restart_clock();
            known.read(first, length).await
        }
        None => version.read(first, length).await,
    };
    if !matches!(read, Err(ReadError::Vanished)) {
        return read;
    }
    let found = Rc::new(find_again(version).await?);
    *moved.borrow_mut() = Some(found.clone());
    found.read(first, length).await
}

async fn find_again(version: &Version) -> Result<Version, ReadError> {
    let head = &version.head;
    let key = &version.operation.key;
    let Some(place) = VersionPlace::of(head).filter(|_| matches!(key.space, Space::Object | Space::Version)) else {
        return Err(ReadError::Vanished);
    };
    // There may be another `null` by now. Time and ETag stay when a version is kept or its metadata changes.
    let identity = |head: &Head| (last_modified_ms(head), head.etag, head.coding, head.payload_size);
    let object = version
        .operation
        .sibling(Key::new(key.bucket, Space::Object, key.name.slice(..key.placement_name().len())));
    let object = object.map_err(ReadError::Failed)?;
    match find(&object, Some(place.id), Need::Data { first: 0, count: 1 }).await {
        Ok((operation, located)) if identity(&located.head) == identity(head) => Ok(Version::new(&operation, located)),
        Ok(_) | Err(StoreError::NoSuchVersion | StoreError::IsDeleteMarker(_)) => Err(ReadError::Vanished),
        Err(error) => Err(ReadError::Failed(error)),
    }
}
