//! Deletions.

use crate::attributes::remove_label;
use crate::cache::name_cache::Change;
use crate::fault::{fault, is_absent};
use crate::name::Place;
use crate::shared::Shared;
use crate::write::commit::must_hold;
use crate::write::parents::{remove_empty_parents, remove_if_made};
use openlake_io::{Entry, EntryKind};
use openlake_object::{Condition, StoreError};

/// Deletes the object of a key; also succeeds if there is none and the condition allows that.
pub(crate) fn delete(shared: &Shared, key: &[u8], condition: &Condition) -> Result<(), StoreError> {
    shared.must_be_writable()?;
    let nothing = || {
        if condition.holds(None) {
            Ok(())
        } else {
            Err(StoreError::PreconditionFailed)
        }
    };
    let Ok(place) = Place::of(key) else { return nothing() };
    let parent = match shared.parent(&place) {
        Err(StoreError::NoSuchKey) => return nothing(),
        parent => parent?,
    };
    let lock = shared.lock(key);
    if *condition != Condition::None {
        must_hold(shared, &parent, &place, condition)?;
    }
    match place.is_folder {
        true => remove_from_folder(shared, &parent, &place)?,
        false => remove_file(shared, &parent, place.name)?,
    }
    drop(lock);
    remove_empty_parents(shared, &place);
    Ok(())
}

/// A folder that was an object is only a folder again.
fn remove_from_folder(shared: &Shared, parent: &Entry, place: &Place<'_>) -> Result<(), StoreError> {
    let found = match shared.find_in(parent, place) {
        Err(StoreError::NoSuchKey) => return Ok(()),
        found => found?,
    };
    remove_label(&found.entry).map_err(fault)?;
    found.entry.sync().map_err(fault)?;
    remove_if_made(shared, parent, place.name);
    Ok(())
}

/// Links and devices are no objects: they stay.
fn remove_file(shared: &Shared, parent: &Entry, name: &[u8]) -> Result<(), StoreError> {
    match parent.status_of(name) {
        Ok(status) if status.kind == EntryKind::File => {}
        Err(error) if !is_absent(&error) => return Err(fault(error)),
        _ => return Ok(()),
    }
    match shared.names.change(parent, Change::Remove(name), || parent.remove_file(name)) {
        Err(error) if !is_absent(&error) => Err(fault(error)),
        _ => parent.sync().map_err(fault),
    }
}
