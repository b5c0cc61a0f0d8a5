//! Folders that come with the first object in them, and go with the last one. Those that people made stay.

use crate::attributes::{mark_as_made, may_go};
use crate::cache::name_cache::Change;
use crate::fault::fault;
use crate::name::Place;
use crate::shared::Shared;
use openlake_io::{Entry, EntryKind};
use openlake_object::StoreError;
use std::io::ErrorKind;

/// The folder for the file of a key, made if necessary, and durable.
pub(crate) fn make_parent(shared: &Shared, place: &Place<'_>) -> Result<Entry, StoreError> {
    place
        .folders
        .iter()
        .try_fold(shared.root()?, |folder, name| make_folder(shared, &folder, name))
}

/// Removes folders above a removed file that were made for objects, as far as they are empty.
pub(crate) fn remove_empty_parents(shared: &Shared, place: &Place<'_>) {
    let mut folders = place.folders.as_slice();
    while let Some((name, above)) = folders.split_last() {
        let parent = Place {
            folders: above.to_vec(),
            name,
            is_folder: true,
        };
        let Ok(parent) = shared.parent(&parent) else { return };
        if !remove_if_made(shared, &parent, name) {
            return;
        }
        folders = above;
    }
}

/// Opens a folder, or makes it.
pub(crate) fn make_folder(shared: &Shared, parent: &Entry, name: &[u8]) -> Result<Entry, StoreError> {
    match parent.folder(name) {
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        Err(error) => return Err(obstacle(parent, name).unwrap_or_else(|| fault(error))),
        Ok(folder) => return Ok(folder),
    }
    match shared
        .names
        .change(parent, Change::Add(&[name, b"/"].concat()), || parent.create_folder(name))
    {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => return parent.folder(name).map_err(fault),
        created => created.map_err(fault)?,
    }
    let folder = parent.folder(name).map_err(fault)?;
    mark_as_made(&folder).map_err(fault)?;
    parent.sync().map_err(fault)?;
    Ok(folder)
}

/// Removes a folder if it was made for objects and is empty.
pub(crate) fn remove_if_made(shared: &Shared, parent: &Entry, name: &[u8]) -> bool {
    let remove = || {
        shared
            .names
            .change(parent, Change::Remove(&[name, b"/"].concat()), || parent.remove_folder(name))
    };
    parent.folder(name).is_ok_and(|folder| may_go(&folder)) && remove().is_ok()
}

/// Why there can be no folder of this name.
fn obstacle(parent: &Entry, name: &[u8]) -> Option<StoreError> {
    let name_text = String::from_utf8_lossy(name);
    match parent.status_of(name).ok()?.kind {
        EntryKind::Folder => None,
        EntryKind::File => Some(StoreError::Invalid(format!(
            "'{name_text}' is a file in the served folder, so no object can be stored below it."
        ))),
        EntryKind::Other => Some(not_followed(name)),
    }
}

/// The error for a name that has a link or a device.
pub(crate) fn not_followed(name: &[u8]) -> StoreError {
    let name = String::from_utf8_lossy(name);
    StoreError::Invalid(format!(
        "'{name}' is a symbolic link or special file in the served folder: it is neither followed nor replaced."
    ))
}
