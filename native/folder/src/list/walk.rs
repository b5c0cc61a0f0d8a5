//! Goes through all files below a folder in the order of their keys.
//!
//! In that order `a.txt` comes before `a/b`, and `a/b` before `a0`, as a slash is a byte like any other. So a folder is sorted among its
//! siblings with a trailing slash.

use crate::attributes::{describe, label_of};
use crate::cache::name_cache::Cursor;
use crate::cache::names::listed_name;
use crate::fault::{fault, is_absent, refusal};
use crate::name::{KEY_BYTES, Place};
use crate::shared::Shared;
use openlake_drive::behind_prefix;
use openlake_io::{Entry, EntryKind};
use openlake_object::{ObjectInfo, StoreError};
use std::io;
use std::time::Duration;

/// Only root can read this folder of a file system's root, and it has none of the user's files.
const LOST_AND_FOUND: &[u8] = b"lost+found";

/// A place in the folder.
pub(crate) struct Walk<'walk> {
    shared: &'walk Shared,
    prefix: &'walk [u8],
    /// When the first page of the list was requested.
    began: Duration,
    /// The folders above the next key, from the top down.
    levels: Vec<Level>,
    /// Keys below this one are passed over.
    from: Vec<u8>,
}

struct Level {
    folder: Entry,
    /// What all its keys begin with.
    path: Vec<u8>,
    names: Cursor,
}

impl<'walk> Walk<'walk> {
    /// Begins at the first key that is not below `from` and begins with `prefix`.
    pub(crate) fn begin(shared: &'walk Shared, prefix: &'walk [u8], from: &[u8], began: Duration) -> Result<Walk<'walk>, StoreError> {
        let mut walk = Walk {
            shared,
            prefix,
            began,
            levels: Vec::new(),
            from: from.max(prefix).to_vec(),
        };
        // Only the folder that the prefix names is read, not those above.
        let end = prefix.iter().rposition(|byte| *byte == b'/');
        let path = end.map_or(&b""[..], |end| &prefix[..=end]);
        if let Some(folder) = open(shared, path)? {
            walk.enter(folder, path).map_err(unlistable(path))?;
        }
        Ok(walk)
    }
    /// Passes over all keys below `from`.
    pub(crate) fn skip_to(&mut self, from: &[u8]) {
        self.from = from.to_vec();
    }
    /// The next key. A subfolder for whose path `is_grouped` holds is not entered: its path represents all its keys.
    pub(crate) fn next(&mut self, is_grouped: impl Fn(&[u8]) -> bool) -> Result<Option<Vec<u8>>, StoreError> {
        while let Some(Level { folder, path, names }) = self.levels.last_mut() {
            if self.from == *path && !path.is_empty() {
                self.from.push(0);
                if path.len() <= KEY_BYTES && label_of(folder, &folder.status().map_err(fault)?).is_some() {
                    return Ok(Some(path.clone()));
                }
            }
            let first = name_in(path, &self.from).map(|from| self.shared.names.first_from(names, folder, from));
            let first = first.transpose().map_err(unlistable(path))?.flatten();
            let key = first.map(|name| [&path[..], &name].concat());
            let Some(key) = key.filter(|key| key.starts_with(self.prefix)) else {
                self.from = behind_prefix(path)
                    .map_or_else(Vec::new, Vec::from)
                    .max(std::mem::take(&mut self.from));
                self.levels.pop();
                continue;
            };
            let Some(name) = key[path.len()..].strip_suffix(b"/") else {
                self.from = [&key[..], b"\0"].concat();
                // No request could name a longer key. `describe` finds out whether a file exists, but a common prefix is not described.
                if key.len() <= KEY_BYTES && (!is_grouped(&key) || may_be_file(folder, &key[path.len()..])) {
                    return Ok(Some(key));
                }
                continue;
            };
            let behind = [&key[..key.len() - 1], b"0"].concat();
            if key >= self.from && is_grouped(&key) {
                self.from = behind;
                if may_have_object(folder, name, key.len()).map_err(fault)? {
                    return Ok(Some(key));
                }
                continue;
            }
            match subfolder(folder, name, key.len()).map_err(unlistable(&key))? {
                Some(below) => self.enter(below, &key).map_err(unlistable(&key))?,
                None => self.from = behind,
            }
        }
        Ok(None)
    }
    /// The object of the last key; `None` if it was removed in the meantime.
    pub(crate) fn describe(&self, key: &[u8]) -> Result<Option<ObjectInfo>, StoreError> {
        let Some(Level { folder, path, .. }) = self.levels.last() else {
            return Ok(None);
        };
        let name = &key[path.len()..];
        if name.is_empty() {
            let status = folder.status().map_err(fault)?;
            return Ok(Some(describe(&status, label_of(folder, &status))));
        }
        match folder.file(name) {
            Ok(file) => {
                let status = file.status().map_err(fault)?;
                Ok(Some(describe(&status, self.shared.labels.unverified(&file, &status))))
            }
            // It is there all the same.
            Err(error) if is_denied(&error) => match folder.status_of(name) {
                Err(error) if is_absent(&error) => Ok(None),
                status => Ok(Some(describe(&status.map_err(unlistable(path))?, None))),
            },
            Err(error) if is_absent(&error) => Ok(None),
            Err(error) => Err(fault(error)),
        }
    }
    fn enter(&mut self, folder: Entry, path: &[u8]) -> io::Result<()> {
        if *self.from < *path {
            self.from = path.to_vec();
        }
        if let Some(from) = name_in(path, &self.from) {
            let names = self.shared.names.open(&folder, from, self.began)?;
            let path = path.to_vec();
            self.levels.push(Level { folder, path, names });
        }
        Ok(())
    }
}

/// The name in the folder `path` to which a key belongs; `None` if the key is outside that folder.
fn name_in<'key>(path: &[u8], key: &'key [u8]) -> Option<&'key [u8]> {
    let rest = key.strip_prefix(path)?;
    Some(rest.iter().position(|byte| *byte == b'/').map_or(rest, |slash| &rest[..=slash]))
}

fn is_denied(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::PermissionDenied
}

/// A list without the keys of this folder would make `sync --delete` remove their copies.
fn unlistable(path: &[u8]) -> impl Fn(io::Error) -> StoreError {
    move |error| {
        if !is_denied(&error) {
            return fault(error);
        }
        let path = String::from_utf8_lossy(if path.is_empty() { b"./" } else { path });
        let text = format!(
            "The server may not read the directory '{path}', so the listing would be incomplete. Give its user read and execute \
             permission there, or list another prefix."
        );
        refusal("AccessDenied", text)
    }
}

/// A file that cannot be examined counts as one.
fn may_be_file(folder: &Entry, name: &[u8]) -> bool {
    let status = folder.status_of(name);
    status.map_or_else(|error| !is_absent(&error), |status| status.kind == EntryKind::File)
}

/// `None`: it was removed in the meantime, its path is too long for a key, or it is an unreadable `lost+found`.
fn subfolder(folder: &Entry, name: &[u8], path_bytes: usize) -> io::Result<Option<Entry>> {
    if path_bytes > KEY_BYTES {
        return Ok(None);
    }
    match folder.folder(name) {
        Err(error) if is_absent(&error) || is_denied(&error) && name == LOST_AND_FOUND => Ok(None),
        below => below.map(Some),
    }
}

/// An unreadable subfolder is shown as a common prefix, so that a client that descends into it gets an error.
fn may_have_object(folder: &Entry, name: &[u8], path_bytes: usize) -> io::Result<bool> {
    let found = subfolder(folder, name, path_bytes).and_then(|below| below.map_or(Ok(false), |below| has_object(&below, path_bytes)));
    found.or_else(|error| if is_denied(&error) { Ok(true) } else { Err(error) })
}

/// Whether a folder is an object or has one at any depth. Stops at the first.
fn has_object(folder: &Entry, path_bytes: usize) -> io::Result<bool> {
    if label_of(folder, &folder.status()?).is_some() {
        return Ok(true);
    }
    let mut found = Ok(false);
    let read = folder.any_name(|name, kind| {
        if let Some(listed) = listed_name(folder, name, kind) {
            let key_bytes = path_bytes + listed.len();
            found = match listed.ends_with(b"/") {
                true => may_have_object(folder, name, key_bytes),
                false => Ok(key_bytes <= KEY_BYTES),
            };
        }
        !matches!(found, Ok(false))
    });
    read.and(found)
}

/// Opens the folder that contains all keys with this prefix. It may be missing, but the served folder must exist.
fn open(shared: &Shared, path: &[u8]) -> Result<Option<Entry>, StoreError> {
    let root = shared.root()?;
    if path.is_empty() {
        return Ok(Some(root));
    }
    let Ok(place) = Place::of(path) else { return Ok(None) };
    let open = |folder: Entry, name: &&[u8]| folder.folder(name);
    match place.folders.iter().chain([&place.name]).try_fold(root, open) {
        Err(error) if is_absent(&error) => Ok(None),
        folder => folder.map(Some).map_err(unlistable(path)),
    }
}
