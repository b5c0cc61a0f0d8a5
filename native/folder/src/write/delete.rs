//! Deletions.

use crate::attributes::remove_label;
use crate::fault::{fault, is_absent};
use crate::folder::Shared;
use crate::list::cache::Change;
use crate::name::Place;
use openlake_io::{Entry, EntryKind};
use openlake_object::{Condition, StoreError};

impl Shared {
    /// Deletes the object of a key; also succeeds if there is none and the condition allows that.
    pub(crate) fn delete(&self, key: &[u8], condition: &Condition) -> Result<(), StoreError> {
        self.must_be_writable()?;
        let nothing = || {
            if condition.holds(None) {
                Ok(())
            } else {
                Err(StoreError::PreconditionFailed)
            }
        };
        let Ok(place) = Place::of(key) else { return nothing() };
        let parent = match self.parent(&place) {
            Err(StoreError::NoSuchKey) => return nothing(),
            parent => parent?,
        };
        let lock = self.lock(key);
        if *condition != Condition::None {
            self.must_hold(&parent, &place, condition)?;
        }
        match place.is_folder {
            true => self.remove_from_folder(&parent, &place)?,
            false => self.remove_file(&parent, place.name)?,
        }
        drop(lock);
        self.remove_empty_parents(&place);
        Ok(())
    }

    /// A folder that was an object is only a folder again.
    fn remove_from_folder(&self, parent: &Entry, place: &Place<'_>) -> Result<(), StoreError> {
        let found = match self.find_in(parent, place) {
            Err(StoreError::NoSuchKey) => return Ok(()),
            found => found?,
        };
        remove_label(&found.entry).map_err(fault)?;
        found.entry.sync().map_err(fault)?;
        self.remove_if_made(parent, place.name);
        Ok(())
    }

    /// Links and devices are no objects: they stay.
    fn remove_file(&self, parent: &Entry, name: &[u8]) -> Result<(), StoreError> {
        match parent.status_of(name) {
            Ok(status) if status.kind == EntryKind::File => {}
            Err(error) if !is_absent(&error) => return Err(fault(error)),
            _ => return Ok(()),
        }
        match self.names.change(parent, Change::Remove(name), || parent.remove_file(name)) {
            Err(error) if !is_absent(&error) => Err(fault(error)),
            _ => parent.sync().map_err(fault),
        }
    }
}
