//! The moment in which a file gets its key.

use crate::attributes::{Label, describe, label_of, put_label};
use crate::cache::name_cache::Change;
use crate::fault::{fault, refusal};
use crate::name::Place;
use crate::shared::Shared;
use crate::write::parents::{make_folder, make_parent, not_followed, remove_empty_parents, remove_if_made};
use crate::write::permissions::{Permissions, permissions_in};
use crate::write::staged::{Staged, stage_in};
use openlake_io::{Entry, EntryKind};
use openlake_object::{Condition, ObjectInfo, StoreError};
use std::io::ErrorKind;
use std::sync::Arc;

/// How often to make folders again that others remove meanwhile.
const TRIES: u32 = 16;

/// Makes a file the object of a key. It is durable when this returns.
pub(crate) fn commit(
    shared: &Shared,
    mut staged: Staged,
    key: &[u8],
    condition: &Condition,
    label: &Label,
) -> Result<ObjectInfo, StoreError> {
    let place = Place::of(key)?;
    if place.is_folder {
        return commit_folder(shared, &staged, key, condition, label);
    }
    // The kernel's own timestamps are too coarse to detect an edit immediately after this.
    staged.file.touch().map_err(fault)?;
    put_label(&staged.file, label)?;
    staged.file.sync().map_err(fault)?;
    for _ in 0..TRIES {
        let parent = make_parent(shared, &place)?;
        let lock = shared.lock(key);
        if let Err(error) = prepare(shared, &parent, &place, condition, &staged) {
            drop(lock);
            remove_empty_parents(shared, &place);
            return Err(error);
        }
        let rename = || staged.folder.rename(staged.name.as_bytes(), &parent, place.name);
        match shared.names.change(&parent, Change::Add(place.name), rename) {
            Ok(()) => {}
            // A deletion took the folder for an empty one.
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            Err(error) if error.kind() == ErrorKind::CrossesDevices => {
                drop(lock);
                staged = copy_into(shared, parent, &staged, label)?;
                continue;
            }
            Err(error) => return Err(fault(error)),
        }
        staged.is_kept = true;
        shared.labels.mark_verified(&staged.file);
        drop(lock);
        parent.sync().map_err(fault)?;
        let status = staged.file.status().map_err(fault)?;
        return Ok(describe(&status, label_of(&staged.file, &status)));
    }
    Err(StoreError::ConditionalConflict)
}

/// Checks the entry that currently has the name, and clears the way.
fn prepare(shared: &Shared, parent: &Entry, place: &Place<'_>, condition: &Condition, staged: &Staged) -> Result<(), StoreError> {
    let replaced = match parent.status_of(place.name) {
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        Err(error) => return Err(fault(error)),
        Ok(status) if status.kind == EntryKind::File => Some(status),
        Ok(status) if status.kind == EntryKind::Folder => {
            if !remove_if_made(shared, parent, place.name) {
                let name = String::from_utf8_lossy(place.name);
                return Err(StoreError::Invalid(format!(
                    "'{name}' is a subfolder of the served folder, so no object can have this key."
                )));
            }
            None
        }
        Ok(_) => return Err(not_followed(place.name)),
    };
    if *condition != Condition::None {
        must_hold(shared, parent, place, condition)?;
    }
    let permissions = match replaced {
        Some(status) => Permissions::of_existing(parent, place.name, status).map(Some),
        None => permissions_in(shared, parent, staged),
    };
    match permissions {
        Ok(Some(permissions)) => permissions.apply_to(&staged.file),
        // If a deletion removed the folder, the rename fails too, and is repeated.
        Err(error) if error.kind() != ErrorKind::NotFound => Err(fault(error)),
        _ => Ok(()),
    }
}

/// Fails unless a condition holds for what the key has.
pub(crate) fn must_hold(shared: &Shared, parent: &Entry, place: &Place<'_>, condition: &Condition) -> Result<(), StoreError> {
    let found = match shared.find_in(parent, place) {
        Ok(found) => Some(found.info),
        Err(StoreError::NoSuchKey) => None,
        Err(error) => return Err(error),
    };
    let holds = match condition {
        Condition::Version(version) => found.is_some_and(|info| info.version == *version),
        other => other.holds(found.map(|info| (info.etag, info.etag_parts))),
    };
    if holds { Ok(()) } else { Err(StoreError::PreconditionFailed) }
}

/// For a folder on another file system.
fn copy_into(shared: &Shared, folder: Entry, staged: &Staged, label: &Label) -> Result<Staged, StoreError> {
    let copy = stage_in(shared, Arc::new(folder))?;
    copy.file.append_file(&staged.file).map_err(fault)?;
    copy.file.touch().map_err(fault)?;
    put_label(&copy.file, label)?;
    copy.file.sync().map_err(fault)?;
    Ok(copy)
}

/// An object whose key ends with a slash is a folder that is labeled as an object.
fn commit_folder(shared: &Shared, staged: &Staged, key: &[u8], condition: &Condition, label: &Label) -> Result<ObjectInfo, StoreError> {
    if staged.file.status().map_err(fault)?.size_bytes > 0 {
        let text = "In a served folder, an object whose key ends with a slash is a subfolder and must be empty.";
        return Err(StoreError::Invalid(text.to_owned()));
    }
    let place = Place::of(key)?;
    let parent = make_parent(shared, &place)?;
    let _lock = shared.lock(key);
    must_hold(shared, &parent, &place, condition)?;
    let folder = make_folder(shared, &parent, place.name)?;
    if put_label(&folder, label)? == openlake_io::AttributeSet::Unsupported {
        let text = "Keys that end with a slash need extended attributes, which the file system of the served folder does not support.";
        return Err(refusal("NotImplemented", text));
    }
    folder.sync().map_err(fault)?;
    let status = folder.status().map_err(fault)?;
    Ok(describe(&status, label_of(&folder, &status)))
}
