//! The staging folder, which holds uploads and files that are being written.

use openlake_io::{Entry, EntryKind};
use std::io::{self, ErrorKind};

/// Its name, which begins with [`crate::name::RESERVED`].
pub(crate) const STAGING: &[u8] = b".openlake-serve";

/// Removes the files of writes that a crash interrupted, and keeps multipart uploads. No other process serves the folder.
pub(crate) fn remove_leftovers(root: &Entry) -> io::Result<()> {
    let staging = match root.folder(STAGING) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        staging => staging?,
    };
    let mut names = Vec::new();
    staging.each_name(|name, kind| names.extend((kind != Some(EntryKind::Folder)).then(|| name.to_vec())))?;
    for name in names {
        // Not every file system says which names are folders.
        let _ = staging.remove_file(&name);
    }
    match root.remove_folder(STAGING) {
        Err(error) if error.kind() == ErrorKind::DirectoryNotEmpty => Ok(()),
        removed => removed,
    }
}
