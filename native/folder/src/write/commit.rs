//! The moment in which a file gets its key.

use crate::attributes::{Label, describe, label_of, put_label};
use crate::fault::{fault, refusal};
use crate::folder::Shared;
use crate::list::cache::Change;
use crate::name::Place;
use crate::write::parents::not_followed;
use crate::write::permissions::Permissions;
use crate::write::staged::Staged;
use openlake_io::{Entry, EntryKind};
use openlake_object::{Condition, ObjectInfo, StoreError};
use std::io::ErrorKind;
use std::sync::Arc;

/// How often to make folders again that others remove meanwhile.
const TRIES: u32 = 16;

impl Shared {
    /// Makes a file the object of a key. It is durable when this returns.
    pub(crate) fn commit(&self, mut staged: Staged, key: &[u8], condition: &Condition, label: &Label) -> Result<ObjectInfo, StoreError> {
        let place = Place::of(key)?;
        if place.is_folder {
            return self.commit_folder(&staged, key, condition, label);
        }
        // The kernel's own times are too coarse to tell whether somebody edits the file right after this.
        staged.file.touch().map_err(fault)?;
        put_label(&staged.file, label)?;
        staged.file.sync().map_err(fault)?;
        for _ in 0..TRIES {
            let parent = self.make_parent(&place)?;
            let lock = self.lock(key);
            if let Err(error) = self.prepare(&parent, &place, condition, &staged) {
                drop(lock);
                self.remove_empty_parents(&place);
                return Err(error);
            }
            let rename = || staged.folder.rename(staged.name.as_bytes(), &parent, place.name);
            match self.names.change(&parent, Change::Add(place.name), rename) {
                Ok(()) => {}
                // A deletion took the folder for an empty one.
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                Err(error) if error.kind() == ErrorKind::CrossesDevices => {
                    drop(lock);
                    staged = self.copy_into(parent, &staged, label)?;
                    continue;
                }
                Err(error) => return Err(fault(error)),
            }
            staged.is_kept = true;
            self.labels.seal(&staged.file);
            drop(lock);
            parent.sync().map_err(fault)?;
            let status = staged.file.status().map_err(fault)?;
            return Ok(describe(&status, label_of(&staged.file, &status)));
        }
        Err(StoreError::ConditionalConflict)
    }

    /// Judges what has the name so far, and clears the way.
    fn prepare(&self, parent: &Entry, place: &Place<'_>, condition: &Condition, staged: &Staged) -> Result<(), StoreError> {
        let replaced = match parent.status_of(place.name) {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => return Err(fault(error)),
            Ok(status) if status.kind == EntryKind::File => Some(status),
            Ok(status) if status.kind == EntryKind::Folder => {
                if !self.remove_if_made(parent, place.name) {
                    let name = String::from_utf8_lossy(place.name);
                    return Err(StoreError::Invalid(format!(
                        "A folder is served here, and '{name}' is a folder in it: no object can have its name."
                    )));
                }
                None
            }
            Ok(_) => return Err(not_followed(place.name)),
        };
        if *condition != Condition::None {
            self.must_hold(parent, place, condition)?;
        }
        let permissions = match replaced {
            Some(status) => Permissions::of_existing(parent, place.name, status).map(Some),
            None => self.permissions_in(parent, staged),
        };
        match permissions {
            Ok(Some(permissions)) => permissions.apply_to(&staged.file),
            // If a deletion removed the folder, the rename fails too, and is repeated.
            Err(error) if error.kind() != ErrorKind::NotFound => Err(fault(error)),
            _ => Ok(()),
        }
    }

    /// Fails unless a condition holds for what the key has.
    pub(crate) fn must_hold(&self, parent: &Entry, place: &Place<'_>, condition: &Condition) -> Result<(), StoreError> {
        let found = match self.find_in(parent, place) {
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

    /// For a folder that lies in another file system.
    fn copy_into(&self, folder: Entry, staged: &Staged, label: &Label) -> Result<Staged, StoreError> {
        let copy = self.stage_in(Arc::new(folder))?;
        copy.file.append_file(&staged.file).map_err(fault)?;
        copy.file.touch().map_err(fault)?;
        put_label(&copy.file, label)?;
        copy.file.sync().map_err(fault)?;
        Ok(copy)
    }

    /// An object whose key ends with a slash is a folder that says so itself.
    fn commit_folder(&self, staged: &Staged, key: &[u8], condition: &Condition, label: &Label) -> Result<ObjectInfo, StoreError> {
        if staged.file.status().map_err(fault)?.size_bytes > 0 {
            let text = "A folder is served here: an object whose key ends with a slash is a folder, and has no bytes.";
            return Err(StoreError::Invalid(text.to_owned()));
        }
        let place = Place::of(key)?;
        let parent = self.make_parent(&place)?;
        let _lock = self.lock(key);
        self.must_hold(&parent, &place, condition)?;
        let folder = self.make_folder(&parent, place.name)?;
        if put_label(&folder, label)? == openlake_io::AttributeSet::Unsupported {
            let text =
                "A served folder on this file system cannot hold an object whose key ends with a slash: it has no extended attributes.";
            return Err(refusal("NotImplemented", text));
        }
        folder.sync().map_err(fault)?;
        let status = folder.status().map_err(fault)?;
        Ok(describe(&status, label_of(&folder, &status)))
    }
}
